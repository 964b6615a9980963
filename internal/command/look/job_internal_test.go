package look

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
)

// output runs a verb on the name "job". It ends "watch" after three seconds.
func output(t *testing.T, c *command, verb string) string {
	t.Helper()
	var out strings.Builder
	c.verb, c.arg, c.out, c.hints = verb, "job", &out, io.Discard
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
	defer cancel()
	_, err := verbs[verb](c, ctx)
	require.ErrorIs(t, err, ctx.Err())
	return out.String()
}

type unreadable struct{ guard.Saver }

func (unreadable) Load(context.Context, guard.Lease) (guard.Saved, error) {
	return guard.Saved{}, errors.New("no permission")
}

func TestTheLastRunOfAJobIsShown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const raw, escaped = "disk\n\x1b[2Jfull\u202e", `disk\n\x1b[2Jfull\u202e`
		store := memstore.New()
		locks, err := guard.New(store, guard.Label("pod-1"))
		require.NoError(t, err)
		go func() {
			_, err := guard.OncePer(t.Context(), locks.Name("job"), time.Hour, func(context.Context) error {
				time.Sleep(1100 * time.Millisecond)
				return errors.New(raw)
			})
			assert.EqualError(t, err, raw)
		}()
		synctest.Wait()
		c := &command{store: store, saver: store}
		watched := output(t, c, "watch")
		assert.Regexp(t, `^\S+  held .*last run running on pod-1\n\S+  cool-down .*\n$`, watched)
		assert.Contains(t, watched, "last run failed on pod-1: "+escaped)
		assert.Regexp(t, `LAST RUN\njob +nobody \(cool-down\) +3 s +53 min +0  failed on pod-1\n$`, output(t, c, "ls"))
		assert.Contains(t, output(t, c, "show"), "3 s ago\n  took     1 s\n  error    "+escaped+"\n")
		assert.Contains(t, output(t, &command{store: store, saver: unreadable{}}, "show"), "is in its cool-down")

		var object map[string]any
		require.NoError(t, json.Unmarshal([]byte(output(t, &command{store: store, saver: store, json: true}, "ls")), &object))
		assert.Equal(t, map[string]any{
			"state": "failed", "holder": "pod-1", "began": "2000-01-01T00:00:00Z", "ended": "2000-01-01T00:00:01.1Z", "error": raw,
		}, object["last_run"])

		time.Sleep(time.Hour)
		assert.Contains(t, output(t, c, "show"), "job is free\n  run      failed on pod-1\n")
		require.NoError(t, guard.Do(t.Context(), locks.Name("job"), func(context.Context) error {
			assert.NotContains(t, output(t, c, "ls"), "failed", "a holder that records no run does not inherit an outcome")
			return nil
		}))
	})
}

// interrupting ends the verb during its second read of a record, as Ctrl-C may.
type interrupting struct {
	guard.Saver
	cancel context.CancelFunc
	loads  int
}

func (i *interrupting) Load(ctx context.Context, l guard.Lease) (guard.Saved, error) {
	if i.loads++; i.loads == 2 {
		i.cancel()
	}
	return i.Saver.Load(ctx, l)
}

// The read that was cut short looked as if the record had gone, and watch printed that as a change.
func TestWatchPrintsNothingFromALookThatWasInterrupted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := memstore.New()
		locks, err := guard.New(store)
		require.NoError(t, err)
		_, err = guard.OncePer(t.Context(), locks.Name("job"), time.Hour, func(context.Context) error { return nil })
		require.NoError(t, err)
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		var out strings.Builder
		c := &command{store: store, saver: &interrupting{Saver: store, cancel: cancel}, arg: "job", out: &out, hints: io.Discard}
		_, err = c.watch(ctx)
		require.ErrorIs(t, err, context.Canceled)
		assert.Equal(t, 1, strings.Count(out.String(), "\n"), out.String())
	})
}

func TestTheAgeOfALeaseIsNotReadFromItsToken(t *testing.T) {
	var out strings.Builder
	(&command{out: &out}).table([]lock{
		{name: "a", holders: []guard.State{{Token: 64, Age: 13 * time.Second}}},
		{name: "b", holders: []guard.State{{Token: 64}}},
	})
	assert.Regexp(t, `a +somebody +13 s +0\nb +somebody +unknown +0\n`, out.String())
}
