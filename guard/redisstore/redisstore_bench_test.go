package redisstore_test

import (
	"context"
	"strconv"
	"sync/atomic"
	"testing"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

// BenchmarkDo is an uncontended call: two round trips.
func BenchmarkDo(b *testing.B) {
	rdb := redistest.Start(b).Client(b)
	g, err := guard.New(newStore(b, rdb))
	require.NoError(b, err)
	n := g.Name("a")
	for name, ctx := range map[string]context.Context{"background": context.Background(), "cancellable": b.Context()} {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				if err := guard.Do(ctx, n, func(context.Context) error { return nil }); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

// BenchmarkDoDistinct is many goroutines, each with a name of its own: their
// requests share round trips.
func BenchmarkDoDistinct(b *testing.B) {
	rdb := redistest.Start(b).Client(b)
	g, err := guard.New(newStore(b, rdb))
	require.NoError(b, err)
	var next atomic.Int64
	b.SetParallelism(32) // for each processor
	b.ReportAllocs()
	b.RunParallel(func(pb *testing.PB) {
		n := g.Name(strconv.FormatInt(next.Add(1), 10))
		for pb.Next() {
			if err := guard.Do(context.Background(), n, func(context.Context) error { return nil }); err != nil {
				b.Error(err)
			}
		}
	})
}

// BenchmarkTLS is what TLS costs a lone caller. The store cannot see the TLS of a Dialer, so the
// difference between the last two rows is the price of sending through a worker.
func BenchmarkTLS(b *testing.B) {
	secure := redistest.StartTLS(b)
	inDialer := func(o *redis.Options) { o.Dialer, o.TLSConfig = redis.NewDialer(secure.Options()), nil }
	for _, row := range []struct {
		name string
		rdb  *redis.Client
	}{
		{"without", redistest.Start(b).Client(b)},
		{"Dialer", secure.Client(b, inDialer)},
		{"TLSConfig", secure.Client(b)},
	} {
		b.Run(row.name, func(b *testing.B) {
			n := newGuard(b, row.rdb).Name(newOwner()) // A stall could leave a tombstone that slows a used name.
			b.ReportAllocs()
			for b.Loop() {
				if err := guard.Do(b.Context(), n, nothing); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
