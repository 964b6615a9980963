package jsonvalue_test

import (
	"bytes"
	"cmp"
	"database/sql"
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"math"
	"math/big"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

type price struct {
	Currency string
	cents    int64
}

// masked hides itself from logs and responses.
type masked string

func (masked) MarshalJSON() ([]byte, error) { return []byte(`"***"`), nil }

// shown can be written, but not read.
type shown struct {
	Currency string
	cents    int64
}

func (s shown) MarshalJSON() ([]byte, error) {
	return fmt.Appendf(nil, `{"Currency":%q,"cents":%d}`, s.Currency, s.cents), nil
}

// color is a constant that is written as its name, and cannot be read.
type color int

func (c color) MarshalText() ([]byte, error) { return fmt.Appendf(nil, "color-%d", int(c)), nil }

// money writes and reads itself by the methods of its pointer.
type money struct{ cents int64 }

func (m *money) MarshalJSON() ([]byte, error)    { return json.Marshal(m.cents) }
func (m *money) UnmarshalJSON(text []byte) error { _ = json.Unmarshal(text, &m.cents); return nil }

// streamed has the methods of encoding/json/v2.
type streamed struct{ n int64 }

func (s streamed) MarshalJSONTo(e *jsontext.Encoder) error { return e.WriteToken(jsontext.Int(s.n)) }

func (s *streamed) UnmarshalJSONFrom(d *jsontext.Decoder) error {
	text, err := d.ReadValue()
	s.n, _ = strconv.ParseInt(string(text), 10, 64)
	return err
}

// day replaces both methods of the time that it embeds.
type day struct {
	time.Time
	cached string
}

func (d day) MarshalJSON() ([]byte, error) { return json.Marshal(d.Format(time.DateOnly)) }

func (d *day) UnmarshalJSON(text []byte) (err error) {
	d.Time, err = time.Parse(`"`+time.DateOnly+`"`, string(text))
	return err
}

// nullable is written as null unless it is valid.
type nullable struct {
	Text  string
	Valid bool
}

func (n nullable) MarshalJSON() ([]byte, error) {
	if !n.Valid {
		return []byte("null"), nil
	}
	return json.Marshal(n.Text)
}

func (n *nullable) UnmarshalJSON(text []byte) error {
	n.Valid = string(text) != "null"
	return json.Unmarshal(text, &n.Text)
}

// event writes its time in UTC and whole seconds, and fills in its kind.
type event struct {
	Kind string
	At   time.Time
}

func (e event) MarshalJSON() ([]byte, error) {
	return json.Marshal(map[string]string{"Kind": "event", "At": e.At.UTC().Format(time.RFC3339)})
}

// order writes all its fields, but inherits a reader that knows only the embedded ones.
type order struct {
	parsed
	Total int
}

func (o order) MarshalJSON() ([]byte, error) {
	return json.Marshal(map[string]any{"Text": o.Text, "Total": o.Total})
}

// server takes the port 0 for its default.
type server struct{ Port int }

func (s *server) UnmarshalJSON(text []byte) error {
	var fields struct{ Port int }
	err := json.Unmarshal(text, &fields)
	s.Port = cmp.Or(fields.Port, 80)
	return err
}

// settings takes a missing field for true.
type settings struct {
	Enabled bool `json:",omitempty"`
}

func (s *settings) UnmarshalJSON(text []byte) error {
	s.Enabled = !bytes.Contains(text, []byte("false"))
	return nil
}

// parsed computes its unexported field when it is read.
type parsed struct {
	Text  string
	words []string
}

func (p *parsed) UnmarshalJSON(text []byte) error {
	var fields body
	err := json.Unmarshal(text, &fields)
	*p = parsed{fields.Text, strings.Fields(fields.Text)}
	return err
}

// opaque has the form of a protobuf message with the opaque API, and extended that of one with extensions.
type (
	opaque struct {
		state       struct{}
		hiddenCents int64
	}
	extended struct {
		state           struct{}
		Name            string `json:"name"`
		extensionFields map[int32]string
	}
)

func (*opaque) ProtoReflect() protoreflect.Message   { return nil }
func (*extended) ProtoReflect() protoreflect.Message { return nil }

type (
	audit  struct{ At time.Time }
	client struct{ address string }
	link   struct {
		Text string `json:",omitempty"`
		Next *link  `json:",omitempty"`
	}
	payment interface{ Amount() int }
	card    struct{ Cents int }
)

func (c card) Amount() int { return c.Cents }

const (
	changed    = "JSON would lose or change it"
	unexported = "JSON would lose an unexported field"
	notUTF8    = "a string is not valid UTF-8"
	rounded    = "a number would be rounded"
)

func TestAValueThatWouldNotComeBackWholeIsRefusedWithItsField(t *testing.T) {
	type stamped struct {
		time.Time
		Offset int
	}
	var counter struct{ Count atomic.Int64 }
	counter.Count.Add(1)
	now := time.Now()
	for _, tc := range []struct {
		path, reason string
		err          error
	}{
		{"cents", unexported, encode(price{"EUR", 4200})},
		{"[1].cents", unexported, encode([]*price{{"EUR", 0}, {"EUR", 4200}})},
		{"[key].cents", unexported, encode(map[string]price{"a": {"EUR", 4200}})},
		{"[key].cents", unexported, encode(map[string]any{"a": price{"EUR", 4200}})},
		{"[key].cents", unexported, encode(map[time.Time]price{now: {"EUR", 4200}})},
		{"[key].cents", unexported, encode(map[string]money{"a": {4200}})}, // The element of a map has no pointer.
		{"[0].abs", unexported, encode([]any{*big.NewInt(7)})},
		{"cents", unexported, encode(shown{"EUR", 4200})},
		{"words", unexported, encode(parsed{"a b", []string{"c"}})},
		{"Body.buf", unexported, encode(struct{ Body *bytes.Buffer }{bytes.NewBufferString("paid")})},
		{"Count.v", unexported, encode(&counter)},
		{"client", unexported, encode(struct{ client }{client{"a"}})},
		{"price.cents", unexported, encode(struct {
			ID int `json:"id"`
			price
		}{1, price{"EUR", 4200}})},
		{"hiddenCents", unexported + " of a protobuf message", encode(&opaque{state: struct{}{}, hiddenCents: 4200})},
		{"extensionFields", unexported + " of a protobuf message", encode(&extended{struct{}{}, "a", map[int32]string{1: "b"}})},

		{"Token", changed, encode(struct{ Token masked }{"abc"})},
		{"[0]", changed, encode([]any{masked("abc")})},
		{"Enabled", changed, encode(settings{Enabled: false})},
		{"At", changed, encode(event{"event", time.Unix(1, 500)})},
		{"Total", changed, encode(order{Total: 42})},
		{"Offset", changed, encode(stamped{now, 1})},
		{"[0].Offset", changed, encode([]any{stamped{now, 1}})},
		{"Note", changed, encode(struct {
			money
			Note string
		}{money{4200}, "a"})},
		{"body.Text", changed, encode(struct {
			body
			Text string
		}{body{"hidden"}, "b"})},
		{"body.Text", changed, encode[any](struct {
			body
			title
		}{body{"a"}, title{"b"}})},
		{"audit.At", changed, encode(struct {
			audit
			At time.Time
		}{audit{now}, now})},
		{"A", changed, encode[any](struct {
			A stamped
			B bool `json:"A"`
		}{A: stamped{Time: now}})},

		{"Text", notUTF8, encode(body{"\x1f\x8b"})},
		{"body.Text", notUTF8, encode(struct{ body }{body{"\xff"}})},
		{"[key]", notUTF8, encode(map[string]int{"\xff": 1})},
		{"[0]", notUTF8, encode([]any{"\xff"})},
		{"Raw", notUTF8, encode(struct{ Raw json.RawMessage }{json.RawMessage("\"\xff\"")})},

		{"[key]", rounded, encode(map[string]any{"id": large})},
		{"[0]", rounded, encode([]any{uint64(math.MaxUint64)})},
		{"[0]", rounded, encode([]any{big.NewInt(large)})},
		{"[0]", rounded, encode([]any{json.Number("1.123456789012345678")})},
		{"[0]", rounded, encode([]any{json.RawMessage(`{"id":1234567890123456789}`)})},
		{"ID", rounded, encode[any](struct{ ID int64 }{large})},

		{"[1].Rate", "json: unsupported value: NaN", encode([]struct{ Rate float64 }{{1}, {math.NaN()}})},
		{"Done", "json: unsupported type: chan int", encode[any](struct {
			Hook func() `json:",omitzero"`
			Done chan int
		}{})},
		{"Since", "a method panics", encode(struct{ Since struct{ *time.Time } }{})},
		{"Color", "json: cannot unmarshal string", encode(struct{ Color color }{1})},
		{"Err", "json: cannot unmarshal object", encode(struct{ Err error }{errors.New("declined")})},
	} {
		assert.ErrorContains(t, tc.err, "value cannot be kept: "+tc.path+": "+tc.reason)
	}
}

func TestOrdinaryValuesAreEncoded(t *testing.T) {
	type named struct {
		Name string `json:",omitempty"`
	}
	empty, newer := &emptypb.Empty{}, wrapperspb.Int64(large)
	proto.Size(empty)
	newer.ProtoReflect().SetUnknown(protowire.AppendVarint(protowire.AppendTag(nil, 9, protowire.VarintType), 1))
	object, err := structpb.NewStruct(map[string]any{"a": []any{1, "b"}})
	require.NoError(t, err)
	locked := &struct {
		sync.RWMutex
		mu     *sync.Mutex
		Offset int
	}{mu: new(sync.Mutex), Offset: 7}
	locked.RLock()
	defer locked.RUnlock()
	now := time.Now()

	for name, err := range map[string]error{
		"scalars": errors.Join(encode(large), encode("\ufffd"), encode(strings.Repeat("<", 60_000)), encode([]byte{0xff}), encode([2]string{})),
		"nothing": errors.Join(encode(struct{}{}), encode((*body)(nil)), encode(struct{ *body }{}), encode[any](nil), encode(price{Currency: "EUR"})),
		"times":   errors.Join(encode(now), encode(struct{ time.Time }{now}), encode(map[time.Time]int{now: 1}), encode(day{now, "today"})),
		"own formats": errors.Join(encode(big.NewInt(large)), encode(money{4200}), encode(struct{ money }{money{4200}}), encode(streamed{7}),
			encode(net.IP{10, 0, 0, 1}), encode(netip.MustParseAddr("::1")), encode(json.RawMessage(`{ "a": 1 }`))),
		"restored by its reader": errors.Join(encode(parsed{"a b", []string{"a", "b"}}), encode(parsed{Text: "a b"}), encode(settings{true})),
		"given a default":        errors.Join(encode(server{}), encode(event{At: time.Unix(1, 0).In(time.FixedZone("", 3600))})),
		"protobuf":               errors.Join(encode(empty), encode(newer), encode(object), encode(structpb.NewNullValue())),
		"held locks":             encode(locked),
		"opted out": encode(struct {
			Key   string `json:"-"`
			index []int  `json:"-"`
		}{"\xff", []int{1}}),
		"written for JSON": encode(struct {
			Token string `json:"token"`
			raw   any
			*client
		}{"a", "b", &client{"c"}}),
		"unset": encode(struct {
			Number  json.Number
			Raw     json.RawMessage
			Omitted json.RawMessage `json:",omitempty"`
			Hook    func()          `json:",omitzero"`
			Null    sql.NullTime
		}{}),
		"empty": encode(struct {
			List     []int          `json:",omitempty"`
			Map      map[string]int `json:",omitempty"`
			At       *time.Time     `json:",omitzero"`
			Negative float64        `json:",omitempty"`
			ToNil    *[]int
			Text     *nullable
			Invalid  nullable
		}{[]int{}, map[string]int{}, new(time.Time), math.Copysign(0, -1), new([]int), &nullable{}, nullable{Text: "a"}}),
		"embedded and empty": encode(struct{ *named }{&named{}}),
		"untyped": encode(map[string]any{
			"n": 1 << 30, "exact": int64(1) << 60, "f": 1e20, "none": nil, "nil": (*body)(nil), "time": now, "color": color(1),
			"by color": map[color]int{1: 2}, "shown": shown{"EUR", 4200}, "read otherwise": settings{}, "payment": struct{ Payment payment }{card{42}},
			"embedded pointer": struct{ *body }{&body{"a"}}, "raw": json.RawMessage(`[6.02214076000000e23,0.10000000000000001,19.990000000000000000]`),
		}),
	} {
		assert.NoError(t, err, name)
	}
}

func TestTheEndOfALongListIsChecked(t *testing.T) {
	chain := func(last string) *link {
		head := &link{Text: last}
		for range 5000 {
			head = &link{Next: head}
		}
		return head
	}
	require.NoError(t, encode(chain("a")))
	assert.EqualError(t, encode(chain("\xff")), "value cannot be kept: …"+strings.Repeat(".Next", 15)+".Text: "+notUTF8+"; use []byte")
}

// Folder hides the field of Parent from JSON, which therefore does not enter the cycles there.
type Folder struct {
	Children []*Folder
	Up       any
	Payment  payment
	*Parent
}

// Parent leads back to a Folder.
type Parent struct {
	Siblings []*Folder `json:"Children"`
	Up       any
}

func TestACycleIsRefused(t *testing.T) {
	root := &Folder{Children: []*Folder{{Parent: &Parent{}}, {Parent: &Parent{}}}}
	root.Children[0].Siblings, root.Children[1].Siblings = root.Children, root.Children
	assert.ErrorContains(t, encode(root), "Children[0].Parent.Siblings: "+changed)

	unreadable := &Folder{Payment: card{42}, Parent: &Parent{}}
	unreadable.Parent.Up = unreadable
	assert.ErrorContains(t, encode[any](unreadable), "it has a cycle")

	loop := map[string]any{}
	loop["a"], loop["b"] = loop, loop
	assert.ErrorContains(t, encode(loop), "cycle")
}

type verbose struct{}

func (verbose) MarshalJSON() ([]byte, error) { return nil, errors.New(strings.Repeat("x", 1<<20)) }

func TestARefusalIsShortAndNamesNoKey(t *testing.T) {
	assert.Less(t, len(encode(verbose{}).Error()), 1100)
	assert.NotContains(t, encode(map[string]price{"ann@example.com": {"EUR", 4200}}).Error(), "example")
	assert.NotContains(t, encode(map[string]color{"ann@example.com": 1}).Error(), "example")
}
