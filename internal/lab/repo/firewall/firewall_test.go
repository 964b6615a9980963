// Package firewall is the import table of this module as a test: which package
// may import which other one, and what it may bring into a user's build.
package firewall_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const (
	module = "github.com/holdfast-go/holdfast"
	root   = "../../../.."
)

// list returns the packages of the module in dir, built for goos, and all they need.
func list(t *testing.T, dir, goos string) *checker {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "go", "list", "-deps", "-json=ImportPath,Standard,Module,GoFiles,Imports,Deps", "./...")
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "GOOS="+goos, "CGO_ENABLED=0")
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	require.NoError(t, err, stderr.String())
	c := &checker{module: module, all: map[string]built{}}
	for dec := json.NewDecoder(bytes.NewReader(out)); ; {
		var p built
		err := dec.Decode(&p)
		if errors.Is(err, io.EOF) {
			return c
		}
		require.NoError(t, err)
		c.all[p.ImportPath] = p
	}
}

func TestPackagesImportWhatTheTableAllows(t *testing.T) {
	for _, goos := range []string{"linux", "darwin", "windows"} {
		for _, dir := range []string{"", "/guard/etcdstore", "/guard/zkstore", "/middleware/ginguard", "/middleware/echoguard"} {
			c := list(t, root+dir, goos)
			require.Contains(t, c.all, module+"/guard")
			for _, p := range c.all {
				if p.Module.Path != module+dir {
					continue
				}
				for _, wrong := range c.check(p) {
					t.Errorf("%s: %s", goos, wrong)
				}
			}
		}
	}
}

// Shipped code is whatever a user can import or install, with all that it imports.
func TestShippedCodeImportsNoScaffolding(t *testing.T) {
	for _, dir := range []string{root, root + "/guard/etcdstore"} {
		for _, goos := range []string{"linux", "darwin", "windows"} {
			c := list(t, dir, goos)
			require.Contains(t, c.all, module+"/internal/command/app")
			for path, p := range c.all {
				if _, own := c.own(path); !own || strings.Contains(path, "/internal/") {
					continue
				}
				for _, dep := range p.Deps {
					if matches(module+"/internal/testenv/...", dep) || matches(module+"/internal/lab/...", dep) {
						t.Errorf("%s: %s brings %s into a user's build", goos, path, dep)
					}
				}
			}
		}
	}
}

func TestRowsAgreeOnWhatNobodyMayImport(t *testing.T) {
	for _, r := range table {
		assert.False(t, allows(r, "otelx"), "%s may import otelx", r.pkg)
		for _, m := range table {
			shows := r.pkg == "internal/command/demo" && m.pkg == "middleware/lockpage"
			forEcho := matches("middleware/echoguard/...", r.pkg)
			adapts := (forEcho || r.pkg == "middleware/ginguard") && m.pkg == "middleware/httpguard"
			shares := forEcho && m.pkg == "middleware/echoguard/internal/adapter"
			if matches("middleware/...", m.pkg) && !shows && !adapts && !shares {
				assert.False(t, allows(r, m.pkg), "%s may import %s", r.pkg, m.pkg)
			}
		}
		assert.False(t, allows(r, "go.opentelemetry.io/otel/sdk"), "%s may import the SDK", r.pkg)
	}
}

// They are for guard/etcdstore and guard/zkstore, which are modules of their own.
func TestNobodyElseBuildsTheClientsOfEtcdAndZooKeeper(t *testing.T) {
	modules, err := os.ReadFile(root + "/go.mod")
	require.NoError(t, err)
	assert.NotContains(t, string(modules), "go.etcd.io")
	assert.NotContains(t, string(modules), "zookeeper")
}

func TestTheMainModuleDoesNotRequireAFramework(t *testing.T) {
	modules, err := os.ReadFile(root + "/go.mod")
	require.NoError(t, err)
	assert.NotContains(t, string(modules), "github.com/gin-")
	assert.NotContains(t, string(modules), "github.com/labstack")
}

func TestPackageOfTestsNeedsNoRow(t *testing.T) {
	c := &checker{module: module}
	assert.Empty(t, c.check(built{ImportPath: module + "/guard/timing"}))
}

func TestViolationsAreFound(t *testing.T) {
	const redis, atomic = "github.com/redis/go-redis/v9", "go.uber.org/atomic"
	own := func(pkg string) string { return module + "/" + pkg }
	for _, tc := range []struct {
		name    string
		pkg     string
		imports []string
		deps    []string
		want    []string
	}{
		{"allowed", "guard/redisstore", []string{own("guard"), redis, "context"}, []string{atomic}, nil},
		{"a package of ours", "guard", []string{own("otelx")}, nil, []string{"guard imports otelx"}},
		{"between middlewares", "middleware/httpguard", []string{own("middleware/grpcguard")}, nil, []string{"imports middleware/grpcguard"}},
		{"a module", "guard", []string{redis}, nil, []string{"brings the module " + redis, "imports " + redis}},
		{"a module by way of another", "retry", nil, []string{atomic}, []string{"brings the module " + atomic}},
		{"testing", "guard", []string{"testing"}, nil, []string{"brings the package testing"}},
		{"testing by way of another", "guard/memstore", nil, []string{"testing/synctest"}, []string{"brings the package testing/synctest"}},
		{"testing by way of gin", "middleware/ginguard", nil, []string{"testing"}, nil},
		{"testing beside gin", "middleware/ginguard", []string{"testing"}, nil, []string{"brings the package testing"}},
		{"testing in a suite", "guard/guardtest", []string{"testing"}, nil, nil},
		{"testing in internal", "internal/testenv/redistest", []string{"testing"}, nil, nil},
		{"no row", "guard/mystore", nil, nil, []string{"guard/mystore has no row"}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			c := &checker{module: module, all: map[string]built{}}
			for _, path := range append(tc.imports, tc.deps...) {
				p := built{ImportPath: path, Standard: path == "context" || isTesting(path)}
				switch path {
				case redis, atomic:
					p.Module.Path = path
				}
				c.all[path] = p
			}
			got := c.check(built{ImportPath: own(tc.pkg), GoFiles: []string{"a.go"}, Imports: tc.imports, Deps: append(tc.imports, tc.deps...)})
			require.Len(t, got, len(tc.want), "%q", got)
			for i := range got {
				assert.Contains(t, got[i], tc.want[i])
			}
		})
	}
}
