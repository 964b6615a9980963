// Package jsonvalue converts values to JSON and back, and refuses the conversions in which
// encoding/json would lose data without an error.
package jsonvalue

import (
	"bytes"
	"encoding/json"
	"fmt"
	"reflect"
	"unicode/utf8"
)

// MaxSize is the length of the longest JSON text, in bytes.
const MaxSize = 64 << 10

// Encode returns v as JSON, and the value that a reader will get from it. It returns an error if that value differs
// from v, see [walk.compare]. The text of an error begins with "value", and names the field.
func Encode[T any](v T) (same T, text string, err error) {
	text, err = encode(reflect.ValueOf(&v).Elem(), reflect.ValueOf(&same).Elem())
	return same, text, err
}

// encode returns the JSON of v, and decodes it into same. Both have an address.
func encode(v, same reflect.Value) (string, error) {
	text, err := marshal(withMethods(v))
	if err != nil {
		return "", refusal(locate(v, err, tryWriting, maxSteps))
	}
	if len(text) > MaxSize {
		return "", fmt.Errorf("value of %d bytes is too large to be kept; the limit is %d", len(text), MaxSize)
	}
	if err := safely(func() error { return decode(text, same) }); err != nil {
		return "", refusal(locate(v, err, tryReading, maxSteps))
	}
	if err := safely(func() error { return walk{}.compare(v, same) }); err != nil {
		return "", refusal(err)
	}
	return string(text), nil
}

// refusal shortens the reason, since the error of a method may have any length, and Remember stores the text.
func refusal(reason error) error { return fmt.Errorf("value cannot be kept: %.1000s", reason.Error()) }

// marshal returns the text that is stored for v.
func marshal(v any) ([]byte, error) {
	var buffer bytes.Buffer
	encoder := json.NewEncoder(&buffer)
	encoder.SetEscapeHTML(false)
	if err := safely(func() error { return encoder.Encode(v) }); err != nil {
		return nil, err
	}
	if !utf8.Valid(buffer.Bytes()) { // A method has written it, since the encoder replaces such bytes.
		return nil, errNotUTF8
	}
	return bytes.TrimSpace(buffer.Bytes()), nil
}

// roundTrip returns what a reader of type t gets from the JSON of v.
func roundTrip(v any, t reflect.Type) (reflect.Value, error) {
	text, err := marshal(v)
	if err != nil {
		return reflect.Value{}, err
	}
	kept := reflect.New(t)
	if err := safely(func() error { return unmarshal(text, kept.Interface()) }); err != nil {
		return reflect.Value{}, err
	}
	return kept.Elem(), nil
}

// safely turns the panic of a value's method into an error.
func safely(f func() error) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("a method panics: %v", p)
		}
	}()
	return f()
}
