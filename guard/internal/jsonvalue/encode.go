// Package jsonvalue converts values to JSON and back, and refuses the conversions in which
// encoding/json would lose data without an error.
package jsonvalue

import (
	"bytes"
	"cmp"
	"encoding"
	"encoding/json"
	"errors"
	"fmt"
	"math/big"
	"reflect"
	"unicode/utf8"
)

// MaxSize is the length of the longest JSON text, in bytes.
const MaxSize = 64 << 10

var (
	errNotUTF8 = errors.New("a string is not valid UTF-8; use []byte")
	errRounded = errors.New("an integer would be rounded, because it is read back into an interface; give it a type")
)

// Encode returns v as JSON, and the value that a reader will get from it. The text of an error
// begins with "value".
func Encode[T any](v T) (same T, text string, err error) {
	defer func() {
		if p := recover(); p != nil { // A method of v has panicked.
			err = fmt.Errorf("value cannot be kept: %v", p)
		}
	}()
	var buffer bytes.Buffer
	encoder := json.NewEncoder(&buffer)
	encoder.SetEscapeHTML(false)
	err = encoder.Encode(&v) // The methods may be those of the pointer.
	b := bytes.TrimSpace(buffer.Bytes())
	switch {
	case err != nil:
	case len(b) > MaxSize:
		return same, "", fmt.Errorf("value of %d bytes is too large to be kept; the limit is %d", len(b), MaxSize)
	case !utf8.Valid(b):
		err = errNotUTF8
	default:
		err = cmp.Or(unmarshal(b, &same), walk{}.check(reflect.ValueOf(&v).Elem()))
	}
	if err != nil {
		return same, "", fmt.Errorf("value cannot be kept: %w", err)
	}
	return same, string(b), nil
}

// walk is a position in a value.
type walk struct {
	untyped bool // It lies in an interface, so numbers are read back as float64.
	depth   int
}

// maxDepth ends the walk in a cycle that encoding/json does not enter, such as a hidden field.
const maxDepth = 1000

func (w walk) check(v reflect.Value) error {
	if w.depth++; !v.IsValid() || !v.CanInterface() || w.depth > maxDepth {
		return nil
	}
	if v.Kind() == reflect.Interface || v.Kind() == reflect.Pointer {
		w.untyped = w.untyped || v.Kind() == reflect.Interface
		return w.check(v.Elem())
	}
	methods := v.Interface()
	if v.CanAddr() {
		methods = v.Addr().Interface()
	}
	switch methods.(type) {
	case json.Marshaler, encoding.TextMarshaler, json.Number, *json.Number:
		return cmp.Or(w.checkNumber(methods), checkPromoted(v, methods))
	}
	switch v.Kind() {
	case reflect.String:
		if !utf8.ValidString(v.String()) {
			return errNotUTF8
		}
	case reflect.Int, reflect.Int64, reflect.Uint, reflect.Uint64, reflect.Uintptr:
		return w.checkNumber(methods)
	case reflect.Slice, reflect.Array, reflect.Map:
		return w.checkElements(v)
	case reflect.Struct:
		return cmp.Or(w.checkStruct(v), checkAmbiguous(v.Type(), v, 0))
	}
	return nil
}

func (w walk) checkElements(v reflect.Value) error {
	if v.Kind() != reflect.Map && v.Type().Elem().Kind() == reflect.Uint8 {
		return nil
	}
	for key, element := range v.Seq2() {
		if err := cmp.Or(walk{}.check(key), w.check(element)); err != nil {
			return err
		}
	}
	return nil
}

func (w walk) checkNumber(v any) error {
	if !w.untyped {
		return nil
	}
	text, err := json.Marshal(v)
	if n, isInteger := new(big.Int).SetString(string(text), 10); isInteger {
		if _, accuracy := n.Float64(); accuracy != big.Exact {
			return errRounded
		}
	}
	return err
}

func (w walk) checkStruct(v reflect.Value) error {
	encoded, dropped := false, false
	for _, f := range reflect.VisibleFields(v.Type()) {
		field, err := v.FieldByIndexErr(f.Index)
		switch {
		case err != nil, omitted(v.Type(), f.Index):
		case f.Anonymous && reflect.Indirect(field).Kind() == reflect.Struct: // Its fields follow.
		case !f.IsExported():
			dropped = dropped || !field.IsZero()
		default:
			encoded = true
			if err := w.check(field); err != nil {
				return fmt.Errorf("%s: %w", f.Name, err)
			}
		}
	}
	// The unexported fields of an empty protobuf message are caches.
	if _, message := reflect.PointerTo(v.Type()).MethodByName("ProtoReflect"); dropped && !encoded && !message {
		return fmt.Errorf("%v has no exported field, so its content would be lost", v.Type())
	}
	return nil
}

// omitted reports whether a field, or one in which it is embedded, is tagged json:"-".
func omitted(t reflect.Type, index []int) bool {
	for i := range index {
		if t.FieldByIndex(index[:i+1]).Tag.Get("json") == "-" {
			return true
		}
	}
	return false
}
