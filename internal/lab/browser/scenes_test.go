package browser_test

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/middleware/lockpage"
)

const trace = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01"

// scenes are the states of the page, by the names of their pictures.
var scenes = []struct {
	name, query string
	play        func(t *testing.T, query string) string
}{
	{"stuck", "", stuck},
	{"quiet", "", quiet},
	{"empty", "", func(t *testing.T, query string) string { return play(t, 40*time.Second, query, func(*world) {}) }},
	{"busy", "", busy},
	{"lost", "", lost},
	{"down", "", down},
	{"loop", "", loop},
	{"lock", "name=stock/sku-1042", oneLock},
	{"stuck-lock", "name=stock/sku-2217", stuck},
	{"down-lock", "name=scheduler/leader", down},
	{"started", "", started},
	{"shared", "name=partner-api/acme", shared},
	{"hostile", "", hostile},
	{"long", "q=" + longWord, longNames},
	{"jobs", "", jobs},
	{"job", "name=job/export", jobs},
	{"scheduled", "", scheduled},
	{"history", "name=billing/export", scheduled},
	{"failures", "", failures},
}

func usual(w *world) {
	w.hold(w.process("checkout-c9d0:1"), "scheduler/leader", 5*time.Hour+25*time.Minute, 10*time.Hour)
	w.traffic(w.here, "partner-api/acme", 1, 1500*time.Millisecond, 9, 240*time.Millisecond)
	w.traffic(w.here, "stock/sku-1042", 2, 1200*time.Millisecond, 3, 85*time.Millisecond)
	w.traffic(w.here, "stock/sku-0007", 3, 4*time.Second, 2, 85*time.Millisecond)
	w.traffic(w.here, "order/81690", 4, 40*time.Second, 1, 180*time.Millisecond)
}

// stuck: another process holds a lock for a quarter of an hour, and orders pile up behind it.
func stuck(t *testing.T, query string) string {
	return play(t, 5*time.Hour+32*time.Minute, query, func(w *world) {
		usual(w)
		w.at(14*time.Minute+2*time.Second, func(ctx context.Context) {
			w.keep(ctx, guard.Request{Name: "stock/sku-2217", Owner: "a stranger", TTL: 30 * time.Second, Label: "inventory-sync-5d9f:1", Trace: trace})
		})
		minutes := []string{"13m40s", "13m11s", "12m22s", "12m8s", "10m40s", "10m11s", "8m53s"}
		for i := range 38 {
			before := 8*time.Minute + 30*time.Second - time.Duration(i)*13*time.Second
			if i < len(minutes) {
				before, _ = time.ParseDuration(minutes[i])
			}
			w.at(before, func(ctx context.Context) {
				pay := func(ctx context.Context) error { return guard.Do(ctx, named(w.here, "stock/sku-2217"), sleep(0)) }
				if i%19 == 18 { // some do it without an order
					pay(ctx)
					return
				}
				guard.Do(ctx, named(w.here, fmt.Sprint("order/", 81724+3*i)), pay)
			})
		}
		w.hold(w.process("checkout-b21a:1"), "stock/sku-2217", 5*time.Minute, 0)
		w.hold(w.process("checkout-c9d0:1"), "stock/sku-2217", 4*time.Minute, 0)
	})
}

// started: the process of the page is new, and others have long been queued for a lock.
func started(t *testing.T, query string) string {
	t.Helper()
	return play(t, 15*time.Minute, query, func(w *world) {
		w.hold(w.process("inventory-sync-5d9f:1"), "stock/sku-2217", 14*time.Minute, time.Hour)
		for i := range 12 {
			w.hold(w.process(fmt.Sprintf("checkout-%04x:1", 4099*i)), "stock/sku-2217", 10*time.Minute-time.Duration(i)*time.Second, 0)
		}
	})
}

