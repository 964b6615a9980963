package etcdstore_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/etcdstore"
	"github.com/holdfast-go/holdfast/guard/etcdstore/internal/etcdtest"
)

// Clusters hold records like this one, so never edit it. The next sweep begins at holdfast/saved/b, and the given revision is two hours old.
const frozenSweepRecord = `{"Next":"aG9sZGZhc3Qvc2F2ZWQvYg==","Marks":[{"Revision":%[1]d,"Age":7200}],"Term":1,"TermRevision":1}`

// shelf is a server whose keys have leases that an election has just restarted.
type shelf struct {
	*clientv3.Client
	t *testing.T
}

func newShelf(t *testing.T) shelf {
	return shelf{etcdtest.Client(t, etcdtest.Start(t, 1, "--unsafe-no-fsync")...), t}
}

func (s shelf) put(key, value string, lease time.Duration) {
	s.t.Helper()
	var opts []clientv3.OpOption
	if lease > 0 {
		granted, err := s.Grant(s.t.Context(), int64(lease.Seconds()))
		require.NoError(s.t, err)
		opts = append(opts, clientv3.WithLease(granted.ID))
	}
	_, err := s.Put(s.t.Context(), "holdfast/"+key, value, opts...)
	require.NoError(s.t, err)
}

// age records that all keys are at least two hours old.
func (s shelf) age() {
	s.put("sweep", fmt.Sprintf(frozenSweepRecord, presentRevision(s.t, s.Client)), 0)
}

func (s shelf) keys() (keys []string) {
	s.t.Helper()
	res, err := s.Get(s.t.Context(), "holdfast/", clientv3.WithPrefix())
	require.NoError(s.t, err)
	for _, kv := range res.Kvs {
		keys = append(keys, string(kv.GetKey()[len("holdfast/"):]))
	}
	return keys
}

func (s shelf) leases() []clientv3.LeaseStatus {
	s.t.Helper()
	all, err := s.Leases(s.t.Context())
	require.NoError(s.t, err)
	return all.Leases
}

func coolDownUntil(fromNow time.Duration) string {
	return fmt.Sprintf(`{"Token":1,"Until":%q,"Value":"result"}`, time.Now().Add(fromNow).Format(time.RFC3339))
}

func savedUntil(fromNow time.Duration) string {
	ends := time.Now().Add(fromNow)
	return fmt.Sprintf(`{"NoJob":true,"Token":1,"Until":%q,"LeaseEnds":%q}`+"\nvalue", ends.Add(-guard.VersionTTL).Format(time.RFC3339), ends.Format(time.RFC3339))
}

func TestASweepDeletesOnlyWhatHasCertainlyExpired(t *testing.T) {
	t.Parallel()
	const year = 365 * 24 * time.Hour
	s := newShelf(t)
	s.put("saved/overdue", savedUntil(-time.Hour), time.Hour)
	s.put("{overdue}/rest", coolDownUntil(-time.Hour), time.Hour)
	s.put("saved/by-a-wrong-clock", savedUntil(-year), 3*time.Hour)
	s.put("{by-a-wrong-clock}/rest", coolDownUntil(-year), 3*time.Hour)
	s.put("saved/by-a-wrong-timeline", savedUntil(time.Minute), time.Hour)
	s.put("{by-a-wrong-timeline}/rest", coolDownUntil(time.Minute), time.Hour)
	s.put("saved/foreign", "text", time.Hour)
	s.put("{foreign}/rest", "text", time.Hour)
	s.put("{held}/1f", `{"Label":"a holder that renews its lease"}`, time.Hour)
	s.put("{without-a-lease}/rest", coolDownUntil(-year), 0)
	s.age()
	s.put("saved/written-since", savedUntil(-year), time.Hour)

	require.NoError(t, etcdstore.New(s.Client).Sweep(t.Context(), 100))
	assert.Equal(t, []string{
		"saved/by-a-wrong-clock", "saved/by-a-wrong-timeline", "saved/foreign", "saved/written-since", "sweep",
		"{by-a-wrong-clock}/rest", "{by-a-wrong-timeline}/rest", "{foreign}/rest", "{held}/1f", "{without-a-lease}/rest",
	}, s.keys())
	assert.Len(t, s.leases(), 8)
}

