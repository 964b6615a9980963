package httpguard_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

// inTurn returns a tracked handler that holds each of the names for a minute.
func inTurn(g *guard.Guard, names ...string) http.Handler {
	return httpguard.Track(g)(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		for _, name := range names {
			if err := guard.Do(r.Context(), g.Name(name), func(context.Context) error { time.Sleep(time.Minute); return nil }); err != nil {
				httpguard.Error(w, r, err)
				return
			}
		}
	}))
}

func TestATrackedRequestFinishesDuringShutdownAndALaterOneIsRefused(t *testing.T) {
	withService(t, 0, func(t *testing.T, _ *service) {
		g := inMemory(t)
		shutDownSoon(g, time.Hour)
		answers(t, inTurn(g, "a", "b"), payment(), 200)
		assert.Equal(t, "closed", problemIn(t, answers(t, inTurn(g), payment(), 503)).Code)
	})
}

func TestATrackedRequestIsNotProcessedOnlyBeforeItsFirstLock(t *testing.T) {
	withService(t, 0, func(t *testing.T, _ *service) {
		g := inMemory(t, guard.NoWait())
		lock, err := guard.Acquire(t.Context(), g.Name("ann"))
		require.NoError(t, err)
		defer lock.Release()
		answers(t, inTurn(g, "ann", "free"), payment(), 409)
		answers(t, inTurn(g, "free", "ann"), payment(), 500)
		for second, want := range map[string]int{"ann": 409, "free": 500} {
			answers(t, httpguard.Track(g)(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				httpguard.Error(w, r, guard.All(r.Context(), []guard.Name{g.Name("a"), g.Name(second)}, func(context.Context) error { return guard.ErrHeld }))
			})), payment(), want)
		}
		once, locked := httpguard.Idempotent(g, httpguard.Header("User"), time.Hour), httpguard.New(g, httpguard.Header("User"))
		answers(t, httpguard.Track(g)(once(locked(scripted("201")))), payment(), 409)
	})
}

func TestFillingACacheIsNoProgressUnlessThatTakesALock(t *testing.T) {
	for locksInside, want := range map[bool]int{false: 409, true: 500} {
		withService(t, 0, func(t *testing.T, _ *service) {
			g, idle := inMemory(t, guard.NoWait()), func(context.Context) error { return nil }
			lock, err := guard.Acquire(t.Context(), g.Name("taken"))
			require.NoError(t, err)
			defer lock.Release()
			route := httpguard.Track(g)(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				_, err := guard.Remember(r.Context(), g.Name("keys"), time.Minute, func(ctx context.Context) (int, error) {
					if locksInside {
						return 1, guard.Do(ctx, g.Name("free"), idle)
					}
					return 1, nil
				})
				assert.NoError(t, err)
				httpguard.Error(w, r, guard.Do(r.Context(), g.Name("taken"), idle))
			}))
			answers(t, route, payment(), want)
			answers(t, route, payment(), 409)
		})
	}
}

func TestTrackAnswersOnlyForAHandlerThatTheGuardHasCutShort(t *testing.T) {
	withService(t, 0, func(t *testing.T, _ *service) {
		cancelled := func(script string) http.Handler {
			g := inMemory(t)
			shutDownSoon(g, time.Second)
			return httpguard.Track(g)(scripted(script))
		}
		assert.Equal(t, "lost", problemIn(t, answers(t, cancelled("outlive"), payment(), 500)).Code)
		answers(t, cancelled("outlive 201"), payment(), 201)
		answers(t, cancelled("outlive 200"), payment(), 500)
		assert.Equal(t, "half", answers(t, cancelled("outlive 200 write"), payment(), 200).Body.String())
		answers(t, cancelled("outlive write"), payment(), 500)
		answers(t, cancelled("204 outlive"), payment(), 204)
		answers(t, cancelled("declare write write outlive"), payment(), 200)
		for _, script := range []string{"200 write outlive", "201 write outlive", "206 outlive"} {
			assert.PanicsWithValue(t, http.ErrAbortHandler, func() { cancelled(script).ServeHTTP(httptest.NewRecorder(), payment()) }, script)
		}

		ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		assert.Empty(t, answers(t, cancelled("outlive"), payment().WithContext(ctx), 200).Body.String(), "a timeout outside answers")
	})
}

func TestARequestThatShutdownCancelsAfterItsFirstStepIsLost(t *testing.T) {
	for name, route := range map[string]func(*guard.Guard) http.Handler{
		"while it waits": func(g *guard.Guard) http.Handler { return inTurn(g, "a", "taken") },
		"behind TimeoutHandler": func(g *guard.Guard) http.Handler {
			return httpguard.Track(g)(http.TimeoutHandler(inTurn(g, "a", "b"), time.Hour, ""))
		},
	} {
		withService(t, 0, func(t *testing.T, _ *service) {
			g := inMemory(t)
			lock, err := guard.Acquire(t.Context(), g.Name("taken"))
			require.NoError(t, err)
			defer lock.Release()
			shutDownSoon(g, 90*time.Second)
			assert.Equal(t, "lost", problemIn(t, answers(t, route(g), payment(), 500)).Code, name)
		})
	}
}

func TestTrackKeepsTheAnswerOfAHandlerThatOutlivesTheLockOfItsKey(t *testing.T) {
	withService(t, 0, func(t *testing.T, s *service) {
		once, g, k := s.stoppable(func(http.ResponseWriter, *http.Request) { time.Sleep(time.Minute) })
		time.AfterFunc(time.Second, func() { k.cut.Store(true) })
		time.AfterFunc(50*time.Second, func() {
			k.cut.Store(false)
			_ = g.Close(t.Context()) // The lock cannot be taken again.
		})
		answers(t, httpguard.Track(g)(once), payment(), 200)
	})
}

func TestAFinishedSubRequestDoesNotCompleteATrackedBatch(t *testing.T) {
	withService(t, 0, func(t *testing.T, _ *service) {
		g := inMemory(t)
		item := httpguard.New(g, httpguard.Header("User"))(scripted("outlive 200"))
		batch := httpguard.Track(g)(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			scripted("write")(w, r)
			answers(t, item, r, 200)
		}))
		shutDownSoon(g, time.Second)
		assert.PanicsWithValue(t, http.ErrAbortHandler, func() { batch.ServeHTTP(httptest.NewRecorder(), payment()) })
	})
}

func TestTrackHandsBackThePatternOfTheRouter(t *testing.T) {
	mux, r := http.NewServeMux(), payment()
	mux.Handle("POST /pay", scripted("201"))
	answers(t, httpguard.Track(inMemory(t))(mux), r, 201)
	assert.Equal(t, "POST /pay", r.Pattern)
	assert.Panics(t, func() { httpguard.Track(nil) })
}

func BenchmarkTrack(b *testing.B) {
	g, err := guard.New(memstore.New())
	require.NoError(b, err)
	bare := http.HandlerFunc(ok)
	for name, h := range map[string]http.Handler{"bare": bare, "tracked": httpguard.Track(g)(bare)} {
		b.Run(name, func(b *testing.B) {
			r := payment()
			b.ReportAllocs()
			for b.Loop() {
				h.ServeHTTP(httptest.NewRecorder(), r)
			}
		})
	}
}
