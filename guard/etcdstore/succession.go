package etcdstore

import (
	"slices"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/holdfast-go/holdfast/guard/internal/storekit"
)

// maxFollowed is the last position from which a waiter follows the holders before it. It bounds the
// events that etcd sends for one release.
const maxFollowed = 16

// succession follows the exclusive owners in front of a waiter by the deletions of their keys. The waiter
// asks again only when the last of them has left, and would otherwise blame its whole wait on the first.
type succession struct {
	view    view
	ahead   []entry
	holders storekit.Holders
}

// succession returns nil if p has only one owner in front of it, too many, or a shared one.
func (v view) succession(p *place) *succession {
	ahead := v.line[:max(0, v.index(p))]
	isShared := func(e entry) bool { return e.Places > 0 }
	if len(ahead) < 2 || len(ahead) > maxFollowed || slices.ContainsFunc(ahead, isShared) {
		return nil
	}
	return &succession{view: v, ahead: slices.Clone(ahead), holders: storekit.NewHolders()}
}

// advance reports whether the owner directly in front has left. Otherwise it passes a new holder on.
func (s *succession) advance(deletions []*clientv3.Event) bool {
	first, last := s.ahead[0].key, s.ahead[len(s.ahead)-1].key
	for _, deletion := range deletions {
		key := string(deletion.Kv.Key)
		if key == last {
			return true
		}
		s.ahead = slices.DeleteFunc(s.ahead, func(e entry) bool { return e.key == key })
	}
	if s.ahead[0].key != first {
		holder := s.view.state(s.ahead[0])
		holder.Age = 1 // The entry has the time at which it joined the queue.
		s.holders.Report(holder)
	}
	return false
}
