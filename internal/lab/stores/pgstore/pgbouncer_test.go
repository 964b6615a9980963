package pgstore_test

import (
	"crypto/rand"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/holdfast-go/holdfast/guard/pgstore"
	"github.com/holdfast-go/holdfast/internal/testenv/postgres"
)

// bouncer returns the address of a PgBouncer in transaction mode before the server at dsn.
func bouncer(t *testing.T, dsn string) string {
	t.Helper()
	return postgres.Bouncer(t, dsn, "")
}

// Each transaction may get another connection of PgBouncer's, without the statements that were prepared.
func TestWithoutItsSettingBehindPgBouncerAnErrorNamesIt(t *testing.T) {
	dsn := bouncer(t, start(t))
	for _, tc := range []struct{ driver, setting string }{
		{"pgx", "default_query_exec_mode=exec"},
		{"postgres", "binary_parameters=yes"},
	} {
		t.Run(tc.driver, func(t *testing.T) {
			stores := []*pgstore.Store{newStore(t, tc.driver, dsn), newStore(t, tc.driver, dsn)}
			var failed atomic.Int32
			crowd(func(worker, _ int) {
				s := stores[worker%2]
				l, err := s.Acquire(t.Context(), request(tc.driver+rand.Text()))
				if err == nil {
					_, err = s.Renew(t.Context(), l)
				}
				if err != nil {
					failed.Add(1)
					assert.ErrorContains(t, err, tc.setting)
				}
			})
			if tc.driver == "postgres" { // PgBouncer 1.21 and newer prepare what pgx asks for
				assert.Positive(t, failed.Load())
			}
		})
	}
}
