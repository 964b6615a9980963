package etcdstore

import (
	"context"
	"strconv"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/holdfast-go/holdfast/guard"
)

// settleToken makes the token of an owner that is about to get its grant count from the current epoch and
// reach r.Floor. Usually both are true already, and it sends nothing.
//
// A floor raises the epoch that all names share. Every replica reads that key with each grant, so its
// tokens rise too. A replica of release ae8f80cb would ignore an offset for one name, and its tokens would then fall.
func (s *Store) settleToken(ctx context.Context, r guard.Request, own *ownerKey, snap snapshot) (snapshot, error) {
	for !own.shared && own.grant.Load() == nil && snap.isHolder(own) {
		e := snap.queue[0]
		switch needed := int64(r.Floor) - e.createRevision*guard.TokensPerGrant; {
		case needed > snap.epoch: // Catching up with the clock spares other names a refusal by their fences.
			e.Epoch = max(needed, time.Now().UnixMicro()-snap.revision*guard.TokensPerGrant)
		// Token order: an earlier holder may have raised the epoch since this key was written.
		case e.Epoch != 0 && e.Epoch != snap.epoch:
			e.Epoch = snap.epoch
		default:
			return snap, nil
		}
		// Token order: the epoch never falls, since this replaces only the one that was read.
		when := []clientv3.Cmp{e.unchanged(), clientv3.Compare(clientv3.Value(epochKey), "=", strconv.FormatInt(snap.epoch, 10))}
		var err error
		if snap, _, err = s.changeAndRead(ctx, own.name, when, own.write(e), clientv3.OpPut(epochKey, strconv.FormatInt(e.Epoch, 10))); err != nil {
			s.noteUnanswered(own)
			return snapshot{}, err
		}
	}
	return snap, nil
}
