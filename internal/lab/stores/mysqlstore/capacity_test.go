package mysqlstore_test

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/mysqlstore"
	"github.com/holdfast-go/holdfast/internal/testenv/link"
	"github.com/holdfast-go/holdfast/internal/testenv/mysqlserver"
	"github.com/holdfast-go/holdfast/internal/testenv/sqltest"
)

// BenchmarkNamesOfOneProcess takes new names until one is refused, and holds them for two more TTLs.
func BenchmarkNamesOfOneProcess(b *testing.B) {
	const ttl = 10 * time.Second
	for _, trip := range []time.Duration{2 * time.Millisecond, 20 * time.Millisecond} {
		b.Run(trip.String(), func(b *testing.B) {
			server := mysqlserver.Use(b, mysqlserver.MySQL)
			sqltest.Open(b, "mysql", server.DSN(), mysqlstore.Schema())
			slow := link.Start(b, server.Addr())
			slow.Delay(trip/2, trip/2)
			g, err := guard.New(sqltest.MySQLStore(b, strings.Replace(server.DSN(), server.Addr(), slow.Addr(), 1)), guard.TTL(ttl), guard.NoWait())
			require.NoError(b, err)
			var locks sync.Map
			var names atomic.Int64
			var takers sync.WaitGroup
			for range 8 {
				takers.Go(func() {
					for {
						l, err := guard.Acquire(b.Context(), g.Name(fmt.Sprint(names.Add(1))))
						if err != nil {
							return
						}
						locks.Store(l, nil)
					}
				})
			}
			takers.Wait()
			time.Sleep(2 * ttl)
			held, lost := 0.0, 0.0
			for l := range locks.Range {
				if held++; l.(*guard.Lock).Context().Err() != nil {
					lost++
				}
			}
			b.ReportMetric(held, "granted")
			b.ReportMetric(lost, "lost")
			_ = g.Close(b.Context())
		})
	}
}
