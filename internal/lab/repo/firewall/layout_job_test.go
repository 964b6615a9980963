package firewall_test

import (
	"go/ast"
	"go/types"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// These tests check the rules for package job under "Where code goes" in guard/internal/README.md.

const jobDir = "guard/job"

var (
	// decidingFile matches the files with the pure functions of package job and of Lead.
	decidingFile = regexp.MustCompile(`^(policy|record)[_.]|_decide\.go$`)

	// actingFile matches the files of package job that keep state, wait or send requests.
	actingFile = regexp.MustCompile(`^(replica(_access|_outbox|_memory)?|check|run(_admit)?|due)\.go$`)
)

func TestEachFileOfJobBeginsWithItsSubject(t *testing.T) {
	subjects := strings.Fields("check doc due operator option policy record replica run schedule status")
	assert.Equal(t, subjects, prefixesOf(t, jobDir))
}

func TestAFieldOfAPartOfAReplicaIsAssignedByThatPart(t *testing.T) {
	partFile := func(file string) string {
		if file == "replica_access.go" || file == "replica_outbox.go" {
			return file
		}
		return ""
	}
	g := checkPackage(t, jobDir)
	assigned := g.assignedFields(targetsOf, partFile)
	require.NotEmpty(t, assigned)
	for _, id := range assigned {
		field := g.uses[id]
		assert.Equal(t, g.fileOf(field), g.fileOf(id), "%v assigns %s", g.fset.Position(id.Pos()), g.names[field])
	}
}

func TestTheDecisionsOfJobsAndLeadNeitherReadAClockNorAct(t *testing.T) {
	for _, dir := range []string{jobDir, "guard"} {
		g, checked := checkPackage(t, dir), 0
		for _, file := range g.files {
			if decidingFile.MatchString(g.fileOf(file)) {
				g.assertOnlyDecides(t, file)
				checked++
			}
		}
		assert.NotZero(t, checked, dir)
	}
}

func (g *sourcePackage) assertOnlyDecides(t *testing.T, file *ast.File) {
	t.Helper()
	assert.NotContains(t, importsOf(file), "context", "%s: each request and wait needs a context", g.fileOf(file))
	for node := range ast.Preorder(file) {
		at := g.fset.Position(node.Pos())
		switch n := node.(type) {
		case *ast.SelectorExpr:
			assert.NotRegexp(t, `^time\.(Now|Since|Until|Sleep|After|New|Tick)`, types.ExprString(n), "%v", at)
		case *ast.Ident:
			object, isOwn := g.uses[n]
			if isOwn && actingFile.MatchString(g.fileOf(object)) {
				assert.IsType(t, &types.Const{}, object, "%v: a decision uses %s", at, n.Name)
			}
		}
	}
}
