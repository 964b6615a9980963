package etcdstore

import (
	"context"
	"strconv"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/holdfast-go/holdfast/guard"
)

// settleToken makes the token of p, which is about to be granted, count from the current epoch and
// reach r.Floor. Usually both are true already, and it sends nothing.
//
// A floor raises the epoch that all names share. Every replica reads that key with each grant, so its
// tokens rise too. One of ae8f80cb would ignore an offset for one name, and its tokens would then fall.
func (s *Store) settleToken(ctx context.Context, r guard.Request, p *place, now view) (view, error) {
	for !p.shared && p.grant.Load() == nil && now.holds(p) {
		e := now.line[0]
		switch needed := int64(r.Floor) - e.revision*guard.TokensPerGrant; {
		case needed > now.epoch: // Catching up with the clock spares other names a refusal by their fences.
			e.Epoch = max(needed, time.Now().UnixMicro()-now.revision*guard.TokensPerGrant)
		case e.Epoch != 0 && e.Epoch != now.epoch:
			e.Epoch = now.epoch
		default:
			return now, nil
		}
		when := []clientv3.Cmp{e.unchanged(), clientv3.Compare(clientv3.Value(epochKey), "=", strconv.FormatInt(now.epoch, 10))}
		var err error
		if now, _, err = s.do(ctx, p.name, when, p.write(e), clientv3.OpPut(epochKey, strconv.FormatInt(e.Epoch, 10))); err != nil {
			s.doubt(p)
			return view{}, err
		}
	}
	return now, nil
}
