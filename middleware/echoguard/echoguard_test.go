package echoguard_test

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"mime/multipart"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	echo4 "github.com/labstack/echo/v4"
	echo5 "github.com/labstack/echo/v5"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/redisstore"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
	"github.com/holdfast-go/holdfast/middleware/echoguard"
	"github.com/holdfast-go/holdfast/middleware/echoguard/echo4guard"
	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

// nameOfLock answers with the name of the lock that it runs under.
func nameOfLock(c echoContext) error {
	grant, err := fence.Require(c.Request().Context())
	if err != nil {
		return err
	}
	return c.String(http.StatusOK, grant.Name)
}

func get(h http.Handler, path string) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	h.ServeHTTP(w, httptest.NewRequest(http.MethodGet, path, http.NoBody))
	return w
}

func TestKeysReadTheParametersOfTheRoute(t *testing.T) {
	onBoth(t, func(t *testing.T, v version) {
		locks := newLocks(t)
		locked := func(path string, key httpguard.Key) http.Handler {
			return v.build(app{path: path, onRoute: []layer{lockLayer(locks, key)}, handler: nameOfLock})
		}
		orders, files := locked("/orders/:id/pay", httpguard.Int("id")), locked("/files/*", httpguard.PathValue("*"))

		assert.Equal(t, "42", get(orders, "/orders/042/pay").Body.String())
		assert.Equal(t, locks.Name("a/b").String(), get(files, "/files/a/b").Body.String())
		assert.Equal(t, locks.Name("a/b").String(), get(files, "/files/%61/b").Body.String())
		assert.Equal(t, http.StatusBadRequest, get(orders, "/orders/x/pay").Code)
		assert.Equal(t, http.StatusBadRequest, get(orders, "/orders//pay").Code, "an empty parameter is the client's mistake")
		assert.Equal(t, http.StatusBadRequest, get(files, "/files/").Code)
		assert.Equal(t, http.StatusInternalServerError, get(locked("/carts/:cart", httpguard.Int("car")), "/carts/7").Code,
			"a wrong name is the program's")
	})
}

func signedInUser(c echoContext) ([]string, error) {
	name, _ := c.Get("user").(string)
	return []string{name}, nil
}

func TestAKeyReadsWhatTheAuthenticationHasLeft(t *testing.T) {
	signIn := custom(func(c echoContext, next func() error) error { c.Set("user", c.QueryParam("user")); return next() })
	onBoth(t, func(t *testing.T, v version) {
		locks := newLocks(t)
		lock := lockLayer(locks, httpguard.Join(v.key(signedInUser), httpguard.Int("id")))
		router := v.build(app{use: append(chain(locks, "track"), signIn), onRoute: []layer{lock}, handler: nameOfLock})

		assert.Equal(t, "ann/7", get(router, "/orders/7?user=ann").Body.String())
		assert.Equal(t, "bob/7", get(router, "/orders/7?user=bob").Body.String())
		assert.Equal(t, http.StatusBadRequest, get(router, "/orders/7").Code)
	})
}

func TestAContextOfTheProgramsOwnTypeReachesTheKeyAndTheHandler(t *testing.T) {
	type session struct {
		echo4.Context
		roles []string // With this field the type cannot be compared.
	}
	locks, router := newLocks(t), echo4.New()
	router.Use(func(next echo4.HandlerFunc) echo4.HandlerFunc {
		return func(c echo4.Context) error { return next(session{c, []string{"admin"}}) }
	}, echo4guard.Track(locks))
	role := echo4guard.Key(func(c echo4.Context) ([]string, error) { return c.(session).roles, nil })
	router.GET("/", func(c echo4.Context) error { return nameOfLock(context4{c.(session)}) }, echo4guard.New(locks, role))
	assert.Equal(t, "admin", get(router, "/").Body.String())
}

