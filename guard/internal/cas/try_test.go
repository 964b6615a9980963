package cas_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/holdfast-go/holdfast/guard"
)

// Another process withdraws a request, which changes the row and takes nothing.
func TestALostRaceForAFreeNameSkipsNoWork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer()
		other := s.client(t, 0)
		withdraw := func() { assert.NoError(t, other.Release(t.Context(), guard.Lease{Request: request("x")})) }
		withdraw()
		time.AfterFunc(300*time.Millisecond, withdraw)
		ran, err := guard.Try(t.Context(), lockOn(t, s.client(t, 300*time.Millisecond)), nothing)
		assert.True(t, ran || err != nil, "nobody has ever held the name")
	})
}

func TestAReaderIsNotSkippedBecauseAnotherRenews(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, r := newServer(), request("x")
		r.Places = 100
		other := s.client(t, 0)
		l := acquire(t, other, r)
		renew := func() {
			time.Sleep(time.Millisecond)
			_, err := other.Renew(t.Context(), l)
			assert.NoError(t, err)
		}
		name := lockOn(t, open(t, posting{link{server: s, trip: 2 * time.Millisecond, beforeWrite: renew}}), guard.AtMost(100))
		ran, err := guard.Try(t.Context(), name, nothing)
		assert.NoError(t, err)
		assert.True(t, ran, "99 permits are free")
	})
}

func TestATryThatRivalsAlwaysOutrunSeesNoOutage(t *testing.T) {
	onBoth(t, func(f fleet) {
		rival, distant := f.start(0).Name("x"), f.start(300*time.Millisecond)
		run := func() { assert.NoError(f, guard.Do(f.Context(), rival, nothing)) }
		run()
		assert.NoError(f, guard.Do(f.Context(), distant.Name("x"), nothing))
		time.AfterFunc(300*time.Millisecond, run)
		_, err := guard.Try(f.Context(), distant.Name("x"), nothing)
		assert.NoError(f, err)
	})
}
