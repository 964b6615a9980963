package httpguard_test

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

// These tests have a failure that follows the status.

var guardedOrders = []string{"lock", "idempotent", "idempotent lock", "track outer-lock idempotent lock"}

// failingCommit is a transaction that cannot commit after pay has answered.
func failingCommit(pay http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		pay(w, r)
		http.Error(w, "the commit has failed", http.StatusInternalServerError)
	}
}

// overTheWire returns the status and body of a payment, and the error that has ended the exchange.
func overTheWire(t *testing.T, h http.Handler) (status int, body string, err error) {
	s := listening(t, h)
	s.Start()
	r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, s.URL, http.NoBody)
	require.NoError(t, err)
	r.Header = payment().Header
	response, err := s.Client().Do(r)
	if err != nil {
		return 0, "", err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	return response.StatusCode, string(text), err
}

func TestACommitThatFailsAfterASuccessIsAnsweredWith500(t *testing.T) {
	for name, pay := range map[string]http.HandlerFunc{
		"201":        with("Location", "/receipt", http.StatusCreated, "paid"),
		"a body":     with("Location", "/receipt", 0, "paid"),
		"a redirect": with("Location", "/receipt", http.StatusSeeOther),
	} {
		for _, order := range guardedOrders {
			t.Run(name+"/"+order, func(t *testing.T) {
				h := stacked(inMemory(t), order, failingCommit(pay))
				for range 2 {
					w, _ := serve(h, payment())
					require.Equal(t, http.StatusInternalServerError, w.Code)
					assert.Equal(t, "lost", problemIn(t, w).Code)
					assert.Empty(t, w.Header().Get("Location"))
				}
			})
		}
	}
}

func TestACommitThatFailsAfterALargeSuccessBreaksItOff(t *testing.T) {
	pay := with("A", "b", http.StatusCreated, strings.Repeat("x", 100<<10))
	for _, order := range guardedOrders {
		t.Run(order, func(t *testing.T) {
			h := stacked(inMemory(t), order, failingCommit(pay))
			_, _, err := overTheWire(t, h)
			require.Error(t, err)
			if strings.Contains(order, "idempotent") {
				status, _, _ := overTheWire(t, h)
				assert.Equal(t, http.StatusInternalServerError, status)
			}
		})
	}
}

func TestACommitThatFailsAfterAFlushCountsOnlyIfTheClientHasGotNothing(t *testing.T) {
	for order, want := range map[string]int{
		"lock":            http.StatusCreated,
		"idempotent":      http.StatusInternalServerError,
		"idempotent lock": http.StatusInternalServerError,
	} {
		status, _, err := overTheWire(t, stacked(inMemory(t), order, failingCommit(with("A", "b", http.StatusCreated, "paid\n"))))
		require.NoError(t, err, order)
		assert.Equal(t, want, status, order)
	}
}

func TestASecondStatusIsIgnoredUnlessItRevokesASuccess(t *testing.T) {
	for _, statuses := range [][2]int{{201, 200}, {201, 399}, {400, 500}} {
		for _, order := range guardedOrders {
			h := stacked(inMemory(t), order, func(w http.ResponseWriter, _ *http.Request) {
				w.WriteHeader(statuses[0])
				w.WriteHeader(statuses[1])
			})
			answers(t, h, payment(), statuses[0])
		}
	}
}

func TestAnErrorAfterEarlyHintsIsTheHandlersAnswer(t *testing.T) {
	status, _, err := overTheWire(t, stacked(inMemory(t), "idempotent lock", func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusEarlyHints)
		w.WriteHeader(http.StatusNotFound)
	}))
	require.NoError(t, err)
	assert.Equal(t, http.StatusNotFound, status)
}

func TestABodyThatLacksARefusedWriteIsNotStored(t *testing.T) {
	h := httpguard.Idempotent(inMemory(t), byUser, time.Hour)(with("Content-Length", "2", 0, "[", "1, 2", "]"))
	for range 2 {
		answers(t, h, payment(), http.StatusInternalServerError)
	}
}
