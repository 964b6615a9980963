package firewall_test

import (
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// These tests check the rules of "Where code goes" in guard/internal/README.md. A file's name says which apply to it.

var (
	// ownerFile matches the files of the engine's four main types.
	ownerFile = regexp.MustCompile(`^engine_(call|core|queue|waiter)[_.]`)

	// sharedFile matches the files that every other may use.
	sharedFile = regexp.MustCompile(`^(engine\.|(errors|guard|name|observer|option|store)[_.])`)

	// engineAPI is what the other files use of the engine, beside constants, engine.go and engine_call_api.go.
	// None of it needs a mutex or gives access to one.
	engineAPI = strings.Fields(`
		acquire runUnder trackWork callOf enclosing originKey originOf
		call call.run call.term call.token call.report call.noteEnd call.innerCause call.reachedMaxHold
		demand.guard demand.name demand.plan
		core newCore core.offerRecheck core.begun core.checks core.hasSaved core.health core.retryRequest
		core.store safeStore.Store safeStore.Acquire safeStore.Renew safeStore.Release
		core.close core.shutdown core.beginDrain core.keepTracking core.closed core.closedFor core.isSealed`)

	// foreignWrites has the fields that the files of one type assign although another type owns them. Do not add to
	// it: give the owner a method.
	foreignWrites = map[string]string{
		"core":   "call.aborted call.flight call.slot observation.blocked",
		"waiter": "queue.pollUntil",
		"queue": `call.asyncRelease call.ended call.firstToken call.handOffs call.lease call.waiter demand.atOnce demand.attempts
			observation.blocked observation.blocker observation.holder observation.reported observation.successor
			waiter.err waiter.extraFor waiter.position core.kept core.scheduled`,
	}
)

func inEngine(file string) bool { return strings.HasPrefix(file, "engine") }

// ownerOf returns the main type to which a file belongs, or "".
func ownerOf(file string) string {
	if m := ownerFile.FindStringSubmatch(file); m != nil {
		return m[1]
	}
	return ""
}

func TestEachDeclarationOfGuardStandsInItsFile(t *testing.T) {
	g := checkPackage(t, "guard")
	for _, name := range g.Scope().Names() {
		object := g.Scope().Lookup(name)
		home := g.fileOf(object)
		assert.False(t, inEngine(home) && object.Exported(), "%s exports %s", home, name)
		if inEngine(home) && ownerOf(home) == "" {
			assert.Equal(t, "engine.go", home, "a file of the engine is named after its type")
		}
		named, ok := object.Type().(*types.Named)
		if !ok || named.Obj() != object {
			continue
		}
		for method := range named.Methods() {
			file := g.fileOf(method)
			if inEngine(home) {
				assert.Equal(t, ownerOf(home), ownerOf(file), "%s has %s.%s, whose type is in %s", file, name, method.Name(), home)
			}
			reachesUsers := !inEngine(home) || name == "core" // Guard embeds core.
			assert.False(t, inEngine(file) && reachesUsers && method.Exported(), "%s exports %s.%s", file, name, method.Name())
		}
	}
}

func TestTheEngineUsesNoOperation(t *testing.T) {
	g := checkPackage(t, "guard")
	for id, object := range g.uses {
		if home := g.fileOf(object); inEngine(g.fileOf(id)) && !inEngine(home) && !sharedFile.MatchString(home) {
			t.Errorf("%v: the engine uses %s of %s", g.fset.Position(id.Pos()), id.Name, home)
		}
	}
}

func TestOtherFilesUseOnlyTheAPIOfTheEngine(t *testing.T) {
	g := checkPackage(t, "guard")
	used := map[string]bool{}
	for id, object := range g.uses {
		home := g.fileOf(object)
		_, constant := object.(*types.Const)
		open := constant || ownerOf(home) == "" || home == "engine_call_api.go"
		if open || inEngine(g.fileOf(id)) {
			continue
		}
		name := g.names[object]
		used[name] = true
		if !slices.Contains(engineAPI, name) {
			t.Errorf("%v: %s is private to the engine; see engine_call_api.go", g.fset.Position(id.Pos()), name)
		}
	}
	assert.Subset(t, slices.Collect(maps.Keys(used)), engineAPI, "remove what is no longer used")
}

func TestAFieldOfTheEngineIsAssignedByItsOwner(t *testing.T) {
	g := checkPackage(t, "guard")
	found := map[string][]string{}
	for _, id := range g.assignedFields(targetsOf, ownerOf) {
		field := g.uses[id]
		writer, owner := ownerOf(g.fileOf(id)), ownerOf(g.fileOf(field))
		if writer == owner {
			continue
		}
		found[writer] = append(found[writer], g.names[field])
		if !slices.Contains(strings.Fields(foreignWrites[writer]), g.names[field]) {
			t.Errorf("%v: only engine_%s*.go may assign %s", g.fset.Position(id.Pos()), owner, g.names[field])
		}
	}
	for writer, fields := range foreignWrites {
		assert.Subset(t, found[writer], strings.Fields(fields), "remove what is no longer assigned")
	}
}

func TestEachTestFileOfGuardIsNamedAfterASourceFile(t *testing.T) {
	for _, dir := range []string{"guard", "guard/redisstore", "guard/redisstore/internal/lane", httpguardDir, jobDir} {
		t.Run(dir, func(t *testing.T) {
			prefixes := []string{"example_", "export_", "helper_"}
			for _, path := range sourcesOf(t, dir) {
				if stem := strings.TrimSuffix(filepath.Base(path), ".go"); stem == "engine" {
					prefixes = append(prefixes, `engine_(internal_)?test\.go$`) // Its stem would allow any engine_*.
				} else {
					prefixes = append(prefixes, stem+"_")
				}
			}
			tests, err := filepath.Glob(filepath.Join(root, dir, "*_test.go"))
			require.NoError(t, err)
			require.NotEmpty(t, tests)
			for _, test := range tests {
				assert.Regexp(t, "^("+strings.Join(prefixes, "|")+")", filepath.Base(test))
			}
		})
	}
}

// sourcePackage is a package without its tests.
type sourcePackage struct {
	*types.Package
	fset  *token.FileSet
	files []*ast.File
	uses  map[*ast.Ident]types.Object // It has the package's own objects.
	names map[types.Object]string     // A field or method has the name of its type in front.
}

func (g *sourcePackage) fileOf(at interface{ Pos() token.Pos }) string {
	return filepath.Base(g.fset.Position(at.Pos()).Filename)
}

// assignedFields returns each field that is among the targets of a statement, and is declared in a file that has an owner.
func (g *sourcePackage) assignedFields(targets func(ast.Node) []ast.Expr, owner func(file string) string) (fields []*ast.Ident) {
	for _, file := range g.files {
		for node := range ast.Preorder(file) {
			for _, target := range targets(node) {
				if field := g.ownedField(target, owner); field != nil {
					fields = append(fields, field)
				}
			}
		}
	}
	return fields
}

// ownedField returns the last field in target that has an owner, or nil. So c.lease.TTL counts as c.lease.
func (g *sourcePackage) ownedField(target ast.Expr, owner func(file string) string) *ast.Ident {
	switch e := ast.Unparen(target).(type) {
	case *ast.IndexExpr:
		return g.ownedField(e.X, owner)
	case *ast.StarExpr:
		return g.ownedField(e.X, owner)
	case *ast.SelectorExpr:
		if field := g.uses[e.Sel]; field != nil && owner(g.fileOf(field)) != "" {
			return e.Sel
		}
		return g.ownedField(e.X, owner)
	}
	return nil
}

// targetsOf returns what a statement assigns, counts, clears or deletes from.
func targetsOf(node ast.Node) []ast.Expr {
	switch n := node.(type) {
	case *ast.AssignStmt:
		return n.Lhs
	case *ast.IncDecStmt:
		return []ast.Expr{n.X}
	case *ast.CallExpr:
		if name := types.ExprString(n.Fun); name == "delete" || name == "clear" {
			return n.Args[:1]
		}
	}
	return nil
}

// sourcesOf returns the Go files of a directory, without its tests.
func sourcesOf(t *testing.T, dir string) []string {
	t.Helper()
	paths, err := filepath.Glob(filepath.Join(root, dir, "*.go"))
	require.NoError(t, err)
	return slices.DeleteFunc(paths, func(path string) bool { return strings.HasSuffix(path, "_test.go") })
}

// prefixesOf returns the sorted first words of the names of a directory's source files.
func prefixesOf(t *testing.T, dir string) []string {
	t.Helper()
	prefixes := map[string]bool{}
	for _, path := range sourcesOf(t, dir) {
		prefix, _, _ := strings.Cut(strings.TrimSuffix(filepath.Base(path), ".go"), "_")
		prefixes[prefix] = true
	}
	return slices.Sorted(maps.Keys(prefixes))
}

// checkPackage type-checks the package in dir against the compiled packages that it imports.
func checkPackage(t *testing.T, dir string) *sourcePackage {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "go", "list", "-deps", "-export", "-f={{.ImportPath}} {{.Export}}", "./"+dir)
	cmd.Dir = root
	out, err := cmd.Output()
	require.NoError(t, err)
	exports := map[string]string{}
	for line := range strings.Lines(string(out)) {
		path, file, _ := strings.Cut(strings.TrimSpace(line), " ")
		exports[path] = file
	}
	g := &sourcePackage{fset: token.NewFileSet(), uses: map[*ast.Ident]types.Object{}}
	for _, path := range sourcesOf(t, dir) {
		file, err := parser.ParseFile(g.fset, path, nil, 0)
		require.NoError(t, err)
		g.files = append(g.files, file)
	}
	open := func(path string) (io.ReadCloser, error) { return os.Open(exports[path]) }
	config := types.Config{Importer: importer.ForCompiler(g.fset, "gc", open)}
	g.Package, err = config.Check(module+"/"+dir, g.fset, g.files, &types.Info{Uses: g.uses})
	require.NoError(t, err)
	maps.DeleteFunc(g.uses, func(_ *ast.Ident, object types.Object) bool { return object.Pkg() != g.Package })
	g.names = qualifiedNames(g.Scope())
	return g
}

func qualifiedNames(scope *types.Scope) map[types.Object]string {
	names := map[types.Object]string{}
	for _, name := range slices.Backward(scope.Names()) { // Types that are defined as a call share its fields, and sort after it.
		object := scope.Lookup(name)
		names[object] = name
		named, ok := object.Type().(*types.Named)
		if !ok || named.Obj() != object {
			continue
		}
		for method := range named.Methods() {
			names[method] = name + "." + method.Name()
		}
		if fields, ok := named.Underlying().(*types.Struct); ok {
			for field := range fields.Fields() {
				names[field] = name + "." + field.Name()
			}
		}
	}
	return names
}
