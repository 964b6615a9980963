package guardtest

import (
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/timers"
)

// keeps acquires a lease that may outlast its work, and skips the test if the store cannot tell
// its holder when others want the name.
func (s *suite) keeps() guard.Lease {
	s.Helper()
	r := s.request()
	r.Keep = true
	l := s.acquire(r)
	for start := time.Now(); l.Wanted == nil; l = s.acquire(r) { // it may have to listen first
		if time.Since(start) > s.lasting(time.Second) {
			s.Skip("the store keeps no names")
		}
		require.NoError(s, s.Release(s.Context(), l))
		time.Sleep(10 * time.Millisecond)
		r.Owner = newOwner()
	}
	assert.False(s, l.Time.IsZero(), "a store that honours Keep sets Clock")
	s.quiet(l)
	return l
}

// quiet waits until a store that has just begun to listen has said so: it cannot know what it missed.
func (s *suite) quiet(l guard.Lease) {
	select {
	case <-l.Wanted:
	case <-timers.After(s.lasting(50*time.Millisecond) + s.late):
	}
	assert.Empty(s, l.Wanted)
}

func (s *suite) wanted(l guard.Lease) {
	s.Helper()
	select {
	case <-l.Wanted:
	case <-timers.After(s.lasting(time.Second) + s.late):
		s.Fatal("the holder was not told that another wants the name")
	}
}

func (s *suite) tellsTheHolder() {
	plain := s.acquire(s.request())
	assert.Nil(s, plain.Wanted)
	assert.False(s, s.refused(s.request()).Kept)
	require.NoError(s, s.Release(s.Context(), plain))

	l := s.keeps()
	assert.Equal(s, "00-trace-01", l.Trace)
	for range 2 { // also who asks later, since a message may be lost
		held := s.refused(s.request())
		assert.True(s, held.Kept)
		assert.Equal(s, l.Trace, held.Trace)
		assert.Equal(s, l.Label, held.Holder)
		s.wanted(l)
	}
	l, err := s.Renew(s.Context(), l)
	require.NoError(s, err)
	assert.NotNil(s, l.Wanted)
	_ = s.refused(s.request())
	s.wanted(l)
	require.NoError(s, s.Release(s.Context(), l))
	require.NoError(s, s.Release(s.Context(), s.acquire(s.request())))
}

func (s *suite) tellsTheHolderOfForce() {
	_ = s.inspector()
	l := s.keeps()
	h := s.holder()
	assert.True(s, h.Kept)
	assert.Equal(s, l.Trace, h.Trace)
	s.breaks(h)
	s.wanted(l)
}
