package redistest

import (
	"cmp"
	"context"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
)

// Links connect one client to the first primary and the Sentinels of a [Watch], so that clients with
// different troubles can share those.
type Links struct {
	Primary   *Proxy
	Sentinels []*Proxy

	off sync.Map // Its keys are the addresses that answer no dial.
}

// Links opens new links for the rest of the test.
func (w *Watch) Links(t testing.TB) *Links {
	t.Helper()
	l := &Links{Primary: NewProxy(t, w.Servers[0].Addr())}
	for _, s := range w.Sentinels {
		l.Sentinels = append(l.Sentinels, NewProxy(t, s.Addr()))
	}
	return l
}

// All returns the link to the primary and those to the Sentinels.
func (l *Links) All() []*Proxy { return append([]*Proxy{l.Primary}, l.Sentinels...) }

// Client returns a client that goes through the links, closed at the end of t.
func (l *Links) Client(t testing.TB, o *redis.FailoverOptions) *redis.Client {
	t.Helper()
	o.Dialer = func(ctx context.Context, network, addr string) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, cmp.Or(o.DialTimeout, 5*time.Second)) // So does the default dialer.
		defer cancel()
		if _, off := l.off.Load(addr); off {
			<-ctx.Done()
		}
		return Through(l.All()...)(ctx, network, addr)
	}
	c := redis.NewFailoverClient(o)
	t.Cleanup(func() { _ = c.Close() }) // A test may have closed it.
	return c
}

// SwitchOff silences a link as if the machine behind it had lost power: dials hang too.
func (l *Links) SwitchOff(p *Proxy) {
	l.off.Store(p.Target(), nil)
	p.Forget()
}

// SwitchOn lets new dials pass again.
func (l *Links) SwitchOn(p *Proxy) { l.off.Delete(p.Target()) }

// Choices counts how often the client has chosen a Sentinel, to which it then subscribes.
func (l *Links) Choices() (count int64) {
	for _, p := range l.Sentinels {
		count += p.Commands()["subscribe"]
	}
	return count
}

// FirstChoice waits until the client has chosen a Sentinel, and returns the link to it.
func (l *Links) FirstChoice(t testing.TB) *Proxy {
	t.Helper()
	for end := time.Now().Add(time.Minute); l.Choices() == 0; time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			t.Fatal("redistest: the client has not chosen a Sentinel")
		}
	}
	return l.Sentinels[slices.IndexFunc(l.Sentinels, func(p *Proxy) bool { return p.Commands()["subscribe"] > 0 })]
}

// FillSentinelPool leaves idle connections to the first Sentinel that rdb has chosen, as many dials at once do.
func (l *Links) FillSentinelPool(t testing.TB, rdb *redis.Client) {
	t.Helper()
	inUse := l.FirstChoice(t)
	inUse.Delay(100*time.Millisecond, 0)
	defer inUse.Pass()
	var dials sync.WaitGroup
	defer dials.Wait()
	for range 16 {
		dials.Go(func() {
			conn := rdb.Subscribe(t.Context()) // It always dials.
			defer conn.Close()
			if err := conn.Ping(t.Context()); err != nil {
				t.Error(err)
			}
		})
	}
}