func TestAHandlerOfEcho5FindsAResponseWhereItWouldWithoutHoldfast(t *testing.T) {
	router := versions["echo 5"].route(newLocks(t), "track idempotent lock", func(c echoContext) error {
		assert.IsType(t, new(echo5.Response), c.writer())
		return c.NoContent(http.StatusNoContent)
	})
	assert.Equal(t, http.StatusNoContent, post(t.Context(), router).Code)
}

func TestAWrapperWithoutUnwrapIsNoObstacle(t *testing.T) {
	hide := custom(func(c echoContext, next func() error) error {
		defer c.wrap(func(w http.ResponseWriter) http.ResponseWriter { return struct{ http.ResponseWriter }{w} })()
		return next()
	})
	onBoth(t, func(t *testing.T, v version) {
		for way, want := range map[string]int{"JSONPretty": 201, "an HTTPError": 422} {
			router := v.build(app{use: []layer{hide}, onRoute: chain(newLocks(t), "track idempotent lock"), handler: ways[way]})
			assert.Equal(t, want, post(t.Context(), router).Code)
		}
	})
}

func TestMistakesAreFoundEarly(t *testing.T) {
	locks := newLocks(t)
	assert.Panics(t, func() { echoguard.Key(nil) })
	assert.Panics(t, func() { echo4guard.Key(nil) })
	assert.Panics(t, func() { echoguard.New(locks, nil) })
	assert.Panics(t, func() { echoguard.Idempotent(locks, user, 0) })
	assert.Panics(t, func() { echoguard.Track(nil) })

	keyOfEcho4 := versions["echo 4"].key(func(echoContext) ([]string, error) { return []string{"ann"}, nil })
	_, err := keyOfEcho4(order42(t.Context(), ""))
	assert.ErrorIs(t, err, guard.ErrInvalid)
	mixed := app{onRoute: []layer{lockLayer(locks, keyOfEcho4)}, handler: nameOfLock}
	assert.Contains(t, post(t.Context(), mixed.on5()).Body.String(), `"code":"invalid"`)
}

func TestAMistakeIsLoggedOnceForItsRoute(t *testing.T) {
	onBoth(t, func(t *testing.T, v version) {
		var log strings.Builder
		defer slog.SetDefault(slog.Default())
		slog.SetDefault(slog.New(slog.NewTextHandler(&log, nil)))
		router := v.build(app{use: []layer{lockLayer(newLocks(t), httpguard.Int("number"))}, handler: nameOfLock})
		for range 3 {
			assert.Equal(t, http.StatusInternalServerError, post(t.Context(), router).Code)
		}
		assert.Equal(t, 1, strings.Count(log.String(), "cannot be locked"), log.String())
		assert.Contains(t, log.String(), "/orders/:id")
	})
}

func TestARefusalIsAnsweredAndLoggedWithoutTheHandler(t *testing.T) {
	onBoth(t, func(t *testing.T, v version) {
		synctest.Test(t, func(t *testing.T) {
			locks, start := newLocks(t), time.Now()
			rival, err := guard.Acquire(t.Context(), locks.Name("ann"))
			require.NoError(t, err)
			defer rival.Release()
			var logged logLine
			w := post(t.Context(), v.build(app{
				use:     append([]layer{loggerLayer(true, func(line logLine) { logged = line })}, chain(locks, manualOrder)...),
				onRoute: []layer{lockLayer(locks, user, httpguard.MaxWait(time.Second))},
				handler: func(echoContext) error { assert.Fail(t, "the handler ran"); return nil },
			}))
			assert.Equal(t, http.StatusConflict, w.Code)
			assert.Contains(t, w.Body.String(), `"code":"contended"`)
			assert.Equal(t, http.StatusConflict, logged.Status)
			assert.Equal(t, time.Second, time.Since(start))
		})
	})
}

