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

// All keys of a name are under root{name}/. One is called rest; each other one is of an owner, and the
// oldest of them has the name. Shared holders are described in shared.go.
const (
	root     = "holdfast/"
	names    = root + "{"
	maxLabel = 128
)

func under(name string) string   { return names + name + "}/" }
func restKey(name string) string { return under(name) + "rest" }

// nameOf returns the name that a key is of.
func nameOf(key []byte) string {
	name, _, _ := strings.Cut(strings.TrimPrefix(string(key), names), "}/")
	return name
}

// entry is the key of an owner.
type entry struct {
	key      string
	revision int64 // of etcd, when the key was created
	modified int64 // It is the revision of the last write.
	token    fence.Token
	leaseID  clientv3.LeaseID

	// The value of the key, in JSON.
	Label, Trace string
	TTL          time.Duration // It is the TTL of the grant.
	KeyTTL       time.Duration `json:",omitempty"` // It overrides TTL, which a replica of ae8f80cb raises for a reservation.
	Since        int64         // It is the time of the grant in µs since 1970, by the holder's clock.
	Places       int           `json:",omitempty"` // It is the number of permits, or 0 for an exclusive lock.
	Epoch        int64         `json:",omitempty"` // It fixes a holder's token. Without it the current epoch applies.
}

// rest says that a name stays taken after its holder has left it, or has died.
type rest struct {
	revision int64 // of etcd, when it was written
	leaseID  clientv3.LeaseID

	// grant.hasReservation depends on the order of the first two fields.
	Reserved bool        `json:",omitempty"` // The holder has not released the name.
	Token    fence.Token // of that holder
	Until    time.Time   // etcd has no clock: this is the wall clock of whoever writes or reads it
	Value    string

	// These are copied from the holder's entry.
	Label, Trace string
	Since        int64
}

// view is a name at one moment.
type view struct {
	name     string
	revision int64 // of etcd, as is term
	term     uint64
	mark     fence.Token // who came now would have this token
	line     []entry     // the oldest first
	rest     rest
	epoch    int64
	claims   *atomic.Int64 // It counts the callers who share this view and want a free permit.
	admitted int           // So many entries at the front of line hold the name, unless the rest key keeps them out.
}

// do makes the changes if all of when is true, and returns what the name is then. It is one
// transaction.
func (s *Store) do(ctx context.Context, name string, when []clientv3.Cmp, changes ...clientv3.Op) (now view, done bool, err error) {
	a, err := s.ask(ctx, when, clientv3.OpGet(under(name), clientv3.WithPrefix()), changes...)
	if err != nil {
		return view{}, false, err
	}
	return a.view(name, a.GetKvs()), a.done, nil
}

// view reads the keys of a name.
func (a answer) view(name string, keys []*mvccpb.KeyValue) view {
	v := view{name: name, revision: a.revision, term: a.term, epoch: a.epoch, mark: a.token(a.revision)}
	for _, kv := range keys {
		if string(kv.GetKey()) == restKey(name) {
			v.rest.revision, v.rest.leaseID = kv.GetModRevision(), clientv3.LeaseID(kv.GetLease())
			_ = json.Unmarshal(kv.GetValue(), &v.rest) // what others wrote there is no rest
			continue
		}
		e := entry{key: string(kv.GetKey()), revision: kv.GetCreateRevision(), modified: kv.GetModRevision(), leaseID: clientv3.LeaseID(kv.GetLease())}
		_ = json.Unmarshal(kv.GetValue(), &e)
		e.token = fence.Token(cmp.Or(e.Epoch, a.epoch) + e.revision*guard.TokensPerGrant)
		v.line = append(v.line, e)
	}
	slices.SortFunc(v.line, func(a, b entry) int { return cmp.Compare(a.revision, b.revision) })
	v.admitted = admitted(v.line)
	return v
}

// rests reports whether the rest key keeps the whole queue out: it is a cool-down, or the reservation
// of a holder whose key has expired.
func (v view) rests() bool {
	return time.Now().Before(v.rest.Until) && (len(v.line) == 0 || v.line[0].Places > 0 || v.line[0].token != v.rest.Token)
}

// index returns the position of p's key, or -1 if it has none or p is nil.
func (v view) index(p *place) int {
	for i := 0; p != nil && i < len(v.line); i++ {
		if v.line[i].key == p.key {
			return i
		}
	}
	return -1
}

func (v view) has(p *place) bool { return v.index(p) >= 0 }

func (v view) holds(p *place) bool {
	i := v.index(p)
	return i >= 0 && i < v.admitted && (!v.rests() || p.hasPermit())
}

// state describes e as a holder of v's name.
func (v view) state(e entry) guard.State {
	return guard.State{
		Name: v.name, Holder: e.Label, Trace: e.Trace, Token: e.token, Places: e.Places,
		RetryIn: cmp.Or(e.KeyTTL, e.TTL), Age: age(e.Since), Mark: v.mark,
	}
}

// holder returns who has the name, or that it rests, and whether it is taken at all.
func (v view) holder() (s guard.State, taken bool) {
	s = guard.State{Name: v.name, Mark: v.mark}
	left := time.Until(v.rest.Until)
	switch {
	case v.rests():
		s.Rests, s.Token, s.Value, s.RetryIn = !v.rest.Reserved, v.rest.Token, v.rest.Value, left
		s.Holder, s.Trace, s.Age = v.rest.Label, v.rest.Trace, age(v.rest.Since)
	case len(v.line) > 0:
		h := v.line[0]
		s = v.state(h)
		if left > 0 && v.rest.Token == h.token {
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

// lost returns the error for l, which is over in v.
func (v view) lost(l guard.Lease) error {
	if _, taken := v.holder(); taken {
		return lost(l, guard.LostTaken)
	}
	return lost(l, guard.LostGone)
}

// put writes the key of p. The epoch is 0 for a waiter, whose token is not decided yet.
func (p *place) put(r guard.Request, epoch int64) clientv3.Op {
	return p.write(entry{
		Label: r.Label[:min(len(r.Label), maxLabel)], Trace: r.Trace, TTL: r.TTL, Since: time.Now().UnixMicro(),
		Places: r.Places, Epoch: epoch,
	})
}

// unchanged is true until e's key is written or deleted.
func (e entry) unchanged() clientv3.Cmp {
	return clientv3.Compare(clientv3.ModRevision(e.key), "=", e.modified)
}

func (p *place) write(e entry) clientv3.Op {
	return clientv3.OpPut(p.key, encode(e), clientv3.WithLease(p.id))
}

// free is true while nothing is under the name.
func free(name string) clientv3.Cmp {
	return clientv3.Compare(clientv3.CreateRevision(under(name)), "=", 0).WithPrefix()
}

// exists is true while p has its key.
func (p *place) exists() []clientv3.Cmp {
	if g := p.grant.Load(); g != nil {
		return g.hasKey()
	}
	return []clientv3.Cmp{clientv3.Compare(clientv3.CreateRevision(p.key), ">", 0)}
}

func encode(v any) string {
	value, err := json.Marshal(v)
	if err != nil { // it is only text and numbers
		panic(err)
	}
	return string(value)
}
