package cas_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
)

// loseAWrite lets a write for another name go unanswered until it times out.
func (p process) loseAWrite(f fleet) {
	p.spoil(requestLost)
	_, _ = guard.Try(f.Context(), p.Name("other"), nothing)
	time.Sleep(9500 * time.Millisecond)
}

func TestALostReleaseIsRepeatedAfterAnEarlierWriteHasTimedOut(t *testing.T) {
	onBoth(t, func(f fleet) {
		p := f.start(2*time.Millisecond, guard.TTL(time.Hour))
		l, err := guard.Acquire(f.Context(), p.Name("x"))
		require.NoError(f, err)
		p.loseAWrite(f)
		p.spoil(requestLost)
		assert.NoError(f, l.Release())
		assert.NoError(f, p.Close(f.Context()))
		require.NoError(f, p.store.Close())
		assert.Empty(f, f.start(0).holders(f, "x"))
	})
}

func TestALostRenewalIsRepeatedAfterAnEarlierWriteHasTimedOut(t *testing.T) {
	onBoth(t, func(f fleet) {
		p := f.start(2*time.Millisecond, guard.TTL(6*time.Second))
		l, err := guard.Acquire(f.Context(), p.Name("x"))
		require.NoError(f, err)
		time.Sleep(500 * time.Millisecond)
		p.loseAWrite(f)
		p.spoil(requestLost)
		time.Sleep(10 * time.Second)
		assert.NoError(f, l.Release())
	})
}

// After a write of 4 s, a request would usually wait 8 s for a stuck one. This lease has only 6 s left.
func TestARenewalOvertakesAStuckOneAfterHalfOfWhatItsLeaseHasLeft(t *testing.T) {
	onTable(t, func(f fleet) {
		p, r := f.start(nearby), request("x")
		r.TTL = 10 * time.Second
		l := acquire(f.T, p.store, r)
		f.table.slowDown(4 * time.Second)
		acquire(f.T, p.store, request("other"))
		f.table.slowDown(0)

		p.spoil(requestLost)
		began, left := time.Now(), time.Until(l.Until)
		ctx, stop := context.WithTimeout(f.Context(), time.Second)
		defer stop()
		_, err := p.store.Renew(ctx, l)
		require.ErrorIs(f, err, context.DeadlineExceeded)

		_, err = p.store.Renew(f.Context(), l)
		require.NoError(f, err)
		assert.InDelta(f, left.Seconds()/2, time.Since(began).Seconds(), 0.2)
	})
}
