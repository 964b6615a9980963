package work

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-go/holdfast/internal/bench/contest"
	"github.com/holdfast-go/holdfast/internal/bench/server"
	"github.com/holdfast-go/holdfast/internal/bench/stats"
	"github.com/holdfast-go/holdfast/internal/testenv/etcd"
	"github.com/holdfast-go/holdfast/internal/testenv/postgres"
	"github.com/holdfast-go/holdfast/internal/testenv/proc"
)

// W7 is locks in PostgreSQL: free ones, and one that all want. Without PostgreSQL it is
// left out.
func W7(r *Run, l Load) error {
	pg, err := server.StartPostgres()
	if errors.Is(err, proc.ErrMissing) {
		r.Log("w7 is left out: %v", err)
		return nil
	}
	if err != nil {
		return err
	}
	defer pg.Close()
	r.postgres = postgres.DSN(pg)
	return r.elsewhere("w7", l)
}

// W8 is the same in etcd.
func W8(r *Run, l Load) error {
	node, err := server.StartEtcd()
	if err != nil {
		return err
	}
	defer node.Close()
	r.etcd = etcd.URL(node.Port)
	return r.elsewhere("w8", l)
}

// elsewhere is a workload without Redis.
func (r *Run) elsewhere(workload string, l Load) error {
	return r.eachSession(workload, l, func(s session, shape Shape, _ int) (Metrics, error) {
		return pairs(s, s.Name, shape, shape.dur(l))
	})
}

// pairs lets everybody finish who has begun in time: a call that is cut off would cost its
// connection. The names of its locks begin with prefix.
func pairs(s session, prefix string, shape Shape, dur time.Duration) (Metrics, error) {
	ctx, cancel := context.WithTimeoutCause(context.Background(), dur+10*hangs, errHung)
	defer cancel()
	took, errs := make([]stats.Hist, shape.Goroutines), make([]error, shape.Goroutines)
	var inside, violations atomic.Int64
	var all sync.WaitGroup
	start := time.Now()
	for i := range shape.Goroutines {
		name := fmt.Sprintf("%s-%d", prefix, i)
		if shape.One {
			name = prefix
		}
		all.Go(func() {
			for last := start; errs[i] == nil && last.Sub(start) < dur; {
				var l contest.Lease
				if l, errs[i] = s.Acquire(ctx, name); errs[i] != nil {
					return
				}
				if inside.Add(1) > 1 && shape.One {
					violations.Add(1)
				}
				inside.Add(-1)
				errs[i] = l.Release(ctx)
				now := time.Now()
				took[i].Add(now.Sub(last))
				last = now
			}
		})
	}
	all.Wait()
	spent := time.Since(start)
	if err := cmp.Or(errs...); err != nil {
		return nil, err
	}
	var sum stats.Hist
	for i := range took {
		sum.Merge(&took[i])
	}
	return Metrics{
		"pairs/s": sum.N() / spent.Seconds(), "p50 µs": sum.Quantile(.5), "p99 µs": sum.Quantile(.99), "max µs": sum.Max(),
		"two holders": float64(violations.Load()),
	}, nil
}
