package mysqlstore_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/guardtest"
)

// unmigrated replaces the table by that of release 721cc7e.
func (d database) unmigrated(t *testing.T) {
	t.Helper()
	d.exec(t, "DROP TABLE holdfast")
	d.exec(t, table1)
}

func TestATableWithoutAnInboxMeetsTheContract(t *testing.T) {
	onBoth(t, func(t *testing.T, d database) {
		d.unmigrated(t)
		guardtest.Run(t, d.config())
	})
}

func TestWithoutAnInboxADistantHolderOutlastsNearbyWaiters(t *testing.T) {
	onBoth(t, func(t *testing.T, d database) {
		const ttl = 4 * time.Second
		d.unmigrated(t)
		link, dsn := d.proxy(t)
		l, err := guard.Acquire(t.Context(), lockOn(t, dsn, guard.TTL(ttl), guard.ReleaseWithin(ttl)))
		require.NoError(t, err)
		link.Delay(50*time.Millisecond, 50*time.Millisecond)
		ctx, stop := context.WithTimeout(t.Context(), ttl*5/4)
		defer stop()
		var waiters sync.WaitGroup
		for range 4 {
			name := lockOn(t, d.dsn).Wait(30 * time.Millisecond)
			waiters.Go(func() {
				for ctx.Err() == nil {
					assert.Error(t, guard.Do(ctx, name, nothing))
				}
			})
		}
		waiters.Wait()
		assert.NoError(t, l.Release())
	})
}

func TestADepartureOfAnOldProcessIsAppliedAndALaterOneIsKept(t *testing.T) {
	t.Parallel()
	onBoth(t, func(t *testing.T, d database) {
		old := acquire(t, open(t, d.dsn), "x")
		d.exec(t, "UPDATE holdfast SET departed = ?", " "+old.Owner+" ")
		s := open(t, d.dsn+unusual)
		assert.Empty(t, list(t, s))
		l := acquire(t, s, "x")
		assert.Equal(t, []string{""}, d.row(t, "SELECT departed FROM holdfast"))

		const later = "an-owner-whose-name-is-longer-than-the-first "
		d.exec(t, "UPDATE holdfast SET departed = ?", later)
		require.NoError(t, s.Release(t.Context(), l)) // It starts from the row that had the first note.
		assert.Equal(t, []string{later}, d.row(t, "SELECT departed FROM holdfast"))
	})
}

// The sessions' clock stands still, so a reservation never ends.
func TestOnlyAnUrgentRenewalOverridesTheReservationOfAnOldWaiter(t *testing.T) {
	t.Parallel()
	onBoth(t, func(t *testing.T, d database) {
		s := open(t, d.after(0))
		l := acquire(t, s, "x")
		l.TTL *= 2
		renew := func(ctx context.Context) error { _, err := s.Renew(ctx, l); return err }
		renewUrgently := func(ctx context.Context) error { l.Until = time.Now().Add(2 * time.Second); return renew(ctx) }
		save := func(ctx context.Context) error {
			_, err := s.Save(ctx, l, guard.Saved{Value: "1", Version: guard.Version{Token: l.Token}, Keep: time.Hour})
			return err
		}
		reserve := func(priority int) {
			d.exec(t, "UPDATE holdfast SET version = CONCAT('OLD', ?), reserved = 1893456001000000, priority = ?", priority, priority)
		}
		yields := func(call func(context.Context) error) {
			ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
			defer cancel()
			assert.ErrorIs(t, call(ctx), context.DeadlineExceeded)
		}
		reserve(30)
		yields(save)
		yields(renew)
		reserve(127)
		yields(renewUrgently)
		reserve(31)
		require.NoError(t, renewUrgently(t.Context()))
		assert.Equal(t, []string{"0"}, d.row(t, "SELECT reserved FROM holdfast"))
	})
}

func TestWithoutAnInboxADistantWaiterGetsABusyName(t *testing.T) {
	onBoth(t, func(t *testing.T, d database) {
		d.unmigrated(t)
		via := func(trip time.Duration) guard.Name {
			link, dsn := d.proxy(t)
			link.Delay(trip/2, trip/2)
			return lockOn(t, dsn)
		}
		ctx, stop := context.WithCancel(t.Context())
		var nearby sync.WaitGroup
		defer nearby.Wait()
		defer stop()
		for range 8 {
			name := via(2 * time.Millisecond)
			nearby.Go(func() {
				for ctx.Err() == nil {
					_ = guard.Do(ctx, name, nothing)
				}
			})
		}
		distant := via(60 * time.Millisecond).Wait(30 * time.Second)
		for range 3 {
			require.NoError(t, guard.Do(t.Context(), distant, nothing))
		}
	})
}

// A rival tries to write before each statement of the holder, so only a reservation lets the renewal through.
func TestWithoutAnInboxARenewalThatAlwaysLosesReservesTheRow(t *testing.T) {
	onBoth(t, func(t *testing.T, d database) {
		d.unmigrated(t)
		rival := open(t, d.dsn)
		l := acquire(t, rival, "x")
		holder := before(func() {
			ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
			defer cancel()
			_ = rival.Release(ctx, guard.Lease{Request: request("x")})
		}).open(t, d.dsn)
		l.Until = time.Now().Add(8 * time.Second)
		_, err := holder.Renew(t.Context(), l)
		require.NoError(t, err)
	})
}
