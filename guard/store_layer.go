package guard

import "slices"

// Layer adds behaviour to a Store, for example faults in a test. Requests of [Inspector] and
// [Saver] bypass a layer that does not implement them, so one that changes names should. The same
// holds for the optional method Shard of a [Store].
type Layer func(next Store) Store

// Stack puts layers around base. The first one listed is the outermost; a nil layer is skipped.
// The result is an [Inspector] if base is one, and [As] finds base and each layer in it.
func Stack(base Store, layers ...Layer) Store {
	for _, layer := range slices.Backward(layers) {
		if layer == nil {
			continue
		}
		s := &stacked{Store: layer(base), next: base}
		if inspector, ok := As[Inspector](s); ok {
			base = inspectable{s, inspector}
		} else {
			base = s
		}
	}
	return base
}

// stacked remembers what a layer was put around.
type stacked struct {
	Store
	next Store
}

func (s *stacked) parts() (layer, next Store) { return s.Store, s.next }

type inspectable struct {
	*stacked
	Inspector
}

// As returns the outermost part of s that is a T, such as a [Saver] or an [Inspector]. It looks
// through [Stack], and through any Store that has a method Unwrap() Store.
func As[T any](s Store) (part T, ok bool) {
	if part, ok = s.(T); ok {
		return part, true
	}
	switch s := s.(type) {
	case interface{ parts() (layer, next Store) }:
		layer, next := s.parts()
		if part, ok = As[T](layer); ok {
			return part, true
		}
		return As[T](next)
	case interface{ Unwrap() Store }:
		return As[T](s.Unwrap())
	}
	return part, false
}
