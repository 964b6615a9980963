package etcdstore

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
)

// All keys of a name begin with holdfast/{NAME}/. The hold key ends in "rest", and each other key belongs to an owner.
// protocol.md follows a lock through them.
const (
	root        = "holdfast/"
	namesPrefix = root + "{"
	maxLabel    = 128
)

func prefixOf(name string) string { return namesPrefix + name + "}/" }
func holdKey(name string) string  { return prefixOf(name) + "rest" }

// nameOf returns the name that a key is of.
func nameOf(key []byte) string {
	name, _, _ := strings.Cut(strings.TrimPrefix(string(key), namesPrefix), "}/")
	return name
}

// entry is an owner's key as etcd stores it.
type entry struct {
	key            string
	createRevision int64
	modRevision    int64
	token          fence.Token
	leaseID        clientv3.LeaseID

	// The value of the key, in JSON.
	Label, Trace string
	TTL          time.Duration // It is the TTL of the grant.
	KeyTTL       time.Duration `json:",omitempty"` // It overrides TTL, which release ae8f80cb raises for a reservation.
	Since        int64         // It is the time of the grant in µs since 1970, by the holder's clock.
	Places       int           `json:",omitempty"` // It is the number of permits, or 0 for an exclusive lock.
	Epoch        int64         `json:",omitempty"` // It fixes a holder's token. Without it the current epoch applies.
}

// hold is the hold key of a name. It keeps the name taken without an owner's key, as a cool-down or as a reservation.
type hold struct {
	modRevision int64 // It is 0 if the name has no hold key.
	leaseID     clientv3.LeaseID

	// grant.hasReservation depends on the order of the first two fields.
	Reserved bool        `json:",omitempty"` // The holder has not released the name.
	Token    fence.Token // of that holder
	Until    time.Time   // etcd has no clock: this is the wall clock of whoever writes or reads it
	Value    string

	// These are copied from the holder's entry.
	Label, Trace string
	Since        int64
}

// snapshot is the keys of a name at one revision.
type snapshot struct {
	name         string
	revision     int64
	term         uint64      // It changes with etcd's leader.
	highestToken fence.Token // No key so far has a higher token.
	queue        []entry     // The oldest key comes first, so the holders precede the waiters.
	hold         hold
	epoch        int64
	claims       *atomic.Int64 // It counts the callers who share this snapshot and want a free permit.
	admitted     int           // So many entries at the front of the queue hold the name, unless the hold key blocks them.
}

// changeAndRead makes the changes if all of when is true, and then reads the keys of the name. It is one transaction.
func (s *Store) changeAndRead(ctx context.Context, name string, when []clientv3.Cmp, changes ...clientv3.Op) (snap snapshot, done bool, err error) {
	a, err := s.runTxn(ctx, when, clientv3.OpGet(prefixOf(name), clientv3.WithPrefix()), changes...)
	if err != nil {
		return snapshot{}, false, err
	}
	return a.snapshot(name, a.GetKvs()), a.succeeded, nil
}

// snapshot parses the keys of a name.
func (a answer) snapshot(name string, keys []*mvccpb.KeyValue) snapshot {
	snap := snapshot{name: name, revision: a.revision, term: a.term, epoch: a.epoch, highestToken: a.token(a.revision)}
	for _, kv := range keys {
		if string(kv.GetKey()) == holdKey(name) {
			snap.hold.modRevision, snap.hold.leaseID = kv.GetModRevision(), clientv3.LeaseID(kv.GetLease())
			_ = json.Unmarshal(kv.GetValue(), &snap.hold) // Another program's value blocks nobody.
			continue
		}
		e := entry{
			key: string(kv.GetKey()), leaseID: clientv3.LeaseID(kv.GetLease()),
			createRevision: kv.GetCreateRevision(), modRevision: kv.GetModRevision(),
		}
		_ = json.Unmarshal(kv.GetValue(), &e)
		// Token order: a later holder has a higher create revision, and an epoch that is no lower.
		e.token = fence.Token(cmp.Or(e.Epoch, a.epoch) + e.createRevision*guard.TokensPerGrant)
		snap.queue = append(snap.queue, e)
	}
	slices.SortFunc(snap.queue, func(a, b entry) int { return cmp.Compare(a.createRevision, b.createRevision) })
	snap.admitted = admitted(snap.queue)
	return snap
}

