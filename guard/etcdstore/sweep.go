package etcdstore

import (
	"context"
	"encoding/json"
	"strings"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/holdfast-go/holdfast/guard/internal/storekit"
	"github.com/holdfast-go/holdfast/internal/untraced"
)

const sweepKey = root + "sweep"

// New expiries pay for the sweeps, so an idle Store sends nothing.
const (
	expiriesPerSweep = 32
	keysPerExpiry    = 4 // The sweeps must catch up with names that are created in ascending order.

	minSweepKeys, maxSweepKeys = 16, 256

	// etcd counts all further keys for each page, so a busy Store must not ask for pages more often.
	minSweepPause = time.Second

	// After this pause, a single expiry begins a sweep.
	longSweepPause = time.Minute
)

// sweeper schedules the sweeps of a Store. A sweep revokes the expiries that would have run out without elections, each of
// which restarts all leases.
type sweeper struct {
	mu        sync.Mutex
	expiries  int // since the last sweep began
	began     time.Time
	isRunning bool

	timeline timeline // Only the running sweep uses it.
}

// sweepRecord is the value of sweepKey, in JSON. All processes continue from it. An outdated or a missing record only
// delays deletions, so it is written without a condition.
type sweepRecord struct {
	Next  []byte // The next sweep begins at this key.
	Marks []storedMark

	// There has been no election between that revision and the record. So later keys have leases that end in time.
	Term         uint64
	TermRevision int64
}

// count notes a new expiry. If a sweep is due, it returns the number of keys for it, and the caller must call finish.
func (w *sweeper) count() (keys int, isDue bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.expiries++
	pause := time.Since(w.began)
	isPaidFor := w.expiries >= expiriesPerSweep && pause >= minSweepPause
	if w.isRunning || !isPaidFor && pause < longSweepPause {
		return 0, false
	}
	keys = min(max(w.expiries*keysPerExpiry, minSweepKeys), maxSweepKeys)
	w.expiries, w.began, w.isRunning = 0, time.Now(), true
	return keys, true
}

func (w *sweeper) finish() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.isRunning = false
}

// sweepIfDue is called for each new expiry.
func (s *Store) sweepIfDue() {
	keys, isDue := s.sweeper.count()
	if !isDue {
		return
	}
	go func() {
		defer s.sweeper.finish()
		_ = s.sweep(untraced.Background, keys) // The next pass over the keys makes up for a failure.
	}()
}

// sweep checks the next keys.
func (s *Store) sweep(ctx context.Context, keys int) error {
	page, record, err := s.claimPage(ctx, keys)
	if err != nil {
		return err
	}
	for _, kv := range page {
		mayBeRestarted := kv.GetModRevision() <= record.TermRevision
		if mayBeRestarted && hasExpiry(kv.GetKey()) {
			if err := s.revokeIfOverdue(ctx, string(kv.GetKey())); err != nil {
				return err
			}
		}
	}
	return nil
}

// claimPage returns the next keys, without their values and leases. It stores that the next sweep begins after them.
func (s *Store) claimPage(ctx context.Context, keys int) ([]*mvccpb.KeyValue, sweepRecord, error) {
	ctx, cancel := storekit.Limit(ctx)
	defer cancel()
	var record sweepRecord
	stored, _, err := s.get(ctx, clientv3.OpGet(sweepKey))
	if err != nil {
		return nil, record, err
	}
	for _, kv := range stored.GetKvs() {
		_ = json.Unmarshal(kv.GetValue(), &record) // A damaged record is replaced.
	}
	from, end := max(root, string(record.Next)), clientv3.GetPrefixRangeEnd(root)
	page, now, err := s.get(ctx, clientv3.OpGet(from, clientv3.WithRange(end), clientv3.WithLimit(int64(keys)), clientv3.WithKeysOnly()))
	if err != nil {
		return nil, record, err
	}

	record.Next = nil
	if page.GetMore() {
		last := page.GetKvs()[len(page.GetKvs())-1]
		record.Next = []byte(string(last.GetKey()) + "\x00")
	}
	if record.Term != now.GetRaftTerm() {
		record.Term, record.TermRevision = now.GetRaftTerm(), now.GetRevision()
	}
	s.sweeper.timeline = mergeTimelines(now.GetRevision(), s.sweeper.timeline, loadTimeline(record.Marks))
	record.Marks = s.sweeper.timeline.stored()
	_, err = s.commit(ctx, clientv3.OpTxn(nil, []clientv3.Op{clientv3.OpPut(sweepKey, encode(record))}, nil))
	return page.GetKvs(), record, err
}

// get reads for a sweep. Unlike [Store.runTxn] it notes no refusal, so that a sweep changes the error of no call.
func (s *Store) get(ctx context.Context, op clientv3.Op) (*etcdserverpb.RangeResponse, *etcdserverpb.ResponseHeader, error) {
	res, err := repeat(ctx, s, func(ctx context.Context) (*clientv3.TxnResponse, error) {
		return s.readFresh(ctx, clientv3.OpTxn(nil, []clientv3.Op{op}, nil))
	})
	if err != nil {
		return nil, nil, err
	}
	return res.Responses[len(res.Responses)-1].GetResponseRange(), res.Header, nil
}

// hasExpiry reports whether the key is of a kind whose lease is never renewed.
func hasExpiry(key []byte) bool {
	return strings.HasPrefix(string(key), savedPrefix) || string(key) == holdKey(nameOf(key))
}

// hasEnded reports whether a key with an expiry is over by the wall clock. That is false of what another program has written.
func hasEnded(kv *mvccpb.KeyValue) bool {
	if strings.HasPrefix(string(kv.GetKey()), savedPrefix) {
		v, err := parseSaved(kv)
		return err == nil && time.Now().After(v.LeaseEnds)
	}
	var h hold
	err := json.Unmarshal(kv.GetValue(), &h)
	return err == nil && time.Now().After(h.Until)
}

// revokeIfOverdue revokes the expiry of key if the wall clock and the timeline agree that it is over. The wall clock
// alone may be wrong, and the timeline alone may not have noticed a restore.
//
// Exclusion: the key may be a reservation, which one wrong clock must not end.
func (s *Store) revokeIfOverdue(ctx context.Context, key string) error {
	ctx, cancel := storekit.Limit(ctx)
	defer cancel()
	found, _, err := s.get(ctx, clientv3.OpGet(key))
	if err != nil || len(found.GetKvs()) == 0 {
		return err
	}
	kv := found.GetKvs()[0]
	id := clientv3.LeaseID(kv.GetLease())
	if id == clientv3.NoLease || !hasEnded(kv) {
		return nil
	}
	length, err := s.leaseLength(ctx, id)
	if err != nil {
		return err
	}
	if isOverdue := s.sweeper.timeline.minAge(kv.GetModRevision()) >= length; !isOverdue { // The lease is older than the write.
		return nil
	}
	return s.revokeLease(ctx, &etcdLease{id: id})
}
