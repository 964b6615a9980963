package jsonvalue

import (
	"bytes"
	"errors"
	"reflect"
	"unicode/utf8"
)

var (
	errChanged = errors.New("JSON would lose or change it; check the tags, the embedded structs, MarshalJSON and UnmarshalJSON")
	errPrivate = errors.New(`JSON would lose an unexported field; export it, tag it json:"-", or use another type`)
	errMessage = errors.New("JSON would lose an unexported field of a protobuf message; store the bytes of proto.Marshal")
	errNotUTF8 = errors.New("a string is not valid UTF-8; use []byte")
	errRounded = errors.New("a number would be rounded, because it is read back into an interface; give it a type")
	errTooDeep = errors.New("it has a cycle, or is nested too deeply")
)

// maxDepth ends the walk in a cycle that encoding/json does not enter. That package allows 10,000 levels, and one of
// them can take an interface, a pointer and a struct here.
const maxDepth = 30_000

// walk is a position in a value.
type walk struct {
	untyped   bool // It lies in an interface, so a reader gets maps, slices and float64s in its place.
	byValue   bool // It has no address, as in a map, so encoding/json does not use the methods of its pointer.
	rewritten bool // A type around it has a method only to write or only to read, which may treat it in any way.
	depth     int
}

// unknown takes the place of a part of the decoded value that has another type than the original, or cannot be found.
var unknown reflect.Value

// compare returns an error unless kept, which was decoded from the JSON of v, has the same data. If kept is unknown,
// v is judged by itself. [shape.addFields] says which fields are data. An empty slice or map equals a nil one.
func (w walk) compare(v, kept reflect.Value) error {
	w.depth++
	switch {
	case w.depth > maxDepth:
		return errTooDeep
	case v.Kind() == reflect.Pointer:
		return w.comparePointer(v, kept)
	case v.Kind() == reflect.Interface:
		return w.compareInterface(v, kept)
	}
	s := shapeOf(v.Type())
	switch hasMethods := s.writes || s.reads; {
	case hasMethods && w.wasLeftOut(v, kept):
		return errChanged
	case s.writesByValue, s.writes && !w.byValue:
		return w.compareWriter(v, kept, s)
	case w.untyped && s.reads: // No reader calls that method, so what it makes of the JSON does not count.
		kept = unknown
	case v.Kind() == reflect.Struct && !kept.IsValid(): // Only a copy shows which fields JSON leaves out.
		kept = w.readBack(v)
	}
	w.rewritten = w.rewritten || s.reads
	return w.compareContent(v, kept)
}

// compareContent compares v and kept by their kind, whatever methods they have.
func (w walk) compareContent(v, kept reflect.Value) error {
	switch v.Kind() {
	case reflect.Struct:
		return w.compareFields(v, kept, shapeOf(v.Type()).fields)
	case reflect.Slice, reflect.Array:
		return w.compareElements(v, kept)
	case reflect.Map:
		return w.compareEntries(v, kept)
	}
	return w.compareScalar(v, kept)
}

func (w walk) comparePointer(v, kept reflect.Value) error {
	w.byValue = false
	switch {
	case v.IsNil():
		return requireNil(kept)
	case !kept.IsValid():
		return w.compare(v.Elem(), unknown)
	case !kept.IsNil():
		return w.compare(v.Elem(), kept.Elem())
	case isNull(v): // JSON has one form for nil and for a pointer to such a value.
		return w.compare(v.Elem(), unknown)
	case saysItIsZero(v): // The option omitzero has left it out.
		return w.compare(v.Elem(), reflect.New(v.Type().Elem()).Elem())
	}
	return errChanged
}

func (w walk) compareInterface(v, kept reflect.Value) error {
	w.byValue = true
	switch {
	case v.IsNil():
		return requireNil(kept)
	case !kept.IsValid():
	case kept.IsNil():
		if !isNull(v) && !saysItIsZero(v) {
			return errChanged
		}
	case kept.Elem().Type() == v.Elem().Type():
		return w.compare(v.Elem(), kept.Elem())
	}
	w.untyped = true
	return w.compare(v.Elem(), unknown)
}

