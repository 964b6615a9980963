package httpguard_test

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/httpadapter"
	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

const (
	receipt  = "<html>paid</html>"
	htmlType = "text/html; charset=utf-8"
)

func writeReceipt(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, receipt) }

// sentHeader returns the header that a client of w would get.
func sentHeader(t *testing.T, w *httptest.ResponseRecorder) http.Header {
	t.Helper()
	response := w.Result()
	require.NoError(t, response.Body.Close())
	return response.Header
}

func TestARecorderGetsTheSameHeaderAsWithoutTheMiddlewares(t *testing.T) {
	for name, tc := range map[string]struct {
		handler  http.HandlerFunc
		wantType string
		tooLarge bool // It cannot be replayed.
	}{
		"a body":            {handler: writeReceipt, wantType: htmlType},
		"a known length":    {handler: with("Content-Length", "17", 0, receipt), wantType: htmlType},
		"a flushed body":    {handler: with("A", "b", 0, receipt+"\n", "more"), wantType: htmlType},
		"a large body":      {handler: with("A", "b", 0, receipt+firstHalf), wantType: htmlType, tooLarge: true},
		"a large last part": {handler: with("A", "b", 0, receipt, firstHalf), wantType: htmlType, tooLarge: true},
		"a type":            {handler: with("Content-Type", "text/csv", 0, receipt), wantType: "text/csv"},
		"an explicit 200":   {handler: with("A", "b", 200, receipt)},
		"another status":    {handler: with("A", "b", 201, receipt)},
		"a flush first":     {handler: scripted("flush write")},
		"silence":           {handler: scripted("")},
		"headers too late": {wantType: htmlType, handler: func(w http.ResponseWriter, r *http.Request) {
			writeReceipt(w, r)
			w.Header().Set("Content-Type", "text/csv")
			w.Header().Set("Late", "yes")
		}},
	} {
		for _, order := range []string{"lock", "idempotent", "track idempotent lock", "track wrappers outer-lock wrappers idempotent"} {
			t.Run(name+"/"+order, func(t *testing.T) {
				send := func(h http.Handler) http.Header {
					w, panicked := serve(h, payment())
					require.Nil(t, panicked)
					return sentHeader(t, w)
				}
				want, guarded := send(tc.handler), stacked(inMemory(t), order, tc.handler)
				require.Equal(t, tc.wantType, want.Get("Content-Type"), "without the middlewares")
				assert.Equal(t, want, send(guarded))
				if strings.Contains(order, "idempotent") && !tc.tooLarge {
					want.Set("Idempotent-Replayed", "true")
					assert.Equal(t, want, send(guarded), "the replay")
				}
			})
		}
	}
}

// statusLog records each call of WriteHeader.
type statusLog struct {
	http.ResponseWriter
	calls []int
}

func (w *statusLog) WriteHeader(status int) { w.calls = append(w.calls, status) }

type adapterWriter struct {
	*statusLog
	notes httpadapter.Notes
}

func (w *adapterWriter) AdapterNotes() *httpadapter.Notes { return &w.notes }

func TestWriteHeaderIsLeftOutOnlyForABodyWhoseTypeIsToBeDetected(t *testing.T) {
	for name, tc := range map[string]struct {
		handler http.HandlerFunc
		adapted bool
		want    []int
	}{
		"a body without a type": {handler: writeReceipt},
		"an adapter's writer":   {handler: writeReceipt, adapted: true, want: []int{200}},
		"an empty body":         {handler: with("A", "b", 0, ""), want: []int{200}},
		"a body with a type":    {handler: with("Content-Type", "text/csv", 0, receipt), want: []int{200}},
		"an explicit 200":       {handler: with("A", "b", 200, receipt), want: []int{200}},
	} {
		for _, order := range []string{"lock", "idempotent"} {
			h := stacked(inMemory(t), order, tc.handler)
			for _, request := range []string{"first", "second"} {
				log := &statusLog{ResponseWriter: httptest.NewRecorder()}
				var w http.ResponseWriter = log
				if tc.adapted {
					w = &adapterWriter{statusLog: log}
				}
				h.ServeHTTP(w, payment())
				assert.Equal(t, tc.want, log.calls, "the %s request for %s under %s", request, name, order)
			}
		}
	}
}

