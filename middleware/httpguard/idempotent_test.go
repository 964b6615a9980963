package httpguard_test

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

func TestIdempotentRunsOnceForAHundredRequestsOnThreeReplicas(t *testing.T) {
	for name, option := range map[string]guard.Option{
		"Wait": guard.Wait(time.Minute), "NoWait": guard.NoWait(), "MaxWaiters": guard.MaxWaiters(1), "Keep": guard.Keep(time.Second),
		"ReleaseWithin": guard.ReleaseWithin(0), "TTL": guard.TTL(guard.MinTTL), "MaxHold": guard.MaxHold(time.Second), "Fair": guard.Fair(),
	} {
		t.Run(name, func(t *testing.T) {
			withService(t, 1, func(t *testing.T, s *service) {
				var replicas [3]http.Handler
				for i := range replicas {
					replicas[i], _ = s.replica(takes(5*time.Second), option)
				}
				for _, want := range []map[int]int{{200: 1, 409: 99}, {200: 100}} {
					statuses, got := make(chan int), map[int]int{}
					for i := range 100 {
						go func() { w, _ := serve(replicas[i%3], payment()); statuses <- w.Code }()
					}
					for range 100 {
						got[<-statuses]++
					}
					assert.Equal(t, want, got)
				}
			})
		})
	}
}

func TestIdempotentRunsOnceWheneverTheRepeatArrives(t *testing.T) {
	withService(t, 1, func(_ *testing.T, s *service) {
		var requests sync.WaitGroup
		for range 100 {
			h, _ := s.replica(ok)
			requests.Go(func() { serve(h, payment()) })
			time.Sleep(100 * time.Microsecond)
		}
		requests.Wait()
	})
}

func TestIdempotentRefusesAnotherRequestDuringAndAfterTheFirst(t *testing.T) {
	withService(t, 1, func(t *testing.T, s *service) {
		h, _ := s.replica(takes(time.Minute))
		go answers(t, h, payment(), 200)
		for _, same := range []int{409, 200} {
			time.Sleep(40 * time.Second)
			answers(t, h, payment(), same)
			for _, r := range []*http.Request{
				keyed("PUT", "/pay", "10 EUR"), keyed("POST", "/refund", "10 EUR"), keyed("POST", "/pay?to=b", "10 EUR"), keyed("POST", "/pay", "99 EUR"),
			} {
				assert.Equal(t, "key_reused", problemIn(t, answers(t, h, r, 422)).Code)
			}
			answers(t, http.StripPrefix("/v2", h), keyed("POST", "/v2/pay", "10 EUR"), 422)
		}
	})
}

func TestIdempotentComparesAFormThatWasAlreadyParsed(t *testing.T) {
	withService(t, 1, func(t *testing.T, s *service) {
		h, _ := s.replica(ok)
		for amount, want := range []int{200, 422} {
			r := keyed("POST", "/pay", fmt.Sprint("amount=", amount))
			r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
			require.NoError(t, r.ParseForm())
			answers(t, h, r, want)
		}
	})
}

func TestIdempotentKeys(t *testing.T) {
	withService(t, 4, func(t *testing.T, s *service) {
		h, _ := s.replica(ok)
		longest := strings.Repeat("/", 255)
		for _, key := range []string{"k", `"k"`, `a\b`, `"a\\b"`, longest, `"` + longest + `"`, `"` + strings.Repeat(`\"`, 255) + `"`} {
			answers(t, h, paymentWith("Idempotency-Key", key), 200)
		}
		for _, bad := range [][]string{nil, {""}, {`""`}, {`"k`}, {`"k\"`}, {`"\n"`}, {"a", "b"}, {"a, b"}, {`"a", "b"`}, {"\xff"}, {`"é"`}, {"a\tb"}, {longest + "x"}} {
			answers(t, h, paymentWith("Idempotency-Key", bad...), 400)
		}
	})
}

