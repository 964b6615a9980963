package probe

import (
	"context"
	"crypto/rand"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/internal/storekit"
)

// Overlaps returns the indexes of stores that share their locks, in pairs with the lower one first. It asks all
// stores for one name at once. Only a refusal that names another of these requests as the holder is proof, so a
// store that fails, or that gets its request more than ttl after the other, is in no pair.
func Overlaps(ctx context.Context, stores []guard.Store, ttl time.Duration) (pairs [][2]int) {
	name := takeName()
	attempts := make([]attempt, len(stores))
	var all sync.WaitGroup
	for i, store := range stores {
		r := guard.Request{Name: name + "/overlap", Owner: rand.Text()[:22], TTL: ttl, Label: "check " + rand.Text()}
		all.Go(func() { attempts[i] = try(ctx, store, r) })
	}
	all.Wait()
	for i, a := range attempts {
		other := slices.IndexFunc(attempts, a.wasRefusedFor)
		if other >= 0 && other != i {
			pairs = append(pairs, [2]int{min(i, other), max(i, other)})
		}
	}
	cleanUp(ctx, func(ctx context.Context) {
		releaseAll(ctx, attempts)
		reuseName(name) // A lease that is left has another label, so it cannot mislead a later probe.
	})
	return pairs
}

// attempt is one request for a lock, with its outcome.
type attempt struct {
	store   guard.Store
	request guard.Request
	lease   guard.Lease // After an error it has no token, so its release abandons the owner.
	err     error
}

func try(ctx context.Context, store guard.Store, r guard.Request) attempt {
	a := attempt{store: store, request: r}
	a.err = storekit.Call("panic", func() (err error) {
		a.lease, err = store.Acquire(ctx, r)
		return err
	})
	if a.err != nil {
		a.lease = guard.Lease{Request: r}
	}
	return a
}

func (a attempt) wasRefusedFor(other attempt) bool {
	held, refused := errors.AsType[*guard.HeldError](a.err)
	return refused && held.Holder == other.request.Label
}

func releaseAll(ctx context.Context, attempts []attempt) {
	var all sync.WaitGroup
	for _, a := range attempts {
		if storekit.LeftNothing(a.request, a.err) {
			continue
		}
		all.Go(func() {
			_ = storekit.Call("panic", func() error { return a.store.Release(ctx, a.lease) }) // It expires anyway.
		})
	}
	all.Wait()
}
