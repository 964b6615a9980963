package pgstore_test

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/pgstore"
	"github.com/holdfast-go/holdfast/internal/testenv/listtest"
	"github.com/holdfast-go/holdfast/internal/testenv/postgres"
)

// Worker n has a name with n%4 holders. Some names are prefixes of others, and all have what JSON has to escape.
func TestReadsThatShareAStatementGetTheirOwnAnswers(t *testing.T) {
	nameOf := func(worker int) string { return `a"\ü<` + strconv.Itoa(worker) }
	valueOf := func(worker int) string { return []string{"", strconv.Itoa(worker)}[worker%3%2] }
	dsn := postgres.Start(t)
	for _, driver := range []string{"pgx", "postgres"} {
		t.Run(driver, func(t *testing.T) {
			s := newStore(t, driver, dsn, pgstore.InSchema("of_"+driver))
			execute(t, open(t, dsn), s.Schema())
			for worker := range 64 {
				if valueOf(worker) != "" {
					listtest.Save(t, s, nameOf(worker), valueOf(worker))
				}
				for range worker % 4 {
					r := request(nameOf(worker))
					r.Label, r.TTL = fmt.Sprint("worker ", worker), time.Hour
					if worker%4 > 1 {
						r.Places = 5
					}
					granted(t, s, r)
				}
			}
			crowd(func(worker, _ int) {
				holders, _, err := s.Inspect(t.Context(), nameOf(worker))
				assert.NoError(t, err)
				assert.Len(t, holders, worker%4)
				for _, h := range holders {
					assert.Equal(t, fmt.Sprint("worker ", worker), h.Holder)
				}
				saved, err := s.Load(t.Context(), guard.Lease{Name: nameOf(worker)})
				assert.NoError(t, err)
				assert.Equal(t, valueOf(worker), saved.Value)
			})
		})
	}
}

func TestABadNameHarmsNoOtherRead(t *testing.T) {
	s := newStore(t, "pgx", start(t))
	crowd(func(worker, _ int) {
		name, isBad := strconv.Itoa(worker), worker%8 == 0
		if isBad {
			name += "\x00"
		}
		_, _, err := s.Inspect(t.Context(), name)
		assert.Equal(t, isBad, err != nil, "%v", err)
		_, err = s.Load(t.Context(), guard.Lease{Name: name})
		assert.Equal(t, isBad, err != nil, "%v", err)
	})
}

func TestInspectFindsEachOfAThousandPermits(t *testing.T) {
	s := newStore(t, "pgx", start(t))
	for range 1000 {
		granted(t, s, permit(t, 1000))
	}
	holders, _, err := s.Inspect(t.Context(), t.Name())
	require.NoError(t, err)
	assert.Len(t, holders, 1000)
}

// All callers of a statement wait for its last row, so on a slow link 64 large values would all miss their deadlines.
func TestLargeValuesDoNotShareAStatement(t *testing.T) {
	dsn := start(t, "shared_preload_libraries=pg_stat_statements")
	db := open(t, dsn)
	execute(t, db, "CREATE EXTENSION pg_stat_statements")
	for _, driver := range []string{"pgx", "postgres"} {
		s := newStore(t, driver, dsn)
		for size, isShared := range map[int]bool{3000: true, 60_000: false} {
			valueOf := func(worker int) string { return strconv.Quote(fmt.Sprintf("%0*d", size, worker)) }
			for worker := range 64 {
				listtest.Save(t, s, strconv.Itoa(worker), valueOf(worker))
			}
			execute(t, db, "SELECT pg_stat_statements_reset()")
			crowd(func(worker, _ int) {
				saved, err := s.Load(t.Context(), guard.Lease{Name: strconv.Itoa(worker)})
				assert.NoError(t, err)
				assert.Equal(t, valueOf(worker), saved.Value)
			})
			statements := number(t, db, "SELECT sum(calls) FROM pg_stat_statements WHERE query LIKE '%answered'")
			assert.Equal(t, isShared, statements < 64*20, "%s, %d bytes: %d statements", driver, size, statements)
		}
	}
}

// A role for monitoring may have a low limit, and job.List and the command repeat nothing.
func TestReadsMakeDoWithTheConnectionsThatTheServerAllows(t *testing.T) {
	dsn := start(t)
	for _, limit := range []int{0, 1, 3} {
		role := fmt.Sprint("monitor", limit)
		execute(t, open(t, dsn), fmt.Sprintf("CREATE ROLE %[1]s LOGIN CONNECTION LIMIT %[2]d; GRANT SELECT ON holdfast, holdfast_saved TO %[1]s", role, limit))
		s := newStore(t, "pgx", strings.Replace(dsn, "postgres@", role+"@", 1))
		err := s.List(t.Context(), func(guard.State) bool { return true })
		if limit == 0 {
			require.ErrorIs(t, err, guard.ErrUnavailable)
			require.ErrorContains(t, err, "too many connections")
			continue
		}
		require.NoError(t, err)
		crowd(func(worker, _ int) {
			_, _, err := s.Inspect(t.Context(), strconv.Itoa(worker))
			assert.NoError(t, err)
			_, err = s.Load(t.Context(), guard.Lease{Name: strconv.Itoa(worker)})
			assert.NoError(t, err)
		})
	}
}
