package mysqlstore_test

import (
	"context"
	"database/sql/driver"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-go/holdfast/internal/testenv/clienttest"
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

// The lottery's judge allows three goroutines for each name and Guard at a MySQL that does not answer, and its plays
// are too short to see them grow.
func TestGoroutinesAtAFrozenServerAreBoundedAndEnd(t *testing.T) {
	for _, load := range []clienttest.Load{
		{PerSecond: 10, Names: 1, MaxGoroutines: 10},
		{PerSecond: 10, Names: 8, MaxGoroutines: 45},
		{PerSecond: 100, Names: 8, MaxGoroutines: 45},      // More calls for the same names need no more goroutines.
		{PerSecond: 100, Names: 6000, MaxGoroutines: 1200}, // Each call has a new name.
	} {
		t.Run(fmt.Sprintf("%d calls a second for %d names", load.PerSecond, load.Names), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				t.Cleanup(func() { time.Sleep(time.Minute) }) // The last requests have to end inside the bubble.
				server := new(freezable)
				clienttest.GoroutinesAreBounded(t, openConnector(t, server), server.freeze, load)
			})
		})
	}
}
