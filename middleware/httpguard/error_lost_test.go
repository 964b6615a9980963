package httpguard_test

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

// errDriver is what a database driver makes of a cancelled context.
var errDriver = errors.New("pq: canceling statement due to user request")

// losing is a Guard whose store can lose its locks.
type losing struct {
	*guard.Guard
	t     *testing.T
	store *memstore.Store
}

func newLosing(t *testing.T) losing {
	t.Helper()
	store := memstore.New()
	g, err := guard.New(store)
	require.NoError(t, err)
	return losing{g, t, store}
}

func (l losing) lose(parts ...string) { require.NoError(l.t, l.store.Lose(l.Name(parts...))) }

func (l losing) lock(class string, next http.Handler) http.Handler {
	return httpguard.New(l.Class(class), httpguard.PathValue("id"))(next)
}

// answerTo sends a request for order 42 to h, and returns the problem with which that answers.
func answerTo(t *testing.T, h http.Handler) details {
	t.Helper()
	r := httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/", strings.NewReader("{}"))
	r.SetPathValue("id", "42")
	r.Header.Set("Idempotency-Key", "first")
	w, panicked := serve(h, r)
	require.Nil(t, panicked)
	return problemIn(t, w)
}

func TestAnErrorAfterTheLossOfTheOwnLeaseChangesOnlyTheCodeOther(t *testing.T) {
	for err, want := range map[error]string{
		errDriver:                "lost",
		context.DeadlineExceeded: "lost",
		guard.ErrHeld:            "lost",
		guard.ErrNested:          "nested",
		guard.ErrInvalid:         "invalid",
		guard.ErrUnsupported:     "unsupported",
	} {
		synctest.Test(t, func(t *testing.T) {
			l := newLosing(t)
			got := answerTo(t, l.lock("order", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				l.lose("order", "42")
				httpguard.Error(w, r, err)
			})))
			assert.Equal(t, http.StatusInternalServerError, got.Status, err)
			assert.Equal(t, want, got.Code, err)
		})
	}
}

func TestAnUnknownErrorGivesLostOnlyIfTheOwnLeaseWasLost(t *testing.T) {
	for _, row := range []struct {
		name, want string
		work       func(ctx context.Context, l losing) context.Context // It returns the context for Error.
	}{
		{"the lease stands", "other", func(ctx context.Context, _ losing) context.Context { return ctx }},
		{"the lock of an outer route is lost", "lost", func(ctx context.Context, l losing) context.Context {
			l.lose("customer", "42")
			return context.WithoutCancel(ctx)
		}},
		{"the lease is lost after a deadline", "lost", func(ctx context.Context, l losing) context.Context {
			ctx, cancel := context.WithTimeout(ctx, time.Second)
			defer cancel()
			<-ctx.Done()
			l.lose("order", "42")
			return ctx
		}},
		{"the lease runs out in an outage", "lost", func(ctx context.Context, l losing) context.Context {
			l.store.SetOutage(true)
			defer l.store.SetOutage(false)
			<-ctx.Done()
			return ctx
		}},
		{"the lease has run out at this very moment", "lost", func(ctx context.Context, l losing) context.Context {
			l.store.SetOutage(true)
			defer l.store.SetOutage(false)
			time.Sleep(time.Until(guard.Until(time.Now(), 30*time.Second)))
			return ctx
		}},
		{"a lock inside the handler is lost", "other", func(ctx context.Context, l losing) context.Context {
			require.ErrorIs(l.t, guard.Do(ctx, l.Name("stock"), func(context.Context) error { l.lose("stock"); return nil }), guard.ErrLost)
			return ctx
		}},
		{"a shutdown cancels the handler", "other", func(ctx context.Context, l losing) context.Context {
			over, cancel := context.WithCancel(context.Background())
			cancel()
			go func() { _ = l.Shutdown(over) }()
			<-ctx.Done()
			return ctx
		}},
	} {
		t.Run(row.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l, answer := newLosing(t), httptest.NewRecorder()
				answerTo(t, l.lock("customer", l.lock("order", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
					httpguard.Error(answer, r.WithContext(row.work(r.Context(), l)), errDriver)
					httpguard.Error(w, r, errDriver)
				}))))
				assert.Equal(t, row.want, problemIn(t, answer).Code)
				require.NoError(t, l.Close(t.Context()))
			})
		})
	}
}

func TestAnUnknownErrorGivesLostAfterTheLossOfAnyLockOfAll(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLosing(t)
		got := answerTo(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			_ = guard.All(r.Context(), []guard.Name{l.Name("a"), l.Name("b")}, func(ctx context.Context) error {
				l.lose("a")
				httpguard.Error(w, r.WithContext(context.WithoutCancel(ctx)), errDriver)
				return nil
			})
		}))
		assert.Equal(t, "lost", got.Code)
	})
}

func TestFreeKeyIfDoesNotFreeTheKeyOfARequestThatLostItsLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, runs := newLosing(t), 0
		freeAfter500 := httpguard.FreeKeyIf(func(status int, _ http.Header) bool { return status == http.StatusInternalServerError })
		once := httpguard.Idempotent(l.Class("payment"), httpguard.PathValue("id"), time.Hour, freeAfter500)
		h := once(l.lock("order", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			runs++
			l.lose("order", "42")
			httpguard.Error(w, r, errDriver)
		})))
		assert.Equal(t, "lost", answerTo(t, h).Code)
		assert.Equal(t, "lost", answerTo(t, h).Code)
		assert.Equal(t, 1, runs)
	})
}
