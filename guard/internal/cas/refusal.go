package cas

import (
	"context"
	"slices"
	"time"

	"github.com/holdfast-go/holdfast/guard/internal/record"
)

// A refusal normally waits for the write that goes with it, so that a waiter has its position when it is
// answered. On a busy row that can outlast the caller, who would take it for an outage. So an acquisition that
// is overdue gets the refusal that a read has shown, and its write goes on in the background.

// overdueAfter is the time after which a Guard takes silence for an outage.
const overdueAfter = 250 * time.Millisecond

// patience returns how long an acquisition waits until it is overdue. That leaves half of its time for a preview.
func (s *Store) patience(ctx context.Context) time.Duration {
	patience := overdueAfter + 4*time.Duration(s.trip.Load())
	if deadline, limited := ctx.Deadline(); limited {
		return min(patience, time.Until(deadline)/2)
	}
	return patience
}

// startPreview reads for an acquisition that has no refusal yet, since it may be queued behind a slow write. The caller
// must stop the preview when it leaves, or previews would pile up while the server is silent.
//
// If there is no such write, the acquisition's own read is overdue, and a preview may get past a dead connection.
// The store sends only one of those until a read succeeds, since one for each call would double the logins on a
// silent server.
func (s *Store) startPreview(name string, b *batch, op *operation, asked call) (stop context.CancelFunc) {
	ctx, stop := context.WithCancel(s.life)
	if len(op.refusals) > 0 {
		return stop
	}
	behindWrite := op.read.Load() || b.writes.Load() > 0
	if !behindWrite {
		alreadyTried := s.readRepeated.Swap(true)
		if alreadyTried {
			return stop
		}
	}
	go s.preview(ctx, name, asked, op.refusals)
	return stop
}

func (s *Store) preview(ctx context.Context, name string, c call, refusals chan<- result) {
	row := s.poll(ctx, name)
	if row.Record == nil {
		return
	}
	decodeInbox(row).apply(row)
	if c.Queue || !s.isMakingWay(row) {
		offer(refusals, c.apply(row.Record, row.Now))
	}
}

// isMakingWay reports whether this process is releasing a holder or the first waiter of row. A Try has to
// wait for that, or a call that has already ended would make it skip its work.
func (s *Store) isMakingWay(row Row) bool {
	isLeaving := func(owner string) bool {
		_, found := s.leaving.Load(owner)
		return found
	}
	if len(row.Queue) > 0 && isLeaving(row.Queue[0].Owner) {
		return true
	}
	return slices.ContainsFunc(row.Holders, func(h *record.Holder) bool { return isLeaving(h.Owner) })
}

// offerRefusals makes the refusals of a write available before it is sent. It offers none if the write also has a
// grant, because that grant may have caused them and may never be stored.
func (u *update) offerRefusals() {
	if slices.ContainsFunc(u.ops, (*operation).isClaim) {
		return
	}
	for _, op := range u.ops {
		offer(op.refusals, op.result)
	}
}

// offer passes res on if it is the first refusal. It sends a copy, which the caller may change.
func offer(refusals chan<- result, res result) {
	if res.held == nil || refusals == nil {
		return
	}
	res.held = new(*res.held)
	res.err = res.held
	select {
	case refusals <- res:
	default:
	}
}
