//go:build unix

package app_test

import (
	"bufio"
	"context"
	"crypto/rand"
	"crypto/tls"
	"html"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/job"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/guard/redisstore"
	"github.com/holdfast-go/holdfast/guard/redlock"
	"github.com/holdfast-go/holdfast/internal/command/clitest"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
	"github.com/holdfast-go/holdfast/middleware/lockpage"
)

const pagePassword = "page-secret"

var codeElement = regexp.MustCompile(`<code>((?:holdfast|SELECT) .*?)</code>`)

// offered returns the commands on the page of a name, or on the overview.
func offered(t *testing.T, page http.Handler, name string) (commands []string) {
	t.Helper()
	r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "http://localhost/?name="+url.QueryEscape(name), http.NoBody)
	r.RemoteAddr = "127.0.0.1:1"
	r.Header.Set("Connection", "keep-alive")
	w := httptest.NewRecorder()
	page.ServeHTTP(w, r)
	assert.NotContains(t, w.Body.String(), pagePassword)
	for _, m := range codeElement.FindAllStringSubmatch(w.Body.String(), -1) {
		commands = append(commands, html.UnescapeString(m[1]))
	}
	return commands
}

// operator pastes commands from the page of a store into a shell.
type operator struct {
	store guard.Store
	env   string // HOLDFAST_STORE
}

func (o operator) shell(ctx context.Context, line string) *exec.Cmd {
	program := clitest.Command()
	cmd := exec.CommandContext(ctx, "sh", "-c", `holdfast() { exec "$0" "$@"; }; `+line, program.Path)
	cmd.Env, cmd.Stderr = program.Env, os.Stderr
	cmd.Env = append(cmd.Env, "HOLDFAST_STORE="+o.env)
	return cmd
}

func (o operator) paste(t *testing.T, line string) string {
	t.Helper()
	out, err := o.shell(t.Context(), line).Output()
	require.NoError(t, err, line)
	return string(out)
}

// frees holds a lock, and lets the page's commands watch, show and unlock it.
func (o operator) frees(t *testing.T, name string) {
	t.Helper()
	ctx := t.Context()
	lease, err := o.store.Acquire(ctx, guard.Request{Name: name, Owner: rand.Text()[:22], TTL: time.Minute, Label: "pod-1"})
	require.NoError(t, err)
	page, then := lockpage.New(lockpage.Store(o.store)), time.Now().Add(-time.Minute)
	observe := func(e guard.Event) context.Context {
		call := page.Begin(ctx, guard.Call{Name: name, At: then})
		e.At = then
		page.Event(call, e)
		return call
	}
	for range 5 { // After these a minute counts as stuck.
		page.End(observe(guard.Event{Kind: guard.Granted}), guard.Outcome{HeldFor: time.Millisecond})
	}

	observe(guard.Event{Kind: guard.Granted, Token: lease.Token})
	commands := offered(t, page, name)
	require.Len(t, commands, 1)
	watch := o.shell(ctx, commands[0])
	out, err := watch.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, watch.Start())
	first, _ := bufio.NewReader(out).ReadString('\n')
	assert.Contains(t, first, "pod-1", commands[0])
	require.NoError(t, watch.Process.Kill())
	require.Error(t, watch.Wait())

	observe(guard.Event{Kind: guard.Waiting})
	commands = offered(t, page, name)
	require.Len(t, commands, 2)
	assert.Contains(t, o.paste(t, commands[0]), "pod-1", commands[0])
	o.paste(t, commands[1])
	_, err = o.store.Renew(ctx, lease)
	require.ErrorIs(t, err, guard.ErrLost, commands[1])
}

func prefixed(t *testing.T, client redis.UniversalClient, prefix string) guard.Store {
	t.Helper()
	store, err := redisstore.New(client, redisstore.Prefix(prefix))
	require.NoError(t, err)
	return store
}

// noGrace lets a server that has just started take part in a Redlock.
type noGrace struct{ guard.Store }

func (s noGrace) Unwrap() guard.Store { return s.Store }

func (s noGrace) Acquire(ctx context.Context, r guard.Request) (guard.Lease, error) {
	r.Grace = false
	return s.Store.Acquire(ctx, r)
}