func TestEachProcessContinuesTheSweepOfTheLastOne(t *testing.T) {
	t.Parallel()
	s := newShelf(t)
	for _, name := range []string{"a", "d", "e"} {
		s.put("saved/"+name, savedUntil(-time.Hour), time.Hour)
	}
	for _, name := range []string{"b", "c"} {
		s.put("saved/"+name, savedUntil(time.Hour), 4*time.Hour)
	}
	s.age()
	for _, want := range [][]string{
		{"saved/a", "saved/b", "saved/c", "saved/d", "saved/e", "sweep"},
		{"saved/a", "saved/b", "saved/c", "sweep"},
		{"saved/a", "saved/b", "saved/c", "sweep"},
		{"saved/b", "saved/c", "sweep"},
	} {
		require.NoError(t, etcdstore.New(s.Client).Sweep(t.Context(), 2))
		require.Equal(t, want, s.keys())
	}
}

func TestASweepReadsNoValueThatHasSeenNoElection(t *testing.T) {
	t.Parallel()
	nodes := etcdtest.Start(t, 1, "--unsafe-no-fsync")
	var sent atomic.Int64
	s := shelf{quietClient(t, nodes, "", intercept(func(context.Context, string) error {
		sent.Add(1)
		return nil
	})...), t}
	store := etcdstore.New(s.Client)
	s.put("sweep", "damaged", 0)
	require.NoError(t, store.Sweep(t.Context(), 100))
	for i := range 50 {
		s.put(fmt.Sprint("saved/", i), savedUntil(time.Hour), time.Hour)
	}
	sent.Store(0)
	require.NoError(t, store.Sweep(t.Context(), 100))
	assert.Less(t, sent.Load(), int64(10))
}

// Each restart of a single member is an election.
func TestExpiredResultsAreDeletedAlthoughElectionsRestartTheirLeases(t *testing.T) {
	t.Parallel()
	const keep = 6 * time.Second
	nodes := etcdtest.Start(t, 1, "--election-timeout=100", "--heartbeat-interval=10")
	store := openStore(t, clientv3.Config{Endpoints: []string{nodes[0].URL}})
	locks := guardOn(t, store, guard.Wait(patience))
	c := etcdtest.Client(t, nodes...)
	for round, began := 0, time.Now(); ; round++ {
		require.Less(t, time.Since(began), patience, "the first results are still stored")
		for i, roundBegan := 0, time.Now(); time.Since(roundBegan) < time.Second && i < 40; i++ {
			_, err := guard.Remember(t.Context(), locks.Name(fmt.Sprint(round), fmt.Sprint(i)), keep, func(context.Context) (int, error) { return i, nil })
			require.NoError(t, err)
		}
		first, err := c.Get(t.Context(), "holdfast/{0/", clientv3.WithPrefix(), clientv3.WithCountOnly())
		require.NoError(t, err)
		if first.Count == 0 {
			assert.Greater(t, time.Since(began), keep)
			return
		}
		nodes[0].Restart()
	}
}

func TestACoolDownThatIsReplacedOrBrokenLeavesNoLease(t *testing.T) {
	t.Parallel()
	s := newShelf(t)
	store := etcdstore.New(s.Client)
	leaseOfCoolDown := func() clientv3.LeaseStatus {
		res, err := s.Get(t.Context(), "holdfast/{x}/rest")
		require.NoError(t, err)
		return clientv3.LeaseStatus{ID: clientv3.LeaseID(res.Kvs[0].GetLease())}
	}
	s.put("{x}/rest", coolDownUntil(-time.Hour), time.Hour)
	replaced := leaseOfCoolDown()
	l := acquire(t, store, request("x"))
	l.Rest = time.Hour
	require.NoError(t, store.Release(t.Context(), l))
	assert.NotContains(t, s.leases(), replaced)

	broken := leaseOfCoolDown()
	require.NoError(t, store.Break(t.Context(), "x", l.Token))
	assert.NotContains(t, s.leases(), broken)
}
