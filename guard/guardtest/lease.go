package guardtest

import (
	"slices"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
)

func (s *suite) grants() {
	r := s.request()
	sent := time.Now()
	l := s.acquire(r)
	assert.Equal(s, r, l.Request)
	assert.Positive(s, l.Token)
	assert.Less(s, int64(l.Token), int64(1)<<53)
	if s.hasClock(l.Clock) {
		earliest := l.Time.Add(-time.Since(sent) - clockSlack)
		assert.GreaterOrEqual(s, int64(l.Token), earliest.UnixMicro(), "only a store whose tokens are times sets Clock")
	}
	assert.False(s, l.Since.Before(sent))
	assert.LessOrEqual(s, l.Until, guard.Until(time.Now(), r.TTL))
	assert.Greater(s, l.Until, sent.Add(r.TTL/2))
	again := s.acquire(r)
	assert.Equal(s, l.Token, again.Token, "asking again returns the lease already granted")
	require.NoError(s, s.Release(s.Context(), again))
}

// refusedBy returns a refusal for l's name. The nodes of a quorum get a moment to agree on its token.
func (s *suite) refusedBy(l guard.Lease) *guard.HeldError {
	s.Helper()
	held := s.refused(s.request())
	for i := 0; i < 50 && held.Token != l.Token; i++ {
		time.Sleep(10 * time.Millisecond)
		held = s.refused(s.request())
	}
	return held
}

func (s *suite) refuses() {
	l := s.acquire(s.request())
	held := s.refusedBy(l)
	assert.Equal(s, s.name, held.Name)
	assert.Equal(s, l.Label, held.Holder)
	assert.Equal(s, l.Trace, held.Trace)
	assert.Equal(s, l.Token, held.Token)
	if s.hasClock(held.Clock) && !s.config.NoNode {
		assert.GreaterOrEqual(s, held.Mark, held.Token)
	}
	assert.Positive(s, held.RetryIn)
	assert.LessOrEqual(s, held.RetryIn, longTTL)
	assert.False(s, held.Foreign)
	assert.Nil(s, held.Wake, "it did not ask to be queued")
	require.NoError(s, s.Release(s.Context(), l))
}

func (s *suite) releases() {
	l := s.acquire(s.request())
	other := l
	other.Owner = newOwner()
	s.over(other)
	_ = s.refused(s.request())
	require.NoError(s, s.Release(s.Context(), l))
	if s.config.Bubble != nil { // A redlock returns at a majority. Virtual time passes only once its other nodes have released too.
		time.Sleep(time.Millisecond)
	}
	next := s.acquire(s.request())
	s.over(l)
	var lost *guard.LostError
	require.ErrorAs(s, s.releaseEnded(l), &lost)
	assert.Equal(s, guard.LostTaken, lost.Reason)
	require.NoError(s, s.Release(s.Context(), next))
	require.ErrorAs(s, s.releaseEnded(next), &lost)
	assert.Equal(s, guard.LostGone, lost.Reason)
}

// over checks that l cannot be released.
func (s *suite) over(l guard.Lease) {
	s.Helper()
	err := s.releaseEnded(l)
	require.ErrorIs(s, err, guard.ErrLost)
	require.NotErrorIs(s, err, guard.ErrHeld)
}

// releaseEnded returns what the store says to the release of a lease that does not stand.
// A slow success says nothing: the store may have sent the request twice, and then it cannot
// tell whether the first copy ended the lease. Every other answer is final.
func (s *suite) releaseEnded(l guard.Lease) error {
	const slow = 10 * time.Millisecond
	for range 20 {
		sent := time.Now()
		if err := s.Release(s.Context(), l); err != nil || time.Since(sent) < slow {
			return err
		}
	}
	return nil
}

