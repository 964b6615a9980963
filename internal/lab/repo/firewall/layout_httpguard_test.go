package firewall_test

import (
	"go/ast"
	"go/types"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// These tests check the rules for httpguard under "Where code goes" in guard/internal/README.md.

const httpguardDir = "middleware/httpguard"

// partFile matches the files of the writer and of its three parts.
var partFile = regexp.MustCompile(`^response_(buffer|progress|judge|writer)[_.]`)

// partOf returns the part to which a file of httpguard belongs, or "".
func partOf(file string) string {
	if m := partFile.FindStringSubmatch(file); m != nil {
		return m[1]
	}
	return ""
}

func TestEachFileOfHTTPGuardBeginsWithItsSubject(t *testing.T) {
	subjects := strings.Fields("doc error idempotent key request response route token track")
	assert.Equal(t, subjects, prefixesOf(t, httpguardDir))
}

func TestAFieldOfTheResponseWriterIsAssignedByItsPart(t *testing.T) {
	g := checkPackage(t, httpguardDir)
	assigned := g.assignedFields(targetsWithAtomics, partOf)
	require.NotEmpty(t, assigned)
	for _, id := range assigned {
		field := g.uses[id]
		if part := partOf(g.fileOf(field)); part != partOf(g.fileOf(id)) {
			t.Errorf("%v: only response_%s*.go may assign %s", g.fset.Position(id.Pos()), part, g.names[field])
		}
	}
}

// A literal sets fields too. Only the facts for the judge are built by another part.
func TestAPartOfTheResponseWriterIsBuiltInItsOwnFile(t *testing.T) {
	g := checkPackage(t, httpguardDir)
	for _, file := range g.files {
		for node := range ast.Preorder(file) {
			literal, ok := node.(*ast.CompositeLit)
			if !ok || literal.Type == nil {
				continue
			}
			part := types.ExprString(literal.Type)
			if slices.Contains([]string{"buffer", "progress", "writer"}, part) {
				assert.Equal(t, part, partOf(g.fileOf(literal)), "%v", g.fset.Position(literal.Pos()))
			}
		}
	}
}

func TestTheResponseBufferKnowsNoContext(t *testing.T) {
	g := checkPackage(t, httpguardDir)
	allowed := strings.Fields("io maps net/http slices strconv " + module + "/internal/httpadapter")
	for _, file := range g.filesOfPart(t, "buffer") {
		assert.Subset(t, allowed, importsOf(file))
		for node := range ast.Preorder(file) {
			id, ok := node.(*ast.Ident)
			if !ok {
				continue
			}
			assert.NotEqual(t, "Request", id.Name, "%v: a request has a context", g.fset.Position(id.Pos()))
			if object, isOwn := g.uses[id]; isOwn {
				assert.Equal(t, "buffer", partOf(g.fileOf(object)), "%v: the buffer uses %s", g.fset.Position(id.Pos()), id.Name)
			}
		}
	}
}

func TestTheJudgeOfAResponseIsPure(t *testing.T) {
	g := checkPackage(t, httpguardDir)
	files := g.filesOfPart(t, "judge")
	require.Len(t, files, 1)
	file := files[0]
	assert.Subset(t, strings.Fields("errors net/http"), importsOf(file))
	for node := range ast.Preorder(file) {
		switch n := node.(type) {
		case *ast.Ident:
			if object, isOwn := g.uses[n]; isOwn && partOf(g.fileOf(object)) != "judge" {
				assert.True(t, isConstantOrEnum(object), "%v: the judge uses %s", g.fset.Position(n.Pos()), n.Name)
			}
		case *ast.SelectorExpr:
			if types.ExprString(n.X) == "http" {
				assert.Regexp(t, "^Status[A-Z]", n.Sel.Name, "%v: the judge needs only statuses", g.fset.Position(n.Pos()))
			}
		}
		for _, target := range targetsOf(node) {
			id, isName := target.(*ast.Ident)
			isLocal := isName && g.Scope().Lookup(id.Name) == nil
			assert.True(t, isLocal, "%v: the judge assigns %s", g.fset.Position(target.Pos()), types.ExprString(target))
		}
	}
}

// targetsWithAtomics adds the atomic values that a call changes to targetsOf.
func targetsWithAtomics(node ast.Node) []ast.Expr {
	call, isCall := node.(*ast.CallExpr)
	if !isCall {
		return targetsOf(node)
	}
	method, isMethod := call.Fun.(*ast.SelectorExpr)
	if isMethod && slices.Contains([]string{"Store", "Swap", "CompareAndSwap"}, method.Sel.Name) {
		return []ast.Expr{method.X}
	}
	return targetsOf(node)
}

func isConstantOrEnum(object types.Object) bool {
	_, isVariable := object.(*types.Var)
	_, isBasic := object.Type().Underlying().(*types.Basic)
	return isBasic && !isVariable
}

func importsOf(file *ast.File) (paths []string) {
	for _, spec := range file.Imports {
		paths = append(paths, strings.Trim(spec.Path.Value, `"`))
	}
	return paths
}

func (g *sourcePackage) filesOfPart(t *testing.T, part string) []*ast.File {
	t.Helper()
	files := slices.DeleteFunc(slices.Clone(g.files), func(file *ast.File) bool { return partOf(g.fileOf(file)) != part })
	require.NotEmpty(t, files, "the %s has no file", part)
	return files
}
