package storekit_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/internal/storekit"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/retry"
)

var errCause = errors.New("cause")

func TestFlagsChangeNeitherTheTextNorEachOther(t *testing.T) {
	outage, unsupported := guard.ErrUnavailable.Error()+": cause", guard.ErrUnsupported.Error()+": cause"
	panicked := storekit.Call("panic", func() error { panic(errCause) })
	for name, want := range map[string]struct {
		err                               error
		text                              string
		unavailable, permanent, neverSent bool
	}{
		"permanent":                {storekit.Permanent(errCause), "cause", true, true, false},
		"unsupported":              {storekit.Unavailable(storekit.Unsupported(errCause)), unsupported, false, true, false},
		"never sent":               {storekit.NeverSent(errCause), "cause", false, false, true},
		"both":                     {storekit.NeverSent(storekit.Unavailable(storekit.Permanent(errCause))), outage, true, true, true},
		"panic":                    {storekit.NeverSent(panicked), "panic: cause", true, true, false},
		"release, permanent":       {storekit.ForRelease(storekit.Permanent(errCause)), outage, true, false, false},
		"release, unsupported":     {storekit.ForRelease(storekit.Unsupported(errCause)), outage, true, false, false},
		"release, both":            {storekit.ForRelease(storekit.NeverSent(storekit.Permanent(errCause))), outage, true, false, false},
		"release, any other error": {storekit.ForRelease(errCause), "cause", false, false, false},
	} {
		assert.EqualError(t, want.err, want.text, name)
		assert.Equal(t, want.unavailable, errors.Is(want.err, guard.ErrUnavailable), name)
		assert.Equal(t, want.permanent, retry.IsPermanent(want.err), name)
		assert.Equal(t, want.neverSent, storekit.IsNeverSent(want.err), name)
	}
	assert.NotErrorIs(t, panicked, errCause)
	assert.NoError(t, storekit.NeverSent(nil))
	assert.NoError(t, storekit.ForRelease(nil))
}

func TestAwaitReturnsAtTheLimitOrAfterAPanic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := storekit.Limit(t.Context())
		defer cancel()
		assert.True(t, storekit.IsPanic(storekit.Await(ctx, func() error { panic("a bug") })))
		began := time.Now()
		assert.ErrorIs(t, storekit.Await(ctx, func() error { <-t.Context().Done(); return nil }), storekit.ErrSilent)
		assert.Equal(t, 10*time.Second, time.Since(began))
	})
}

func TestExpiringForgetsOnlyWhatHasExpired(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var m storekit.Expiring[int]
		m.Put("short", 1, time.Second)
		m.Put("long", 2, time.Hour)
		time.Sleep(2 * time.Second)
		value, fresh := m.Get("short")
		assert.Equal(t, 1, value)
		assert.False(t, fresh)
		for i := range 100 {
			m.Put(fmt.Sprint(i), i, time.Second)
		}
		value, _ = m.Get("short")
		assert.Zero(t, value, "new entries remove the expired ones")
		assert.True(t, m.Has("long"))
		m.Delete("long")
		assert.False(t, m.Has("long"))
	})
}

// panicking is a store whose client panics after each grant, and before the first release.
type panicking struct {
	guard.Store
	releases int
}

func (s *panicking) Acquire(ctx context.Context, r guard.Request) (_ guard.Lease, err error) {
	defer storekit.Recover("panic", &err)
	_, _ = s.Store.Acquire(ctx, r)
	panic("a bug")
}

func (s *panicking) Release(ctx context.Context, l guard.Lease) (err error) {
	defer storekit.Recover("panic", &err)
	if s.releases++; s.releases == 1 {
		panic("a bug")
	}
	return s.Store.Release(ctx, l)
}

// A Guard takes other permanent errors for proof that nothing was granted, and that no release can work.
func TestAGuardReleasesWhatWasGrantedBeforeAPanic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		data := memstore.New()
		g, err := guard.New(&panicking{Store: data})
		require.NoError(t, err)
		_, err = guard.Try(t.Context(), g.Name("x"), func(context.Context) error { return nil })
		require.ErrorContains(t, err, "a bug")
		require.NoError(t, g.Close(t.Context()))
		holders, _, err := data.Inspect(t.Context(), "x")
		require.NoError(t, err)
		assert.Empty(t, holders)
	})
}
