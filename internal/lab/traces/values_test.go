package traces_test

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/job"
	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

const (
	secret = "the-login-token-of-user-1"

	// recordField is in the record of every run of a job or of OncePer.
	recordField = `"cool_down_ns":`
)

// encodings returns texts of which one is part of anything that contains text, after up to depth rounds of hexadecimal
// and base64. A response on MySQL has three: its body, its record and the statement.
func encodings(text string, depth int) []string {
	all := []string{text}
	if depth == 0 {
		return all
	}
	all = append(all, encodings(hex.EncodeToString([]byte(text)), depth-1)...)
	for offset := range 3 { // Base64 encodes groups of three bytes, and text may begin anywhere in one.
		groups := text[offset:]
		groups = groups[:len(groups)/3*3]
		all = append(all, encodings(base64.StdEncoding.EncodeToString([]byte(groups)), depth-1)...)
	}
	return all
}

func reveals(text, value string) bool {
	for _, encoded := range encodings(value, 3) {
		if strings.Contains(text, encoded) {
			return true
		}
	}
	return false
}

func TestTheSearchFindsAValueInNestedEncodings(t *testing.T) {
	for _, padding := range []string{"", "a", "ab"} {
		body := base64.StdEncoding.EncodeToString([]byte(padding + secret))
		record := base64.StdEncoding.EncodeToString([]byte(padding + body))
		statement := fmt.Sprintf("X'%x'", record)
		assert.True(t, reveals(statement, secret), padding)
		assert.False(t, reveals(statement, recordField), padding)
	}
}

// logBuffer collects log records.
type logBuffer struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (b *logBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(p)
}

func (b *logBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.String()
}

// captureLogs makes the default logger write all levels in both of slog's formats, until the test ends.
func captureLogs(t *testing.T) *logBuffer {
	t.Helper()
	logs, options, before := &logBuffer{}, &slog.HandlerOptions{Level: slog.LevelDebug}, slog.Default()
	slog.SetDefault(slog.New(slog.NewMultiHandler(slog.NewTextHandler(logs, options), slog.NewJSONHandler(logs, options))))
	t.Cleanup(func() { slog.SetDefault(before) })
	return logs
}

// textOf returns all that an exporter would send of a span.
func textOf(s sdktrace.ReadOnlySpan) string {
	attributes := s.Attributes()
	for _, event := range s.Events() {
		attributes = append(attributes, event.Attributes...)
	}
	for _, link := range s.Links() {
		attributes = append(attributes, link.Attributes...)
	}
	text := fmt.Sprintln(s.Name(), s.Status().Description)
	for _, a := range attributes {
		text += fmt.Sprintln(a.Key, a.Value.AsInterface())
	}
	return text
}

// The sampler keeps every span, also those of polls and of the stores' own goroutines.
func TestNoSpanOrLogRecordContainsAStoredValue(t *testing.T) {
	for name, c := range map[string]struct {
		server server
		traced string // The instrumentation of the store's client records this.
	}{
		"Redis":      {redisServer, "lock:{saved}:saved"},
		"Cluster":    {clusterServers, "lock:{saved}:saved"},
		"Redlock":    {redlockServers, "lock:{saved}:saved"},
		"PostgreSQL": {postgresServer, "holdfast_save("},
		"MariaDB":    {mariaDBServer, hex.EncodeToString([]byte("saved"))},
		"etcd":       {etcdServer, "etcdserverpb.KV/Txn"},
		"Kubernetes": {kubernetesServer, "/leases/"},
	} {
		t.Run(name, func(t *testing.T) {
			logs, f := captureLogs(t), newFleet(t, c.server, sdktrace.AlwaysSample())
			first, second := f.replicas[0].With(guard.Observe(guard.Log(nil))), f.replicas[1].With(guard.Observe(guard.Log(nil)))
			saveValue(t, first, second)
			cacheResults(t, first, second, f.replicas[1].store)
			storeResponse(t, first, second)
			recordRuns(t, first, second)

			isTraced := false
			for _, span := range f.spans.Started() {
				text := textOf(span)
				isTraced = isTraced || strings.Contains(text, c.traced)
				require.False(t, reveals(text, secret), "a span has the secret:\n%s", text)
				require.False(t, reveals(text, recordField), "a span has the record of a run:\n%s", text)
			}
			assert.True(t, isTraced, "no span has %q", c.traced)
			for line := range strings.Lines(logs.String()) {
				require.False(t, reveals(line, secret) || reveals(line, recordField), "a log record has a value:\n%s", line)
			}
			assert.Contains(t, logs.String(), "job failed")
		})
	}
}

func nothing(context.Context) error { return nil }

func saveValue(t *testing.T, first, second *guard.Guard) {
	t.Helper()
	n := first.Name("saved")
	require.NoError(t, guard.Do(t.Context(), n, func(ctx context.Context) error { return guard.Save(ctx, n, time.Hour, secret) }))
	n = second.Name("saved")
	require.NoError(t, guard.Do(t.Context(), n, func(ctx context.Context) error {
		saved, _, err := guard.Load[string](ctx, n)
		assert.Equal(t, secret, saved)
		return err
	}))

	// The error of a job is logged, and time.Time quotes what it cannot parse.
	_, err := guard.OncePer(t.Context(), second.Name("misread"), time.Hour, func(ctx context.Context) error {
		_, _, err := guard.Load[time.Time](ctx, n)
		return err
	})
	require.ErrorIs(t, err, guard.ErrInvalid)
}

// cacheResults stores many at once, so that their requests are sent together, and then drops one.
func cacheResults(t *testing.T, first, second *guard.Guard, store guard.Store) {
	t.Helper()
	var all sync.WaitGroup
	for i := range 16 {
		locks := []*guard.Guard{first, second}[i%2]
		all.Go(func() {
			result, err := guard.Remember(t.Context(), locks.Name(fmt.Sprint("cached", i/2)), time.Hour, func(context.Context) (string, error) { return secret, nil })
			assert.NoError(t, err)
			assert.Equal(t, secret, result)
		})
	}
	all.Wait()

	n := second.Name("cached0")
	require.ErrorIs(t, guard.Do(t.Context(), n.Wait(0), nothing), guard.ErrHeld)
	inspector, _ := guard.As[guard.Inspector](store)
	cached, _, err := inspector.Inspect(t.Context(), n.String())
	require.NoError(t, err)
	require.Len(t, cached, 1)
	require.NoError(t, guard.Break(t.Context(), n, cached[0].Token))
}

func storeResponse(t *testing.T, first, second *guard.Guard) {
	t.Helper()
	logIn := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Location", secret)
		_, _ = io.WriteString(w, secret)
	})
	for replayed, locks := range []*guard.Guard{first, second} {
		w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/login", nil)
		r.Header.Set("User", "user-1")
		r.Header.Set("Idempotency-Key", "key-1")
		httpguard.Idempotent(locks, httpguard.Header("User"), time.Hour)(logIn).ServeHTTP(w, r)
		assert.Equal(t, secret, w.Body.String())
		assert.Len(t, w.Header().Values("Idempotent-Replayed"), replayed)
	}
}

func recordRuns(t *testing.T, first, second *guard.Guard) {
	t.Helper()
	failure := errors.New("the report is empty")
	require.ErrorIs(t, job.RunNow(t.Context(), first.Name("job"), func(context.Context, time.Time) error { return failure }), failure)
	record, err := guard.LoadSaved(t.Context(), second.Name("job"))
	require.NoError(t, err)
	require.Contains(t, record.Value, recordField)
}
