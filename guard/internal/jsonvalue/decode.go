package jsonvalue

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strings"
)

var errUnrelated = errors.New("the JSON and the type have no field in common")

// Decode reads text as a T. A struct may have more or fewer fields than the stored object, as
// in a rolling deploy, but it must share one. The same goes for a list or map of structs.
func Decode[T any](text string) (T, error) {
	var v, zero T
	if err := decode([]byte(text), reflect.ValueOf(&v).Elem()); err != nil {
		return zero, err
	}
	return v, nil
}

// decode reads text into v, which has an address.
func decode(text []byte, v reflect.Value) error {
	if err := unmarshal(text, v.Addr().Interface()); err != nil {
		return err
	}
	var stored any
	if blank(v) && json.Unmarshal(text, &stored) == nil && unrelated(v.Type(), stored) {
		return errUnrelated
	}
	return nil
}

// unmarshal is [json.Unmarshal] with errors that do not quote text, since errors end up in logs and spans.
func unmarshal(text []byte, target any) error {
	err := json.Unmarshal(text, target)
	if err == nil {
		return nil
	}
	if mismatch, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		kind, _, _ := strings.Cut(mismatch.Value, " ") // A number is followed by its digits.
		return &json.UnmarshalTypeError{Value: kind, Type: mismatch.Type, Struct: mismatch.Struct, Field: mismatch.Field}
	}
	if syntax, ok := errors.AsType[*json.SyntaxError](err); ok {
		return fmt.Errorf("the JSON is malformed at byte %d", syntax.Offset)
	}
	// The methods of types such as time.Time and netip.Addr quote what they refuse.
	return fmt.Errorf("decoding fails with a %T, whose text is left out because it may quote the value", err)
}

// blank reports whether decoding has set no field. Only then is a closer look worth its cost.
func blank(v reflect.Value) bool {
	switch v.Kind() {
	case reflect.Pointer:
		return !v.IsNil() && blank(v.Elem())
	case reflect.Slice, reflect.Array, reflect.Map:
		for _, element := range v.Seq2() {
			if !element.IsZero() && !blank(element) {
				return false
			}
		}
		return true
	}
	return v.IsZero()
}

func unrelated(t reflect.Type, stored any) bool {
	if reflect.PointerTo(t).Implements(reflect.TypeFor[json.Unmarshaler]()) {
		return false
	}
	switch t.Kind() {
	case reflect.Pointer:
		return unrelated(t.Elem(), stored)
	case reflect.Slice, reflect.Array, reflect.Map:
		if v := reflect.ValueOf(stored); v.Kind() == reflect.Slice || v.Kind() == reflect.Map {
			for _, element := range v.Seq2() {
				if unrelated(t.Elem(), element.Interface()) {
					return true
				}
			}
		}
	case reflect.Struct:
		object, _ := stored.(map[string]any)
		for key, value := range object {
			if accepts(t, key, value) {
				return false
			}
		}
		return len(object) > 0
	}
	return false
}

// accepts leaves it to encoding/json whether t has a field for key.
func accepts(t reflect.Type, key string, value any) bool {
	for _, v := range []any{nil, value} { // A field's own UnmarshalJSON may refuse null.
		text, err := json.Marshal(map[string]any{key: v})
		d := json.NewDecoder(bytes.NewReader(text))
		d.DisallowUnknownFields()
		if err == nil && d.Decode(reflect.New(t).Interface()) == nil {
			return true
		}
	}
	return false
}
