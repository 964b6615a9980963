package jobs_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/riverqueue/river"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/guard/redisstore"
	"github.com/holdfast-go/holdfast/internal/examples/jobs"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
	"github.com/holdfast-go/holdfast/retry"
)

// The worker is called as river would, without its database.
func TestAJobIsPutOffWhileItsCustomerIsBusy(t *testing.T) {
	store := memstore.New()
	var billed []string
	work := func(customer string, bill func()) error {
		w := &jobs.InvoiceWorker{
			Customers: replica(t, store).Class("customer", guard.NoWait()),
			Bill:      func(context.Context, jobs.Invoice) error { billed = append(billed, customer); bill(); return nil },
		}
		return w.Work(t.Context(), &river.Job[jobs.Invoice]{Args: jobs.Invoice{Customer: customer}})
	}
	nothing := func() {}
	require.NoError(t, work("ann", func() {
		var snooze *river.JobSnoozeError
		require.ErrorAs(t, work("ann", func() { t.Error("two invoices for ann at once") }), &snooze)
		assert.Equal(t, time.Second, snooze.Duration)
		require.NoError(t, work("bob", nothing), "others are not affected")
	}))
	require.NoError(t, work("ann", nothing), "later")
	assert.Equal(t, []string{"ann", "bob", "ann"}, billed)
}

// river discards a job after an error of its last attempt, and never after a snooze.
func TestAJobIsSnoozedOnlyIfItHasNotRunAndMayLater(t *testing.T) {
	for name, tc := range map[string]struct {
		customer       string
		outage, closed bool
		billing        error
		wantErr        error // nil stands for a snooze
	}{
		"in an outage":                  {customer: "ann", outage: true},
		"in a shutdown":                 {customer: "ann", closed: true},
		"without a customer":            {wantErr: guard.ErrInvalid},
		"when a lock inside it is held": {customer: "ann", billing: guard.ErrHeld, wantErr: guard.ErrHeld},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				store := memstore.New()
				locks := replica(t, store)
				defer locks.Close(t.Context())
				store.SetOutage(tc.outage)
				defer store.SetOutage(false)
				if tc.closed {
					require.NoError(t, locks.Shutdown(t.Context()))
				}
				worker := &jobs.InvoiceWorker{
					Customers: locks.Class("customer"),
					Bill:      func(context.Context, jobs.Invoice) error { return tc.billing },
				}

				err := worker.Work(t.Context(), &river.Job[jobs.Invoice]{Args: jobs.Invoice{Customer: tc.customer}})
				if tc.wantErr != nil {
					assert.ErrorIs(t, err, tc.wantErr)
				} else {
					assert.ErrorAs(t, err, new(*river.JobSnoozeError))
				}
			})
		})
	}
}

func TestAWorkerThatTheStoreRefusesSnoozesItsJob(t *testing.T) {
	worker := &jobs.InvoiceWorker{Customers: replica(t, storeWithoutPassword(t)).Class("customer")}
	err := worker.Work(t.Context(), &river.Job[jobs.Invoice]{Args: jobs.Invoice{Customer: "ann"}})
	assert.ErrorAs(t, err, new(*river.JobSnoozeError))
}

// storeWithoutPassword gives permanent errors, because its server asks for a password.
func storeWithoutPassword(t *testing.T) guard.Store {
	server := redistest.Start(t)
	rdb := server.Client(t)
	require.NoError(t, server.Client(t).ConfigSet(t.Context(), "requirepass", "secret").Err())
	store, err := redisstore.New(rdb)
	require.NoError(t, err)
	_, err = guard.Try(t.Context(), replica(t, store).Name("probe"), func(context.Context) error { return nil })
	require.True(t, retry.IsPermanent(err), err)
	return store
}
