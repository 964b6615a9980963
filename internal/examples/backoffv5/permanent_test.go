package backoffv5_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cenkalti/backoff/v5"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/job"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/retry"
)

// PermanentError has the name and shape of the mark, but is none.
type PermanentError struct{ Err error }

func (e *PermanentError) Error() string { return e.Err.Error() }
func (e *PermanentError) Unwrap() error { return e.Err }

// listError shows its member only to errors.As, as a link of hashicorp/go-multierror does.
type listError struct{ member error }

func (e listError) Error() string      { return e.member.Error() }
func (e listError) As(target any) bool { return errors.As(e.member, target) }

var thrice = retry.Constant(time.Second).Attempts(3)

// eachError calls test with errors around io.EOF, and says whether they have the mark.
func eachError(t *testing.T, test func(t *testing.T, err error, marked bool)) {
	t.Helper()
	marks := map[string]func(error) error{
		"v4": retry.Permanent, "v5": backoff.Permanent,
		"no mark": func(err error) error { return &PermanentError{err} },
	}
	for version, mark := range marks {
		for shape, err := range map[string]error{
			"bare":    mark(io.EOF),
			"wrapped": fmt.Errorf("import: %w", mark(io.EOF)),
			"joined":  errors.Join(io.ErrClosedPipe, mark(io.EOF)),
			"listed":  listError{fmt.Errorf("import: %w", mark(io.EOF))},
		} {
			t.Run(version+" "+shape, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { test(t, err, version != "no mark") })
			})
		}
	}
}

func attemptsIf(marked bool) int {
	if marked {
		return 1
	}
	return 3
}

func TestTheMarkEndsTheAttemptsOfRetry(t *testing.T) {
	eachError(t, func(t *testing.T, err error, marked bool) {
		attempts := 0
		require.Error(t, retry.Do(t.Context(), thrice, func(context.Context) error { attempts++; return err }))
		assert.Equal(t, attemptsIf(marked), attempts)
		assert.Equal(t, marked, thrice.Pause(1, 0, err) == retry.Stop)
	})
}

func TestRetryRemovesTheOuterMarksOfBothVersions(t *testing.T) {
	marked := backoff.Permanent(retry.Permanent(backoff.Permanent(io.EOF)))
	assert.Same(t, io.EOF, retry.Do(t.Context(), thrice, func(context.Context) error { return marked }))
}

func TestTheMarkEndsTheRetriesOfAJob(t *testing.T) {
	eachError(t, func(t *testing.T, failure error, marked bool) {
		locks, err := guard.New(memstore.New())
		require.NoError(t, err)
		ctx, cancel := context.WithTimeout(t.Context(), 90*time.Minute)
		defer cancel()
		attempts := 0
		err = job.Run(ctx, locks.Name("import"), job.Every(time.Hour), func(context.Context, time.Time) error {
			attempts++
			return failure
		}, job.Retry(thrice))
		require.ErrorIs(t, err, context.DeadlineExceeded)
		assert.Equal(t, attemptsIf(marked), attempts)
	})
}

func TestTheMarkDeclaresAFailureInSpiteOfALostLockInside(t *testing.T) {
	eachError(t, func(t *testing.T, failure error, marked bool) {
		store := memstore.New()
		locks, err := guard.New(store)
		require.NoError(t, err)
		require.NoError(t, guard.Do(t.Context(), locks.Name("import"), func(ctx context.Context) error {
			inner := locks.Name("row")
			require.ErrorIs(t, guard.Do(ctx, inner, func(context.Context) error { return store.Lose(inner) }), guard.ErrLost)
			assert.Equal(t, marked, guard.Classify(ctx, failure) == guard.Failed)
			return nil
		}))
	})
}
