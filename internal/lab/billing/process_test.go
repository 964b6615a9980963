//go:build unix

package billing_test

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/holdfast-go/holdfast/internal/testenv/proc"
	"github.com/holdfast-go/holdfast/internal/testenv/seeded"
)

var length = flag.Duration("length", time.Minute, "how long events happen on real servers")

func TestOnRealServers(t *testing.T) {
	if env := os.Getenv(replicaEnv); env != "" {
		runReplica(t, env)
		return
	}
	var plays sync.WaitGroup
	defer plays.Wait()
	for name, start := range servers {
		plays.Go(func() { // t.Parallel would run only as many as there are cores.
			t.Run(name, func(t *testing.T) {
				l := &ledger{}
				books := httptest.NewServer(l.routes())
				defer books.Close()
				p := &play{t: t, ledger: l, url: books.URL, ttl: 2 * time.Second}
				p.world = start(&host{t: t, Store: name, Secret: filepath.Join(t.TempDir(), "password")})
				p.report(p.run(seeded.Seed(), *length))
			})
		})
	}
}

const replicaEnv = "HOLDFAST_BILLING_REPLICA"

// access says how a replica reaches its store.
type access struct {
	Store     string
	Addresses []string
	Secret    string // the file with the password, which is read for each connection
}

func (a access) password() string {
	text, _ := os.ReadFile(a.Secret)
	return string(text)
}

// settings is what a process gets in its environment.
type settings struct {
	Config config
	Access access
}

// readiness is its first line of output.
type readiness struct{ Web, RPC, Error string }

// runReplica is the main function of a process.
func runReplica(t *testing.T, env string) {
	var s settings
	require.NoError(t, json.Unmarshal([]byte(env), &s))
	stopping, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	store, err := s.Access.open()
	require.NoError(t, err)
	web, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	rpc, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	replica, err := newService(stopping, s.Config, store, &http.Client{Transport: &http.Transport{}})
	if err != nil {
		require.NoError(t, json.NewEncoder(os.Stdout).Encode(readiness{Error: err.Error()}))
		return
	}
	require.NoError(t, json.NewEncoder(os.Stdout).Encode(readiness{Web: web.Addr().String(), RPC: rpc.Addr().String()}))
	fmt.Println(replica.run(stopping, web, rpc))
}

// host runs replicas as processes.
type host struct {
	access
	t *testing.T
}

func (h *host) start(c config) (*process, error) {
	env, err := json.Marshal(settings{c, h.access})
	if err != nil {
		return nil, err
	}
	child := proc.UseChild(h.t, proc.Command{
		Args: []string{"-test.run=^TestOnRealServers$", fmt.Sprint("-logs=", *logs)}, Stderr: os.Stderr,
		Env: []string{replicaEnv + "=" + string(env), "GORACE=halt_on_error=1 atexit_sleep_ms=0"},
	})
	var ready readiness
	if err := child.Receive(&ready); err != nil || ready.Error != "" {
		child.Kill()
		return nil, errors.Join(err, errors.New(ready.Error))
	}
	conn, err := grpc.NewClient(ready.RPC, grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithNoProxy())
	return &process{
		config: c, url: "http://" + ready.Web, web: &http.Client{Transport: &http.Transport{}}, rpc: conn,
		stop: func() { child.Process.Signal(syscall.SIGTERM) }, kill: child.Kill,
		freeze: func() { child.Freeze() }, thaw: func() { child.Thaw() },
		wait: func() error {
			cause := fmt.Errorf("%q", slices.Collect(child.Lines()))
			if exit, ok := errors.AsType[*exec.ExitError](child.Wait()); ok && exit.Exited() {
				h.t.Errorf("%s has crashed: %v", c.Name, cause)
			}
			return cause
		},
	}, err
}

// changePassword has the server demand a new password, which reaches the replicas only after d.
func (h *host) changePassword(d time.Duration, set func(password string)) {
	password := fmt.Sprint("secret", time.Now().UnixNano())
	set(password)
	time.Sleep(d)
	assert.NoError(h.t, os.WriteFile(h.Secret+".new", []byte(password), 0o600))
	assert.NoError(h.t, os.Rename(h.Secret+".new", h.Secret))
}
