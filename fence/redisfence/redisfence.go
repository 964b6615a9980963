// Package redisfence makes Redis refuse the writes of those who have lost their lock.
// It works with the locks of any store.
//
//	var take = redisfence.NewScript(`return redis.call('DECRBY', KEYS[1], ARGV[1])`)
//
//	err := guard.Do(ctx, locks.Name("stock", "7"), func(ctx context.Context) error {
//		return take.Run(ctx, rdb, "marks:{7}", []string{"stock:{7}"}, 2).Err()
//	})
//
// The script runs only if no later holder of the lock has run one. What has been seen is
// kept in a hash, here marks:{7}, with one field for each lock. All scripts that work
// with the same data under the same lock need the same hash, those that only read too.
// On a Cluster it must be in the slot of the data. A forgotten mark lets a late write
// through: the hash must not expire or be evicted before the data.
package redisfence

import (
	"context"
	_ "embed"
	"fmt"
	"strings"

	"github.com/redis/go-redis/v9"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/internal/luatext"
)

//go:embed raise.lua
var raiseFile string

// raise precedes the source of every Script.
var raise = luatext.Compact(raiseFile)

// Script is a Lua script that runs only for a holder that no later one has followed. It may
// be used by many goroutines at once.
type Script struct{ source, hash string }

// NewScript returns a Script with the source of an ordinary one, without a shebang line.
func NewScript(source string) *Script {
	return &Script{raise + source, redis.NewScript(raise + source).Hash()}
}

// once is a command that go-redis does not send again by itself: the first copy may have been
// carried out, or may still come.
type once struct{ *redis.Cmd }

// NoRetry is what go-redis asks.
func (once) NoRetry() bool { return true }

// Run runs the script on keys and args for the lock that ctx is under, and raises the mark
// of this lock in the hash marks, which may have other fields if none is a lock's name.
//
// The command has the script's result, or an error. It is a [*fence.StaleError], already
// passed to fence.Report, if a later holder was here, and [fence.ErrMissing] if ctx is
// under no lock with a token; then the script has not run. If the script fails in the
// middle, what it wrote before stays, as always in Redis.
//
// If Redis does not answer, the script may have run, or may run later. It is not sent again. Return
// the error, and begin anew under a new grant: that keeps a late script out.
//
// Under several locks it raises the marks of all of them, see fence.Grants.
func (s *Script) Run(ctx context.Context, rdb redis.UniversalClient, marks string, keys []string, args ...any) *redis.Cmd {
	grants, err := fence.Grants(ctx)
	if err != nil {
		cmd := redis.NewCmd(ctx)
		cmd.SetErr(err)
		return cmd
	}
	rest := []any{len(keys) + 1}
	for _, key := range keys {
		rest = append(rest, key)
	}
	rest = append(append(rest, marks), args...)
	for _, grant := range grants {
		rest = append(rest, grant.Name, int64(grant.Token), grant.Public().Owner)
	}
	rest = append(rest, len(grants))
	send := func(command, script string) *redis.Cmd {
		cmd := redis.NewCmd(ctx, append([]any{command, script}, rest...)...)
		_ = rdb.Process(ctx, once{cmd}) // cmd has the error, too
		return cmd
	}
	cmd := send("evalsha", s.hash)
	if redis.HasErrorPrefix(cmd.Err(), "NOSCRIPT") {
		cmd = send("eval", s.source)
	}
	if cmd.Err() == nil {
		return cmd
	}
	if last, refused := strings.CutPrefix(cmd.Err().Error(), "STALETOKEN "); refused {
		var nth, seen int
		if _, err := fmt.Sscan(last, &nth, &seen); err == nil && nth >= 1 && nth <= len(grants) { // else it is the script's own error
			stale := grants[nth-1]
			cmd.SetErr(fence.Report(ctx, &fence.StaleError{Name: stale.Name, Presented: stale.Token, Seen: fence.Token(seen)}))
		}
	}
	return cmd
}
