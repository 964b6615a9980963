package doctest_test

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// snippetImports are the packages that a snippet may use without importing them. A leading "./"
// stands for this module.
const snippetImports = `context database/sql errors fmt log log/slog net/http os os/signal syscall time testing
	./guard/casstore ./guard/kubestore ./guard/mysqlstore github.com/cenkalti/backoff/v4
	github.com/redis/go-redis/v9 go.opentelemetry.io/otel go.opentelemetry.io/otel/sdk/trace google.golang.org/grpc
	./fence ./fence/redisfence ./fence/sqlfence ./guard ./guard/guardtest ./guard/memstore ./guard/pgstore
	./guard/job ./guard/redisstore ./guard/redlock ./middleware/grpcguard ./middleware/httpguard ./middleware/lockpage ./otelx ./retry`

// All snippets are compiled as one package. CONTRIBUTING.md describes the kinds of code block.
func TestGoSnippetsCompile(t *testing.T) {
	enterRoot(t)
	dir, args := t.TempDir(), []string{"build"}
	add := func(source string) {
		file := filepath.Join(dir, fmt.Sprintf("snippet%d.go", len(args)))
		require.NoError(t, os.WriteFile(file, []byte(source), 0o600))
		args = append(args, file)
	}
	for page, text := range readPages(t) {
		for _, m := range codeBlock.FindAllStringSubmatchIndex(text, -1) {
			kind, code := text[m[2]:m[3]], text[m[4]:m[5]]
			position := fmt.Sprintf("%s:%d", page, 1+strings.Count(text[:m[4]], "\n"))
			switch file, quoted := strings.CutPrefix(kind, "go from="); {
			case kind == "go":
				add(snippetFile(t, position, code))
			case quoted:
				source, err := os.ReadFile(file)
				require.NoError(t, err, position)
				assert.Contains(t, strings.ReplaceAll(string(source), "\t", ""), strings.ReplaceAll(code, "\t", ""), position)
			default:
				assert.Contains(t, []string{"sh", "sql", "text", "json", "yaml", "ini", "diff", "mermaid"}, kind, position)
			}
		}
	}
	require.Greater(t, len(args), 1, "no snippet was found")
	declarations, err := os.ReadFile("internal/doctest/testdata/snippets.go")
	require.NoError(t, err)
	add(string(declarations))

	out, err := exec.CommandContext(t.Context(), "go", args...).CombinedOutput()
	require.NoError(t, err, "%s", out)
}

// snippetFile makes a source file of a program, of declarations, or of the statements of a function
// that returns an error. The compiler reports errors at their position in the page.
func snippetFile(t *testing.T, position, code string) string {
	const header = "package snippets\n"
	body := "//line " + position + "\n" + code
	if strings.HasPrefix(code, "package main") {
		return strings.Replace(body, "package main\n", header, 1)
	}
	if file, err := parser.ParseFile(token.NewFileSet(), "", header+body, 0); err == nil {
		return header + importsOf(file) + body
	}
	body = "func _() error {\n" + body
	file, err := parser.ParseFile(token.NewFileSet(), "", header+body+"}", 0)
	require.NoError(t, err)
	return header + importsOf(file) + body + useVariables(file.Decls[0].(*ast.FuncDecl).Body) + "return nil\n}\n"
}

func importsOf(file *ast.File) string {
	used := map[string]bool{}
	for node := range ast.Preorder(file) {
		if selector, ok := node.(*ast.SelectorExpr); ok {
			if name, ok := selector.X.(*ast.Ident); ok {
				used[name.Name] = true
			}
		}
	}
	var imports strings.Builder
	for pkg := range strings.FieldsSeq(snippetImports) {
		if used[path.Base(strings.NewReplacer("go-redis/v9", "redis", "/v4", "").Replace(pkg))] {
			fmt.Fprintf(&imports, "import %q\n", strings.Replace(pkg, "./", "github.com/holdfast-go/holdfast/", 1))
		}
	}
	return imports.String()
}

// useVariables returns statements that use the results which a snippet leaves to its reader.
func useVariables(block *ast.BlockStmt) string {
	var uses strings.Builder
	for _, statement := range block.List {
		if assign, ok := statement.(*ast.AssignStmt); ok && assign.Tok == token.DEFINE {
			for _, left := range assign.Lhs {
				if name, ok := left.(*ast.Ident); ok && name.Name != "_" {
					fmt.Fprintf(&uses, "_ = %s\n", name.Name)
				}
			}
		}
	}
	return uses.String()
}
