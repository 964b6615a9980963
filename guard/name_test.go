package guard_test

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/internal/testenv/borrowed"
)

func TestNamesReadWellAndNeverCollide(t *testing.T) {
	g := newGuard(t, memstore.New())
	orders := g.Class("order")
	for want, n := range map[string]guard.Name{
		"order/42":    orders.Name("42"),
		"a%2Fb/c":     g.Name("a/b", "c"),
		"a/b%2Fc":     g.Name("a", "b/c"),
		"%7Ba%7Db":    g.Name("{a}b"),
		"%7D%7B":      g.Name("}{"),
		"a%00b%0D%0A": g.Name("a\x00b\r\n"),
		"%FF":         g.Name("\xff"),
		"a b":         g.Name("a b"),
		"100%25":      g.Name("100%"),
		"größe/日本/🔒":  g.Name("größe", "日本", "🔒"),
		"a:fence":     g.Name("a:fence"),
		"%C2%85":      g.Name("\u0085"),
		"A":           g.Name("A"),
	} {
		assert.Equal(t, want, n.String())
	}
	assert.Equal(t, g.Name("order", "42").String(), orders.Name("42").String(), "a label is the first part")
}

// unescape is the inverse of the escaping; that it exists makes the escaping
// injective.
func unescape(t *testing.T, s string) (parts []string) {
	for part := range strings.SplitSeq(s, "/") {
		var b []byte
		for i := 0; i < len(part); i++ {
			if part[i] != '%' {
				b = append(b, part[i])
				continue
			}
			require.Less(t, i+2, len(part))
			const hex = "0123456789ABCDEF"
			hi, lo := strings.IndexByte(hex, part[i+1]), strings.IndexByte(hex, part[i+2])
			require.True(t, hi >= 0 && lo >= 0, "%q", part)
			b = append(b, byte(hi<<4|lo))
			i += 2
		}
		parts = append(parts, string(b))
	}
	return parts
}

func TestWhatALogSaysOfALock(t *testing.T) {
	n := newGuard(t, memstore.New()).Name("order", "42")
	lock, err := guard.Acquire(t.Context(), n)
	require.NoError(t, err)
	var out strings.Builder
	slog.New(slog.NewJSONHandler(&out, nil)).Info("", "name", n, "lock", lock)
	assert.Contains(t, out.String(), `"name":"order/42","lock":"order/42 held with token `)
	_, err = json.Marshal(guard.HeldError{})
	require.NoError(t, err)
}

func FuzzName(f *testing.F) {
	for _, s := range []string{"a", "a/b", "{}", "}{", "%", "%2F", "\x00\xff", "ä{", "a\u0085"} {
		f.Add(s, s+"x")
	}
	g, err := guard.New(memstore.New())
	require.NoError(f, err)
	f.Fuzz(func(t *testing.T, a, b string) {
		n := g.Name(a, b)
		if a == "" || b == "" || n.String() == "" || len(n.String()) > 512 {
			err := guard.Do(context.Background(), n, nothing)
			if !errors.Is(err, guard.ErrInvalid) {
				t.Fatalf("Name(%q, %q): %v", a, b, err)
			}
			return
		}
		if strings.ContainsAny(n.String(), "{}\x00\r\n") {
			t.Fatalf("%q has a brace or a control byte", n.String())
		}
		assert.Equal(t, []string{a, b}, unescape(t, n.String()))
	})
}

// The queue of a name outlives the call that has opened it.
func TestANameSurvivesTheRequestThatItCameFrom(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := memstore.New()
		g := newGuard(t, store)
		var request borrowed.Buffer
		first, err := guard.Acquire(t.Context(), g.Name(request.Lend("id-1")))
		require.NoError(t, err)
		time.AfterFunc(time.Millisecond, func() { assert.NoError(t, first.Release()) })

		require.NoError(t, guard.Do(t.Context(), g.Name("id-1"), func(context.Context) error {
			synctest.Wait()
			request.Reuse()
			assert.False(t, free(t, store, "id-1"))
			return nil
		}))
		assert.True(t, free(t, store, "id-1"))
		assert.NoError(t, guard.Do(t.Context(), g.Name("id-1").Wait(0), nothing))
	})
}

func TestAClassALabelAndATraceOwnTheirBytes(t *testing.T) {
	const trace = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"
	var request borrowed.Buffer
	var seen recorder
	class := newGuard(t, memstore.New(), guard.Observe(&seen)).Class(request.Lend("order"))
	label := guard.Label(request.Lend("user-7"))
	ctx := guard.WithTrace(t.Context(), request.Lend(trace))
	request.Reuse()

	n := class.With(label).Name("42")
	holder, err := guard.Value(ctx, n, func(ctx context.Context) (guard.State, error) {
		holder, _, err := guard.Holder(ctx, n)
		return holder, err
	})
	require.NoError(t, err)
	assert.Equal(t, "order", seen.last(t).Class)
	assert.Equal(t, "user-7", holder.Holder)
	assert.Equal(t, trace, holder.Trace)
}

// Escaping all of these parts took 772 MiB.
func TestALongNameIsRefusedAtThePartThatExceedsTheLimit(t *testing.T) {
	g := newGuard(t, memstore.New())
	n := g.Name(slices.Repeat([]string{strings.Repeat("%", 100)}, 200_000)...)
	err := guard.Do(t.Context(), n, nothing)
	require.ErrorIs(t, err, guard.ErrInvalid)
	require.ErrorContains(t, err, "601 bytes after escaping, up to part 2;")
	assert.Empty(t, n.String())

	longest := g.Name(strings.Repeat("%", 170), "a")
	assert.Len(t, longest.String(), 512)
	require.NoError(t, guard.Do(t.Context(), longest, nothing))
}