// shared: ten processes hold all permits of a semaphore, and two more wait.
func shared(t *testing.T, query string) string {
	t.Helper()
	return play(t, time.Hour, query, func(w *world) {
		store := memstore.New()
		w.page = lockpage.New(lockpage.Store(store))
		for i := range 12 {
			opts := []guard.Option{guard.AtMost(10), guard.Label(fmt.Sprintf("checkout-%04x:1", 4099*i))}
			if i%10 == 1 {
				opts = append(opts, guard.Observe(w.page))
			}
			locks, err := guard.New(store, opts...)
			require.NoError(t, err)
			w.hold(locks, "partner-api/acme", time.Duration(60-4*i)*time.Second, time.Hour)
		}
	})
}

func quiet(t *testing.T, query string) string {
	return play(t, 5*time.Hour+32*time.Minute, query, func(w *world) {
		w.hold(w.process("checkout-c9d0:1"), "scheduler/leader", 5*time.Hour+25*time.Minute, 10*time.Hour)
		w.hold(w.here, "nightly-report", 170*time.Second, 49*time.Second)
		w.traffic(w.here, "stock/sku-1042", 2, 15*time.Second, 1, 85*time.Millisecond)
		w.traffic(w.here, "order/81731", 3, 20*time.Second, 1, 180*time.Millisecond)
	})
}

// busy: more locks than there are rows.
func busy(t *testing.T, query string) string {
	return play(t, 5*time.Minute, query, func(w *world) {
		for i := range 300 {
			crowd, pause := 1+14/(i+1), time.Duration(1+i/8+9/(i+1)/4)*time.Second
			w.traffic(w.here, fmt.Sprintf("%s/%d", []string{"partner-api", "stock", "order", "cart"}[i%4], 3000+7*i), int64(i), pause, crowd, 140*time.Millisecond)
		}
	})
}

// lost: work of this process does not stop when its lease is lost, and another process takes the lock.
func lost(t *testing.T, query string) string {
	return play(t, time.Hour, query, func(w *world) {
		usual(w)
		deaf := func(length time.Duration) func(context.Context) error {
			return func(ctx context.Context) error {
				<-ctx.Done()
				select {
				case <-w.ctx.Done():
				case <-time.After(length):
				}
				return nil
			}
		}
		w.at(10*time.Minute, func(ctx context.Context) { guard.Do(ctx, w.here.Name("nightly-report"), deaf(time.Hour)) })
		short := w.here.Class("order", guard.TTL(10*time.Second))
		w.at(4*time.Minute, func(ctx context.Context) { guard.Do(ctx, short.Name("81690"), deaf(12*time.Millisecond)) })
		w.at(4*time.Minute, func(ctx context.Context) { guard.Do(ctx, short.Name("81688"), deaf(9*time.Millisecond)) })
		w.cut(170*time.Second, 135*time.Second)
		w.hold(w.process("checkout-b21a:1"), "nightly-report", 134*time.Second, time.Hour)
	})
}

// cut switches the lock service off between two times before now.
func (w *world) cut(from, to time.Duration) {
	set := func(down bool) func(context.Context) {
		return func(context.Context) {
			w.server.mu.Lock()
			defer w.server.mu.Unlock()
			w.server.down = down
		}
	}
	w.at(from, set(true))
	w.at(to, set(false))
}

func down(t *testing.T, query string) string {
	return play(t, time.Hour, query, func(w *world) {
		usual(w)
		w.hold(w.here, "nightly-report", 10*time.Minute, time.Hour)
		short := w.here.Class("order", guard.TTL(15*time.Second))
		w.at(time.Minute, func(ctx context.Context) { guard.Do(ctx, short.Name("81724"), sleep(time.Hour)) })
		w.at(57*time.Second, func(ctx context.Context) { guard.Do(ctx, short.Name("81731"), sleep(time.Hour)) })
		w.cut(12*time.Second, -time.Second)
	})
}

