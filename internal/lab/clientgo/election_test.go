package clientgo_test

import (
	"context"
	"crypto/rand"
	"fmt"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	coordination "k8s.io/client-go/kubernetes/typed/coordination/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/leaderelection"
	"k8s.io/client-go/tools/leaderelection/resourcelock"
	"k8s.io/klog/v2"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/kubestore"
	"github.com/holdfast-go/holdfast/internal/testenv/kubeserver"
	"github.com/holdfast-go/holdfast/internal/testenv/proc"
)

var sharedServer = sync.OnceValues(kubeserver.Start)

// election is a Lease in a new namespace, and its candidates.
type election struct {
	*testing.T
	config    *rest.Config
	namespace string
	lease     time.Duration
	release   bool // client-go's ReleaseOnCancel
	requests  atomic.Int64
}

type transport func(*http.Request) (*http.Response, error)

func (f transport) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

func newElection(t *testing.T, lease time.Duration) *election {
	server, err := sharedServer()
	proc.Check(t, err)
	namespace, err := server.NewNamespace()
	require.NoError(t, err)
	e := &election{T: t, lease: lease, namespace: namespace}
	e.config = &rest.Config{Host: server.URL, BearerToken: server.Token, TLSClientConfig: rest.TLSClientConfig{CAFile: server.CAFile}}
	e.config.Wrap(func(next http.RoundTripper) http.RoundTripper {
		return transport(func(r *http.Request) (*http.Response, error) {
			e.requests.Add(1)
			return next.RoundTrip(r)
		})
	})
	return e
}

func newStore(config *rest.Config, namespace string) (*kubestore.Store, error) {
	client, err := rest.HTTPClientFor(config)
	if err != nil {
		return nil, err
	}
	return kubestore.New(client, config.Host, namespace)
}

// candidate is a new process that campaigns until it has led for one call of work. From the moment
// that work calls cut, the process cannot reach the server.
type candidate func(e *election, work func(term context.Context, cut func()))

func (e *election) link() (config *rest.Config, cut func()) {
	var down atomic.Bool
	config = rest.CopyConfig(e.config)
	config.Wrap(func(next http.RoundTripper) http.RoundTripper {
		return transport(func(r *http.Request) (*http.Response, error) {
			if down.Load() {
				return nil, net.ErrClosed
			}
			return next.RoundTrip(r)
		})
	})
	return config, func() { down.Store(true) }
}

func holdfast(e *election, work func(context.Context, func())) {
	ctx, cancel := context.WithCancel(e.Context())
	defer cancel()
	config, cut := e.link()
	store, err := newStore(config, e.namespace)
	require.NoError(e, err)
	defer store.Close()
	locks, err := guard.New(store, guard.TTL(e.lease))
	require.NoError(e, err)
	defer locks.Close(ctx)
	err = guard.Lead(ctx, locks.Name("leader"), func(term context.Context) error {
		work(term, cut)
		cancel()
		return nil
	})
	assert.Error(e, ctx.Err(), "the campaign ended early: %v", err)
}

// clientGo has the proportions of Kubernetes' own controllers: 15 s, 10 s and 2 s.
func clientGo(e *election, work func(context.Context, func())) {
	ctx, cancel := context.WithCancel(klog.NewContext(e.Context(), klog.Logger{}))
	defer cancel()
	config, cut := e.link()
	leaderelection.RunOrDie(ctx, leaderelection.LeaderElectionConfig{
		Lock: &resourcelock.LeaseLock{
			LeaseMeta:  metav1.ObjectMeta{Namespace: e.namespace, Name: "leader"},
			Client:     coordination.NewForConfigOrDie(config),
			LockConfig: resourcelock.ResourceLockConfig{Identity: rand.Text()},
		},
		LeaseDuration: e.lease, RenewDeadline: e.lease * 10 / 15, RetryPeriod: e.lease * 2 / 15, ReleaseOnCancel: e.release,
		Callbacks: leaderelection.LeaderCallbacks{
			OnStartedLeading: func(term context.Context) { work(term, cut); cancel() },
			OnStoppedLeading: func() {},
		},
	})
}

// term is a leader at work.
type term struct {
	ctx         context.Context
	began       time.Time
	cut, resign func()
}

// start starts a candidate, which sends its term to terms.
func (e *election) start(run candidate, terms chan<- term) {
	var done sync.WaitGroup
	e.Cleanup(done.Wait)
	done.Go(func() {
		run(e, func(ctx context.Context, cut func()) {
			ctx, resign := context.WithCancel(ctx)
			defer resign()
			select {
			case terms <- term{ctx, time.Now(), cut, resign}:
				<-ctx.Done()
			case <-e.Context().Done():
			}
		})
	})
}

// The two libraries take turns. Each leader outlasts a lease beside its rival, and then resigns or is cut off.
func TestNeverTwoLeaders(t *testing.T) {
	var elections sync.WaitGroup
	defer elections.Wait()
	for n := range 8 {
		elections.Go(func() {
			t.Run(fmt.Sprint(n), func(t *testing.T) {
				e, terms, candidates := newElection(t, 2*time.Second), make(chan term), []candidate{holdfast, clientGo}
				e.start(candidates[n%2], terms)
				leader := <-terms
				for turn := 1; turn <= 4; turn++ {
					e.start(candidates[(n+turn)%2], terms)
					end := leader.cut
					if n >= 6 {
						end = leader.resign
					}
					time.AfterFunc(3*time.Second+time.Duration(n*turn)*50*time.Millisecond, end)
					next := <-terms
					assert.Error(t, leader.ctx.Err(), "there are two leaders in turn %d", turn)
					leader = next
				}
			})
		})
	}
}
