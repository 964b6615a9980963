package jsonvalue_test

import (
	"encoding/base64"
	"fmt"
	"math/big"
	"math/rand/v2"
	"reflect"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard/internal/jsonvalue"
	"github.com/holdfast-go/holdfast/internal/testenv/seeded"
)

// Every second value is made of parts that JSON keeps, and has to be accepted. The others may have any trap.
func TestAGeneratedValueIsRefusedOrComesBackWhole(t *testing.T) {
	const values = 6000
	random := seeded.New().Rand
	refused := 0
	for i := range values {
		g := generator{Rand: random, hasTraps: i%2 == 0}
		v := g.value(g.anyType(3), 3)
		text, err := jsonvalue.EncodeValue(v, reflect.New(v.Type()).Elem())
		if err != nil {
			require.True(t, g.hasTraps, "%v: %#v", err, v)
			refused++
			continue
		}
		loaded := reflect.New(v.Type()).Elem()
		require.NoError(t, jsonvalue.DecodeValue([]byte(text), loaded), "%#v", v)
		require.Equal(t, dataOf(v, "", false), dataOf(loaded, "", false), "%#v as %s", v, text)
	}
	assert.Greater(t, refused, values/10, "the traps are met")
	assert.Less(t, refused, values/3, "many values with traps are compared too")
}

type generator struct {
	*rand.Rand
	hasTraps bool
}

func pick[T any](g generator, safe, traps []T) T {
	if g.hasTraps && g.IntN(4) == 0 {
		return traps[g.IntN(len(traps))]
	}
	return safe[g.IntN(len(safe))]
}

func (g generator) anyType(depth int) reflect.Type {
	if depth == 0 {
		return g.leafType()
	}
	switch g.IntN(9) {
	case 0:
		return reflect.PointerTo(g.anyType(depth - 1))
	case 1:
		return reflect.SliceOf(g.anyType(depth - 1))
	case 2:
		return reflect.ArrayOf(2, g.anyType(depth-1))
	case 3:
		keys := []reflect.Type{reflect.TypeFor[string](), reflect.TypeFor[int64]()}
		return reflect.MapOf(keys[g.IntN(2)], g.anyType(depth-1))
	case 4:
		return reflect.TypeFor[any]()
	case 5:
		return g.leafType()
	}
	return g.structType(depth)
}

func (g generator) leafType() reflect.Type {
	return pick(g, []reflect.Type{
		reflect.TypeFor[string](), reflect.TypeFor[int64](), reflect.TypeFor[float64](), reflect.TypeFor[bool](),
		reflect.TypeFor[[]byte](), reflect.TypeFor[time.Time](), reflect.TypeFor[*money](),
	}, []reflect.Type{
		reflect.TypeFor[money](), reflect.TypeFor[price](), reflect.TypeFor[masked](), reflect.TypeFor[struct {
			time.Time
			Offset int64
		}](),
	})
}

func (g generator) structType(depth int) reflect.Type {
	var fields []reflect.StructField
	for i := range 1 + g.IntN(3) {
		f := reflect.StructField{Name: "F" + strconv.Itoa(i), Type: g.anyType(depth - 1)}
		f.Tag = pick(g, []reflect.StructTag{"", "", `json:"-"`, `json:",omitempty"`, `json:",omitzero"`}, []reflect.StructTag{`json:"F0"`, `json:"f1"`})
		switch pick(g, []string{"plain", "plain", "plain", "plain", "lock"}, []string{"unexported", "embedded"}) {
		case "lock":
			f = reflect.StructField{Name: "mu" + f.Name, PkgPath: "generated", Type: reflect.TypeFor[*sync.Mutex]()}
		case "unexported":
			f.Name, f.PkgPath = "f"+f.Name, "generated"
		case "embedded": // Its fields have the same names as those around it.
			f = reflect.StructField{Name: "Base" + f.Name, Anonymous: true, Type: g.structType(max(depth-1, 1))}
		}
		fields = append(fields, f)
	}
	return reflect.StructOf(fields)
}