// loop: a request holds a lock in one process, and asks for it in another.
func loop(t *testing.T, query string) string {
	return play(t, time.Hour, query, func(w *world) {
		usual(w)
		w.at(24*time.Second, func(ctx context.Context) {
			guard.Do(guard.WithTrace(ctx, trace), named(w.process("gateway-55c1:1"), "order/81724"), sleep(time.Hour))
		})
		w.at(23*time.Second, func(ctx context.Context) {
			guard.Do(guard.WithTrace(ctx, trace), named(w.here, "order/81724"), sleep(time.Hour))
		})
	})
}

func oneLock(t *testing.T, query string) string {
	return play(t, time.Hour, query, func(w *world) {
		for i := range 2800 { // more and more come, and then fewer
			at := 5*time.Minute - time.Duration(i)*107*time.Millisecond - time.Duration(900*math.Sin(float64(i)/9))*time.Millisecond
			w.at(at, func(ctx context.Context) {
				guard.Do(ctx, named(w.here, fmt.Sprint("order/", 81700+i%79)), func(ctx context.Context) error {
					return guard.Do(ctx, named(w.here, "stock/sku-1042"), sleep(time.Duration(60+i*37%88)*time.Millisecond))
				})
			})
		}
	})
}

// hostileNames are what strangers may write into a name.
var hostileNames = []string{
	"<script>alert(1)</script>", `"><img src=x onerror=alert(1)>`, "order/" + fmt.Sprintf("%0250d", 0) + "/tenant-42",
	"invoice/\u202egnp.exe/\u200b7", "заказ/№ 1024", "a", "-rf", fmt.Sprintf("%0512d", 0),
	"order/$(reboot);'", "{{constructor}}", "z̷̢̛͚a̴̡͝l̸̨̈́g̵̛͜o̶͎͝/1", "' onmouseover='alert(1)", "back\\slash'\u2028",
}

func hostile(t *testing.T, query string) string {
	return play(t, 10*time.Minute, query, func(w *world) {
		other := w.process(`<b>host</b>"'&` + "\u202e:1")
		for i, name := range hostileNames {
			w.at(time.Duration(20+15*i)*time.Second, func(ctx context.Context) { guard.Do(ctx, other.Name(name), sleep(time.Hour)) })
			if i%3 > 0 {
				w.at(time.Duration(10+15*i)*time.Second, func(ctx context.Context) { guard.Do(ctx, w.here.Name(name), sleep(0)) })
			}
		}
	})
}

var longWord = strings.Repeat("3f2b8c1e", 8)

// longNames: a stuck lock whose name, class and processes offer no place to break a line.
func longNames(t *testing.T, query string) string {
	t.Helper()
	return play(t, time.Hour, query, func(w *world) {
		here, name := w.process("a"+longWord[2:], guard.Observe(w.page)), longWord[:32]+"/two  spaces"+longWord
		for i := range 5 {
			w.hold(here, name, 4*time.Minute+time.Duration(i)*time.Second, time.Millisecond)
		}
		w.hold(w.process(longWord), name, 3*time.Minute, time.Hour)
		w.hold(here, name, 2*time.Minute, 0)
	})
}

// jobs: another process has run two jobs, and one has failed with a long error that contains HTML.
func jobs(t *testing.T, query string) string {
	t.Helper()
	return play(t, time.Hour, query, func(w *world) {
		store := memstore.New()
		w.page = lockpage.New(lockpage.Store(store))
		worker, err := guard.New(store, guard.Label("worker-5d9f:1"))
		require.NoError(t, err)
		for name, result := range map[string]error{
			"job/report": nil,
			"job/export": errors.New("<img src=x> write /" + strings.Repeat("x", 120) + ": no space left on device"),
		} {
			w.at(12*time.Minute, func(ctx context.Context) {
				_, err := guard.OncePer(ctx, named(worker, name), 24*time.Hour, func(context.Context) error { time.Sleep(time.Minute); return result })
				assert.Equal(t, result, err)
			})
		}
	})
}
