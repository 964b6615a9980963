package jsonvalue_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/holdfast-go/holdfast/guard/internal/jsonvalue"
)

func encode[T any](v T) error {
	_, _, err := jsonvalue.Encode(v)
	return err
}

func decode[T any](text string) error {
	_, err := jsonvalue.Decode[T](text)
	return err
}

type body struct{ Text string }

type title struct{ Text string }

const large = int64(1234567890123456789)

func TestAStructMustShareAFieldWithTheStoredObject(t *testing.T) {
	for i, err := range []error{
		decode[body](`{"Cents":1}`), decode[*body](`{"Cents":0}`), decode[[]body](`[{"Cents":1}]`), decode[map[string]*body](`{"a":{"Cents":1}}`),
	} {
		assert.ErrorContains(t, err, "no field in common", i)
	}
	for i, err := range []error{
		decode[body](`{"Cents":1,"text":""}`), decode[body](`{}`), decode[*body](`null`), decode[struct{ body }](`{"Text":""}`),
		decode[map[string]int](`{"a":0}`), decode[any](`{"a":0}`), decode[[]*body](`[null]`),
	} {
		assert.NoError(t, err, i)
	}
}

func TestErrorsSayWhatIsWrongWithoutQuotingTheValue(t *testing.T) {
	const digits = "1234567890123456789"
	type card struct{ Number int32 }
	for cause, err := range map[string]error{
		"number into Go struct field card.Number of type int32": decode[card](`{"Number":` + digits + `}`),
		"string into Go value of type int":                      decode[int](`"` + digits + `"`),
		"*time.ParseError":                                      decode[time.Time](`"` + digits + `"`),
		"malformed at byte 20":                                  decode[int](digits + "x"),
		"rounded":                                               encode[any](large),
	} {
		if assert.ErrorContains(t, err, cause) {
			assert.NotContains(t, err.Error(), digits)
		}
	}
}