// value returns a value of type t that has an address. depth limits the interfaces in it.
func (g generator) value(t reflect.Type, depth int) reflect.Value {
	v := reflect.New(t).Elem()
	if g.IntN(6) == 0 {
		return v
	}
	if leaf := g.leaf(t); leaf != nil {
		v.Set(reflect.ValueOf(leaf).Convert(t))
		return v
	}
	switch t.Kind() {
	case reflect.Pointer:
		v.Set(g.value(t.Elem(), depth).Addr())
	case reflect.Interface:
		v.Set(g.value(g.anyType(max(depth-1, 0)), depth-1))
	case reflect.Slice:
		for range g.IntN(3) {
			v.Set(reflect.Append(v, g.value(t.Elem(), depth)))
		}
	case reflect.Array:
		v.Index(g.IntN(2)).Set(g.value(t.Elem(), depth))
	case reflect.Map:
		v.Set(reflect.MakeMap(t))
		for range g.IntN(3) {
			v.SetMapIndex(g.value(t.Key(), depth), g.value(t.Elem(), depth))
		}
	case reflect.Struct:
		for _, field := range v.Fields() {
			exposed(field).Set(g.value(field.Type(), depth))
		}
	}
	return v
}

// leaf returns a value that can be converted to t, or nil if t has parts.
func (g generator) leaf(t reflect.Type) any {
	switch t {
	case reflect.TypeFor[string](), reflect.TypeFor[masked]():
		return pick(g, []string{"a", "<é>", "\x00\u2028"}, []string{"\xff"}) + strconv.Itoa(g.IntN(1000))
	case reflect.TypeFor[int64]():
		return pick(g, []int64{0, -1000, 1 << 40}, []int64{large}) + g.Int64N(1000)
	case reflect.TypeFor[float64]():
		return g.NormFloat64()
	case reflect.TypeFor[bool]():
		return true
	case reflect.TypeFor[[]byte]():
		return []byte{0xff, byte(g.IntN(256))}
	case reflect.TypeFor[time.Time]():
		return time.Unix(0, g.Int64()).In(time.FixedZone("", 3600))
	case reflect.TypeFor[*sync.Mutex]():
		return new(sync.Mutex)
	}
	return nil
}

func exposed(field reflect.Value) reflect.Value {
	return reflect.NewAt(field.Type(), field.Addr().UnsafePointer()).Elem()
}

// dataOf lists all data in v that is not zero, each piece with its path. Inside an interface it leaves the rest of the
// path out, since the types change there. It shares no code with the package, and does not use JSON.
func dataOf(v reflect.Value, path string, untyped bool) (data []string) {
	addressable := reflect.New(v.Type()).Elem()
	addressable.Set(v)
	v = addressable
	if text, isLeaf := textOf(v.Interface()); isLeaf {
		if slices.Contains([]string{"", "0", "false", time.Time{}.Format(time.RFC3339Nano)}, text) {
			return nil
		}
		return []string{path + "=" + text}
	}
	add := func(step any, part reflect.Value) {
		if untyped {
			data = append(data, dataOf(part, path, true)...)
		} else {
			data = append(data, dataOf(part, fmt.Sprint(path, "/", step), false)...)
		}
	}
	switch v.Kind() {
	case reflect.Pointer, reflect.Interface:
		if !v.IsNil() {
			data = dataOf(v.Elem(), path, untyped || v.Kind() == reflect.Interface)
		}
	case reflect.Struct:
		for f, field := range v.Fields() {
			if isData(v.Type(), f) {
				add(f.Name, exposed(field))
			}
		}
	default:
		for key, element := range v.Seq2() {
			add(key, element)
		}
	}
	slices.Sort(data)
	return data
}

func isData(of reflect.Type, f reflect.StructField) bool {
	isTagged := false
	for other := range of.Fields() {
		if other.IsExported() && other.Tag != "" && other.Tag != `json:"-"` {
			isTagged = true
		}
	}
	return f.Tag != `json:"-"` && (f.IsExported() || !isTagged)
}

// textOf returns the same text for a leaf and for what a reader gets for it in an interface.
func textOf(v any) (text string, isLeaf bool) {
	switch v := v.(type) {
	case string, masked, int64, bool:
		return fmt.Sprint(v), true
	case float64:
		if exact := big.NewFloat(v); exact.IsInt() {
			return exact.Text('f', 0), true
		}
		return fmt.Sprint(v), true
	case []byte:
		return base64.StdEncoding.EncodeToString(v), true
	case time.Time:
		return v.Format(time.RFC3339Nano), true
	case *sync.Mutex:
		return "", true
	}
	return "", false
}
