package guard_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
)

// idleStore grants every request, and neither reads the clock nor allocates.
type idleStore struct{ since, until time.Time }

func newIdleStore() *idleStore { return &idleStore{time.Now(), time.Now().Add(time.Hour)} }

func (s *idleStore) Acquire(_ context.Context, r guard.Request) (guard.Lease, error) {
	return guard.Lease{Request: r, Token: 1, Since: s.since, Until: s.until}, nil
}
func (*idleStore) Renew(_ context.Context, l guard.Lease) (guard.Lease, error) { return l, nil }
func (*idleStore) Release(context.Context, guard.Lease) error                  { return nil }

// BenchmarkFreeLock measures the engine alone.
func BenchmarkFreeLock(b *testing.B) {
	g, err := guard.New(newIdleStore())
	require.NoError(b, err)
	name := g.Name("x")
	b.ReportAllocs()
	for b.Loop() {
		if err := guard.Do(context.Background(), name, func(context.Context) error { return nil }); err != nil {
			b.Fatal(err)
		}
	}
}
