package etcdstore

import (
	"slices"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/holdfast-go/holdfast/guard/internal/storekit"
)

// maxFollowed is the last position from which a waiter follows the holders before it. It bounds the
// events that etcd sends for one release.
const maxFollowed = 16

// succession follows the owners in front of a waiter by the deletions of their keys. The waiter
// asks again only when the last of them has left, and would otherwise blame its whole wait on the first.
type succession struct {
	snap    snapshot
	ahead   []entry
	holders storekit.Holders
}

// succession follows the queue up to the key of a waiter's obstacle. It returns nil if that is the first
// key, is too far back, or is none of the queue.
func (snap snapshot) succession(obstacle string) *succession {
	ahead := snap.queue[:1+slices.IndexFunc(snap.queue, func(e entry) bool { return e.key == obstacle })]
	if len(ahead) < 2 || len(ahead) > maxFollowed {
		return nil
	}
	return &succession{snap: snap, ahead: slices.Clone(ahead), holders: storekit.NewHolders()}
}

// advance reports whether the obstacle has left. Otherwise it passes a new holder on.
func (s *succession) advance(deletions []*clientv3.Event) bool {
	first, last := s.ahead[0].key, s.ahead[len(s.ahead)-1].key
	for _, deletion := range deletions {
		key := string(deletion.GetKv().GetKey())
		if key == last {
			return true
		}
		s.ahead = slices.DeleteFunc(s.ahead, func(e entry) bool { return e.key == key })
	}
	if s.ahead[0].key != first {
		holder := s.snap.state(s.ahead[0])
		holder.Age = 1         // The entry has the time at which it joined the queue.
		if holder.Places > 0 { // Shared holders have no fencing token.
			holder.Token = 0
		}
		s.holders.Report(holder)
	}
	return false
}
