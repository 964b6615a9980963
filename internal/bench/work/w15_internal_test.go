package work

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/otel/sdk/trace/tracetest"

	"github.com/holdfast-go/holdfast/internal/bench/contest"
	"github.com/holdfast-go/holdfast/internal/bench/server"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

func siteOnRedis(t *testing.T, c contest.Contestant, route string) *site {
	t.Helper()
	redis, err := server.Start(redistest.Binary(t))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(redis.Close)
	s, err := openSite(c, contest.Env{Addrs: []string{redis.Addr()}, TTL: time.Minute}, route)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.close)
	return s
}

func contestant(t *testing.T, name string) contest.Contestant {
	t.Helper()
	c, found := contest.Find(name)
	if !found {
		t.Fatalf("no contestant %q", name)
	}
	return c
}

// A middleware without a span, or a name that is used again, would make a contestant look cheaper than it is.
func TestEachRequestHasANewNameAndASampledSpanOfItsMiddleware(t *testing.T) {
	for _, tc := range []struct{ contestant, route, span string }{
		{"redislock", LockedRoute, "lock order"},
		{"holdfast", LockedRoute, "lock order"},
		{"setnx", IdempotentRoute, "idempotency"},
		{"holdfast", IdempotentRoute, "lock payment"},
	} {
		t.Run(tc.contestant+" on "+tc.route, func(t *testing.T) {
			const requests = 3
			s, recorder := siteOnRedis(t, contestant(t, tc.contestant), tc.route), tracetest.NewSpanRecorder()
			s.tracers.RegisterSpanProcessor(recorder)
			for range requests {
				if _, err := s.load(1, 0); err != nil {
					t.Fatal(err)
				}
			}
			s.close() // It waits for the handlers and for the releases that follow them, which end the spans.

			var names []string
			for _, span := range recorder.Ended() {
				if span.Name() != tc.span || !span.Parent().IsSampled() {
					continue
				}
				for _, a := range span.Attributes() {
					if key := string(a.Key); key == "key" || strings.HasSuffix(key, "lock.name") {
						names = append(names, a.Value.AsString())
					}
				}
			}
			slices.Sort(names)
			if different := len(slices.Compact(slices.Clone(names))); len(names) != requests || different != requests {
				t.Errorf("the spans have the names %q, want %d different ones", names, requests)
			}
		})
	}
}

// If the option did not reach the route, its cost would be measured as nothing.
func TestOnlyTheRouteThatOptsOutEndsWithItsClient(t *testing.T) {
	for name, want := range map[string]error{"holdfast": nil, "holdfast-cancel": context.Canceled} {
		ctx, hangUp := context.WithCancel(t.Context())
		got := errors.New("the handler did not run")
		handler := http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			hangUp()
			got = r.Context().Err()
		})
		route := contest.LockRoute(siteOnRedis(t, contestant(t, name), LockedRoute).Session, contest.Env{}, handler)
		request := httptest.NewRequestWithContext(ctx, http.MethodPost, "/", nil)
		request.SetPathValue(contest.OrderWildcard, "1")
		route.ServeHTTP(httptest.NewRecorder(), request)
		if !errors.Is(got, want) {
			t.Errorf("%s: the handler's context has the error %v, want %v", name, got, want)
		}
	}
}

// refuser grants the locks of the warm-up, and none to a request.
type refuser struct{ nameRecorder }

func (r *refuser) Acquire(ctx context.Context, name string) (contest.Lease, error) {
	if strings.Contains(name, "order") {
		return nil, contest.ErrLost
	}
	return r.nameRecorder.Acquire(ctx, name)
}

func (*refuser) Close() error { return nil }

func TestARefusedRequestFailsTheMeasurement(t *testing.T) {
	c := contest.Contestant{Open: func(context.Context, contest.Env) (contest.Session, error) { return &refuser{}, nil }}
	_, err := siteOnRedis(t, c, LockedRoute).load(2, 0)
	if err == nil || !strings.Contains(err.Error(), "409") {
		t.Errorf("got %v, want an error that names the status 409", err)
	}
}

func TestARouteThatFailsWhileItsRoundTripsAreCountedLeavesTheOthersMeasured(t *testing.T) {
	redis, err := server.Start(redistest.Binary(t))
	if err != nil {
		t.Fatal(err)
	}
	defer redis.Close()
	r := &Run{Servers: []*server.Server{redis}, TTL: time.Minute, Log: t.Logf}
	failing := contest.Contestant{
		Name: "failing",
		Open: func(context.Context, contest.Env) (contest.Session, error) { return &refuser{}, nil },
	}
	contestants := []contest.Contestant{failing, contestant(t, "redislock")}

	if err := r.w15(contestants, Shape{Route: LockedRoute, Goroutines: 1, RTT: ms}, Load{Reps: 1, Dur: ms}); err != nil {
		t.Fatal(err)
	}

	blamed := slices.ContainsFunc(r.Results, func(result Result) bool {
		return result.Contestant == failing.Name && strings.HasPrefix(result.Note, "counting round trips")
	})
	measured := slices.ContainsFunc(r.Results, func(result Result) bool {
		return result.Contestant == "redislock" && result.Metrics["round trips"] == 2
	})
	if !blamed || !measured {
		t.Errorf("got %v, want the failure of one contestant and two round trips of the other", r.Results)
	}
}

// The comparison is fair only if the peer does the job too.
func TestBothIdempotentRoutesRunAHandlerOnceAndRefuseAnotherBody(t *testing.T) {
	for name, reused := range map[string]int{"setnx": http.StatusConflict, "holdfast": http.StatusUnprocessableEntity} {
		once, ok := siteOnRedis(t, contestant(t, name), IdempotentRoute).Session.(contest.Deduplicator)
		if !ok {
			t.Fatalf("%s is no Deduplicator", name)
		}
		runs := 0
		route := once.Deduplicate(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			runs++
			w.WriteHeader(http.StatusCreated)
			fmt.Fprint(w, "run ", runs)
		}))
		send := func(body string) *httptest.ResponseRecorder {
			w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/", strings.NewReader(body))
			r.Header.Set(contest.CallerHeader, "user-42")
			r.Header.Set(contest.KeyHeader, "k")
			route.ServeHTTP(w, r)
			return w
		}
		for range 2 {
			if w := send("100"); w.Code != http.StatusCreated || w.Body.String() != "run 1" {
				t.Errorf("%s: got %d %q, want the first response", name, w.Code, w.Body)
			}
		}
		if w := send("200"); w.Code != reused || runs != 1 {
			t.Errorf("%s: another body got %d after %d runs, want %d after 1", name, w.Code, runs, reused)
		}
	}
}
