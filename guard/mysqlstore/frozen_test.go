package mysqlstore_test

import (
	"context"
	"database/sql/driver"
	"fmt"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
)

// freezable is a server with free names that can stop answering logins and statements.
type freezable struct {
	freeNames
	thaws atomic.Pointer[time.Time]
}

func (f *freezable) freeze(length time.Duration) { f.thaws.Store(new(time.Now().Add(length))) }

// answer returns when the server answers a request that is sent now.
func (f *freezable) answer(ctx context.Context) error {
	took := time.Millisecond
	if thaws := f.thaws.Load(); thaws != nil {
		took += max(time.Until(*thaws), 0)
	}
	select {
	case <-time.After(took):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (*freezable) Driver() driver.Driver { return nil }

func (f *freezable) Connect(ctx context.Context) (driver.Conn, error) { return f, f.answer(ctx) }

func (f *freezable) ExecContext(ctx context.Context, statement string, args []driver.NamedValue) (driver.Result, error) {
	if err := f.answer(ctx); err != nil {
		return nil, err
	}
	return f.freeNames.ExecContext(ctx, statement, args)
}

func (f *freezable) QueryContext(ctx context.Context, query string, args []driver.NamedValue) (driver.Rows, error) {
	if err := f.answer(ctx); err != nil {
		return nil, err
	}
	return f.freeNames.QueryContext(ctx, query, args)
}

// libraryGoroutines counts the goroutines that the Guard and the store have started.
func libraryGoroutines() int {
	const creator = "created by github.com/holdfast-go/holdfast/guard"
	synctest.Wait()
	buffer := make([]byte, 16<<20)
	stacks := string(buffer[:runtime.Stack(buffer, true)])
	return strings.Count(stacks, creator) - strings.Count(stacks, creator+"/mysqlstore_test.")
}

// The lottery's judge allows three goroutines for each name and Guard at a MySQL that does not answer, and its plays
// are too short to see them grow. This test shows that they do not grow with the length of the outage, and that they end.
func TestGoroutinesAtAFrozenServerAreBoundedAndEnd(t *testing.T) {
	const frozenFor, countEvery = time.Minute, 10 * time.Second
	nothing := func(context.Context) error { return nil }
	for _, tc := range []struct{ perSecond, names, most int }{
		{perSecond: 10, names: 1, most: 10},
		{perSecond: 10, names: 8, most: 45},
		{perSecond: 100, names: 8, most: 45},      // More calls for the same names need no more goroutines.
		{perSecond: 100, names: 6000, most: 1200}, // Each call has a new name.
	} {
		t.Run(fmt.Sprintf("%d calls a second for %d names", tc.perSecond, tc.names), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				t.Cleanup(func() { time.Sleep(time.Minute) }) // The last requests have to end inside the bubble.
				server := new(freezable)
				locks, err := guard.New(openConnector(t, server))
				require.NoError(t, err)
				defer func() { assert.NoError(t, locks.Close(t.Context())) }()
				require.NoError(t, guard.Do(t.Context(), locks.Name("first"), nothing))
				time.Sleep(time.Second)
				idle := libraryGoroutines()

				server.freeze(frozenFor)
				var calls sync.WaitGroup
				var counts []int
				for call := 0; len(counts) < int(frozenFor/countEvery); {
					for end := time.Now().Add(countEvery); time.Now().Before(end); call++ {
						name := locks.Name(strconv.Itoa(call % tc.names))
						calls.Go(func() { _, _ = guard.Try(t.Context(), name, nothing) })
						time.Sleep(time.Second / time.Duration(tc.perSecond))
					}
					counts = append(counts, libraryGoroutines()-idle)
				}
				t.Log("goroutines in the outage:", counts)
				second, last := counts[1], counts[len(counts)-1] // The first requests take 10 s to time out.
				assert.Positive(t, second)
				assert.LessOrEqual(t, last, second*5/4+2, "they grow")
				assert.LessOrEqual(t, last, tc.most)

				calls.Wait()
				time.Sleep(2 * time.Second)
				assert.LessOrEqual(t, libraryGoroutines()-idle, 2, "they are left after the thaw")
			})
		})
	}
}
