package guardtest

import (
	"context"
	"errors"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
)

func largestValue() string { return `"` + strings.Repeat("x", 64<<10-2) + `"` }

// findSaver also asks the server, which may not be set up for values.
func (s *suite) findSaver() (guard.Saver, bool) {
	saver, ok := guard.As[guard.Saver](s.Store)
	if !ok {
		return nil, false
	}
	_, err := saver.Load(s.Context(), s.onlyName())
	return saver, !errors.Is(err, guard.ErrUnsupported)
}

// saver returns the store as a Saver, and skips the test if it is none.
func (s *suite) saver() guard.Saver {
	saver, ok := s.findSaver()
	if !ok {
		s.Skip("the store is no guard.Saver")
	}
	return saver
}

// onlyName is what a caller without a lease passes to a Saver.
func (s *suite) onlyName() guard.Lease { return guard.Lease{Name: s.name} }

// nthWrite returns a value with the version of l's nth write.
func nthWrite(l guard.Lease, n int64, value string) guard.Saved {
	v := guard.Saved{Value: value, Version: guard.Version{Token: l.Token, Count: n}}
	if value != "" {
		v.Keep = time.Hour
	}
	return v
}

// offer sends v, and checks that want is stored afterwards.
func (s *suite) offer(l guard.Lease, v, want guard.Saved) {
	s.Helper()
	version, err := s.saver().Save(s.Context(), l, v)
	require.NoError(s, err)
	assert.Equal(s, want.Version, version)
	s.loads(l, want)
}

func (s *suite) save(l guard.Lease, v guard.Saved) guard.Saved {
	s.Helper()
	s.offer(l, v, v)
	return v
}

func (s *suite) loads(l guard.Lease, want guard.Saved) {
	s.Helper()
	got, err := s.saver().Load(s.Context(), l)
	require.NoError(s, err)
	s.sameSaved(want, got)
}

// inherits checks that l finds what an earlier holder has left. Only a holder's Load may raise the
// version, and it has to stay below that of l's first write.
func (s *suite) inherits(l guard.Lease, want guard.Saved) {
	s.Helper()
	s.loads(s.onlyName(), want)
	got, err := s.saver().Load(s.Context(), l)
	require.NoError(s, err)
	assert.GreaterOrEqual(s, got.Version.Compare(want.Version), 0, "the version has fallen")
	assert.Negative(s, got.Version.Compare(nthWrite(l, 1, "").Version), "the version would refuse the holder's first write")
	want.Version = got.Version
	s.sameSaved(want, got)
}

func (s *suite) sameSaved(want, got guard.Saved) {
	s.Helper()
	if got.Value != want.Value {
		s.Errorf("saved value: got %.40q, want %.40q", got.Value, want.Value)
	}
	assert.Equal(s, want.Version, got.Version)
	if want.Value != "" {
		assert.InDelta(s, want.Keep.Minutes(), got.Keep.Minutes(), 1, "minutes for which the value is kept")
	}
	s.hasClock(guard.Clock{Time: got.Time})
}

func (s *suite) cannotSave(l guard.Lease, who string) {
	s.Helper()
	_, err := s.saver().Save(s.Context(), l, nthWrite(l, 99, `"refused"`))
	require.ErrorIs(s, err, guard.ErrLost, who)
}

func (s *suite) saves() {
	s.loads(s.onlyName(), guard.Saved{})
	l := s.acquire(s.request())
	other, ok := guard.As[guard.Saver](s.join())
	require.True(s, ok, "Join returns a Saver if New does")
	for i, value := range []string{largestValue(), `{"b": 1.0,  "a":"é|:\u0000"}`, "null", ""} {
		v := nthWrite(l, int64(i+1), value)
		if i == 0 {
			v.Keep = 10 * longestRenewal
		}
		s.save(l, v)
		got, err := other.Load(s.Context(), s.onlyName())
		require.NoError(s, err)
		s.sameSaved(v, got)
	}
	require.NoError(s, s.Release(s.Context(), l))
}

func (s *suite) savesOnlyForHolder() {
	l := s.acquire(s.request())
	v := s.save(l, nthWrite(l, 1, "1"))
	stranger := l
	stranger.Owner = newOwner()
	s.cannotSave(stranger, "another owner")
	stranger.Owner = ""
	_, err := s.saver().Save(s.Context(), stranger, nthWrite(l, 2, "2"))
	require.Error(s, err, "only a redlock may leave out the owner")
	require.NoError(s, s.Release(s.Context(), l))
	s.cannotSave(l, "after the release")
	if !s.config.NoPlaces {
		shared := s.acquire(s.places(2))
		s.cannotSave(shared, "a shared holder")
		require.NoError(s, s.Release(s.Context(), shared))
	}
	next := s.acquire(s.request())
	s.cannotSave(l, "an earlier holder")
	next.Rest = longTTL
	require.NoError(s, s.Release(s.Context(), next))
	s.cannotSave(next, "during the cool-down")
	s.loads(s.onlyName(), v)
}