// A lock passes on only a response that it has found to be finished, so the middlewares outside must not take it for
// a handler that was cut short in the middle of its body.
func TestAnImplicit200OfAFinishedHandlerOutlastsTheDeadline(t *testing.T) {
	lingering := func(next http.Handler) http.HandlerFunc {
		return func(w http.ResponseWriter, r *http.Request) {
			behindWrappers(next).ServeHTTP(w, r)
			<-r.Context().Done()
		}
	}
	for _, tc := range []struct {
		outside, inside string
		want            int
	}{
		{"idempotent", "lock", 200},
		{"idempotent", "track lock", 200},
		{"outer-lock", "idempotent", 200},
		{"idempotent", "track", 500},
		{"idempotent", "", 500},
	} {
		synctest.Test(t, func(t *testing.T) {
			locks := inMemory(t)
			h := stacked(locks, tc.outside, lingering(stacked(locks, tc.inside, writeReceipt)))
			for _, request := range []string{"first", "second"} {
				ctx, cancel := context.WithTimeout(t.Context(), time.Second)
				w, _ := serve(h, payment().WithContext(ctx))
				cancel()
				assert.Equal(t, tc.want, w.Code, "the %s request for %+v", request, tc)
			}
		})
	}
}

func TestAnImplicit200OfAFinishedHandlerOutlastsAShutdownDuringTheRelease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		outer, inner := inMemory(t), newLocks(t)
		inner.store.release = func(ctx context.Context, lease guard.Lease) error {
			over, cancel := context.WithCancel(ctx)
			cancel()
			go func() { _ = outer.Shutdown(over) }()
			time.Sleep(time.Millisecond)
			return inner.store.Store.Release(ctx, lease)
		}
		h := stacked(outer, "idempotent track", stacked(inner.Guard, "lock", writeReceipt).ServeHTTP)
		assert.Equal(t, receipt, answers(t, h, payment(), http.StatusOK).Body.String())
		time.Sleep(time.Minute) // The shutdown ends.
	})
}

func TestTheResponseOfASubRequestDoesNotVouchForItsCaller(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		locks := inMemory(t)
		part := stacked(locks, "lock", writeReceipt)
		h := stacked(locks, "idempotent", func(w http.ResponseWriter, r *http.Request) {
			part.ServeHTTP(httptest.NewRecorder(), r)
			scripted("write outlive")(w, r)
		})
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		answers(t, h, payment().WithContext(ctx), http.StatusInternalServerError)
	})
}

// Earlier releases apply each change of the header and then set Idempotent-Replayed, which is the name in the
// second record. So they replay both as they replay their own.
func TestAResponseWithoutATypeIsStoredInTheSameFormat(t *testing.T) {
	for script, want := range map[string]string{
		"write":     `{"status":200,"body":"aGFsZg=="}`,
		"200 write": `{"status":200,"header":[{"name":"SWRlbXBvdGVudC1SZXBsYXllZA=="}],"body":"aGFsZg=="}`,
		"201 write": `{"status":201,"body":"aGFsZg=="}`,
	} {
		locks := inMemory(t)
		httpguard.Idempotent(locks, httpguard.Header("User"), time.Hour)(scripted(script)).ServeHTTP(httptest.NewRecorder(), payment())
		name := locks.Name("idempotency", fmt.Sprintf("%x", sha256.Sum256([]byte("3:ann1:k"))))
		stored, _, err := guard.Load[map[string]json.RawMessage](t.Context(), name)
		require.NoError(t, err)
		assert.JSONEq(t, want, string(stored["response"]), script)
	}
}
