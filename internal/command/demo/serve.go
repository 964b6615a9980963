package demo

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/internal/timers"
	"github.com/holdfast-go/holdfast/middleware/lockpage"
)

const (
	orderEvery = 100 * time.Millisecond // for each replica
	slowly     = 40 * time.Millisecond  // a payment that can be watched
	stuckAfter = 5 * time.Second
	stuckFor   = time.Minute
)

// show lets the replicas sell, and shows the locks of the first replica on a web page until ctx ends. The last replica gets
// stuck in mid-work for a minute, works for a minute, and so on.
func show(ctx context.Context, in input, addr string, out io.Writer) error {
	listener, err := net.Listen("tcp", addr)
	if err != nil {
		return err
	}
	store := memstore.New()
	anybody := func(*http.Request) bool { return true } // The data is made up.
	page := lockpage.New(lockpage.Store(store), lockpage.Allow(anybody))
	server := &http.Server{Handler: page, ReadHeaderTimeout: time.Second}
	var all sync.WaitGroup
	all.Go(func() { err = server.Serve(listener) })

	m := &memory{fenced: true, units: in.units()}
	for sku := range m.units {
		m.units[sku] *= 1_000_000 // for days
	}
	began, product := time.Now(), in.hottest()
	for i := range replicas {
		opts := []guard.Option{guard.TTL(30 * time.Second), guard.Label(fmt.Sprintf("replica-%d", i+1))}
		if i == 0 {
			opts = append(opts, guard.Observe(page))
		}
		r, err := newReplica(m, store, opts...)
		if err != nil {
			return err
		}
		r.midWork = func(o order) {
			pause := slowly
			if age := (time.Since(began) - stuckAfter) % (2 * stuckFor); i == replicas-1 && o.sku == product && age > 0 && age < stuckFor {
				pause = stuckFor - age
			}
			select {
			case <-ctx.Done():
			case <-timers.After(pause):
			}
		}
		all.Go(func() { r.open(ctx, in.share(i, replicas)) })
	}
	fmt.Fprintf(out, "The locks of replica-1 are on http://%s\n\nreplica-%d gets stuck every other minute, and the page says so after 10 seconds.\nCtrl-C ends it.\n",
		listener.Addr(), replicas)
	<-ctx.Done()
	ending, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanWithin)
	defer cancel()
	_ = server.Shutdown(ending) // what is left ends with the program
	all.Wait()
	if errors.Is(err, http.ErrServerClosed) {
		return nil
	}
	return err
}

// open handles the same orders day after day, each on a goroutine of its own, as a server does.
func (r *replica) open(ctx context.Context, orders []order) {
	defer r.close()
	var all sync.WaitGroup
	defer all.Wait()
	tick := time.NewTicker(orderEvery)
	defer tick.Stop()
	for i := 0; ; i++ {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		o := orders[i%len(orders)]
		all.Go(func() {
			_ = guard.Do(ctx, r.locks.Class("order").Name(o.id), func(ctx context.Context) error {
				_, err := r.handle(ctx, o)
				return err
			})
		})
	}
}