func (s *suite) ordersVersions() {
	saver, l := s.saver(), s.acquire(s.request())
	var writes sync.WaitGroup
	for n := int64(10); n > 5; n-- { // As text, 9 would be above 10.
		writes.Go(func() {
			_, err := saver.Save(s.Context(), l, nthWrite(l, n, strconv.FormatInt(n, 10)))
			assert.NoError(s, err)
		})
	}
	writes.Wait()
	v := nthWrite(l, 10, "10")
	for _, stale := range []guard.Saved{nthWrite(l, 9, "9"), nthWrite(l, 9, ""), v} {
		s.offer(l, stale, v)
	}
	passedOn := l // The next call in a process has the same owner and the next token.
	passedOn.Token++
	v = s.save(l, nthWrite(passedOn, 1, "11"))
	s.offer(l, nthWrite(l, 99, "12"), v)
	require.NoError(s, s.Release(s.Context(), l))
	l = s.acquire(s.request())
	s.save(l, nthWrite(l, 1, "13"))
	require.NoError(s, s.Release(s.Context(), l))
}

func (s *suite) remembersVersions() {
	saver, l := s.saver(), s.renew(s.acquire(s.request()), time.Hour)
	old := s.save(l, nthWrite(l, 1, "1"))
	s.offer(l, old, s.save(l, nthWrite(l, 2, "")))
	brief := nthWrite(l, 3, "3")
	brief.Keep = 200 * time.Millisecond
	sent := time.Now()
	_, err := saver.Save(s.Context(), l, brief)
	require.NoError(s, err)
	for got := brief; got.Value != ""; time.Sleep(20 * time.Millisecond) {
		require.Less(s, time.Since(sent), s.lasting(5*time.Second)+s.late, "the value does not expire")
		got, err = saver.Load(s.Context(), l)
		require.NoError(s, err)
	}
	assert.GreaterOrEqual(s, time.Since(sent), brief.Keep)
	s.offer(l, old, nthWrite(l, 3, ""))
	s.offer(l, brief, nthWrite(l, 3, ""))
	assert.Empty(s, s.listSaved())
	require.NoError(s, s.Release(s.Context(), l))
}

func (s *suite) versionLifetime() {
	if s.config.Bubble == nil || time.Now().Year() > 2000 { // The clock of a bubble starts in 2000.
		s.Skip("the test needs the clock of a bubble")
	}
	l := s.renew(s.acquire(s.request()), 24*time.Hour)
	deleted := s.save(l, nthWrite(l, 1, ""))
	time.Sleep(guard.VersionTTL - 5*time.Second)
	s.loads(l, deleted)
	if !s.config.NoNode {
		l.Grace = true
		replaced := s.save(l, nthWrite(l, 2, "2"))
		deleted = s.save(l, nthWrite(l, 3, ""))
		time.Sleep(replaced.Keep + guard.VersionTTL - 5*time.Second)
		s.loads(l, deleted)
	}
	require.NoError(s, s.Release(s.Context(), l))
}

func (s *suite) savedOutlivesLease() {
	saver, r := s.saver(), s.request()
	r.TTL = s.lasting(time.Second)
	l := s.acquire(r)
	v := nthWrite(l, 1, "1")
	_, err := saver.Save(s.Context(), l, v)
	require.NoError(s, err)
	s.outlast(r.TTL + clockSlack)
	if s.late == 0 { // Otherwise only the next grant proves that this lease has ended.
		s.cannotSave(l, "after the end of the lease")
	}
	next := s.eventually(s.request(), 2*time.Second)
	s.cannotSave(l, "after the end of the lease")
	assert.Empty(s, s.refused(s.request()).Value)
	s.inherits(next, v)
	v = s.save(next, nthWrite(next, 1, "3"))
	next.Rest, next.Value = longTTL, "2"
	require.NoError(s, s.Release(s.Context(), next))
	s.loads(s.onlyName(), v)
}

func (s *suite) savedSurvivesBreak() {
	i, l := s.inspector(), s.acquire(s.request())
	v := s.save(l, nthWrite(l, 1, "1"))
	assert.Empty(s, s.holder().Value)
	s.breaks(s.holder())
	s.cannotSave(l, "after Break")
	s.loads(s.onlyName(), v)
	holders, _ := s.inspect()
	assert.Empty(s, holders)
	require.NoError(s, i.List(s.Context(), func(h guard.State) bool { return assert.NotContains(s, h.Name, s.name) }))
}

