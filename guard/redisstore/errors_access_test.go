package redisstore_test

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/job"
	"github.com/holdfast-go/holdfast/guard/redisstore"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
	"github.com/holdfast-go/holdfast/retry"
)

func isOutage(t *testing.T, err error, cause string) {
	t.Helper()
	require.ErrorIs(t, err, guard.ErrUnavailable)
	require.NotErrorIs(t, err, guard.ErrUnsupported)
	require.ErrorContains(t, err, cause)
	require.False(t, retry.IsPermanent(err), err)
}

func isFinal(t *testing.T, err error, cause string) {
	t.Helper()
	require.ErrorContains(t, err, cause)
	require.True(t, retry.IsPermanent(err), err)
}

func setUser(t *testing.T, admin *redis.Client, rules ...string) {
	t.Helper()
	require.NoError(t, admin.ACLSetUser(t.Context(), "app", rules...).Err())
}

func disconnect(t *testing.T, admin *redis.Client) {
	t.Helper()
	require.NoError(t, admin.ClientKillByFilter(t.Context(), "TYPE", "normal").Err())
}

func tryName(t *testing.T, s guard.Store, name string) error {
	_, err := s.Acquire(t.Context(), request(name))
	return err
}

// wrongPasswords counts the requests for a lock or a record that a wrong password has failed.
type wrongPasswords struct {
	*redisstore.Store
	count atomic.Int64
}

func (w *wrongPasswords) note(err error) error {
	if redis.IsAuthError(err) {
		w.count.Add(1)
	}
	return err
}

func (w *wrongPasswords) Acquire(ctx context.Context, r guard.Request) (guard.Lease, error) {
	l, err := w.Store.Acquire(ctx, r)
	return l, w.note(err)
}

func (w *wrongPasswords) Load(ctx context.Context, l guard.Lease) (guard.Saved, error) {
	v, err := w.Store.Load(ctx, l)
	return v, w.note(err)
}

func TestLeadAndJobsOutlastARotationOfThePassword(t *testing.T) {
	t.Parallel()
	for verb, run := range map[string]func(context.Context, guard.Name, func()) error{
		"Lead": func(ctx context.Context, n guard.Name, worked func()) error {
			return guard.Lead(ctx, n, func(ctx context.Context) error { worked(); return untilDone(ctx) })
		},
		"Run": func(ctx context.Context, n guard.Name, worked func()) error {
			return job.Run(ctx, n, job.Every(time.Second), func(context.Context, time.Time) error { worked(); return nil })
		},
	} {
		t.Run(verb, func(t *testing.T) {
			t.Parallel()
			server, admin, _ := user(t, "~*", "&*", "+@all")
			var password atomic.Value
			password.Store("secret")
			s := &wrongPasswords{Store: newStore(t, server.Client(t, func(o *redis.Options) {
				o.CredentialsProvider = func() (string, string) { return "app", password.Load().(string) }
			}))}
			name := guardOn(t, s, guard.TTL(500*time.Millisecond)).Name("x")
			var runs atomic.Int64
			ctx, ended := context.WithCancelCause(t.Context())
			var running sync.WaitGroup
			running.Go(func() { ended(run(ctx, name, func() { runs.Add(1) })) })
			defer running.Wait()
			defer ended(nil)
			await := func(what string, n *atomic.Int64, more int64) {
				want := n.Load() + more
				eventually(t, what, func() bool { return ctx.Err() != nil || n.Load() >= want })
				require.NoError(t, context.Cause(ctx))
			}

			eventually(t, "the first run", func() bool { return runs.Load() > 0 })
			setUser(t, admin, "resetpass", ">new")
			disconnect(t, admin)
			await("repeated refusals", &s.count, 3)
			before := runs.Load()
			password.Store("new")
			await("another run", &runs, before+1-runs.Load())
		})
	}
}

