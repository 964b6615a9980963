package jsonvalue

import (
	"encoding"
	"encoding/json"
	"reflect"
	"slices"
	"strings"
	"sync"
)

// shape says which methods of a type encoding/json uses, and which of its fields are data.
type shape struct {
	writes        bool // The type or its pointer has a method that writes it.
	writesByValue bool // The type itself has one, so it is also used in a map or an interface.
	reads         bool // Its pointer has a method that reads it.

	fields []field // These count as data.
	bases  []field // These are embedded and write or read themselves, so the struct may have inherited such a method.
}

// field is a field of a struct.
type field struct {
	index int
	step  string // It is the name with a dot before it.

	isExported bool
	isEmbedded bool
	isPrivate  bool // encoding/json sees nothing of it.
	mayOmit    bool // Its tag has omitempty or omitzero.
}

var shapes sync.Map // It maps each reflect.Type to its *shape.

func shapeOf(t reflect.Type) *shape {
	if known, ok := shapes.Load(t); ok {
		return known.(*shape)
	}
	s := &shape{writes: hasWriter(reflect.PointerTo(t)), writesByValue: hasWriter(t), reads: hasReader(reflect.PointerTo(t))}
	switch {
	case t == reflect.TypeFor[json.Number](): // encoding/json knows this type, and writes an empty one as 0.
		s = &shape{writes: true, writesByValue: true, reads: true}
	case t.Kind() == reflect.Struct:
		s.addFields(t)
	}
	shapes.Store(t, s)
	return s
}

func hasMethods(t reflect.Type) bool { return hasWriter(t) || hasReader(t) }

// hasWriter looks up the method of encoding/json/v2 by name, since a program can be built without that package.
func hasWriter(t reflect.Type) bool {
	if _, has := t.MethodByName("MarshalJSONTo"); has {
		return true
	}
	writers := []reflect.Type{reflect.TypeFor[json.Marshaler](), reflect.TypeFor[encoding.TextMarshaler](), reflect.TypeFor[encoding.TextAppender]()}
	return slices.ContainsFunc(writers, t.Implements)
}

func hasReader(t reflect.Type) bool {
	if _, has := t.MethodByName("UnmarshalJSONFrom"); has {
		return true
	}
	return t.Implements(reflect.TypeFor[json.Unmarshaler]()) || t.Implements(reflect.TypeFor[encoding.TextUnmarshaler]())
}

// isMessage reports whether protoc-gen-go has generated the struct t. One that only embeds a message has its method too.
func isMessage(t reflect.Type) bool {
	_, has := reflect.PointerTo(t).MethodByName("ProtoReflect")
	return has && t.NumField() > 0 && t.Field(0).Name == "state"
}

// addFields sorts the fields of the struct t.
func (s *shape) addFields(t reflect.Type) {
	for f := range t.Fields() {
		tag := f.Tag.Get("json")
		isBase := f.Anonymous && (hasMethods(f.Type) || hasMethods(reflect.PointerTo(f.Type)))
		described := field{
			index: f.Index[0], step: "." + f.Name,
			isExported: f.IsExported(), isEmbedded: f.Anonymous, mayOmit: strings.Contains(tag, ",omit"),
			isPrivate: !f.IsExported() && !isBase && !promotesFields(f),
		}
		if isBase {
			s.bases = append(s.bases, described)
		}
		isLeftOut := described.isPrivate && leavesOut(t, f)
		if tag != "-" && !isLeftOut && !isLock(f.Type) {
			s.fields = append(s.fields, described)
		}
	}
}

// promotesFields reports whether f is an embedded struct with a field that encoding/json sees.
func promotesFields(f reflect.StructField) bool {
	t := withoutPointer(f.Type)
	if !f.Anonymous || t.Kind() != reflect.Struct {
		return false
	}
	return slices.ContainsFunc(reflect.VisibleFields(t), reflect.StructField.IsExported)
}

// isLock reports whether t is a type of package sync that has no content.
func isLock(t reflect.Type) bool {
	t = withoutPointer(t)
	return t.PkgPath() == "sync" && t.Name() != "Map"
}

// leavesOut reports whether the struct t is meant to be stored without its unexported field f.
func leavesOut(t reflect.Type, f reflect.StructField) bool {
	if isMessage(t) { // Refusing unknown fields would let a newer server break its clients.
		return slices.Contains([]string{"state", "sizeCache", "unknownFields"}, f.Name)
	}
	return isTagged(t)
}

// isTagged reports whether the struct t was written for JSON, so that its author has chosen what is left out. The types
// of many libraries have caches and connections in such fields, and their users could not mend them.
func isTagged(t reflect.Type) bool {
	for f := range t.Fields() {
		if tag := f.Tag.Get("json"); f.IsExported() && tag != "" && tag != "-" {
			return true
		}
	}
	return false
}

func withoutPointer(t reflect.Type) reflect.Type {
	if t.Kind() == reflect.Pointer {
		return t.Elem()
	}
	return t
}

// of returns the field f of the struct v. Unlike [reflect.Value.Field] it also allows calling the methods of an
// unexported field, as encoding/json does for an embedded one.
func (f field) of(v reflect.Value) reflect.Value {
	if f.isExported {
		return v.Field(f.index)
	}
	if !v.CanAddr() {
		addressable := reflect.New(v.Type()).Elem()
		addressable.Set(v)
		v = addressable
	}
	hidden := v.Field(f.index)
	return reflect.NewAt(hidden.Type(), hidden.Addr().UnsafePointer()).Elem()
}