func TestIdempotentKeepsAResponseForOneCallerAndALimitedTime(t *testing.T) {
	withService(t, 3, func(t *testing.T, s *service) {
		h, _ := s.replica(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, s.runs.Load()) })
		assert.Equal(t, "1", answers(t, h, payment(), 200).Body.String())
		assert.Equal(t, "2", answers(t, h, paymentWith("User", "bob"), 200).Body.String())
		time.Sleep(time.Hour - time.Second)
		assert.Equal(t, "1", answers(t, h, payment(), 200).Body.String())
		time.Sleep(time.Second)
		assert.Equal(t, "3", answers(t, h, payment(), 200).Body.String())
	})
}

// Two tenants have hosts of their own, and each has a user with the same name.
func TestIdempotentTellsTenantsApartOnlyByTheCaller(t *testing.T) {
	user := httpguard.Header("User")
	for name, tc := range map[string]struct {
		caller httpguard.Key
		second string
	}{
		"the user alone":      {caller: user, second: "acme.example"},
		"the tenant and user": {caller: httpguard.Join(httpguard.Header("Tenant"), user), second: "globex.example"},
	} {
		t.Run(name, func(t *testing.T) {
			h := httpguard.Idempotent(inMemory(t), tc.caller, time.Hour)(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				w.Header().Set("Paid-At", r.Host)
			}))
			payAt := func(tenant string) string {
				r := paymentWith("Tenant", tenant)
				r.Host = tenant + ".example"
				return answers(t, h, r, 200).Header().Get("Paid-At")
			}
			assert.Equal(t, "acme.example", payAt("acme"))
			assert.Equal(t, tc.second, payAt("globex"))
		})
	}
}

func TestIdempotentPassesSafeMethodsThrough(t *testing.T) {
	withService(t, 4, func(t *testing.T, s *service) {
		h, _ := s.replica(ok)
		for _, method := range []string{"GET", "HEAD", "OPTIONS", "TRACE"} {
			answers(t, h, keyed(method, "/", ""), 200)
		}
	})
}

func TestIdempotentChecksItsSetUp(t *testing.T) {
	withService(t, 0, func(t *testing.T, _ *service) {
		g, user := inMemory(t), httpguard.Header("User")
		assert.Panics(t, func() { httpguard.Idempotent(g, nil, time.Hour) })
		assert.Panics(t, func() { httpguard.Idempotent(g, user, 0) })
		for _, nobody := range [][]string{nil, {""}} {
			answers(t, httpguard.Idempotent(g, key(nobody, nil), time.Hour)(unreached(t)), payment(), 400)
		}
		answers(t, httpguard.Idempotent(g, key(nil, httpguard.ErrSkip), time.Hour)(takes(0)), paymentWith("Idempotency-Key"), 200)
		answers(t, httpguard.Idempotent(g, user, time.Hour, httpguard.ReadAhead(5))(unreached(t)), payment(), 413)
		for code, unfit := range map[string]*guard.Guard{"invalid": g.With(guard.Shared()), "unsupported": newLocks(t).Guard} {
			assert.Equal(t, code, problemIn(t, answers(t, httpguard.Idempotent(unfit, user, time.Hour)(unreached(t)), payment(), 500)).Code)
		}
	})
}

func TestIdempotentSizeLimits(t *testing.T) {
	for size, repeat := range map[int]int{0: 200, 47 << 10: 200, 48 << 10: 410, 64<<10 + 1: 410, 1 << 20: 410} {
		withService(t, 1, func(t *testing.T, s *service) {
			h, _ := s.replica(func(w http.ResponseWriter, r *http.Request) { io.Copy(w, r.Body) })
			answers(t, h, keyed("POST", "/", strings.Repeat("x", 1<<20+1)), 413)
			body := strings.Repeat("\xff", size)
			assert.Equal(t, size, answers(t, h, keyed("POST", "/", body), 200).Body.Len())
			assert.Empty(t, answers(t, h, keyed("POST", "/", body), repeat).Header().Get("Retry-After"))
		})
	}
}

