package etcdstore

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/internal/storekit"
	"github.com/holdfast-go/holdfast/internal/runs"
)

var _ guard.Saver = (*Store)(nil)

// savedPrefix lies outside the keys of names, where every release takes a key for an owner.
const savedPrefix = root + "saved/"

// saved is the key of a saved value. It holds the exported fields as a line of JSON, then the value.
type saved struct {
	modRevision int64
	leaseID     clientv3.LeaseID
	value       string

	// NoJob must be the first field: it makes the content sort before that of job records and of
	// older releases, and etcd can compare contents; see noJob.
	NoJob bool `json:",omitempty"`

	guard.Version
	Until     time.Time // The value ends here. The version lasts as long as the key.
	LeaseEnds time.Time
}

func parseSaved(kv *mvccpb.KeyValue) (saved, error) {
	header, value, _ := bytes.Cut(kv.GetValue(), []byte("\n"))
	v := saved{modRevision: kv.GetModRevision(), leaseID: clientv3.LeaseID(kv.GetLease()), value: string(value)}
	if err := json.Unmarshal(header, &v); err != nil {
		return saved{}, fmt.Errorf("%w: the key %q holds no saved value: %w", guard.ErrInvalid, kv.GetKey(), err)
	}
	return v, nil
}

func (v saved) current() guard.Saved {
	if left := time.Until(v.Until); left > 0 && v.value != "" {
		return guard.Saved{Value: v.value, Version: v.Version, Keep: left.Truncate(time.Millisecond)}
	}
	return guard.Saved{Version: v.Version}
}

// readSaved also reports whether all of when was true at that moment.
func (s *Store) readSaved(ctx context.Context, name string, when []clientv3.Cmp) (v saved, met bool, err error) {
	a, err := s.runTxn(ctx, when, clientv3.OpGet(savedPrefix+name))
	if err == nil && len(a.GetKvs()) > 0 {
		v, err = parseSaved(a.GetKvs()[0])
	}
	return v, a.succeeded, err
}

// Save implements [guard.Saver]. As with Renew, l must be a lease that this Store has granted.
func (s *Store) Save(ctx context.Context, l guard.Lease, v guard.Saved) (guard.Version, error) {
	ctx, cancel := storekit.Limit(ctx)
	defer cancel()
	_, g := s.grantOf(l)
	if g == nil || g.Places > 0 {
		return guard.Version{}, lost(l, guard.LostGone)
	}
	for proof := g.hasKey(); ; {
		old, holds, err := s.readSaved(ctx, l.Name, proof)
		switch {
		case err != nil:
			return guard.Version{}, err
		case !holds:
			snap, _, err := s.changeAndRead(ctx, l.Name, nil)
			if err != nil {
				return guard.Version{}, err
			}
			if !snap.reservedBy(g) {
				return guard.Version{}, snap.lost(l)
			}
			proof = g.hasReservation()
		case v.Version.Compare(old.Version) <= 0:
			return old.Version, nil
		default:
			done, err := s.replace(ctx, g, proof, old, v)
			if err != nil {
				return guard.Version{}, err
			}
			if done {
				return v.Version, nil
			}
		}
	}
}

// replace writes v if proof is true and old is still stored.
func (s *Store) replace(ctx context.Context, g *grant, proof []clientv3.Cmp, old saved, v guard.Saved) (bool, error) {
	before := expiry{old.leaseID, old.LeaseEnds}
	after, err := s.expiryFor(ctx, before, v.Keep+guard.VersionTTL)
	if err != nil {
		return false, err
	}
	key := savedPrefix + g.name
	header := encode(saved{NoJob: !runs.IsJob(v.Value), Version: v.Version, Until: time.Now().Add(v.Keep), LeaseEnds: after.ends})
	// Exclusion: a former holder cannot overwrite the value of a later one.
	// The revision keeps a late copy of an older write from replacing a newer one.
	when := append([]clientv3.Cmp{clientv3.Compare(clientv3.ModRevision(key), "=", old.modRevision)}, proof...)
	a, err := s.runTxn(ctx, when, clientv3.OpGet(key, clientv3.WithCountOnly()), clientv3.OpPut(key, header+"\n"+v.Value, clientv3.WithLease(after.id)))
	if after.id == before.id {
		return a.succeeded, err
	}
	unused := after.id
	if a.succeeded {
		unused = before.id
	}
	if err != nil || unused != 0 && s.revokeLease(ctx, &etcdLease{id: unused}) != nil {
		g.mu.Lock()
		defer g.mu.Unlock()
		g.savedLeases = append(g.savedLeases, before, after)
	}
	return a.succeeded, err
}

// Load implements [guard.Saver] by a linearizable read. etcd has no clock, so Time is zero.
func (s *Store) Load(ctx context.Context, l guard.Lease) (guard.Saved, error) {
	ctx, cancel := storekit.Limit(ctx)
	defer cancel()
	v, _, err := s.readSaved(ctx, l.Name, nil)
	return v.current(), err
}

// ListSaved implements [guard.Saver]. It leaves out keys that other programs wrote.
func (s *Store) ListSaved(ctx context.Context, each func(name string, v guard.Saved) bool) error {
	for from := savedPrefix; ; {
		page, err := s.page(ctx, savedPrefix, from, 50) // about 3 MiB at most
		if err != nil {
			return err
		}
		for _, kv := range page.GetKvs() {
			from = string(kv.GetKey()) + "\x00"
			stored, err := parseSaved(kv)
			if v := stored.current(); err == nil && v.Value != "" && !each(strings.TrimPrefix(string(kv.GetKey()), savedPrefix), v) {
				return nil
			}
		}
		if !page.GetMore() {
			return nil
		}
	}
}
