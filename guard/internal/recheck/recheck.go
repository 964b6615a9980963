// Package recheck lets memstore ask the Guards that use it to check a lease now, so that a test need
// not wait for the next renewal. It adds no exported name to either package.
package recheck

import (
	"slices"
	"sync"
	"weak"
)

// Func checks the leases of the given owners, and returns when their holders know the result.
type Func func(owners []string)

// Store is a store that embeds a [Registry].
type Store interface{ registry() *Registry }

// Registry has one Func for each Guard of a store. The zero value is empty. It must not get exported
// methods, because they would become part of the store's API.
type Registry struct {
	mu    sync.Mutex
	funcs []weak.Pointer[Func]
}

func (r *Registry) registry() *Registry { return r }

// Register adds f for as long as its caller keeps the pointer, so s keeps no Guard alive.
func Register(s Store, f *Func) {
	r := s.registry()
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.funcs) == cap(r.funcs) {
		r.funcs = slices.DeleteFunc(r.funcs, func(p weak.Pointer[Func]) bool { return p.Value() == nil })
	}
	r.funcs = append(r.funcs, weak.Make(f))
}

// Now calls each Func of s. Those send requests, so the caller must not hold the store's mutex.
func Now(s Store, owners []string) {
	r := s.registry()
	r.mu.Lock()
	funcs := slices.Clone(r.funcs)
	r.mu.Unlock()
	for _, p := range funcs {
		if f := p.Value(); f != nil {
			(*f)(owners)
		}
	}
}
