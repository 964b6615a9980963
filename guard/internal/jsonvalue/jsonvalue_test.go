package jsonvalue_test

import (
	"bytes"
	"encoding/json"
	"math/big"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"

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

func TestWhatJSONWouldCorruptIsRefused(t *testing.T) {
	for cause, errs := range map[string][]error{
		"UTF-8": {
			encode(body{"\x1f\x8b"}), encode(struct{ body }{body{"\xff"}}), encode(map[string]int{"\xff": 1}),
			encode([]any{"\xff"}), encode(json.RawMessage("\"\xff\"")),
		},
		"no exported field": {encode(struct{ cents int }{4200}), encode(struct{ Body *bytes.Buffer }{bytes.NewBufferString("paid")})},
		"embedded": {encode(struct {
			body
			title
		}{body{"a"}, title{"b"}}), encode(struct {
			time.Time
			Offset int
		}{time.Now(), 1})},
		"rounded": {encode(map[string]any{"id": large}), encode[any](big.NewInt(large)), encode[any](struct{ ID int64 }{large})},
	} {
		for i, err := range errs {
			assert.ErrorContains(t, err, cause, i)
		}
	}
}

func TestOrdinaryValuesAreEncoded(t *testing.T) {
	type secret struct {
		Key string `json:"-"`
	}
	empty := &emptypb.Empty{}
	proto.Size(empty)
	for i, err := range []error{
		encode(time.Now()), encode(secret{"\xff"}), encode(empty), encode(wrapperspb.Int64(large)), encode([]byte{0xff}),
		encode(large), encode(big.NewInt(large)), encode(map[string]any{"n": 1 << 30, "f": 1e20, "none": nil}), encode("\ufffd"),
		encode(struct{ time.Time }{time.Now()}), encode(struct {
			body
			Text string
		}{body{"hidden"}, "b"}), encode(strings.Repeat("<", 60_000)),
		encode(struct{}{}), encode((*body)(nil)), encode(struct{ *body }{}), encode(struct{ A, b int }{0, 1}), encode([2]string{}),
	} {
		assert.NoError(t, err, i)
	}
}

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