func TestARefusalIsAnOutageOnlyForAStoreThatHasWorked(t *testing.T) {
	t.Parallel()
	_, admin, rdb := user(t)
	for _, tc := range []struct {
		change, cause string
		option        redisstore.Option
	}{
		{change: "resetpass >new", cause: "WRONGPASS"},
		{change: "off", cause: "WRONGPASS"},
		{change: "resetkeys", cause: "NOPERM"},
		{change: "-@all", cause: "NOPERM"},
		{change: "-set", cause: "script"},
		{change: "-info -lastsave", cause: "INFO", option: redisstore.RestartGrace()},
	} {
		t.Run(tc.change, func(t *testing.T) {
			opts := []redisstore.Option{redisstore.MaxTTL(time.Second)}
			if tc.option != nil {
				opts = append(opts, tc.option)
			}
			try := func(s guard.Store) error {
				r := request(newOwner())
				r.TTL = time.Second
				_, err := s.Acquire(t.Context(), r)
				return err
			}
			allow := func() { setUser(t, admin, "reset", "on", ">secret", "~*", "+@all") }
			allow()
			s := newStore(t, rdb, opts...)
			eventually(t, "a grant", func() bool { return try(s) == nil })
			setUser(t, admin, strings.Fields(tc.change)...)
			disconnect(t, admin)
			isOutage(t, try(s), tc.cause)
			isFinal(t, try(newStore(t, rdb, opts...)), tc.cause)
			allow()
			require.NoError(t, try(s))
		})
	}
}

func TestARightThatWasNeverThereIsFinalAtOnce(t *testing.T) {
	t.Parallel()
	_, admin, rdb := user(t, "~lock:{a*}", "~lock:{a*}:[fqwx]*", "+@all", "-scan", "-zcount")
	s, ctx := newStore(t, rdb), t.Context()
	l := acquire(t, s, request("a"))
	refused(t, s, request("a"))
	load := func() error { _, err := s.Load(ctx, l); return err }
	list := func() error { return s.List(ctx, func(guard.State) bool { return true }) }
	isFinal(t, tryName(t, s, "b"), "NOPERM")
	isFinal(t, load(), "NOPERM")
	isFinal(t, list(), "NOPERM")
	shared := request("a-shared")
	shared.Places = 2
	setUser(t, admin, "-zadd")
	_, err := s.Acquire(ctx, shared)
	isFinal(t, err, "script")

	setUser(t, admin, "resetkeys")
	isOutage(t, load(), "NOPERM") // While all is refused, nobody can tell what will be allowed.

	setUser(t, admin, "~*", "+scan")
	require.NoError(t, errors.Join(load(), list()))
	setUser(t, admin, "resetkeys", "~lock:{a}", "~lock:{a}:fence", "-scan")
	isOutage(t, load(), "NOPERM")
	isOutage(t, list(), "NOPERM")
}

func TestARightThatIsBackAtOnceIsNoError(t *testing.T) {
	t.Parallel()
	p := redistest.NewProxy(t, redistest.Start(t).Addr())
	s := newStore(t, p.Client(t))
	acquire(t, s, request("x"))
	p.Answer(redistest.Match{Command: "EVALSHA"}, "-NOPERM No permissions to access a key")
	acquire(t, s, request("y"))
}

func TestARefusedWaitIsAnOutageOnceItHasWorked(t *testing.T) {
	t.Parallel()
	p := redistest.NewProxy(t, redistest.Start(t).Addr())
	s := replicated(t, p.Client(t))
	confirming := p.Answer(redistest.Match{Command: "WAIT", Times: -1}, ":1")
	acquire(t, s, request("x"))
	confirming.End()
	p.Answer(redistest.Match{Command: "WAIT", Times: -1}, "-NOPERM this user has no permissions to run the 'wait' command")
	isOutage(t, tryName(t, s, "y"), "WAIT: NOPERM")
}

