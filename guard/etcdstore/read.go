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
	last   view
	number int64 // It says which read returned last.
}

// read returns the name as it was at some moment during the call.
func (s *Store) read(ctx context.Context, name string, shared bool) (view, error) {
	if !shared {
		now, _, err := s.do(ctx, name, nil)
		return now, err
	}
	r, done := s.readerOf(name)
	defer done()
	tooOld := r.started.Load()
	select {
	case r.turn <- struct{}{}:
		defer func() { <-r.turn }()
	case <-ctx.Done():
		return view{}, s.explain(ctx, &s.locks.read, ctx.Err())
	}
	if r.number <= tooOld {
		number := r.started.Add(1)
		now, _, err := s.do(ctx, name, nil)
		if err != nil {
			return view{}, err
		}
		now.claims = new(atomic.Int64)
		r.last, r.number = now, number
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

// doAndGet is like [Store.do], but its view has only one key.
func (s *Store) doAndGet(ctx context.Context, name, key string, when []clientv3.Cmp, changes ...clientv3.Op) (view, bool, error) {
	a, err := s.ask(ctx, when, clientv3.OpGet(key), changes...)
	return a.view(name, a.GetKvs()), a.done, err
}

// change is [Store.do] for p's name. A shared owner reads the name after the transaction, and once it
// has a permit it sees only its own key.
func (s *Store) change(ctx context.Context, p *place, when []clientv3.Cmp, changes ...clientv3.Op) (view, bool, error) {
	if !p.shared {
		return s.do(ctx, p.name, when, changes...)
	}
	now, done, err := s.doAndGet(ctx, p.name, p.key, when, changes...)
	if err == nil && !p.hasPermit() {
		now, err = s.read(ctx, p.name, true)
	}
	return now, done, err
}

// remove deletes p's key and makes the changes, if the key exists. A shared owner then sees only the
// rest key.
func (s *Store) remove(ctx context.Context, p *place, changes []clientv3.Op) (view, bool, error) {
	plain := len(changes) == 1 && changes[0].IsDelete()
	changes = append(changes, clientv3.OpDelete(p.key))
	if plain && ctx.Err() == nil { // It deletes the rest key, so after a success there is nothing to see.
		res, err := s.commitIn(ctx, &s.deletions, under(p.name), clientv3.OpTxn(p.exists(), changes, nil))
		if err == nil {
			s.accepted(&s.locks.write)
		}
		if err != nil || res.Succeeded {
			return view{}, err == nil, s.explain(ctx, &s.locks.write, err)
		}
		now, err := s.read(ctx, p.name, false)
		return now, false, err
	}
	if !p.shared {
		return s.do(ctx, p.name, p.exists(), changes...)
	}
	now, done, err := s.doAndGet(ctx, p.name, restKey(p.name), p.exists(), changes...)
	if err == nil && !done {
		now, err = s.read(ctx, p.name, true)
	}
	return now, done, err
}
