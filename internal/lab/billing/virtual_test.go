package billing_test

import (
	"context"
	"flag"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/internal/testenv/seeded"
)

var (
	seeds = flag.Int("seeds", 8, "how many plays run in virtual time")
	logs  = flag.Bool("logs", false, "print the logs of the replicas")
)

func TestMain(m *testing.M) {
	flag.Parse()
	slog.SetDefault(slog.New(slog.DiscardHandler))
	if *logs {
		slog.SetDefault(slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelDebug})))
	}
	m.Run()
}

func TestInVirtualTime(t *testing.T) {
	for i := range uint64(*seeds) {
		seed := seeded.Seed() + i
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := virtualPlay(t, &ledger{})
				p.report(p.run(seed, 20*time.Minute))
				time.Sleep(time.Hour) // What killed processes have left comes to an end.
			})
		})
	}
}

// The controls for the rules of silent handlers and inner locks are mutants.
func TestTheJudgeFailsWithoutFencing(t *testing.T) {
	var found findings
	for seed := uint64(1); seed <= 20 && !strings.Contains(fmt.Sprint(found), "lost update"); seed++ {
		synctest.Test(t, func(t *testing.T) {
			found = virtualPlay(t, &ledger{unfenced: true}).run(seed, 20*time.Minute)
			time.Sleep(time.Hour)
		})
	}
	require.Contains(t, fmt.Sprint(found), "lost update")
}

func virtualPlay(t *testing.T, l *ledger) *play {
	const ttl = 30 * time.Second
	return &play{t: t, ledger: l, url: "http://ledger", ttl: ttl, world: &virtual{store: memstore.New(), ledger: l.routes(), ttl: ttl}}
}

// virtual is a world in a synctest bubble. Its store is a memstore behind a network with faults.
type virtual struct {
	store  *memstore.Store
	ledger http.Handler
	ttl    time.Duration
	locked barrier // Writes wait for it, and are executed even if their caller has left.

	mu    sync.Mutex
	fault fault
}

// fault is what happens to the requests of the replicas whose names begin with victims.
type fault struct {
	victims                            string
	refused, silent, unanswered, stale bool
	delay                              time.Duration
}

func (w *virtual) suffer(f fault, d time.Duration) {
	set := func(f fault) {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.fault = f
	}
	set(f)
	time.Sleep(d)
	set(fault{})
}

func (w *virtual) faultOf(name string) fault {
	w.mu.Lock()
	defer w.mu.Unlock()
	if strings.HasPrefix(name, w.fault.victims) {
		return w.fault
	}
	return fault{}
}

func (w *virtual) outage(d time.Duration, random *rand.Rand) {
	f := []fault{{refused: true}, {silent: true}, {unanswered: true}, {delay: 400 * time.Millisecond}}[random.IntN(4)]
	f.victims = []string{"", "", "", "a", "b", "c"}[random.IntN(6)]
	w.suffer(f, d)
}

func (w *virtual) rotatePassword(d time.Duration) { w.suffer(fault{refused: true}, d) }

func (w *virtual) backup(d time.Duration) {
	w.locked.shut()
	time.Sleep(d)
	w.locked.open()
}

// failover loses no write. Afterwards Save reads from a server that lags for a while.
func (w *virtual) failover() {
	w.suffer(fault{unanswered: true}, time.Second)
	w.suffer(fault{refused: true}, w.ttl/2)
	w.suffer(fault{stale: true}, w.ttl/4)
}

func (w *virtual) start(c config) (*process, error) {
	m := &machine{Store: w.store, world: w, name: c.Name}
	m.alive, m.die = context.WithCancel(context.Background())
	stopping, stop := context.WithCancel(m.alive)
	s, err := newService(stopping, c, m, &http.Client{Transport: m})
	if err != nil {
		stop()
		return nil, err
	}
	web, rpc := m.listen(), m.listen()
	ended := make(chan error, 2)
	go func() { ended <- s.run(stopping, web, rpc) }()
	conn, err := grpc.NewClient("passthrough:"+c.Name, grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithContextDialer(rpc.dial))
	dial := func(ctx context.Context, _, address string) (net.Conn, error) { return web.dial(ctx, address) }
	return &process{
		config: c, url: "http://" + c.Name, web: &http.Client{Transport: &http.Transport{DialContext: dial}}, rpc: conn,
		stop: stop, kill: func() { m.die(); ended <- errKilled }, freeze: m.frozen.shut, thaw: m.frozen.open,
		wait: func() error { return <-ended },
	}, err
}
