package httpguard_test

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

// underEach expects that neither middleware answers 200 for work, which chooses no status.
func underEach(t *testing.T, work func(ctx context.Context, s *service, locks *guard.Guard)) {
	t.Helper()
	user := httpguard.Header("User")
	for name, wrap := range map[string]func(*guard.Guard) func(http.Handler) http.Handler{
		"New":        func(g *guard.Guard) func(http.Handler) http.Handler { return httpguard.New(g, user) },
		"Idempotent": func(g *guard.Guard) func(http.Handler) http.Handler { return httpguard.Idempotent(g, user, time.Hour) },
	} {
		t.Run(name, func(t *testing.T) {
			withService(t, 1, func(t *testing.T, s *service) {
				locks := s.locks()
				answers(t, wrap(locks)(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
					s.runs.Add(1)
					work(r.Context(), s, locks)
				})), payment(), http.StatusInternalServerError)
			})
		})
	}
}

// losing returns work that loses the lock "stock" and stops.
func (s *service) losing() func(context.Context) error {
	return func(ctx context.Context) error {
		s.breakLock("stock")
		<-ctx.Done()
		return context.Cause(ctx)
	}
}

// Only "a later call for the same name that succeeds" clears the memory of a loss. After a loss
// the lock usually belongs to somebody else, so a second attempt gets ErrHeld.
func TestARefusedSecondAttemptDoesNotHideALostLock(t *testing.T) {
	underEach(t, func(ctx context.Context, s *service, locks *guard.Guard) {
		require.ErrorIs(s.t, guard.Do(ctx, locks.Name("stock"), s.losing()), guard.ErrLost)
		_, err := s.store.Acquire(ctx, guard.Request{Name: "stock", Owner: "rivalrivalrivalrival22", TTL: time.Minute})
		require.NoError(s.t, err)
		require.ErrorIs(s.t, guard.Do(ctx, locks.Name("stock").Wait(time.Second), s.losing()), guard.ErrHeld)
	})
}

// The handler knows of the loss from the lock's context, and leaves the release to the background.
func TestALostLockCountsBeforeItIsReleased(t *testing.T) {
	underEach(t, func(ctx context.Context, s *service, locks *guard.Guard) {
		lock, err := guard.Acquire(ctx, locks.Name("stock"))
		require.NoError(s.t, err)
		require.ErrorIs(s.t, s.losing()(lock.Context()), guard.ErrLost)
		time.AfterFunc(time.Second, func() { _ = lock.Release() })
	})
}

// The hang-up has already ended the context of New, so the later loss cannot arrive through it.
func TestTheLossOfAnOuterLockCancelsAHandlerWhoseClientHasLeft(t *testing.T) {
	withService(t, 1, func(t *testing.T, s *service) {
		ctx, hangUp := context.WithCancel(t.Context())
		defer hangUp()
		once, _ := s.replica(func(_ http.ResponseWriter, r *http.Request) {
			hangUp()
			time.Sleep(time.Second)
			s.breakLock("ann")
			time.Sleep(10 * time.Minute)
			assert.Error(t, r.Context().Err(), "the handler goes on without its lock")
		})
		h := httpguard.New(s.locks(), httpguard.Header("User"))(once)
		h.ServeHTTP(httptest.NewRecorder(), payment().WithContext(ctx))
		answers(t, h, payment(), http.StatusInternalServerError)
	})
}

// net/http clears a read deadline at the end of the body. New has read the body before the handler
// sets one, so over HTTP/1.1 it would stay, and end the context of the whole connection.
func TestAReadDeadlineForTheBodyDoesNotCancelTheHandler(t *testing.T) {
	upload := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		assert.NoError(t, http.NewResponseController(w).SetReadDeadline(time.Now().Add(200*time.Millisecond)))
		_, err := io.ReadAll(r.Body)
		assert.NoError(t, err)
		select {
		case <-time.After(500 * time.Millisecond):
			w.WriteHeader(http.StatusCreated)
		case <-r.Context().Done():
		}
	})
	for name, h := range map[string]http.Handler{
		"without a lock": upload,
		"New":            httpguard.New(inMemory(t), httpguard.Query("user"))(upload),
	} {
		t.Run(name, func(t *testing.T) {
			server := live(t, h)
			for i := range 2 {
				response, err := server.Client().Post(server.URL+"?user=ann", "text/plain", strings.NewReader("10 EUR"))
				require.NoError(t, err)
				require.NoError(t, response.Body.Close())
				assert.Equal(t, http.StatusCreated, response.StatusCode, "request %d of the connection", i+1)
			}
		})
	}
}

// The manual puts Idempotent outside New, and FreeKeyIf "is not asked about an unknown outcome".
// The handler chooses no status here: the 500 is that of New.
func TestFreeKeyIfIsNotAskedAboutTheUnknownOutcomeOfAnInnerLock(t *testing.T) {
	withService(t, 1, func(t *testing.T, s *service) {
		locks, user := s.locks(), httpguard.Header("User")
		rolledBack := httpguard.FreeKeyIf(func(status int, _ http.Header) bool { return status == http.StatusInternalServerError })
		once, lock := httpguard.Idempotent(locks, user, time.Hour, rolledBack), httpguard.New(locks.Class("account"), user)
		h := once(lock(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			s.runs.Add(1)
			s.breakLock("account/ann")
			<-r.Context().Done()
		})))
		for range 2 {
			assert.Equal(t, "lost", problemIn(t, answers(t, h, payment(), http.StatusInternalServerError)).Code)
		}
	})
}

// breakLock ends the lease on name, as "holdfast unlock" does.
func (s *service) breakLock(name string) {
	holders, _, err := s.store.Inspect(context.Background(), name)
	require.NoError(s.t, err)
	require.Len(s.t, holders, 1)
	require.NoError(s.t, s.store.Break(context.Background(), name, holders[0].Token))
}

func (s *service) locks() *guard.Guard {
	g, err := guard.New(s.store)
	require.NoError(s.t, err)
	return g
}

func TestASilentHandlerThatOutlastsTheLockOfItsKeyHasSucceeded(t *testing.T) {
	withService(t, 1, func(t *testing.T, s *service) {
		h, _ := s.replica(func(http.ResponseWriter, *http.Request) { time.Sleep(time.Minute) }, guard.MaxHold(time.Second))
		answers(t, h, payment(), http.StatusOK)
		answers(t, h, payment(), http.StatusOK)
	})
}
