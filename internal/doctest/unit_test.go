package doctest_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/job"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

// docs/testing.md quotes one of these tests, and points to the others.

func TestImportGivesUpWhileAnotherReplicaImports(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := memstore.New()
		other, _ := guard.New(store)
		lock, _ := guard.Acquire(t.Context(), other.Name("import"))
		defer lock.Release()

		locks, _ := guard.New(store, guard.Wait(time.Minute))
		defer locks.Close(t.Context())
		assert.ErrorIs(t, guard.Do(t.Context(), locks.Name("import"), importOrders), guard.ErrHeld)
	})
}

func TestImportStopsWhenTheLockIsLost(t *testing.T) {
	store := memstore.New()
	locks, _ := guard.New(store)
	defer locks.Close(t.Context())

	var saved []string
	save := func(row string) { // This fake loses the lock during the first write.
		saved = append(saved, row)
		require.NoError(t, store.Lose(locks.Name("import")))
	}
	err := guard.Do(t.Context(), locks.Name("import"), func(ctx context.Context) error { // This is the code under test.
		for _, row := range []string{"a", "b", "c"} {
			if ctx.Err() != nil {
				return context.Cause(ctx)
			}
			save(row)
		}
		return nil
	})
	assert.ErrorIs(t, err, guard.ErrLost)
	assert.Equal(t, []string{"a"}, saved)
}

func TestPayIsNotConfirmedWithoutItsLock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := memstore.New()
		locks, _ := guard.New(store)
		defer locks.Close(t.Context())
		orders := locks.Class("order")

		pay := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			assert.NoError(t, store.Lose(orders.Name("42")))
			w.WriteHeader(http.StatusOK)
		})
		mux := http.NewServeMux()
		mux.Handle("POST /orders/{id}/pay", httpguard.New(orders, httpguard.Int("id"))(pay))
		post := func() int {
			w := httptest.NewRecorder()
			mux.ServeHTTP(w, httptest.NewRequest(http.MethodPost, "/orders/42/pay", http.NoBody))
			return w.Code
		}

		store.SetOutage(true)
		assert.Equal(t, http.StatusServiceUnavailable, post()) // The handler has not run.
		store.SetOutage(false)
		assert.Equal(t, http.StatusInternalServerError, post()) // It has run, and lost its lock.
	})
}

func TestReportIsRepeatedAfterALossAndRunsLateAfterAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // The bubble's clock starts at midnight UTC.
		store := memstore.New()
		locks, _ := guard.New(store)
		defer locks.Shutdown(t.Context())
		name := locks.Name("report")

		hours := make(chan int, 10)
		go job.Run(t.Context(), name, job.Every(time.Hour), func(ctx context.Context, due time.Time) error {
			hours <- due.UTC().Hour()
			select {
			case <-time.After(10 * time.Minute): // The report takes this long.
				return nil
			case <-ctx.Done():
				return context.Cause(ctx)
			}
		})

		assert.Equal(t, 1, <-hours)
		require.NoError(t, store.Lose(name))
		assert.Equal(t, 1, <-hours) // The run of 01:00 is repeated, so it must be idempotent.

		time.Sleep(30 * time.Minute)
		store.SetOutage(true)
		time.Sleep(time.Hour)
		assert.Empty(t, hours)
		store.SetOutage(false)
		assert.Equal(t, 2, <-hours) // The run of 02:00 starts late.
	})
}

func importOrders(ctx context.Context) error { return ctx.Err() }
