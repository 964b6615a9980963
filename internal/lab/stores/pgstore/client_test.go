package pgstore_test

import (
	"context"
	"testing"

	"github.com/jackc/pgx/v5/stdlib"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard/pgstore"
	"github.com/holdfast-go/holdfast/internal/testenv/clienttest"
)

func TestFaultsOfTheDriver(t *testing.T) {
	t.Parallel()
	dsn := start(t)
	run := func(name string, test func(*testing.T, clienttest.Pair)) {
		t.Run(name, func(t *testing.T) {
			f := new(clienttest.Faults)
			listen := pgstore.Listen(func(ctx context.Context, _ func(string)) error {
				_ = f.At("Listen")
				<-ctx.Done()
				return nil
			})
			faulty := newStore(t, f.Driver(stdlib.GetDefaultDriver()), dsn, listen)
			test(t, clienttest.Pair{Faulty: faulty, Faults: f, Healthy: newStore(t, "pgx", dsn)})
		})
	}
	for _, step := range []string{clienttest.Send, clienttest.NextRow, clienttest.CloseRows} {
		run("a panic in "+step+" costs an error", func(t *testing.T, p clienttest.Pair) { p.PanicsCostAnError(t, step) })
	}
	for _, step := range []string{clienttest.Connect, clienttest.Send} {
		run("panics in "+step+" use up no connections", func(t *testing.T, p clienttest.Pair) { p.AcquirePanics(t, step, 9) })
	}
	run("a panic in Conn.Close costs an error", func(t *testing.T, p clienttest.Pair) {
		_, _, err := p.Faulty.Inspect(t.Context(), "x")
		require.NoError(t, err)
		p.Faults.PanicAt(clienttest.CloseConn)
		require.ErrorContains(t, p.Faulty.(*pgstore.Store).Close(), clienttest.PanicText)
	})
	run("a waiter outlives a panic of a poll", func(t *testing.T, p clienttest.Pair) { p.WaiterOutlivesPanic(t, clienttest.Send, false) })
	run("a waiter outlives a panic of Listen", func(t *testing.T, p clienttest.Pair) { p.WaiterOutlivesPanic(t, "Listen", true) })
	run("a grant before a panic is released", func(t *testing.T, p clienttest.Pair) { p.GrantBeforePanicIsReleased(t) })
	run("a grant with a lost answer is released", func(t *testing.T, p clienttest.Pair) { p.GrantWithLostAnswerIsReleased(t) })
	run("a grant whose caller has left was sent", func(t *testing.T, p clienttest.Pair) { p.GrantAfterCancelIsNotNeverSent(t) })
}

func TestARequestThatWasNeverSentLeavesNothingToRelease(t *testing.T) {
	t.Parallel()
	for _, driver := range []string{"pgx", "postgres"} {
		clienttest.NothingToRelease(t, newStore(t, driver, "postgres://app@"+clienttest.ClosedAddress(t)+"/shop?sslmode=disable"))
	}
}
