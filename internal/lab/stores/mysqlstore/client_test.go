package mysqlstore_test

import (
	"testing"
	"time"

	"github.com/go-sql-driver/mysql"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard/mysqlstore"
	"github.com/holdfast-go/holdfast/internal/testenv/clienttest"
)

func TestFaultsOfTheDriver(t *testing.T) {
	t.Parallel()
	onBoth(t, func(t *testing.T, d database) {
		run := func(name string, test func(*testing.T, clienttest.Pair)) {
			t.Run(name, func(t *testing.T) {
				f := new(clienttest.Faults)
				faulty, err := mysqlstore.Open(f.Driver(&mysql.MySQLDriver{}), d.dsn)
				require.NoError(t, err)
				t.Cleanup(func() { _ = faulty.Close() })
				test(t, clienttest.Pair{Faulty: faulty, Faults: f, Healthy: open(t, d.dsn)})
			})
		}
		for _, step := range []string{clienttest.Send, clienttest.Answer} {
			run("a panic in "+step+" costs an error", func(t *testing.T, p clienttest.Pair) { p.PanicsCostAnError(t, step) })
		}
		for _, step := range []string{clienttest.Connect, clienttest.Send, clienttest.NextRow, clienttest.CloseRows} {
			run("panics in "+step+" use up no connections", func(t *testing.T, p clienttest.Pair) { p.AcquirePanics(t, step, 33) })
		}
		run("a panic in Conn.Close costs an error", func(t *testing.T, p clienttest.Pair) {
			_, _, err := p.Faulty.Inspect(t.Context(), "x")
			require.NoError(t, err)
			p.Faults.PanicAt(clienttest.CloseConn)
			require.ErrorContains(t, p.Faulty.(*mysqlstore.Store).Close(), clienttest.PanicText)
		})
		run("a waiter outlives a panic of a poll", func(t *testing.T, p clienttest.Pair) { p.WaiterOutlivesPanic(t, clienttest.Send, false) })
		run("a grant before a panic is released", func(t *testing.T, p clienttest.Pair) { p.GrantBeforePanicIsReleased(t) })
		run("a grant before a change of the password is released", func(t *testing.T, p clienttest.Pair) {
			p.GrantBeforeRefusalIsReleased(t, &mysql.MySQLError{Number: 1045, SQLState: [5]byte([]byte("28000")), Message: "Access denied"})
		})
		run("a repeated release accepts a successor", func(t *testing.T, p clienttest.Pair) { p.RepeatedReleaseAcceptsASuccessor(t) })
		run("a repeated release reports an overlap", func(t *testing.T, p clienttest.Pair) { p.RepeatedReleaseReportsAnOverlap(t, time.Second) })
		run("a grant with a lost answer is released", func(t *testing.T, p clienttest.Pair) { p.GrantWithLostAnswerIsReleased(t) })
		run("a grant whose caller has left was sent", func(t *testing.T, p clienttest.Pair) { p.GrantAfterCancelIsNotNeverSent(t) })
	})
}

func TestARequestThatWasNeverSentLeavesNothingToRelease(t *testing.T) {
	t.Parallel()
	clienttest.NothingToRelease(t, open(t, "app@tcp("+clienttest.ClosedAddress(t)+")/shop"))
}
