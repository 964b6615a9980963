package traces_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.opentelemetry.io/otel/attribute"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/trace"

	"github.com/holdfast-go/holdfast/guard"
)

// request is the test's own record of one call.
type request struct {
	label       string
	trace       trace.TraceID
	sampled     bool
	lockSpan    trace.SpanID
	began, over time.Time // The wait lasted from one to the other.
	left        time.Time // The work ended then. It is zero if the call gave up.
}

// delayOf returns for how long the holder r has worked while waiter waited.
func (r *request) delayOf(waiter *request) time.Duration {
	if r.left.IsZero() {
		return 0
	}
	return min(r.left.Sub(r.over), r.left.Sub(waiter.began), waiter.over.Sub(r.over), waiter.over.Sub(waiter.began))
}

func (f fleet) serve(t *testing.T, on replica, n guard.Name, work time.Duration) *request {
	t.Helper()
	ctx, span := f.tracer.Start(t.Context(), "request")
	defer span.End()
	r := &request{label: on.label, trace: span.SpanContext().TraceID(), sampled: span.IsRecording(), began: time.Now()}
	err := guard.Do(ctx, n, func(ctx context.Context) error {
		r.over, r.lockSpan = time.Now(), trace.SpanContextFromContext(ctx).SpanID()
		time.Sleep(work)
		r.left = time.Now()
		return nil
	})
	if errors.Is(err, guard.ErrHeld) {
		r.over = time.Now()
	} else {
		assert.NoError(t, err)
	}
	return r
}

// burst sends requests for one name to random replicas. They queue behind the first, and one of the early
// ones is slow. So it gets the lease from the store or by a hand-off, after the others have met another holder.
func (f fleet) burst(t *testing.T, random *rand.Rand, name string) []*request {
	t.Helper()
	requests, slow := make([]*request, 40), 1+random.IntN(8)
	var all sync.WaitGroup
	for i := range requests {
		on, work := f.replicas[random.IntN(len(f.replicas))], time.Duration(random.IntN(8))*time.Millisecond
		n := on.Name(name)
		switch {
		case i == 0:
			work = 100 * time.Millisecond
		case i == slow:
			work = 2 * time.Second
		case i > slow && random.IntN(10) == 0:
			n = n.Wait(1800 * time.Millisecond)
		}
		all.Go(func() { requests[i] = f.serve(t, on, n, work) })
		time.Sleep(time.Duration(random.IntN(10)) * time.Millisecond)
	}
	all.Wait()
	return requests
}

// longWaits plays bursts on several names, and returns the sampled requests that one holder delayed by a
// second or more, each with that holder.
func (f fleet) longWaits(t *testing.T, names, rounds int) map[*request]*request {
	t.Helper()
	bursts := make([][]*request, names*rounds)
	var all sync.WaitGroup
	for name := range names {
		all.Go(func() {
			random := rand.New(rand.NewPCG(uint64(name), 0))
			time.Sleep(time.Duration(name) * 250 * time.Millisecond)
			for round := range rounds {
				bursts[name*rounds+round] = f.burst(t, random, strconv.Itoa(name))
			}
		})
	}
	all.Wait()
	culprits := map[*request]*request{}
	for _, burst := range bursts {
		for _, waiter := range burst {
			worst := slices.MaxFunc(burst, func(a, b *request) int { return int(a.delayOf(waiter) - b.delayOf(waiter)) })
			if waiter.sampled && worst.delayOf(waiter) >= time.Second {
				culprits[waiter] = worst
			}
		}
	}
	return culprits
}

// viewer is what a user can look up in the collected traces.
type viewer struct {
	byID  map[trace.SpanID]sdktrace.ReadOnlySpan
	waits map[trace.TraceID]sdktrace.ReadOnlySpan
}

