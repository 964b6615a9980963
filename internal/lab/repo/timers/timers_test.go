// Package timers checks that the main module starts no timer that is already due. Package internal/timers says why.
package timers_test

import (
	"bytes"
	"encoding/json"
	"go/ast"
	"go/constant"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const module = "github.com/holdfast-go/holdfast"

// built is a package as go list prints it.
type built struct {
	ImportPath, Dir, Export string
	GoFiles                 []string
}

func TestEachTimerOfShippedCodeHasAPositiveDuration(t *testing.T) {
	cmd := exec.CommandContext(t.Context(), "go", "list", "-deps", "-export", "-json=ImportPath,Dir,Export,GoFiles",
		"./guard/...", "./middleware/...", "./fence/...", "./retry/...", "./otelx/...", "./cmd/...")
	cmd.Dir, cmd.Stderr = "../../../..", os.Stderr
	out, err := cmd.Output()
	require.NoError(t, err)
	all := map[string]built{}
	for decoder := json.NewDecoder(bytes.NewReader(out)); decoder.More(); {
		var p built
		require.NoError(t, decoder.Decode(&p))
		all[p.ImportPath] = p
	}
	files := token.NewFileSet()
	config := types.Config{Importer: importer.ForCompiler(files, "gc", func(path string) (io.ReadCloser, error) { return os.Open(all[path].Export) })}

	found := 0
	for path, p := range all {
		if !strings.HasPrefix(path, module+"/") || path == module+"/internal/timers" {
			continue
		}
		var sources []*ast.File
		for _, name := range p.GoFiles {
			source, err := parser.ParseFile(files, filepath.Join(p.Dir, name), nil, 0)
			require.NoError(t, err)
			sources = append(sources, source)
		}
		info := &types.Info{Types: map[ast.Expr]types.TypeAndValue{}, Uses: map[*ast.Ident]types.Object{}}
		_, err := config.Check(path, files, sources, info)
		require.NoError(t, err)
		for _, d := range durations(info, sources) {
			found++
			if !isPositive(info, d) {
				t.Errorf("%v: %s may be due; use package internal/timers", files.Position(d.Pos()), types.ExprString(d))
			}
		}
	}
	assert.Greater(t, found, 20)
}

// durations returns the first argument of each call that starts a timer.
func durations(info *types.Info, sources []*ast.File) (found []ast.Expr) {
	starters := []string{"time.After", "time.AfterFunc", "time.NewTimer", "(*time.Timer).Reset"}
	for _, source := range sources {
		for node := range ast.Preorder(source) {
			if call, isCall := node.(*ast.CallExpr); isCall && slices.Contains(starters, callee(info, call)) {
				found = append(found, call.Args[0])
			}
		}
	}
	return found
}

func callee(info *types.Info, call *ast.CallExpr) string {
	if selector, isSelector := call.Fun.(*ast.SelectorExpr); isSelector {
		if f, isFunc := info.Uses[selector.Sel].(*types.Func); isFunc {
			return f.FullName()
		}
	}
	return ""
}

// isPositive reports whether d is a positive constant, or the max of such a constant and other durations.
func isPositive(info *types.Info, d ast.Expr) bool {
	if value := info.Types[d].Value; value != nil {
		return constant.Sign(value) > 0
	}
	call, isCall := d.(*ast.CallExpr)
	if !isCall || types.ExprString(call.Fun) != "max" {
		return false
	}
	return slices.ContainsFunc(call.Args, func(arg ast.Expr) bool { return isPositive(info, arg) })
}
