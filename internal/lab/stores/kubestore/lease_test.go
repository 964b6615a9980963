package kubestore_test

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
)

func TestDelayedWriteDoesNotRecreateADeletedLease(t *testing.T) {
	c := parallel(t)
	l := c.acquire(c.store(), "a", time.Hour)
	delayed := c.storeBehind(func(r *http.Request) (*http.Response, error) {
		if r.Method == http.MethodPut && r.URL.RawQuery == "" {
			assert.NoError(t, c.Do(http.MethodDelete, c.path("a"), nil, nil))
		}
		return c.forward(r)
	})
	l.TTL = 2 * time.Hour
	_, err := delayed.Renew(t.Context(), l)
	assert.ErrorIs(t, err, guard.ErrLost)
	assert.Empty(t, c.leaseNames())
}

func TestLoserOfARaceToCreateIsRefused(t *testing.T) {
	c := parallel(t)
	winner := c.store()
	overtake := sync.OnceFunc(func() { winner.Acquire(t.Context(), request("a", time.Hour)) })
	_ = c.refused(c.storeBehind(func(r *http.Request) (*http.Response, error) {
		if r.Method == http.MethodPut {
			overtake()
		}
		return c.forward(r)
	}), "a")
}

func TestTokensRiseAfterDeletion(t *testing.T) {
	c := parallel(t)
	last := c.acquire(c.store(), "a", time.Hour)
	for range 5 {
		c.send(http.MethodDelete, "a", "")
		next := c.acquire(c.store(), "a", time.Hour)
		assert.GreaterOrEqual(t, next.Token, last.Token+guard.TokensPerGrant)
		last = next
	}
}

func (c cluster) leaseNames() (names []string) {
	var list struct{ Items []lease }
	assert.NoError(c, c.Do(http.MethodGet, c.path(""), nil, &list))
	for _, l := range list.Items {
		names = append(names, l.Metadata.Name)
	}
	return names
}

func (c cluster) listed(s guard.Inspector) (names []string) {
	require.NoError(c, s.List(c.Context(), func(h guard.State) bool { names = append(names, h.Name); return true }))
	return names
}

func TestOddNamesAndLabelsWork(t *testing.T) {
	c := parallel(t)
	plain := []string{"a", "1.example.com", strings.Repeat("a", 253)}
	names := append([]string{
		"A", "a/b", "a_b", "a:b", "a-", "a\n", ".", "..", "a?b#%", "é", "\x00", strings.Repeat("a", 254), strings.Repeat("<", 512),
		fmt.Sprintf("holdfast.%.20x", sha256.Sum256([]byte("A"))),
	}, plain...)
	s := c.store()
	for _, name := range names {
		r := request(name, time.Hour)
		r.Label = "\xff\x00<" + strings.Repeat("é", 100)
		l, err := s.Acquire(t.Context(), r)
		require.NoError(t, err, name)
		assert.Equal(t, l.Token, c.refused(s, name).Token, name)
	}
	assert.ElementsMatch(t, names, c.listed(s))
	assert.Subset(t, c.leaseNames(), plain)
}

func TestLargestSavedValueFitsBesideLargestCachedResult(t *testing.T) {
	c := parallel(t)
	name, value := strings.Repeat("<", 512), `"`+strings.Repeat(`\"`, 32<<10-1)+`"`
	s := c.store()
	l := c.acquire(s, name, time.Hour)
	c.save(s, l, value)
	l.Rest, l.Value = time.Hour, value
	require.NoError(t, s.Release(t.Context(), l))
	assert.Equal(t, value, c.refused(c.store(), name).Value)
	assert.Equal(t, value, c.load(c.store(), l).Value)
}

func (c cluster) save(s guard.Saver, l guard.Lease, value string) {
	_, err := s.Save(c.Context(), l, guard.Saved{Value: value, Version: guard.Version{Token: l.Token, Count: 1}, Keep: time.Hour})
	require.NoError(c, err)
}

func (c cluster) load(s guard.Saver, l guard.Lease) guard.Saved {
	v, err := s.Load(c.Context(), l)
	require.NoError(c, err)
	return v
}

func TestEachGrantCountsAsOneTransition(t *testing.T) {
	c := parallel(t)
	s := c.store()
	for range 2 {
		require.NoError(t, s.Release(t.Context(), c.acquire(s, "a", time.Hour)))
	}
	_, err := s.Renew(t.Context(), c.acquire(s, "a", time.Hour))
	require.NoError(t, err)
	assert.Equal(t, 3, c.send(http.MethodGet, "a", "").Spec.LeaseTransitions)
}

func TestListReadsEveryPage(t *testing.T) {
	c := parallel(t)
	s, names, pages := c.store(), []string{}, 0
	for i := range 70 {
		names = append(names, c.acquire(s, fmt.Sprint("n", i), time.Hour).Name)
	}
	c.writeAsClientGo("unrelated", "old-pod", 3600)
	assert.ElementsMatch(t, names, c.listed(c.storeBehind(func(r *http.Request) (*http.Response, error) {
		pages++
		return c.forward(r)
	})))
	assert.Equal(t, 2, pages)
}

// createIdle creates a Lease that was released in 2001.
func (c cluster) createIdle(name, discard, moreFields string) {
	record := fmt.Sprintf(`{"format":1,"name":%q,"updated":"2001-01-01T00:00:00Z"%s}`, name, moreFields)
	c.send(http.MethodPut, name, fmt.Sprintf(
		`{"metadata": {"name": %q, "labels": {"holdfast-discard": %q}, "annotations": {"holdfast-record": %q}}}`, name, discard, record))
}

func TestSweepDeletesOnlyItsOwnIdleLeases(t *testing.T) {
	c := parallel(t)
	rival := c.store()
	c.writeAsClientGo("adopted", "", 1)
	require.NoError(t, rival.Release(t.Context(), c.acquire(rival, "adopted", time.Hour)))
	c.createIdle("adopted-long-ago", c.send(http.MethodGet, "adopted", "").Metadata.Labels["holdfast-discard"], "")
	assert.Equal(t, "never", c.send(http.MethodGet, "adopted", "").Metadata.Labels["holdfast-discard"])
	c.createIdle("saved", "1", `,"saved":{"value":"MQ==","until":"2200-01-01T00:00:00Z","version_until":"2200-01-01T00:00:00Z"}`)
	c.createIdle("taken-over", "1", "")
	c.writeAsClientGo("taken-over", "old-pod", 3600)
	c.createIdle("raced", "1", "")
	want := append(c.leaseNames(), "new")
	c.createIdle("z-idle", "1", "") // The sweep reaches it last.

	c.acquire(c.storeBehind(func(r *http.Request) (*http.Response, error) {
		if r.Method == http.MethodDelete && r.URL.Path == c.path("raced") {
			_, err := rival.Acquire(t.Context(), request("raced", time.Hour))
			assert.NoError(t, err)
		}
		return c.forward(r)
	}), "new", time.Hour)
	require.Eventually(t, func() bool { return !slices.Contains(c.leaseNames(), "z-idle") }, patience, tick)
	assert.ElementsMatch(t, want, c.leaseNames())
}