func TestAShutdownWaitsForATrackedRequestAndNamesItsRoute(t *testing.T) {
	onBoth(t, func(t *testing.T, v version) {
		synctest.Test(t, func(t *testing.T) {
			locks := newLocks(t)
			router := v.build(app{use: chain(locks, manualOrder), handler: untilCancelled})
			go post(t.Context(), router)
			synctest.Wait()
			drain, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			assert.ErrorContains(t, locks.Shutdown(drain), "POST /orders/:id")
			assert.Equal(t, http.StatusServiceUnavailable, post(t.Context(), router).Code)
		})
	})
}

func TestTheMiddlewaresOutsideGetAContextWithoutTheLock(t *testing.T) {
	onBoth(t, func(t *testing.T, v version) {
		for _, order := range []string{"lock", "idempotent", "track idempotent lock"} {
			var inHook error
			outside := custom(func(c echoContext, next func() error) error {
				c.response().before(func() { inHook = c.Request().Context().Err() })
				err := next()
				after := c.Request().Context()
				assert.NoError(t, after.Err(), order)
				_, fenced := fence.Require(after)
				assert.ErrorIs(t, fenced, fence.ErrMissing, order)
				return err
			})
			post(t.Context(), v.build(app{use: []layer{outside}, onRoute: chain(newLocks(t), order), handler: ways["a changed request"]}))
			assert.NoError(t, inHook, order)
		}
	})
}

func TestAHookOutsideGetsALiveContextAfterATimeoutInside(t *testing.T) {
	onBoth(t, func(t *testing.T, v version) {
		for _, order := range []string{"lock timeout", "track idempotent timeout lock", "track idempotent lock timeout"} {
			inHook := errDeclined
			session := custom(func(c echoContext, next func() error) error {
				c.response().before(func() { inHook = c.Request().Context().Err() })
				return next()
			})
			post(t.Context(), v.build(app{use: []layer{session}, onRoute: chain(newLocks(t), order), handler: ways["JSON"]}))
			assert.NoError(t, inHook, order)
		}
	})
}

func TestEachHookRunsOnceForEachResponse(t *testing.T) {
	onBoth(t, func(t *testing.T, v version) {
		for _, order := range []string{"lock", "track idempotent lock", "stamp track stamp-for-good", "track wrapped"} {
			for _, way := range []string{"Blob", "an error"} {
				runs := map[string]int{}
				hooks := func(name string) layer {
					return custom(func(c echoContext, next func() error) error {
						c.response().before(func() { runs["before "+name]++ })
						c.response().after(func() { runs["after "+name]++ })
						return next()
					})
				}
				router := v.build(app{
					use: []layer{hooks("outside")}, onRoute: append(chain(newLocks(t), order), hooks("inside")), handler: ways[way],
				})
				post(t.Context(), router)
				assert.Equal(t, map[string]int{"before outside": 1, "after outside": 1, "before inside": 1, "after inside": 1}, runs,
					"%s under %s", way, order)
			}
		}
	})
}

func TestAHookOfTheHandlerCanChangeTheStatusOfAnError(t *testing.T) {
	onBoth(t, func(t *testing.T, v version) {
		router := v.route(newLocks(t), "track lock", func(c echoContext) error {
			r := c.response()
			r.before(func() { *r.status = http.StatusBadGateway })
			return errDeclined
		})
		assert.Equal(t, http.StatusBadGateway, post(t.Context(), router).Code)
	})
}

func TestAHookOutsideRunsForAReplayAndIsNotStored(t *testing.T) {
	timing := custom(func(c echoContext, next func() error) error {
		c.response().before(func() { c.writer().Header().Add("Server-Timing", "total") })
		return next()
	})
	onBoth(t, func(t *testing.T, v version) {
		router := v.build(app{use: []layer{timing}, onRoute: chain(newLocks(t), "idempotent"), handler: ways["JSON"]})
		for range 2 {
			assert.Equal(t, []string{"total"}, post(t.Context(), router).Header()["Server-Timing"])
		}
	})
}