// listSaved returns the values of this test.
func (s *suite) listSaved() map[string]guard.Saved {
	found := map[string]guard.Saved{}
	require.NoError(s, s.saver().ListSaved(s.Context(), func(name string, v guard.Saved) bool {
		if strings.Contains(name, s.name) {
			found[name] = v
		}
		return true
	}))
	return found
}

func (s *suite) listsSaved() {
	want := map[string]guard.Saved{}
	for suffix, value := range map[string]string{"": "1", "/a": "2", ":fence": "3", "*é": "4", "/deleted": ""} {
		r := s.request()
		r.Name += suffix
		l := s.acquire(r)
		if v := s.save(l, nthWrite(l, 1, value)); value != "" {
			want[r.Name] = v
		}
		require.NoError(s, s.Release(s.Context(), l))
	}
	found := s.listSaved()
	assert.Len(s, found, len(want))
	for name, v := range want {
		s.sameSaved(v, found[name])
	}
	calls := 0
	require.NoError(s, s.saver().ListSaved(s.Context(), func(string, guard.Saved) bool { calls++; return false }))
	assert.Equal(s, 1, calls)
}

func (s *suite) listsJobs() {
	saver := s.saver()
	lister, ok := saver.(guard.JobLister)
	if !ok {
		s.Skip("the outermost guard.Saver is no guard.JobLister")
	}
	values := []string{
		`{"holdfast_runs":1,"runs":[],"job":{}}`,
		`{"holdfast_runs":1,"runs":[{"error":"` + strings.Repeat("é", 3000) + `..."}],"job":{"schedules":[]}}`,
	}
	jobs := len(values)
	for range 4 {
		values = append(values, `{"holdfast_runs":1,"runs":[]}`, `{"job":{}}`, "1")
	}
	want := map[string]guard.Saved{}
	for i, value := range values {
		r := s.request()
		r.Name, r.TTL = r.Name+"/"+strconv.Itoa(i%jobs)+"/"+strconv.Itoa(i), 10*longTTL // This mixes the jobs with the rest.
		l := s.acquire(r)
		v := nthWrite(l, 1, value)
		if i < jobs {
			v.Keep = 10 * 365 * 24 * time.Hour
			want[r.Name] = v
			defer func() { // The server may outlive the test.
				s.save(l, nthWrite(l, 2, ""))
				assert.NoError(s, s.Release(s.Context(), l))
			}()
		}
		_, err := saver.Save(s.Context(), l, v)
		require.NoError(s, err)
		if i >= jobs {
			require.NoError(s, s.Release(s.Context(), l))
		}
	}
	found := map[string]guard.Saved{}
	require.NoError(s, lister.ListJobs(s.Context(), func(name string, v guard.Saved) bool { found[name] = v; return true }))
	for name, v := range want {
		require.Contains(s, found, name, "every job record is listed")
		s.sameSaved(v, found[name])
	}
	calls := 0
	require.NoError(s, lister.ListJobs(s.Context(), func(string, guard.Saved) bool { calls++; return false }))
	assert.Equal(s, 1, calls, "ListJobs stops when each returns false")

	cause := errors.New("gone")
	ctx, cancel := context.WithCancelCause(s.Context())
	cancel(cause)
	require.ErrorIs(s, lister.ListJobs(ctx, func(string, guard.Saved) bool { return true }), cause, "ListJobs ends with its context")
}

func (s *suite) savesNothingAfterCancel() {
	saver, l := s.saver(), s.acquire(s.request())
	cause := errors.New("gone")
	ctx, cancel := context.WithCancelCause(s.Context())
	cancel(cause)
	_, err := saver.Save(ctx, l, nthWrite(l, 1, "1"))
	require.ErrorIs(s, err, cause)
	_, err = saver.Load(ctx, l)
	require.ErrorIs(s, err, cause)
	require.ErrorIs(s, saver.ListSaved(ctx, func(string, guard.Saved) bool { return true }), cause)
	s.inherits(l, guard.Saved{})
	require.NoError(s, s.Release(s.Context(), l))
}

func (s *suite) copiesSaved() {
	l, repair := s.acquire(s.request()), s.onlyName()
	repair.Grace = true
	s.offer(repair, nthWrite(l, 1, "1"), s.save(repair, nthWrite(l, 2, "2")))
	require.NoError(s, s.Release(s.Context(), l))
	s.save(repair, nthWrite(l, 3, "3"))
	l.Grace = true
	s.cannotSave(l, "a node checks an owner that is given")
}