// holdBlocksQueue reports whether the hold key keeps the whole queue out: it is a cool-down, or the reservation
// of a holder whose key has expired.
func (snap snapshot) holdBlocksQueue() bool {
	return time.Now().Before(snap.hold.Until) && (len(snap.queue) == 0 || snap.queue[0].Places > 0 || snap.queue[0].token != snap.hold.Token)
}

// index returns the position of own in the queue, or -1 if it is missing or nil.
func (snap snapshot) index(own *ownerKey) int {
	for i := 0; own != nil && i < len(snap.queue); i++ {
		if snap.queue[i].key == own.key {
			return i
		}
	}
	return -1
}

func (snap snapshot) has(own *ownerKey) bool { return snap.index(own) >= 0 }

// isHolder reports whether the owner may hold the name. A cool-down does not end a permit that was granted before it.
//
// Exclusion: only an admitted key holds the name, and not during the reservation or the cool-down of another owner.
func (snap snapshot) isHolder(own *ownerKey) bool {
	i := snap.index(own)
	return i >= 0 && i < snap.admitted && (!snap.holdBlocksQueue() || own.hasPermit())
}

// state describes e as a holder of the name.
func (snap snapshot) state(e entry) guard.State {
	return guard.State{
		Name: snap.name, Holder: e.Label, Trace: e.Trace, Token: e.token, Places: e.Places,
		RetryIn: cmp.Or(e.KeyTTL, e.TTL), Age: age(e.Since), Mark: snap.highestToken,
	}
}

// holder describes the first holder or the cool-down, and reports whether the name is taken at all.
func (snap snapshot) holder() (s guard.State, taken bool) {
	s = guard.State{Name: snap.name, Mark: snap.highestToken}
	left := time.Until(snap.hold.Until)
	switch {
	case snap.holdBlocksQueue():
		s.Rests, s.Token, s.Value, s.RetryIn = !snap.hold.Reserved, snap.hold.Token, snap.hold.Value, left
		s.Holder, s.Trace, s.Age = snap.hold.Label, snap.hold.Trace, age(snap.hold.Since)
	case len(snap.queue) > 0:
		h := snap.queue[0]
		s = snap.state(h)
		if left > 0 && snap.hold.Token == h.token {
			s.RetryIn = max(left, s.RetryIn)
		}
	default:
		return s, false
	}
	return s, true
}

// age returns how long ago since was, which is in µs since 1970, or 0 if it is unknown.
func age(since int64) time.Duration {
	if since == 0 {
		return 0
	}
	return max(1, time.Since(time.UnixMicro(since)))
}

// lost returns the error for l, which is over in snap.
func (snap snapshot) lost(l guard.Lease) error {
	if _, taken := snap.holder(); taken {
		return lost(l, guard.LostTaken)
	}
	return lost(l, guard.LostGone)
}

// put returns the write of the owner's key. The epoch is 0 for a waiter, whose token is not decided yet.
func (own *ownerKey) put(r guard.Request, epoch int64) clientv3.Op {
	return own.write(entry{
		Label: r.Label[:min(len(r.Label), maxLabel)], Trace: r.Trace, TTL: r.TTL, Since: time.Now().UnixMicro(),
		Places: r.Places, Epoch: epoch,
	})
}

// unchanged is true until e's key is written or deleted.
func (e entry) unchanged() clientv3.Cmp {
	return clientv3.Compare(clientv3.ModRevision(e.key), "=", e.modRevision)
}

func (own *ownerKey) write(e entry) clientv3.Op {
	return clientv3.OpPut(own.key, encode(e), clientv3.WithLease(own.id))
}

// isFree is true while the name has no key at all.
func isFree(name string) clientv3.Cmp {
	return clientv3.Compare(clientv3.CreateRevision(prefixOf(name)), "=", 0).WithPrefix()
}

// exists is true while the owner has its key. Without a grant, it is also true of a later owner's use of the same key.
func (own *ownerKey) exists() []clientv3.Cmp {
	if g := own.grant.Load(); g != nil {
		return g.hasKey()
	}
	return []clientv3.Cmp{clientv3.Compare(clientv3.CreateRevision(own.key), ">", 0)}
}

func encode(v any) string {
	value, err := json.Marshal(v)
	if err != nil { // it is only text and numbers
		panic(err)
	}
	return string(value)
}
