package etcdstore

import (
	"context"
	"sync/atomic"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// reader lets concurrent shared requests for a name use one read. If each of n holders read all keys,
// etcd would send n² of them.
type reader struct {
	users   int          // Store.mu protects it.
	started atomic.Int64 // It counts the reads.

	turn   chan struct{} // It is full while a caller uses the fields below.
	last   snapshot
	number int64 // It says which read returned last.
}

// read returns the name as it was at some moment during the call.
func (s *Store) read(ctx context.Context, name string, shared bool) (snapshot, error) {
	if !shared {
		snap, _, err := s.changeAndRead(ctx, name, nil)
		return snap, err
	}
	r, done := s.readerOf(name)
	defer done()
	tooOld := r.started.Load()
	select {
	case r.turn <- struct{}{}:
		defer func() { <-r.turn }()
	case <-ctx.Done():
		return snapshot{}, s.explain(ctx, &s.locks.read, ctx.Err())
	}
	// Exclusion: a read that began before this call could show an earlier owner of the same key as a holder.
	if r.number <= tooOld {
		number := r.started.Add(1)
		snap, _, err := s.changeAndRead(ctx, name, nil)
		if err != nil {
			return snapshot{}, err
		}
		snap.claims = new(atomic.Int64)
		r.last, r.number = snap, number
	}
	return r.last, nil
}

func (s *Store) readerOf(name string) (r *reader, done func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if r = s.readers[name]; r == nil {
		r = &reader{turn: make(chan struct{}, 1)}
		s.readers[name] = r
	}
	r.users++
	return r, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if r.users--; r.users == 0 {
			delete(s.readers, name)
		}
	}
}

// changeAndGet is like [Store.changeAndRead], but its snapshot has only one key.
func (s *Store) changeAndGet(ctx context.Context, name, key string, when []clientv3.Cmp, changes ...clientv3.Op) (snapshot, bool, error) {
	a, err := s.runTxn(ctx, when, clientv3.OpGet(key), changes...)
	return a.snapshot(name, a.GetKvs()), a.succeeded, err
}

// changeAsOwner is [Store.changeAndRead] for the name of own. A shared owner reads the name after the transaction, and once it
// has a permit it sees only its own key.
func (s *Store) changeAsOwner(ctx context.Context, own *ownerKey, when []clientv3.Cmp, changes ...clientv3.Op) (snapshot, bool, error) {
	if !own.shared {
		return s.changeAndRead(ctx, own.name, when, changes...)
	}
	snap, done, err := s.changeAndGet(ctx, own.name, own.key, when, changes...)
	if err == nil && !own.hasPermit() {
		snap, err = s.read(ctx, own.name, true)
	}
	return snap, done, err
}

// deleteKey deletes the owner's key and makes the changes, if the key exists. A shared owner then sees only the
// hold key.
//
// Exclusion: the changes depend on the owner's key, so a former holder's release touches nothing of its successor.
func (s *Store) deleteKey(ctx context.Context, own *ownerKey, changes []clientv3.Op) (snapshot, bool, error) {
	onlyDeletes := len(changes) == 1 && changes[0].IsDelete()
	changes = append(changes, clientv3.OpDelete(own.key))
	if onlyDeletes && ctx.Err() == nil { // It deletes the hold key, so after a success there is nothing to see.
		res, err := s.commitIn(ctx, &s.deletions, prefixOf(own.name), clientv3.OpTxn(own.exists(), changes, nil))
		if err == nil {
			s.accepted(&s.locks.write)
		}
		if err != nil || res.Succeeded {
			return snapshot{}, err == nil, s.explain(ctx, &s.locks.write, err)
		}
		snap, err := s.read(ctx, own.name, false)
		return snap, false, err
	}
	if !own.shared {
		return s.changeAndRead(ctx, own.name, own.exists(), changes...)
	}
	snap, done, err := s.changeAndGet(ctx, own.name, holdKey(own.name), own.exists(), changes...)
	if err == nil && !done {
		snap, err = s.read(ctx, own.name, true)
	}
	return snap, done, err
}
