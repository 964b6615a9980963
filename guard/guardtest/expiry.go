package guardtest

import (
	"errors"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
)

// expiresWithin is how long a store may take to end a short lease, without Config.Late.
const expiresWithin = 2 * time.Second

// staysExpired lets a lease expire while nobody asks for its name, so that the store may still have its entry. permits
// is 0 for an exclusive lock, and others is the number of further holders, whose leases stand.
func (s *suite) staysExpired(permits, others int) {
	var standing []guard.Lease
	for range others {
		standing = append(standing, s.acquire(s.places(permits)))
	}
	r := s.places(permits)
	r.TTL = 200 * time.Millisecond
	l := s.acquire(r)
	s.awaitExpiry(l, others)

	l.TTL = longTTL
	_, err := s.Renew(s.Context(), l)
	require.ErrorIs(s, err, guard.ErrLost, "Renew does not revive a lease that has expired")
	for _, other := range standing {
		require.NoError(s, s.Release(s.Context(), other))
	}
	require.NoError(s, s.Release(s.Context(), s.eventually(s.request(), expiresWithin)))
}

// awaitExpiry returns once the store itself counts l as ended, which may be well after l.Until. It must not ask for
// the name, since a grant would replace l. So it waits until the store has ended a later lease on another name, and
// then until Inspect shows only the other holders. Without an Inspector it waits as long as the suite allows for an expiry.
func (s *suite) awaitExpiry(l guard.Lease, others int) {
	s.Helper()
	limit := time.Now().Add(l.TTL + expiresWithin + s.late)
	s.outlast(l.TTL)
	inspector, canInspect := guard.As[guard.Inspector](s.Store)
	for ; canInspect && time.Now().Before(limit); time.Sleep(10 * time.Millisecond) {
		holders, _, err := inspector.Inspect(s.Context(), l.Name)
		if errors.Is(err, guard.ErrUnsupported) {
			break
		}
		require.NoError(s, err)
		if len(holders) <= others {
			return
		}
	}
	time.Sleep(time.Until(limit))
}