func quorumOf(t *testing.T, a, b, c guard.Store) guard.Store {
	t.Helper()
	store, err := redlock.New([]guard.Store{noGrace{a}, noGrace{b}, noGrace{c}}, redlock.NodeLimit(5*time.Second))
	require.NoError(t, err)
	return store
}

func TestCommandsOfTheLockPageWorkWhenPasted(t *testing.T) {
	t.Parallel()
	servers := append(redistest.Nodes(t, 3), redistest.Start(t, "--requirepass", pagePassword))
	on := func(i int, prefix string) guard.Store { return prefixed(t, servers[i].Client(t), prefix) }
	secret := "redis://:" + pagePassword + "@" + servers[3].Addr()
	for kind, o := range map[string]operator{
		"database and prefix": {store: prefixed(t, servers[0].Client(t, func(o *redis.Options) { o.DB = 3 }), `-'\$x:`)},
		"password":            {on(3, ""), secret},
		"Redlock":             {store: quorumOf(t, on(0, "a:"), on(1, "a:"), on(2, "a:"))},
		"Redlock with password": {
			quorumOf(t, on(0, "b:"), on(1, "b:"), on(3, "b:")), "redis://" + servers[0].Addr() + ",redis://" + servers[1].Addr() + "," + secret,
		},
	} {
		t.Run(kind, func(t *testing.T) {
			for _, name := range []string{"--help", `"a  $b*%2F" `, "-O'Brien\\/%FF%2F\u202e"} {
				o.frees(t, name)
			}
		})
	}
}

func TestTheLockPageOffersOnlyWhatReachesTheStore(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	on := func(prefix string, edit ...func(*redis.Options)) guard.Store {
		return prefixed(t, server.Client(t, edit...), prefix)
	}
	commands := func(s guard.Store) string {
		page := lockpage.New(lockpage.Store(s))
		page.Begin(t.Context(), guard.Call{Name: "a", At: time.Now()})
		return strings.Join(offered(t, page, "a"), "\n")
	}
	assert.Empty(t, commands(memstore.New()))
	assert.Empty(t, offered(t, lockpage.New(lockpage.Store(memstore.New())), ""))
	assert.Empty(t, commands(quorumOf(t, on(""), on(""), memstore.New())))
	assert.Empty(t, commands(quorumOf(t, on("a:"), on("b:"), on("c:"))))
	assert.Equal(t, "holdfast watch a", commands(on("", func(o *redis.Options) { o.TLSConfig = &tls.Config{MinVersion: tls.VersionTLS13} })))
}

// nextDay is a store in which every hourly job is overdue.
type nextDay struct {
	guard.Store
	guard.Saver
}

func (s nextDay) Unwrap() guard.Store { return s.Store }

func (s nextDay) Load(ctx context.Context, l guard.Lease) (guard.Saved, error) {
	saved, err := s.Saver.Load(ctx, l)
	saved.Time = time.Now().Add(24 * time.Hour)
	return saved, err
}

// forgets runs a job once, and deletes its record with the page's command.
func (o operator) forgets(t *testing.T, part string) {
	t.Helper()
	locks, err := guard.New(o.store)
	require.NoError(t, err)
	name := locks.Name(part)
	_, err = job.RunDue(t.Context(), name, job.Every(time.Hour), func(context.Context, time.Time) error { return nil }, job.CatchUp(2*time.Hour))
	require.NoError(t, err)
	require.NoError(t, locks.Close(t.Context()))
	saver, _ := guard.As[guard.Saver](o.store)
	commands := offered(t, lockpage.New(lockpage.Store(nextDay{o.store, saver})), name.String())
	require.Len(t, commands, 1)
	o.paste(t, commands[0])
	left, err := job.List(t.Context(), o.store)
	require.NoError(t, err)
	assert.Empty(t, left, commands[0])
}

func TestTheLockPageOffersToRunACommandAndToForgetAJob(t *testing.T) {
	t.Parallel()
	o := operator{store: prefixed(t, redistest.Start(t).Client(t), "app:")}
	commands := offered(t, lockpage.New(lockpage.Store(o.store)), "")
	require.Len(t, commands, 1)
	assert.Contains(t, commands[0], "--prefix=app:")
	assert.Equal(t, "60\n", o.paste(t, strings.Replace(commands[0], "sleep", "echo", 1)))
	o.forgets(t, "-O'Brien/100%")
	o.forgets(t, "a b/{c}")
}
