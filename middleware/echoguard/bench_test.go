package echoguard_test

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

// discard is a ResponseWriter that costs next to nothing.
type discard struct{ header http.Header }

func (w discard) Header() http.Header       { return w.header }
func (discard) WriteHeader(int)             {}
func (discard) Write(p []byte) (int, error) { return len(p), nil }

// timeOfRequest returns the mean time of many requests, in nanoseconds.
func timeOfRequest(h http.Handler) float64 {
	const requests = 5000
	w, template := discard{http.Header{}}, httptest.NewRequest(http.MethodPost, "/orders/42", http.NoBody)
	start := time.Now()
	for range requests {
		r := *template // A router may leave its path values in the request.
		clear(w.header)
		h.ServeHTTP(w, &r)
	}
	return float64(time.Since(start)) / requests
}

// BenchmarkAddedTime compares the time that New adds to a route of echo with the time that httpguard.New adds to one
// of net/http, on the memory store. The four routes answer with JSON and take turns, and the figures are medians. An
// iteration is one turn of each.
func BenchmarkAddedTime(b *testing.B) {
	for _, name := range []string{"echo 4", "echo 5"} {
		for _, size := range []struct {
			name  string
			bytes int
		}{{"200 B", 200}, {"2 KB", 2000}, {"20 KB", 20000}} {
			b.Run(name+"/"+size.name, func(b *testing.B) { compareAddedTime(b, versions[name], strings.Repeat("x", size.bytes)) })
		}
	}
}

func compareAddedTime(b *testing.B, v version, body string) {
	const target = 1.5
	orders := newLocks(b).Class("order")
	answer := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(http.StatusOK)
		assert.NoError(b, json.NewEncoder(w).Encode(body))
	})
	plain, plainLocked := http.NewServeMux(), http.NewServeMux()
	plain.Handle("POST /orders/{id}", answer)
	plainLocked.Handle("POST /orders/{id}", httpguard.New(orders, httpguard.Int("id"))(answer))
	service := app{handler: func(c echoContext) error { return c.JSON(http.StatusOK, body) }}
	router := v.build(service)
	service.onRoute = []layer{lockLayer(orders, httpguard.Int("id"))}
	routerLocked := v.build(service)

	var addedToPlain, addedToEcho, ratios []float64
	for b.Loop() {
		theirs := timeOfRequest(plainLocked) - timeOfRequest(plain)
		ours := timeOfRequest(routerLocked) - timeOfRequest(router)
		addedToPlain, addedToEcho, ratios = append(addedToPlain, theirs), append(addedToEcho, ours), append(ratios, ours/theirs)
	}
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(median(addedToPlain), "ns/httpguard")
	b.ReportMetric(median(addedToEcho), "ns/echoguard")
	b.ReportMetric(median(ratios), "×httpguard")
	if ratio := median(ratios); ratio > target {
		b.Errorf("New adds %.2f times as much time as httpguard.New, want at most %.1f", ratio, target)
	}
}

func median(values []float64) float64 {
	slices.Sort(values)
	return values[len(values)/2]
}
