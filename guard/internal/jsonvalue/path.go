package jsonvalue

import (
	"errors"
	"iter"
	"reflect"
	"slices"
	"strconv"
	"strings"
)

// maxSteps is how many fields and indexes an error names. A linked list can have thousands.
const maxSteps = 16

// anyKey stands for the key of a map in a path. Keys are data, and errors end up in logs and spans.
const anyKey = "[key]"

// pathError says where in a value a problem lies.
type pathError struct {
	steps  []string // Each is ".Field", "[3]" or anyKey. The innermost comes first.
	isCut  bool     // Further steps lead to the last of them.
	reason error
}

func (e *pathError) Error() string {
	var path strings.Builder
	if e.isCut {
		path.WriteString("…")
	}
	for _, step := range slices.Backward(e.steps) {
		path.WriteString(step)
	}
	return strings.TrimPrefix(path.String(), ".") + ": " + e.reason.Error()
}

// at adds the next outer step to the path of err.
func at(step string, err error) error {
	e, hasPath := errors.AsType[*pathError](err)
	if !hasPath {
		e = &pathError{reason: err}
	}
	if len(e.steps) == maxSteps {
		e.isCut = true
	} else {
		e.steps = append(e.steps, step)
	}
	return e
}

func indexStep(i int) string { return "[" + strconv.Itoa(i) + "]" }

// locate adds a path to the error that encoding/json has returned for v. It follows the first part of v for which try
// fails too, for at most so many steps.
func locate(v reflect.Value, err error, try func(reflect.Value) error, steps int) error {
	if steps == 0 {
		return err
	}
	for step, part := range parts(v) {
		if partErr := try(part); partErr != nil {
			return at(step, locate(part, partErr, try, steps-1))
		}
	}
	return err
}

func tryWriting(v reflect.Value) error {
	_, err := marshal(withMethods(v))
	return err
}

func tryReading(v reflect.Value) error {
	_, err := roundTrip(withMethods(v), v.Type())
	return err
}

// withMethods returns v as an argument for encoding/json, which uses the methods of a pointer wherever it has an address.
func withMethods(v reflect.Value) any {
	if v.CanAddr() {
		return v.Addr().Interface()
	}
	return v.Interface()
}

// parts yields the fields or elements that encoding/json visits in v, or in the value that v points to.
func parts(v reflect.Value) iter.Seq2[string, reflect.Value] {
	return func(yield func(string, reflect.Value) bool) {
		if v.Kind() == reflect.Interface {
			v = v.Elem()
		}
		v = reflect.Indirect(v)
		if !v.IsValid() || shapeOf(v.Type()).writes {
			return
		}
		switch v.Kind() {
		case reflect.Struct:
			yieldFields(v, yield)
		case reflect.Slice, reflect.Array:
			for i := range v.Len() {
				if !yield(indexStep(i), v.Index(i)) {
					return
				}
			}
		case reflect.Map:
			for _, element := range v.Seq2() {
				if !yield(anyKey, element) {
					return
				}
			}
		}
	}
}

func yieldFields(v reflect.Value, yield func(string, reflect.Value) bool) {
	for _, f := range shapeOf(v.Type()).fields {
		part := f.of(v)
		isOmitted := f.mayOmit && isEmpty(part)
		if !f.isPrivate && !isOmitted && !yield(f.step, part) {
			return
		}
	}
}