func requireNil(kept reflect.Value) error {
	if kept.IsValid() && !kept.IsNil() {
		return errChanged
	}
	return nil
}

func (w walk) compareFields(v, kept reflect.Value, fields []field) error {
	for _, f := range fields {
		original, other := f.of(v), unknown
		if kept.IsValid() {
			other = f.of(kept)
		}
		var err error
		switch {
		case f.isPrivate:
			err = comparePrivate(original, other, v.Type())
		case w.rewritten && mayGetDefault(f, original):
		case f.isEmbedded && isNilPointer(other) && !original.IsNil(): // A reader leaves it nil if its fields are omitted.
			err = w.compare(original, reflect.New(other.Type().Elem()))
		default:
			err = w.compare(original, other)
		}
		if err != nil {
			return at(f.step, err)
		}
	}
	return nil
}

// mayGetDefault reports whether a method may fill the field f, whose value is v. If JSON shows it that the field is empty,
// the type takes empty for its default. If JSON omits the field, a reader cannot tell a false or 0 from no value.
func mayGetDefault(f field, v reflect.Value) bool {
	hasParts := v.Kind() == reflect.Struct || v.Kind() == reflect.Array
	return !f.mayOmit && !hasParts && isEmpty(v)
}

// comparePrivate accepts an unexported field of a struct that is empty, or that a method has restored.
func comparePrivate(v, kept reflect.Value, of reflect.Type) error {
	switch {
	case isEmpty(v), kept.IsValid() && reflect.DeepEqual(v.Interface(), kept.Interface()):
		return nil
	case isMessage(of):
		return errMessage
	}
	return errPrivate
}

func (w walk) compareElements(v, kept reflect.Value) error {
	if kept.IsValid() && v.Len() != kept.Len() {
		return errChanged
	}
	if v.Kind() == reflect.Slice {
		w.byValue = false
		if v.Type().Elem() == reflect.TypeFor[byte]() {
			return compareBytes(v, kept)
		}
	}
	for i := range v.Len() {
		other := unknown
		if kept.IsValid() {
			other = kept.Index(i)
		}
		if err := w.compare(v.Index(i), other); err != nil {
			return at(indexStep(i), err)
		}
	}
	return nil
}

func compareBytes(v, kept reflect.Value) error {
	if kept.IsValid() && !bytes.Equal(v.Bytes(), kept.Bytes()) {
		return errChanged
	}
	return nil
}

func (w walk) compareEntries(v, kept reflect.Value) error {
	w.byValue = true
	keysMayDiffer := shapeOf(v.Type().Key()).writes // A time.Time does not equal its copy.
	for key, element := range v.Seq2() {
		if key.Kind() == reflect.String && !utf8.ValidString(key.String()) {
			return at(anyKey, errNotUTF8)
		}
		other := unknown
		if kept.IsValid() {
			other = kept.MapIndex(key)
			if !other.IsValid() && !keysMayDiffer {
				return errChanged
			}
		}
		if err := w.compare(element, other); err != nil {
			return at(anyKey, err)
		}
	}
	if kept.IsValid() && v.Len() != kept.Len() {
		return errChanged
	}
	return nil
}

func (w walk) compareScalar(v, kept reflect.Value) error {
	switch {
	case v.Kind() == reflect.String && !utf8.ValidString(v.String()):
		return errNotUTF8
	case w.untyped && isRoundedInteger(v):
		return errRounded
	case !kept.IsValid(), v.IsZero() && kept.IsZero():
		return nil
	case v.Kind() == reflect.Func, !v.Equal(kept):
		return errChanged
	}
	return nil
}

func isNilPointer(v reflect.Value) bool { return v.Kind() == reflect.Pointer && v.IsNil() }

func isEmpty(v reflect.Value) bool {
	if v.Kind() == reflect.Slice || v.Kind() == reflect.Map {
		return v.Len() == 0
	}
	return v.IsZero()
}
