package jsonvalue

import (
	"bytes"
	"reflect"
	"slices"
	"time"
)

// This file compares the values that have a method to write or read themselves.

// compareWriter is [walk.compare] for a value that a method writes.
func (w walk) compareWriter(v, kept reflect.Value, s *shape) error {
	if base, inherits := w.inheritedWriter(v, s); inherits {
		if w.untyped || !kept.IsValid() { // A reader gets nothing but the embedded field.
			kept = reflect.New(v.Type()).Elem()
			base.of(kept).Set(base.of(v))
		}
		return w.compareFields(v, kept, s.fields)
	}
	// In an interface, a reader gets what the type writes, such as the name of a constant. But a string that is written
	// as another one is usually a secret that hides itself.
	if w.untyped && (s.reads || v.Kind() != reflect.String) {
		return w.checkNumbers(v)
	}
	if s.reads {
		return w.compareOwnFormat(v, kept, s)
	}
	if !kept.IsValid() {
		kept = w.readBack(v)
	}
	w.rewritten = true
	return w.compareContent(v, kept)
}

// inheritedWriter returns the embedded field whose method writes v. That method knows nothing of the other fields.
func (w walk) inheritedWriter(v reflect.Value, s *shape) (base field, inherits bool) {
	for _, base := range s.bases {
		if sameJSON(w.asWritten(v), w.asWritten(base.of(v))) {
			return base, true
		}
	}
	return field{}, false
}

// checkNumbers refuses a value in an interface whose method writes a number that a float64 would round.
func (w walk) checkNumbers(v reflect.Value) error {
	if text, err := marshal(w.asWritten(v)); err == nil && hasRoundedNumber(text) {
		return errRounded
	}
	return nil
}

// compareOwnFormat trusts the methods of v to keep its data, as long as they are its own and are the ones in use.
func (w walk) compareOwnFormat(v, kept reflect.Value, s *shape) error {
	if !kept.IsValid() {
		return nil
	}
	if w.rewritten && !kept.IsZero() && !w.isSameInOwnFormat(v, kept) { // [walk.wasLeftOut] has judged a zero one.
		return errChanged
	}
	for _, base := range s.bases {
		others := slices.DeleteFunc(slices.Clone(s.fields), func(f field) bool { return f.index == base.index })
		if len(others) > 0 && w.isReadableAs(v, base) { // The reader may be inherited, and then it fills nothing else.
			return w.compareFields(v, kept, others)
		}
	}
	return nil
}

func (w walk) isReadableAs(v reflect.Value, base field) bool {
	_, err := roundTrip(w.asWritten(v), v.Type().Field(base.index).Type)
	return err == nil
}

// isSameInOwnFormat reports whether kept is what the methods of v would have made of it.
func (w walk) isSameInOwnFormat(v, kept reflect.Value) bool {
	if original, isTime := reflect.TypeAssert[time.Time](v); isTime { // Writing a time in UTC loses nothing.
		return original.Equal(kept.Interface().(time.Time))
	}
	if sameJSON(w.asWritten(v), w.asWritten(kept)) {
		return true
	}
	alone := w.readBack(v) // The text may differ each time, as an encrypted one does.
	return alone.IsValid() && reflect.DeepEqual(alone.Interface(), kept.Interface())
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
