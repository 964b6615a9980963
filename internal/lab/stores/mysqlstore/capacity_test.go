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

// BenchmarkNamesOfOneProcess asks for the number of names that the manual promises, and for ten times that.
// It stops at a refusal or after three TTLs, and holds the names for two more.
func BenchmarkNamesOfOneProcess(b *testing.B) {
	const ttl, trip = 10 * time.Second, 20 * time.Millisecond
	const promised = int64(2 * ttl / trip)
	for _, want := range []int64{promised, 10 * promised} {
		b.Run(fmt.Sprint(want), func(b *testing.B) {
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
					for n, began := names.Add(1), time.Now(); n <= want && time.Since(began) < 3*ttl; n = names.Add(1) {
						l, err := guard.Acquire(b.Context(), g.Name(fmt.Sprint(n)))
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
				defer func() { _ = l.(*guard.Lock).Release() }()
			}
			b.ReportMetric(held, "granted")
			b.ReportMetric(lost, "lost")
			slow.Delay(0, 0)
		})
	}
}