func (f fleet) viewer() viewer {
	v := viewer{map[trace.SpanID]sdktrace.ReadOnlySpan{}, map[trace.TraceID]sdktrace.ReadOnlySpan{}}
	for _, s := range f.spans.Ended() {
		v.byID[s.SpanContext().SpanID()] = s
		if s.Name() == "wait" {
			v.waits[s.SpanContext().TraceID()] = s
		}
	}
	return v
}

// hops follows the first link of a wait and then those of hand-offs. It returns 0 if they miss the holder.
func (v viewer) hops(waiter, holder *request) int {
	for s, n := v.waits[waiter.trace], 1; s != nil && len(s.Links()) > 0; n++ {
		next := s.Links()[0].SpanContext.SpanID()
		if next == holder.lockSpan {
			return n
		}
		s = v.byID[next]
	}
	return 0
}

func (v viewer) names(waiter, holder *request) bool {
	s := v.waits[waiter.trace]
	return s != nil && slices.Contains(s.Attributes(), attribute.String("distributed_lock.blocker.label", holder.label))
}

func TestALongWaitLeadsToTheHolderThatCausedIt(t *testing.T) {
	for _, row := range []struct {
		name          string
		server        server
		sampled       float64
		names, rounds int
	}{
		{"Redis", redisServer, 1, 8, 3},
		{"Redis", redisServer, .1, 8, 8},
		{"PostgreSQL", postgresServer, 1, 8, 3},
		{"PostgreSQL", postgresServer, .1, 8, 8},
		{"MariaDB", mariaDBServer, 1, 4, 3},
		{"etcd", etcdServer, 1, 4, 3},
	} {
		t.Run(fmt.Sprintf("%s with %v sampled", row.name, row.sampled), func(t *testing.T) {
			t.Parallel()
			f := newFleet(t, row.server, sdktrace.ParentBased(sdktrace.TraceIDRatioBased(row.sampled)))
			waits := f.longWaits(t, row.names, row.rounds)
			v, named, linked, handedOn := f.viewer(), 0, 0, 0
			for waiter, holder := range waits {
				if v.names(waiter, holder) {
					named++
				}
				hops := v.hops(waiter, holder)
				if hops > 0 {
					linked++
				}
				if hops > 1 {
					handedOn++
				}
			}
			t.Logf("of %d long waits %d name the process and %d lead to the span, %d of them through a hand-off", len(waits), named, linked, handedOn)
			require.GreaterOrEqual(t, len(waits), 80)
			assert.GreaterOrEqual(t, 100*named, 99*len(waits))
			if row.sampled == 1 {
				assert.GreaterOrEqual(t, 100*linked, 99*len(waits))
			}
		})
	}
}

func TestAWriterBlamesTheReaderThatCameBetween(t *testing.T) {
	for name, server := range map[string]server{"Redis": redisServer, "PostgreSQL": postgresServer, "MariaDB": mariaDBServer, "etcd": etcdServer} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFleet(t, server, sdktrace.ParentBased(sdktrace.AlwaysSample()))
			a, b, c := f.replicas[0], f.replicas[1], f.replicas[2]
			inspector, _ := guard.As[guard.Inspector](a.store)
			awaitQueue := func(length int) {
				assert.Eventually(t, func() bool {
					_, queue, _ := inspector.Inspect(t.Context(), "catalog")
					return len(queue) == length
				}, time.Minute, 10*time.Millisecond)
			}
			first, err := guard.Acquire(t.Context(), a.Name("catalog"))
			require.NoError(t, err)
			var reader, writer *request
			var all sync.WaitGroup
			all.Go(func() { reader = f.serve(t, b, b.With(guard.Shared()).Name("catalog"), 3*time.Second) })
			awaitQueue(1)
			all.Go(func() { writer = f.serve(t, c, c.Name("catalog"), 0) })
			awaitQueue(2)
			assert.NoError(t, first.Release())
			all.Wait()
			assert.Equal(t, 1, f.viewer().hops(writer, reader))
		})
	}
}
