package guard_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
)

// mishap is what happens to one request.
type mishap struct {
	delivered bool          // The store carries it out at once.
	late      time.Duration // The store carries it out after this.
	broken    bool          // The caller gets an error; otherwise it gets no answer.
	cancels   bool          // The caller's context ends.
	outage    time.Duration // No further request arrives for this long.
	kills     bool          // Nothing that the process does afterwards has an effect.
}

var mishaps = map[string]mishap{
	"request lost":                {},
	"request refused":             {broken: true},
	"answer lost":                 {delivered: true},
	"answer broken":               {delivered: true, broken: true},
	"answer lost, then an outage": {delivered: true, outage: 15 * time.Second},
	"delivered after the retry":   {late: 2 * time.Second, broken: true},
	"delivered after the lease":   {late: 25 * time.Second},
	"cancelled before delivery":   {cancels: true},
	"cancelled after delivery":    {cancels: true, delivered: true},
	"cancelled, delivered late":   {cancels: true, late: 3 * time.Second},
	"killed before delivery":      {kills: true},
	"killed after delivery":       {kills: true, delivered: true},
	"killed, delivered late":      {kills: true, late: 12 * time.Second},
}

// unlucky is the link of a process whose nth request has a mishap.
type unlucky struct {
	*memstore.Store
	mishap
	nth    int32
	cancel context.CancelFunc

	sent       atomic.Int32
	down, dead atomic.Bool
}

func sendOver[T any](ctx context.Context, u *unlucky, request func(context.Context) (T, error)) (none T, _ error) {
	time.Sleep(time.Millisecond)
	switch {
	case u.down.Load() || u.dead.Load():
		return none, broken()
	case u.sent.Add(1) != u.nth:
		return request(ctx)
	case u.delivered:
		request(context.Background())
	case u.late > 0:
		time.AfterFunc(u.late, func() { request(context.Background()) })
	}
	u.dead.Store(u.kills)
	u.down.Store(u.outage > 0)
	time.AfterFunc(u.outage, func() { u.down.Store(false) })
	if u.cancels {
		u.cancel()
	}
	if u.broken {
		return none, broken()
	}
	return none, hang(ctx)
}

func (u *unlucky) Acquire(ctx context.Context, r guard.Request) (guard.Lease, error) {
	return sendOver(ctx, u, func(ctx context.Context) (guard.Lease, error) { return u.Store.Acquire(ctx, r) })
}

func (u *unlucky) Renew(ctx context.Context, l guard.Lease) (guard.Lease, error) {
	return sendOver(ctx, u, func(ctx context.Context) (guard.Lease, error) { return u.Store.Renew(ctx, l) })
}

func (u *unlucky) Release(ctx context.Context, l guard.Lease) error {
	_, err := sendOver(ctx, u, func(ctx context.Context) (bool, error) { return true, u.Store.Release(ctx, l) })
	return err
}

func (u *unlucky) Save(ctx context.Context, l guard.Lease, v guard.Saved) (guard.Version, error) {
	return sendOver(ctx, u, func(ctx context.Context) (guard.Version, error) { return u.Store.Save(ctx, l, v) })
}

func (u *unlucky) Load(ctx context.Context, l guard.Lease) (guard.Saved, error) {
	return sendOver(ctx, u, func(ctx context.Context) (guard.Saved, error) { return u.Store.Load(ctx, l) })
}

func (u *unlucky) Break(ctx context.Context, name string, token fence.Token) error {
	_, err := sendOver(ctx, u, func(ctx context.Context) (bool, error) { return true, u.Store.Break(ctx, name, token) })
	return err
}

// scene is one name as the unlucky process and a healthy one have it.
type scene struct {
	*unlucky
	ctx         context.Context
	ours, other guard.Name
}

// forEachRequest plays each mishap on the first request, on the second, and so on until none is left.
func forEachRequest(t *testing.T, atLeast int32, play func(*testing.T, scene)) {
	for name, m := range mishaps {
		for nth, reached := int32(1), true; reached; nth++ {
			reached = nth < atLeast
			t.Run(fmt.Sprint(name, " ", nth), func(t *testing.T) {
				bubble(t, func(t *testing.T) {
					ctx, cancel := context.WithCancel(t.Context())
					defer cancel()
					u := &unlucky{Store: memstore.New(), mishap: m, nth: nth, cancel: cancel}
					ours, other := newGuard(t, u, guard.TTL(10*time.Second)), newGuard(t, u.Store, guard.TTL(10*time.Second))
					defer ours.Close(t.Context())
					play(t, scene{u, ctx, ours.Name("x"), other.Name("x")})
					reached = u.sent.Load() >= nth
					assert.True(t, reached || nth > atLeast, "only %d requests", u.sent.Load())
				})
			})
		}
	}
}
