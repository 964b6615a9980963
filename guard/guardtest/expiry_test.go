package guardtest_test

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/guardtest"
	"github.com/holdfast-go/holdfast/guard/memstore"
)

// lingering keeps the contract, but ends each lease later than its holder does. The suite's witness of an expiry is
// an exception, as if its name were on another server.
type lingering struct {
	guard.Store
	by time.Duration
}

func (s lingering) Acquire(ctx context.Context, r guard.Request) (guard.Lease, error) {
	longer := r
	if r.TTL > 0 && r.TTL < time.Second && !strings.HasSuffix(r.Name, "/witness") {
		longer.TTL += s.by
	}
	l, err := s.Store.Acquire(ctx, longer)
	l.Request, l.Until = r, guard.Until(l.Since, r.TTL)
	return l, err
}

// inspectableLingering lets the suite find the Inspector of the store below.
type inspectableLingering struct{ lingering }

func (s inspectableLingering) Unwrap() guard.Store { return s.Store }

func TestAStoreMayRenewALeaseUntilItCountsItAsEndedItself(t *testing.T) {
	for name, open := range map[string]func(*testing.T) guard.Store{
		"without an Inspector": func(*testing.T) guard.Store { return lingering{memstore.New(), 2500 * time.Millisecond} },
		"with an Inspector": func(*testing.T) guard.Store {
			return inspectableLingering{lingering{memstore.New(), 2500 * time.Millisecond}}
		},
	} {
		t.Run(name, func(t *testing.T) {
			guardtest.Run(t, guardtest.Config{New: open, Bubble: synctest.Test, Late: time.Second})
		})
	}
}