func TestAResponseThatWasWrittenPastIdempotentIsNotReplayedAsSilence(t *testing.T) {
	onBoth(t, func(t *testing.T, v version) {
		var outside http.ResponseWriter
		keep := custom(func(c echoContext, next func() error) error { outside = c.writer(); return next() })
		router := v.build(app{use: []layer{keep}, onRoute: chain(newLocks(t), "idempotent"), handler: func(echoContext) error {
			http.Error(outside, "no", http.StatusForbidden)
			return errDeclined
		}})
		assert.Equal(t, "no\n", post(t.Context(), router).Body.String())
		assert.Equal(t, http.StatusInternalServerError, post(t.Context(), router).Code)
	})
}

func TestTheAnswerToASubRequestDoesNotCloseTheResponse(t *testing.T) {
	onBoth(t, func(t *testing.T, v version) {
		locks := newLocks(t)
		part := v.route(locks, "idempotent", ways["an error"])
		router := v.route(locks, "track", func(c echoContext) error {
			post(c.Request().Context(), part)
			return c.httpError(http.StatusBadGateway)
		})
		assert.Equal(t, http.StatusBadGateway, post(t.Context(), router).Code)
	})
}

func TestTheServerFindsTheUploadedFilesThatItHasToRemove(t *testing.T) {
	onBoth(t, func(t *testing.T, v version) {
		var body bytes.Buffer
		form := multipart.NewWriter(&body)
		file, err := form.CreateFormFile("receipt", "receipt.txt")
		require.NoError(t, err)
		io.WriteString(file, "paid")
		require.NoError(t, form.Close())
		r := order42(t.Context(), "")
		r.Body = io.NopCloser(&body)
		r.Header.Set("Content-Type", form.FormDataContentType())

		v.route(newLocks(t), "track idempotent lock", ways["FormValue"]).ServeHTTP(httptest.NewRecorder(), r)
		require.NotNil(t, r.MultipartForm)
		assert.Len(t, r.MultipartForm.File, 1)
	})
}

func TestAFormThatAKeyHasParsedStillIdentifiesTheRequest(t *testing.T) {
	onBoth(t, func(t *testing.T, v version) {
		caller := v.key(func(c echoContext) ([]string, error) { return []string{c.FormValue("user")}, nil })
		router := v.build(app{onRoute: []layer{idempotentLayer(newLocks(t), caller)}, handler: ways["FormValue"]})
		pay := func(form string) *httptest.ResponseRecorder {
			w, r := httptest.NewRecorder(), order42(t.Context(), "")
			r.Body = io.NopCloser(strings.NewReader(form))
			r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
			router.ServeHTTP(w, r)
			return w
		}
		assert.Equal(t, "100", pay("user=ann&cents=100").Body.String())
		assert.Equal(t, http.StatusUnprocessableEntity, pay("user=ann&cents=999").Code)
	})
}

// A service that moves from echo 4 to echo 5 runs both during its deploy.
func TestAHundredRepeatsOverReplicasOfBothVersionsOnRedisGetOneAnswer(t *testing.T) {
	server := redistest.Start(t)
	var runs atomic.Int32
	var replicas []http.Handler
	for _, v := range versions {
		store, err := redisstore.New(server.Client(t))
		require.NoError(t, err)
		locks, err := guard.New(store)
		require.NoError(t, err)
		replicas = append(replicas, v.build(app{
			onRoute: chain(locks, "track idempotent lock"), onError: answerAlways,
			handler: func(echoContext) error { runs.Add(1); return errDeclined },
		}))
	}
	var clients sync.WaitGroup
	for i := range 100 {
		clients.Go(func() {
			assert.Eventually(t, func() bool {
				w := post(t.Context(), replicas[i%len(replicas)])
				if w.Header().Get("Retry-After") != "" {
					return false
				}
				assert.Equal(t, http.StatusPaymentRequired, w.Code)
				assert.JSONEq(t, declinedOnce, w.Body.String())
				return true
			}, time.Minute, 50*time.Millisecond)
		})
	}
	clients.Wait()
	assert.EqualValues(t, 1, runs.Load())
}