func (s *suite) expires() {
	r := s.request()
	r.TTL = 200 * time.Millisecond
	l := s.acquire(r)
	next := s.eventually(s.request(), expiresWithin)
	assert.False(s, time.Now().Before(l.Until), "the local end comes first")
	_, err := s.Renew(s.Context(), l)
	require.ErrorIs(s, err, guard.ErrLost)
	s.over(l)
	require.NoError(s, s.Release(s.Context(), next))
	_, err = s.Renew(s.Context(), next)
	require.ErrorIs(s, err, guard.ErrLost)
	require.NoError(s, s.Release(s.Context(), s.acquire(s.request())), "a renewal creates nothing")
}

func (s *suite) renews() {
	r := s.request()
	r.TTL = s.lasting(time.Second)
	l := s.acquire(r)
	for start := time.Now(); time.Since(start) < r.TTL*3/2; {
		time.Sleep(150 * time.Millisecond)
		sent := time.Now()
		next, err := s.Renew(s.Context(), l)
		require.NoError(s, err)
		assert.Equal(s, l.Request, next.Request)
		assert.Equal(s, l.Token, next.Token)
		assert.False(s, next.Until.Before(guard.Until(sent, r.TTL)))
		assert.LessOrEqual(s, next.Until, guard.Until(time.Now(), r.TTL))
		l = next
	}
	_ = s.refused(s.request())
	require.NoError(s, s.Release(s.Context(), l))
}

// counts looks where between the beginning of a call and its end the lease begins to count.
// The server begins in between: a lease that counts from the answer ends too late here.
// One call may be held up anywhere, most are not.
func (s *suite) counts() {
	const nearby = 10 * time.Microsecond // no network lies between
	var acquired, renewed []time.Duration
	late := func(sent time.Time, l guard.Lease) time.Duration {
		half := time.Since(sent) / 2
		return l.Until.Sub(guard.Until(sent, l.TTL)) - half
	}
	for start := time.Now(); len(renewed) < 5 || len(renewed) < 99 && time.Since(start) < time.Second; {
		sent := time.Now()
		l := s.acquire(s.request())
		acquired = append(acquired, late(sent, l))
		sent = time.Now()
		l, err := s.Renew(s.Context(), l)
		require.NoError(s, err)
		renewed = append(renewed, late(sent, l))
		require.NoError(s, s.Release(s.Context(), l))
	}
	for verb, ds := range map[string][]time.Duration{"Acquire": acquired, "Renew": renewed} {
		slices.Sort(ds)
		assert.LessOrEqual(s, ds[len(ds)/2], nearby, "%s takes the time after the answer came", verb)
	}
}

func (s *suite) abandons() {
	r := s.request()
	s.acquire(r)
	require.NoError(s, s.Release(s.Context(), guard.Lease{Request: r}))
	_, err := s.Acquire(s.Context(), r)
	require.ErrorIs(s, err, guard.ErrLost, "a late copy of the request")
	r = s.request()
	require.NoError(s, s.Release(s.Context(), guard.Lease{Request: r}), "it may never have arrived")
	_, err = s.Acquire(s.Context(), r)
	require.ErrorIs(s, err, guard.ErrLost)
	require.NoError(s, s.Release(s.Context(), s.acquire(s.request())))
}

func (s *suite) rests() {
	r := s.request()
	l := s.acquire(r)
	l.Rest = s.lasting(time.Second)
	start := time.Now()
	require.NoError(s, s.Release(s.Context(), l))
	held := s.refused(s.request())
	assert.LessOrEqual(s, held.RetryIn, l.Rest)
	_, err := s.Renew(s.Context(), l)
	require.ErrorIs(s, err, guard.ErrLost, "a late renewal does not undo it")
	_, err = s.Acquire(s.Context(), r)
	require.Error(s, err, "nor does a late copy of the request")
	next := s.eventually(s.request(), l.Rest+1700*time.Millisecond)
	assert.GreaterOrEqual(s, time.Since(start), l.Rest-time.Millisecond)
	require.NoError(s, s.Release(s.Context(), next))
}
