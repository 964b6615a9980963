package jsonvalue

import (
	"bytes"
	"reflect"
)

// This file compares the values that have a method to write or read themselves.

// compareWriter is [walk.compare] for a value that a method writes.
func (w walk) compareWriter(v, kept reflect.Value, s *shape) error {
	if from, inherits := w.inheritedWriter(v, s); inherits {
		if w.untyped || !kept.IsValid() { // A reader gets nothing but the embedded field.
			kept = reflect.New(v.Type()).Elem()
			from.of(kept).Set(from.of(v))
		}
		return w.compareFields(v, kept, s)
	}
	// In an interface, a reader gets what the type writes, such as the name of a constant. But a string that is written
	// as another one is usually a secret that hides itself.
	needsNoReader := w.untyped && v.Kind() != reflect.String
	if s.reads || needsNoReader {
		return w.checkOwnFormat(v)
	}
	if !kept.IsValid() {
		kept = w.readBack(v)
	}
	return w.compareContent(v, kept, s)
}

// inheritedWriter returns the embedded field whose method writes v. That method knows nothing of the other fields.
func (w walk) inheritedWriter(v reflect.Value, s *shape) (from field, inherits bool) {
	for _, f := range s.writers {
		if sameJSON(w.asWritten(v), w.asWritten(f.of(v))) {
			return f, true
		}
	}
	return field{}, false
}

// checkOwnFormat trusts the methods of v to keep its data, but not a reader that takes its numbers as float64.
func (w walk) checkOwnFormat(v reflect.Value) error {
	if !w.untyped {
		return nil
	}
	if text, err := marshal(w.asWritten(v)); err == nil && hasRoundedNumber(text) {
		return errRounded
	}
	return nil
}

// wasLeftOut reports whether kept is zero although the methods of v would have set it, as when another field hides v.
func (w walk) wasLeftOut(v, kept reflect.Value) bool {
	hasArrived := !kept.IsValid() || !kept.IsZero()
	if hasArrived || isEmpty(v) || saysItIsZero(v) {
		return false
	}
	alone := w.readBack(v)
	return alone.IsValid() && !alone.IsZero()
}

// readBack returns what a reader that knows the type of v would get from its JSON, or unknown if it would fail.
func (w walk) readBack(v reflect.Value) reflect.Value {
	kept, err := roundTrip(w.asWritten(v), v.Type())
	if err != nil {
		return unknown
	}
	return kept
}

// asWritten returns v as an argument for encoding/json, with the methods that it has at this position.
func (w walk) asWritten(v reflect.Value) any {
	if w.byValue {
		return v.Interface()
	}
	return withMethods(v)
}

func sameJSON(a, b any) bool {
	x, errX := marshal(a)
	y, errY := marshal(b)
	return errX == nil && errY == nil && bytes.Equal(x, y)
}

func isNull(v reflect.Value) bool { return sameJSON(v.Interface(), nil) }

// saysItIsZero reports whether the option omitzero would leave v out because of its method IsZero.
func saysItIsZero(v reflect.Value) bool {
	if v.Kind() != reflect.Pointer && v.Kind() != reflect.Interface {
		return isZeroByMethod(withMethods(v))
	}
	return isZeroByMethod(v.Interface())
}

func isZeroByMethod(v any) bool {
	z, hasMethod := v.(interface{ IsZero() bool })
	return hasMethod && z.IsZero()
}
