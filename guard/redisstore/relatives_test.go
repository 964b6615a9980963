package redisstore_test

import (
	"context"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/redisstore"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

// dialect is a hook that makes Redis imitate another server. Its Lua runs before each command of
// a script, with the command in name and the original function in call.
type dialect string

func (dialect) DialHook(next redis.DialHook) redis.DialHook { return next }

func (dialect) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return next
}

func (d dialect) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, cmd redis.Cmder) error {
		if args := cmd.Args(); args[0] == "eval" {
			args[1] = "local function wrap(call) return function(name, ...) " + string(d) + " return call(name, ...) end end\n" +
				"local redis = { call = wrap(redis.call), pcall = wrap(redis.pcall) }\n" + args[1].(string)
		}
		return next(ctx, cmd)
	}
}

func permit(name string) guard.Request {
	r := request(name)
	r.Places = 2
	return r
}

func TestScriptsNameTheirKeysLiterally(t *testing.T) {
	t.Parallel()
	files, err := filepath.Glob("lua/*.lua")
	require.NoError(t, err)
	require.NotEmpty(t, files)
	literal := regexp.MustCompile(`^\('((TIME|LASTSAVE|INFO|PUBLISH)'|[A-Z]+', KEYS\[\d\][,)])`)
	for _, file := range append(files, "../../fence/redisfence/raise.lua") {
		if filepath.Base(file) == "list_jobs.lua" { // It cannot know its keys, and ListJobs does without it if it is refused.
			continue
		}
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		for _, arguments := range regexp.MustCompile(`redis\.p?call`).Split(string(text), -1)[1:] {
			assert.Regexp(t, literal, arguments, file)
		}
	}
}

func TestScoresMayBeNumbersAsOnDragonfly(t *testing.T) {
	t.Parallel()
	rdb := redistest.Start(t).Client(t)
	rdb.AddHook(dialect(`if name == 'ZSCORE' then local s = call(name, ...) return tonumber(s) or s end`))
	s := newStore(t, rdb)
	_, err := s.Renew(t.Context(), acquire(t, s, permit("x")))
	require.NoError(t, err)
}

func TestAPermitIsRenewedOnAFullServer(t *testing.T) {
	t.Parallel()
	rdb := redistest.Start(t).Client(t)
	s := newStore(t, rdb)
	l := acquire(t, s, permit("x"))
	setting(t, rdb, "maxmemory", "1")
	l.TTL = time.Hour
	_, err := s.Renew(t.Context(), l)
	require.NoError(t, err)
	assert.Greater(t, refused(t, s, request("x")).RetryIn, time.Minute)
}

func TestAForbiddenTimeCommandIsNamed(t *testing.T) {
	t.Parallel()
	rdb := redistest.Start(t).Client(t)
	rdb.AddHook(dialect(`if name == 'TIME' then name = 'SAVE' end`)) // No script may run SAVE.
	_, err := newStore(t, rdb).Acquire(t.Context(), request("x"))
	require.ErrorIs(t, err, guard.ErrUnsupported)
	require.ErrorContains(t, err, "TIME")
	assert.NotContains(t, err.Error(), "or newer")
}

func TestRestartGraceWorksWithoutInfoInScripts(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	p := redistest.NewProxy(t, server.Addr())
	rdb := p.Client(t)
	rdb.AddHook(dialect(`if name == 'INFO' or name == 'LASTSAVE' then return call('SAVE') end`))
	s := newStore(t, rdb, redisstore.RestartGrace())
	_, err := s.Acquire(t.Context(), request("young"))
	require.ErrorContains(t, err, "was restarted")
	assert.Empty(t, server.Keys(""))

	// The server seems to restart between the two readings of the second grant.
	p.Answer(redistest.Match{Command: "INFO", Times: 3}, "+uptime_in_seconds:1000")
	acquire(t, s, request("old"))
	r := request("restarted")
	for range 2 {
		_, err = s.Acquire(t.Context(), r)
		require.ErrorContains(t, err, "was restarted")
	}
}

// rightsFor returns the documented rights, with those that the manual's table adds for a setup.
func rightsFor(t *testing.T, setup string) []string {
	t.Helper()
	row := regexp.MustCompile(setup + " \\| `([^`]+)`").FindStringSubmatch(redisPage(t))
	require.NotNil(t, row)
	more := strings.ReplaceAll(row[1], `\|`, "|") // A table of Markdown needs this escape.
	return append(documentedRights(t, ""), strings.Fields(more)...)
}

func TestTheDocumentedRightsCoverAnotherDatabase(t *testing.T) {
	t.Parallel()
	server, _, _ := user(t, rightsFor(t, "other than 0")...)
	rdb := server.Client(t, func(o *redis.Options) { o.Username, o.Password, o.DB = "app", "secret", 1 })
	require.NoError(t, newStore(t, rdb).Check(t.Context()))
}

func TestClientsOfACluster(t *testing.T) {
	t.Parallel()
	nodes := redistest.Cluster(t)
	t.Run("the documented rights are enough", func(t *testing.T) {
		for _, node := range nodes {
			require.NoError(t, node.Client(t).ACLSetUser(t.Context(), "app", append(rightsFor(t, "a Cluster"), "on", ">secret")...).Err())
		}
		rdb := nodes.Client(t, func(o *redis.ClusterOptions) { o.Username, o.Password, o.ReadOnly = "app", "secret", true })
		found := newStore(t, rdb).Diagnose(t.Context())
		require.NoError(t, found.Err())
		assert.Equal(t, []string{"persistence", "persistence", "persistence"}, warnings(found))
	})
	t.Run("a plain client is told what to use", func(t *testing.T) {
		failsForGood(t, nodes[0].Client(t), "NewClusterClient")
	})
	t.Run("the answer of a demoted Valkey reloads the slots", func(t *testing.T) {
		p := redistest.NewProxy(t, nodes.Of(leaseKey("x")).Addr())
		s := newStore(t, nodes.Client(t, func(o *redis.ClusterOptions) {
			o.Dialer, o.ClusterStateReloadInterval = redistest.Through(p), time.Hour
		}))
		l := acquire(t, s, request("x"))
		nodes.ResetStats()
		p.Answer(redistest.Match{Command: "EVALSHA"}, "-ERR Attempted to access a non local key in a cluster node")
		_, err := s.Renew(t.Context(), l)
		require.ErrorIs(t, err, guard.ErrUnavailable)
		eventually(t, "the reload", func() bool {
			stats := nodes.CommandStats()
			return stats["cluster|slots"]+stats["cluster|shards"] > 0 // go-redis 9.24 prefers the second.
		})
	})
}

func TestASilentSubscriptionIsReplaced(t *testing.T) {
	t.Parallel()
	p := redistest.NewProxy(t, redistest.Start(t).Addr())
	s := newStore(t, p.Client(t))
	redisstore.PingAfter(s, 50*time.Millisecond)
	p.Swallow(redistest.Match{Command: "PING"})
	acquire(t, s, request("x"))
	queued(t, s, request("x"))
	eventually(t, "a second subscription", func() bool { return p.Commands()["subscribe"] > 1 })
}
