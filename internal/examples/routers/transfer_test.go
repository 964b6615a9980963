package routers_test

import (
	"context"
	"database/sql"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/fence/sqlfence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/internal/testenv/postgres"
	"github.com/holdfast-go/holdfast/internal/testenv/sqltest"
	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

// A handler is paused while another replica takes one of its accounts and writes. It then goes on without looking at its context.
func TestAFencedTransactionUnderJSONChecksTheTokenOfEachAccount(t *testing.T) {
	fences, err := sqlfence.New(sqlfence.Postgres, "holdfast_fence")
	require.NoError(t, err)
	db := sqltest.Open(t, "pgx", postgres.Start(t), fences.Schema(), "CREATE TABLE booking (n int)")
	book := func(ctx context.Context) error {
		return fences.InTx(ctx, db, func(ctx context.Context, tx *sql.Tx) error {
			_, err := tx.ExecContext(ctx, "INSERT INTO booking VALUES (1)")
			return err
		})
	}
	store := memstore.New()
	locks, err := guard.New(store)
	require.NoError(t, err)
	other, err := guard.New(store)
	require.NoError(t, err)
	lock := httpguard.JSON(locks, func(_ *http.Request, ids [2]string) ([]guard.Name, error) {
		return []guard.Name{locks.Name("account", ids[0]), locks.Name("account", ids[1])}, nil
	})

	for _, retaken := range []string{"1", "2"} {
		w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/", strings.NewReader(`["1", "2"]`))
		r.Header.Set("Content-Type", "application/json")
		lock(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			assert.NoError(t, book(r.Context()))
			assert.NoError(t, store.Lose(locks.Name("account", retaken)))
			assert.NoError(t, guard.Do(t.Context(), other.Name("account", retaken), book))
			assert.ErrorIs(t, book(context.WithoutCancel(r.Context())), fence.ErrStale, retaken)
			w.WriteHeader(http.StatusCreated)
		})).ServeHTTP(w, r)
		assert.Equal(t, http.StatusInternalServerError, w.Code)
		assert.Contains(t, w.Body.String(), `"code":"lost"`)
	}
	var bookings int
	require.NoError(t, db.QueryRowContext(t.Context(), "SELECT count(*) FROM booking").Scan(&bookings))
	assert.Equal(t, 4, bookings)
}