func TestIdempotentReplaysFailuresUnlessTheyInviteARetry(t *testing.T) {
	for _, tc := range []struct {
		status int
		after  string
		runs   int
	}{{204, "", 1}, {202, "1", 1}, {402, "", 1}, {409, "", 1}, {500, "1", 1}, {503, "", 1}, {409, "1", 2}, {429, "1", 2}, {503, "1", 2}} {
		withService(t, tc.runs, func(t *testing.T, s *service) {
			h, _ := s.replica(func(w http.ResponseWriter, _ *http.Request) {
				w.Header().Set("Retry-After", tc.after)
				w.WriteHeader(tc.status)
			})
			answers(t, h, payment(), tc.status)
			answers(t, h, payment(), tc.status)
		})
	}
}

func TestIdempotentReplaysExactlyWhatTheHandlerSent(t *testing.T) {
	for name, start := range protocols {
		t.Run(name, func(t *testing.T) {
			const binary = "\x1f\x8b\x00\xff"
			h := httpguard.Idempotent(inMemory(t), httpguard.Header("User"), time.Hour)(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				control := http.NewResponseController(w)
				_, _, err := control.Hijack()
				assert.ErrorIs(t, err, http.ErrNotSupported)
				assert.NoError(t, control.SetWriteDeadline(time.Time{}))
				w.WriteHeader(http.StatusEarlyHints)
				w.Header()["Latin"] = []string{"caf\xe9", "two"}
				w.Header()["set-cookie"] = []string{"a=1"}
				w.Header().Set("Set-Cookie", "b=2")
				w.Header().Add("Extended", "inner")
				w.Header().Del("Removed")
				w.WriteHeader(http.StatusCreated)
				io.WriteString(w, binary)
				assert.NoError(t, control.Flush())
				w.Header().Set(http.TrailerPrefix+"Checksum", "7")
			}))
			var requests atomic.Int32
			server := start(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				id := fmt.Sprint(requests.Add(1))
				for _, name := range []string{"Request-Id", "Extended", "Removed"} {
					w.Header().Set(name, id)
				}
				h.ServeHTTP(w, r)
			}))
			for _, want := range []struct {
				id, replayed string
				cookies      int
			}{{"1", "", 2}, {"2", "true", 0}} {
				r := keyed("POST", server.URL, "10 EUR")
				r.RequestURI = ""
				got, err := server.Client().Do(r)
				require.NoError(t, err)
				body, err := io.ReadAll(got.Body)
				got.Body.Close()
				require.NoError(t, err)
				assert.Equal(t, http.StatusCreated, got.StatusCode)
				assert.Equal(t, binary, string(body))
				assert.Equal(t, []string{"caf\xe9", "two"}, got.Header["Latin"])
				assert.Equal(t, []string{want.id}, got.Header["Request-Id"])
				assert.Equal(t, []string{want.id, "inner"}, got.Header["Extended"])
				assert.NotContains(t, got.Header, "Removed")
				assert.Equal(t, want.replayed, got.Header.Get("Idempotent-Replayed"))
				assert.Len(t, got.Cookies(), want.cookies)
				assert.Equal(t, "7", got.Trailer.Get("Checksum"))
			}
		})
	}
}

// If the name or the record changed, a request would run again during an upgrade.
func TestIdempotentReadsItsStoredFormat(t *testing.T) {
	withService(t, 0, func(t *testing.T, s *service) {
		g, err := guard.New(s.store)
		require.NoError(t, err)
		name := g.Name("idempotency", fmt.Sprintf("%x", sha256.Sum256([]byte("3:ann1:k"))))
		stored := fmt.Sprintf(`{"state":"done","request":"%x","claim":"c","response":{"status":201,"header":[{"name":"QQ==","values":["Yg=="]}],"body":"b2s="}}`,
			sha256.Sum256([]byte("4:POST4:/pay0:6:10 EUR")))
		require.NoError(t, guard.Do(t.Context(), name, func(ctx context.Context) error { return guard.Save(ctx, name, time.Hour, json.RawMessage(stored)) }))
		h, _ := s.replica(ok)
		w := answers(t, h, payment(), 201)
		assert.Equal(t, "b", w.Header().Get("A"))
		assert.Equal(t, "ok", w.Body.String())
	})
}
