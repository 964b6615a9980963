package redlock

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/timers"
)

// A seal is a value that is written back with a version above those of all earlier holders and below
// those of the current one. It replaces whatever a node has, including an unconfirmed write that a
// reader has copied to a majority since the sealer looked. So the two have to agree, as in Paxos:
//
//   - A sealer first stores the version of its seal, its claim, on a majority. Then it reads the value.
//   - A reader first sees to it that a majority has the value. Then it reads the claim.
//
// Either the sealer sees the value and seals that, or the reader sees the claim and does not return the
// value yet. A sealer may have died, so a reader that has waited in vain seals with a higher claim.
//
// Source: Gafni and Lamport, Disk Paxos (2003), which also needs only reads and writes of its nodes.
const (
	// sealCount is above the number of writes that any holder makes.
	sealCount = 1 << 52

	// blankCount is the lowest count of a seal over a name that had no version. Such a seal would otherwise look like
	// a deletion, and package job has to tell a lost record from a deleted one. Other seals would need thousands of
	// claims under one token to get this high.
	blankCount = sealCount + sealCount/2

	// claimSuffix makes the name under which the claim is stored, as the version of a deleted value.
	// No escaped name contains it, and no listing shows a deleted value.
	claimSuffix = "%seal"

	// claimStep bounds the random step from one claim to the next, which tells concurrent sealers apart.
	claimStep = 1 << 40
)

// settle returns the newest value once a majority has it with at least the version floor, and no seal
// can replace it with an older one. The first read includes a majority of voters.
func (q *quorum) settle(ctx context.Context, name string, voters []*node, floor guard.Version) (guard.Saved, error) {
	for claim, began := floor, time.Now(); ; voters = q.nodes {
		v, err := q.readRepaired(ctx, name, voters)
		if err == nil && v.Version.Compare(claim) < 0 {
			v, err = q.seal(ctx, name, v, claim)
		}
		if err != nil {
			return guard.Saved{}, err
		}
		claims, err := q.askMajority(ctx, named(name), q.nodes, func(ctx context.Context, n *node) answer { return n.load(ctx, name+claimSuffix) })
		if err != nil {
			return guard.Saved{}, err
		}
		claim = slices.MaxFunc([]guard.Version{floor, claims.newest().Version}, guard.Version.Compare)
		if v.Version.Compare(claim) >= 0 {
			return v, nil
		}
		// The pause grows with the time spent, so that one of several sealers finishes on any network.
		select {
		case <-timers.After(rand.N(time.Millisecond + min(2*time.Since(began), time.Second))):
		case <-ctx.Done():
			return guard.Saved{}, context.Cause(ctx)
		}
	}
}

// seal writes v back with a version above the given claim, and returns it with that version. If it
// meets a newer version it returns v unchanged.
//
// A majority must have v already. That way, whoever finds the claim also finds every write that an
// earlier holder can still have confirmed, without knowing on which nodes the lease stands.
func (q *quorum) seal(ctx context.Context, name string, v guard.Saved, above guard.Version) (guard.Saved, error) {
	if isBlank(v) {
		above.Count = max(above.Count, blankCount)
	}
	claim := guard.Saved{
		Version: guard.Version{Token: above.Token, Count: above.Count + 1 + rand.Int64N(claimStep)},
		Keep:    v.Keep, // A seal that has reached only one node lasts that long.
	}
	_, err := q.askMajority(ctx, named(name), q.nodes, func(ctx context.Context, n *node) answer { return n.save(ctx, named(name+claimSuffix), claim) })
	if err != nil {
		return v, err
	}
	// Any majority will do. The slower nodes were heard a moment ago, and get the seal below.
	read, err := q.askMajority(ctx, named(name), q.nodes, func(ctx context.Context, n *node) answer { return n.load(ctx, name) })
	if err != nil || read.newest().Version != v.Version {
		return v, err
	}
	sealed := read.newest()
	sealed.Version = claim.Version
	copied, err := q.repairValue(ctx, name, sealed, nil)
	if err != nil || copied.newest().Version != sealed.Version {
		return v, err
	}
	return sealed, nil
}

// isBlank reports whether v shows neither a value nor a deletion.
func isBlank(v guard.Saved) bool {
	if v.Value != "" {
		return false
	}
	return v.Version == guard.Version{} || v.Version.Count >= blankCount
}
