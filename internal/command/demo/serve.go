package demo

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/internal/optional"
	"github.com/holdfast-go/holdfast/internal/timers"
	"github.com/holdfast-go/holdfast/middleware/lockpage"
)

const (
	orderEvery = 100 * time.Millisecond // for each replica
	slowly     = 10 * time.Millisecond  // A payment is quick enough to clear the backlog before the replica gets stuck again.
	stuckAfter = 2 * time.Second
	stuckFor   = 40 * time.Second
	stuckEvery = time.Minute
)

// exampleStore makes the page show its commands, although none can reach a store in this process.
type exampleStore struct{ guard.Store }

func (s exampleStore) Unwrap() guard.Store { return s.Store }

func (exampleStore) CommandTarget() (kind string, urls, flags []string) {
	return optional.DemoTarget, nil, nil
}

// show lets the replicas sell and run jobs, and shows the locks of the first replica on a web page until ctx ends. The last
// replica gets stuck in mid-work once a minute.
func show(ctx context.Context, in input, addr string, out io.Writer) error {
	listener, err := net.Listen("tcp", addr)
	if err != nil {
		return err
	}
	store := memstore.New()
	anybody := func(*http.Request) bool { return true } // The data is made up.
	page := lockpage.New(lockpage.Store(exampleStore{store}), lockpage.Allow(anybody))
	server := &http.Server{Handler: page, ReadHeaderTimeout: time.Second}
	var all sync.WaitGroup
	all.Go(func() { err = server.Serve(listener) })

	m := &memory{fenced: true, units: in.units()}
	for sku := range m.units {
		m.units[sku] *= 1_000_000 // for days
	}
	began, product := time.Now(), in.hottest()
	quiet := slog.New(slog.DiscardHandler) // The page shows the failures of jobs.
	for i := range replicas {
		opts := []guard.Option{guard.TTL(30 * time.Second), guard.Label(fmt.Sprintf("replica-%d", i+1)), guard.Observe(guard.Log(quiet))}
		if i == 0 {
			opts = append(opts, guard.Observe(page))
		}
		locks, err := guard.New(store, opts...)
		if err != nil {
			return err
		}
		r := &replica{shelf: m, locks: locks, products: locks.Class("product")} // It has no meter, which would record every wait.
		r.midWork = func(o order) {
			pause := slowly
			age := (time.Since(began) - stuckAfter) % stuckEvery
			isTimeToStick := age > 0 && age < stuckFor
			getsStuck := i == replicas-1 && o.sku == product
			if isTimeToStick && getsStuck {
				pause = stuckFor - age
			}
			select {
			case <-ctx.Done():
			case <-timers.After(pause):
			}
		}
		all.Go(func() { r.open(ctx, in.share(i, replicas)) })
		all.Go(func() { runJobs(ctx, locks) })
	}
	fmt.Fprintf(out, "The locks of replica-1 are on http://%s\n\nreplica-%d gets stuck once a minute, and the page says so after 10 seconds.\nCtrl-C ends it.\n",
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
