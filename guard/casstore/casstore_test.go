package casstore_test

import (
	"context"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/casstore"
	"github.com/holdfast-go/holdfast/guard/job"
)

// Other people's backends implement exactly these methods, so never edit this.
var _ casstore.Backend = interface {
	Get(ctx context.Context, key string) (casstore.Item, error)
	Put(ctx context.Context, item casstore.Item) (version string, err error)
	Delete(ctx context.Context, item casstore.Item) error
	List(ctx context.Context, cursor string) (items []casstore.Item, next string, err error)
	Now(ctx context.Context) (time.Time, error)
}(nil)

func TestNewRefusesBadSettings(t *testing.T) {
	b := client{server: newServer()}
	_, err := casstore.New(nil)
	require.ErrorIs(t, err, guard.ErrInvalid)
	for _, opt := range []casstore.Option{casstore.Skew(-1), casstore.Skew(10*time.Second + 1), casstore.Keys(nil)} {
		_, err := casstore.New(b, opt)
		require.ErrorIs(t, err, guard.ErrInvalid)
	}
	open(t, b, casstore.Skew(10*time.Second), nil)
}

// Servers hold items like this one, so never edit it. Package cas freezes the rest of the record.
const (
	frozenKey  = "8bcd62162e06946d9d068fff28d08a4da5619294"
	frozenData = `{"format":1,"name":"jobs/Report","highest":946684800000000,"holders":[{"owner":"a","label":"pod-1",` +
		`"until":"2000-01-01T00:00:15Z","token":946684800000000,"since":"2000-01-01T00:00:00Z"}],"updated":"2000-01-01T00:00:00Z"}`
)

func TestStoredFormatIsFrozen(t *testing.T) {
	bubble(t, func(t *testing.T, s *server) {
		store := open(t, client{server: s}, casstore.Skew(time.Second))
		_, err := store.Acquire(t.Context(), guard.Request{Name: "jobs/Report", Owner: "a", TTL: 15 * time.Second, Label: "pod-1"})
		require.NoError(t, err)
		require.Equal(t, 1, s.size())
		assert.JSONEq(t, frozenData, string(s.items[frozenKey].Data))

		s.items[frozenKey] = casstore.Item{Version: "old", Data: []byte(frozenData)}
		assert.Equal(t, 15*time.Second, refused(t, store, "jobs/Report").RetryIn)
	})
}

func TestARecordThatCannotBeReadIsLeftAloneAndListedAsForeign(t *testing.T) {
	for _, data := range []string{`{"format":2}`, "", "text"} {
		bubble(t, func(t *testing.T, s *server) {
			s.items[frozenKey] = casstore.Item{Key: frozenKey, Version: "1", Data: []byte(data)}
			store := open(t, client{server: s})
			_, err := try(t, store, "jobs/Report")
			require.ErrorIs(t, err, guard.ErrUnsupported)
			require.ErrorContains(t, err, frozenKey)
			assert.Zero(t, s.count()["Put"])
			var listed []guard.State
			require.NoError(t, store.List(t.Context(), func(h guard.State) bool { listed = append(listed, h); return true }))
			require.Len(t, listed, 1)
			assert.Equal(t, frozenKey, listed[0].Name)
			assert.True(t, listed[0].Foreign)
		})
	}
}

func TestDescribe(t *testing.T) {
	bubble(t, func(t *testing.T, s *server) {
		store := open(t, client{server: s}, casstore.Keys(func(name string) string { return "locks/" + name }))
		describe := func(name string) casstore.Summary {
			require.Positive(t, s.size())
			summary, err := casstore.Describe(s.items["locks/"+name].Data)
			require.NoError(t, err)
			return summary
		}
		l, now := acquire(t, store, "report"), time.Now().UTC()
		want := casstore.Summary{Updated: now, Expires: now.Add(ttl + 10*time.Minute), Token: l.Token, Holder: "tester", Since: now, Until: now.Add(ttl)}
		assert.Equal(t, want, describe("report"))
		l.Rest = time.Hour
		require.NoError(t, store.Release(t.Context(), l))
		want.CoolDown, want.Until, want.Expires = true, now.Add(time.Hour), now.Add(70*time.Minute)
		assert.Equal(t, want, describe("report"))

		require.NoError(t, job.RunNow(t.Context(), newGuard(t, store).Name("job"), func(context.Context, time.Time) error { return nil }))
		assert.True(t, describe("job").Job)
		assert.Zero(t, describe("job").Until)
		assert.ElementsMatch(t, []string{"locks/job", "locks/report"}, slices.Collect(maps.Keys(s.items)))
	})
	_, err := casstore.Describe([]byte("text"))
	assert.ErrorIs(t, err, guard.ErrUnsupported)
}

type addressed struct{ client }

func (addressed) Address() string { return "db:1" }

func TestDiagnoseNamesWhatDoesNotWork(t *testing.T) {
	for method, want := range map[string][]string{
		"": nil, "List": {"locks and jobs cannot be listed"}, "Delete": {"idle records cannot be deleted"}, "Put": {"a lock does not work"},
	} {
		bubble(t, func(t *testing.T, s *server) {
			tr := &trouble{method: method, act: func() error { return casstore.ErrSetup }}
			tr.on.Store(true)
			store := open(t, addressed{client{server: s, before: tr.before}})
			var got []string
			for _, f := range store.Diagnose(t.Context()) {
				if f.Err != nil || f.Advice != "" {
					got = append(got, f.Text)
				}
			}
			assert.Equal(t, want, got)
			assert.Equal(t, method == "Put", store.Check(t.Context()) != nil, method)
			assert.Equal(t, "db:1", store.Address())
		})
	}
}
