package guard_test

import (
	"bytes"
	"context"
	"log/slog"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
)

type quote struct {
	Currency string
	cents    int64
}

// The first caller has no error to look at, so without the log a service with one caller at a time would never know.
func TestRememberLogsAResultThatWouldNotComeBackWhole(t *testing.T) {
	var log bytes.Buffer
	defer slog.SetDefault(slog.Default())
	slog.SetDefault(slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelError})))
	g := newGuard(t, memstore.New())
	ask := func(name string, v quote) (quote, error) {
		return guard.Remember(t.Context(), g.Name(name), time.Minute, func(context.Context) (quote, error) { return v, nil })
	}

	_, err := ask("whole", quote{Currency: "EUR"})
	require.NoError(t, err)
	assert.Empty(t, log.String())

	got, err := ask("price", quote{"EUR", 4200})
	require.NoError(t, err)
	assert.Equal(t, quote{"EUR", 4200}, got)
	_, err = ask("price", quote{"EUR", 4200})
	require.ErrorIs(t, err, guard.ErrInvalid)
	require.ErrorContains(t, err, "cents: JSON would lose an unexported field")

	assert.Equal(t, 1, strings.Count(log.String(), "level=ERROR"))
	assert.Contains(t, log.String(), `lock=price error="value cannot be kept: cents: `)
}

func TestSaveKeepsTheOldValueIfTheNewOneWouldNotComeBackWhole(t *testing.T) {
	n := newGuard(t, memstore.New()).Name("price")
	err := guard.Do(t.Context(), n, func(ctx context.Context) error {
		require.NoError(t, guard.Save(ctx, n, time.Minute, quote{Currency: "USD"}))
		return guard.Save(ctx, n, time.Minute, quote{"EUR", 4200})
	})
	require.ErrorIs(t, err, guard.ErrInvalid)
	require.ErrorContains(t, err, "cents: JSON would lose an unexported field")
	got, _, err := guard.Load[quote](t.Context(), n)
	require.NoError(t, err)
	assert.Equal(t, quote{Currency: "USD"}, got)
}

// Each result has about 1 kB of JSON.
func BenchmarkRemember(b *testing.B) {
	type item struct {
		ID    int       `json:"id"`
		Name  string    `json:"name"`
		Price float64   `json:"price"`
		Tags  []string  `json:"tags"`
		Added time.Time `json:"added"`
	}
	var typed []item
	var untyped []any
	for i := range 9 {
		one := item{i, "article " + strconv.Itoa(i), 19.99, []string{"new", "sale"}, time.Now()}
		typed = append(typed, one)
		untyped = append(untyped, map[string]any{"id": one.ID, "name": one.Name, "price": one.Price, "tags": one.Tags, "added": one.Added})
	}
	benchmarkRemember(b, "text", strings.Repeat("x", 1000))
	benchmarkRemember(b, "structs", typed)
	benchmarkRemember(b, "maps", untyped)
}

func benchmarkRemember[T any](b *testing.B, name string, result T) {
	for caller, step := range []int{1, 0} {
		b.Run(name+"/"+[]string{"miss", "hit"}[caller], func(b *testing.B) {
			g, err := guard.New(memstore.New())
			require.NoError(b, err)
			defer g.Close(b.Context())
			b.ReportAllocs()
			for i := 0; b.Loop(); i += step {
				_, err := guard.Remember(b.Context(), g.Name(strconv.Itoa(i)), time.Hour, func(context.Context) (T, error) { return result, nil })
				if err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