func TestANewPasswordIsAnOutageForAClientWithoutOne(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	admin, s := server.Client(t), newStore(t, server.Client(t))
	acquire(t, s, request("x"))
	setting(t, admin, "requirepass", "new")
	disconnect(t, admin)
	isOutage(t, tryName(t, s, "y"), "NOAUTH")

	shared := request("z") // Its command is too long for a client that has not logged in.
	shared.Places = 2
	_, err := newStore(t, server.Client(t)).Acquire(t.Context(), shared)
	isFinal(t, err, "uthenticat")
}

func TestANewPasswordOfTheSentinelsIsAnOutage(t *testing.T) {
	t.Parallel()
	w := redistest.Sentinel(t, 0, 60_000)
	s := newStore(t, w.Client(t))
	acquire(t, s, request("x"))
	for _, sentinel := range w.Sentinels {
		admin := sentinel.Client(t)
		require.NoError(t, admin.ACLSetUser(t.Context(), "default", ">new").Err())
		disconnect(t, admin)
	}
	disconnect(t, w.Servers[0].Client(t))
	isOutage(t, tryName(t, s, "y"), "NOAUTH")
	isFinal(t, tryName(t, newStore(t, w.Client(t)), "y"), "NOAUTH")
}

// answerError is an error that a server has answered.
type answerError string

func (e answerError) Error() string { return string(e) }
func (answerError) RedisError()     {}

// refuser stands in for a server in a bubble. It fails each command with err, or answers as to a release.
type refuser struct{ err atomic.Pointer[error] }

func (*refuser) DialHook(redis.DialHook) redis.DialHook {
	return func(context.Context, string, string) (net.Conn, error) { return nil, net.ErrClosed }
}

func (r *refuser) ProcessHook(redis.ProcessHook) redis.ProcessHook {
	return func(_ context.Context, cmd redis.Cmder) error {
		if err := r.err.Load(); err != nil {
			return *err
		}
		cmd.(interface{ SetVal(text string) }).SetVal("D")
		return nil
	}
}

func (r *refuser) ProcessPipelineHook(redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return func(context.Context, []redis.Cmder) error { return *r.err.Load() }
}

func TestARefusalEndsLeadAndJobsAfterTwoMinutes(t *testing.T) {
	t.Parallel()
	const grace = 2 * time.Minute
	for _, tc := range []struct {
		cause error
		after time.Duration
	}{
		{answerError("WRONGPASS invalid username-password pair or user is disabled."), grace},
		{answerError("NOPERM No permissions to access a key"), grace},
		{answerError("ERR DB index is out of range"), grace},
		{answerError("ERR unknown command 'eval'"), grace},
		{answerError("MOVED 1 other:6379"), grace},
		{&tls.CertificateVerificationError{Err: errors.New("expired")}, grace},
		{&net.OpError{Op: "remote error", Err: errors.New("tls: expired certificate")}, grace},
		{answerError("WRONGTYPE Operation against a key holding the wrong kind of value"), 0},
		{redis.ErrClosed, 0},
	} {
		t.Run(tc.cause.Error(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				// Nothing dials the address. go-redis would look a name up, which a bubble does not allow.
				server, rdb := &refuser{}, redis.NewClient(&redis.Options{Addr: "127.0.0.1:0", ReadTimeout: -2, WriteTimeout: -2})
				rdb.AddHook(server)
				s := newStore(t, rdb)
				g := guardOn(t, s)
				for _, verb := range []func() error{
					func() error { return guard.Lead(t.Context(), g.Name("x"), unreached(t)) },
					func() error {
						return job.Run(t.Context(), g.Name("y"), job.Every(time.Second), func(context.Context, time.Time) error { return nil })
					},
				} {
					server.err.Store(nil)
					require.NoError(t, s.Release(t.Context(), guard.Lease{Request: request("x")}), "a success starts the two minutes again")
					server.err.Store(&tc.cause)
					start := time.Now()
					err := verb()
					isFinal(t, err, tc.cause.Error())
					assert.WithinRange(t, time.Now(), start.Add(tc.after), start.Add(tc.after+tc.after/4))
				}
				require.NoError(t, rdb.Close())
				time.Sleep(time.Minute) // The store's idle workers end.
			})
		})
	}
}
