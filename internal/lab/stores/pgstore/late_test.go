package pgstore_test

import (
	"net/url"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/testenv/clienttest"
	"github.com/holdfast-go/holdfast/internal/testenv/link"
)

func TestALateRequestWhoseCopyWasRefusedLeavesNoLease(t *testing.T) {
	t.Parallel()
	for kind, opts := range map[string][]guard.Option{"exclusive": nil, "permit": {guard.AtMost(2)}} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			dsn := start(t)
			u, err := url.Parse(dsn)
			require.NoError(t, err)
			late := link.StartLate(t, u.Host)
			u.Host = late.Addr()
			clienttest.LateRequestLeavesNoLease(t, late, newStore(t, "pgx", u.String()), newStore(t, "pgx", dsn), opts...)
		})
	}
}

func TestALateRequestAfterAnOutageLeavesNoLease(t *testing.T) {
	t.Parallel()
	dsn := start(t)
	u, err := url.Parse(dsn)
	require.NoError(t, err)
	late := link.StartLate(t, u.Host)
	u.Host = late.Addr()
	clienttest.LateRequestAfterAnOutageLeavesNoLease(t, late, newStore(t, "pgx", u.String()), newStore(t, "pgx", dsn))
}
