package guardtest

import (
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
)

func (s *suite) tokensRise() {
	var last fence.Token
	for i := range 20 {
		r := s.request()
		if i%5 == 4 {
			r.TTL = 100 * time.Millisecond
		}
		l := s.eventually(r, 5*time.Second)
		if last > 0 {
			assert.GreaterOrEqual(s, l.Token, last+guard.TokensPerGrant)
		}
		last = l.Token
		if i%5 != 4 {
			require.NoError(s, s.Release(s.Context(), l))
		}
	}
}

func (s *suite) renewRaises() {
	l := s.acquire(s.request())
	raised, lowered := l, l
	raised.Token += 1_000_000
	lowered.Token -= 1000
	_, err := s.Renew(s.Context(), raised)
	require.NoError(s, err)
	_, err = s.Renew(s.Context(), lowered)
	require.NoError(s, err)
	assert.Equal(s, raised.Token, s.acquire(l.Request).Token)
	require.NoError(s, s.Release(s.Context(), raised))
	next := s.acquire(s.request())
	assert.GreaterOrEqual(s, next.Token, raised.Token+guard.TokensPerGrant)
	far := next
	far.Token += fence.Token(2 * time.Hour / time.Microsecond)
	_, err = s.Renew(s.Context(), far)
	require.ErrorIs(s, err, guard.ErrInvalid)
	require.NoError(s, s.Release(s.Context(), next))
}

func (s *suite) floors() {
	now := fence.Token(time.Now().UnixMicro())
	ahead := func(d time.Duration) fence.Token { return now + fence.Token(d/time.Microsecond) }
	r := s.request()
	r.Floor = ahead(30 * time.Second)
	l := s.acquire(r)
	assert.Equal(s, r.Floor, l.Token)
	require.NoError(s, s.Release(s.Context(), l))
	r = s.request()
	r.Floor = ahead(2 * time.Hour)
	_, err := s.Acquire(s.Context(), r)
	require.ErrorIs(s, err, guard.ErrInvalid)
}

// renewsOwnToken has the store grant a token beyond the limit for tokens that a caller proposes.
func (s *suite) renewsOwnToken() {
	l := s.acquire(s.request())
	for _, floor := range []fence.Token{fence.Token(l.Time.Add(time.Hour).UnixMicro()), 0} {
		require.NoError(s, s.Release(s.Context(), l))
		r := s.request()
		r.Floor = floor
		l = s.renew(s.acquire(r), longTTL)
	}
	require.NoError(s, s.Release(s.Context(), l))
}

// aheadOfTheClock acquires the name with a token that the store's clock does not reach during the test. Only then does
// it show whether the next token comes from the last one, as it must after the clock was set back.
func (s *suite) aheadOfTheClock() guard.Lease {
	s.Helper()
	r := s.request()
	r.Floor = fence.Token(time.Now().Add(10 * time.Minute).UnixMicro())
	return s.acquire(r)
}

func (s *suite) assertRises(last, next guard.Lease, when string) {
	s.Helper()
	assert.GreaterOrEqual(s, next.Token, last.Token+guard.TokensPerGrant, "a token rises from the last one %s", when)
}

// contendedTokensRise checks the grants that follow contention, for which a store often has code of its own.
func (s *suite) contendedTokensRise() {
	const short = 200 * time.Millisecond
	last := s.aheadOfTheClock()
	next := func(ttl time.Duration, when string) {
		s.Helper()
		r := s.request()
		r.TTL = ttl
		l := s.eventually(r, s.lasting(short)+expiresWithin)
		s.assertRises(last, l, when)
		last = l
	}

	_ = s.refused(s.request())
	require.NoError(s, s.Release(s.Context(), last))
	next(short, "after a refusal")

	next(longTTL, "after an expiry")

	last.Rest = short
	require.NoError(s, s.Release(s.Context(), last))
	next(longTTL, "after a cool-down")

	require.NoError(s, s.Release(s.Context(), guard.Lease{Request: last.Request}))
	next(longTTL, "after an abandonment")
	require.NoError(s, s.Release(s.Context(), last))
}

func (s *suite) waitersTokenRises() {
	last, waiter := s.aheadOfTheClock(), s.queued()
	held := s.waits(waiter)
	require.NoError(s, s.Release(s.Context(), last))
	next := s.woken(waiter, held, time.Second)
	s.assertRises(last, next, "for a waiter")
	require.NoError(s, s.Release(s.Context(), next))
}
