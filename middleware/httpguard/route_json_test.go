package httpguard_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

// idList returns a JSON array of the ids from 1 to n.
func idList(n int) string {
	quoted := make([]string, n)
	for i := range quoted {
		quoted[i] = strconv.Quote(strconv.Itoa(i + 1))
	}
	return "[" + strings.Join(quoted, ",") + "]"
}

func TestAHandlerUnderJSONHoldsTheNamesAndGetsTheValueAndTheBody(t *testing.T) {
	const body = " {\"from\":\"2\", \"to\":\"1\", \"cents\":5, \"unknown\":1.50}\n"
	withBank(t, func(t *testing.T, b *bank) {
		route := byAccounts(b.locks)(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			assert.ElementsMatch(t, []string{"account/1", "account/2"}, b.held())
			assert.Equal(t, transfer{"2", "1", 5}, httpguard.Body[transfer](r.Context()))
			mirror(w, r)
		}))
		echoed := answers(t, route, withJSON(body), http.StatusOK).Body.Bytes()
		assert.True(t, bytes.Equal([]byte(body), echoed), "the body has changed to %s", echoed)
		assert.Empty(t, b.held())
	})
}

func TestTheFunctionOfJSONMayReadTheBodyToo(t *testing.T) {
	locks := inMemory(t)
	for _, result := range []error{nil, httpguard.ErrSkip} {
		lock := httpguard.JSON(locks, func(r *http.Request, _ int) ([]guard.Name, error) {
			body, err := io.ReadAll(r.Body)
			assert.NoError(t, err)
			return []guard.Name{locks.Name(string(body))}, result
		})
		assert.Equal(t, "42", answers(t, lock(http.HandlerFunc(mirror)), withJSON("42"), http.StatusOK).Body.String())
	}
}

func TestBodyPanicsForAnotherType(t *testing.T) {
	route := byAccounts(inMemory(t))(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		httpguard.Body[*transfer](r.Context())
	}))
	_, panicked := serve(route, transferOf("1", "2"))
	assert.Contains(t, panicked, "JSON with the type *httpguard_test.transfer")
	assert.Panics(t, func() { httpguard.Body[transfer](t.Context()) })
}

func TestJSONAcceptsOnlyTheContentTypesOfJSON(t *testing.T) {
	route := byAccounts(inMemory(t))(http.HandlerFunc(ok))
	for contentType, want := range map[string]int{
		"application/json":                   http.StatusOK,
		"application/json; charset=utf-8":    http.StatusOK,
		"Application/JSON;charset=UTF-8":     http.StatusOK,
		"application/merge-patch+json":       http.StatusOK,
		`application/vnd.api+json; ext="a"`:  http.StatusOK,
		"":                                   http.StatusUnsupportedMediaType,
		"text/plain":                         http.StatusUnsupportedMediaType,
		"text/plain; like=application/json":  http.StatusUnsupportedMediaType,
		"application/x-www-form-urlencoded":  http.StatusUnsupportedMediaType,
		"application/json-seq":               http.StatusUnsupportedMediaType,
		"multipart/form-data; boundary=json": http.StatusUnsupportedMediaType,
	} {
		t.Run(contentType, func(t *testing.T) {
			r := transferOf("1", "2")
			r.Header.Set("Content-Type", contentType)
			answers(t, route, r, want)
		})
	}
}

func TestAnUnusableBodyGets400WithItsCauseAndWithoutItsText(t *testing.T) {
	l := newLocks(t)
	transfers, lists := byAccounts(l.Guard), byList(l.Guard)
	withoutClass := httpguard.JSON(l.Guard, func(_ *http.Request, parts []string) ([]guard.Name, error) {
		return []guard.Name{l.Name(parts...)}, nil
	})
	times := httpguard.JSON(l.Guard, func(*http.Request, *map[string]time.Time) ([]guard.Name, error) { return nil, nil })
	counts := httpguard.JSON(l.Guard, func(*http.Request, map[string]int8) ([]guard.Name, error) { return nil, nil })
	for name, tc := range map[string]struct {
		lock       func(http.Handler) http.Handler
		body, want string
	}{
		"no body":                {transfers, ``, "not valid JSON"},
		"text":                   {transfers, `secret`, "not valid JSON"},
		"half a value":           {transfers, `{"from": "secret`, "not valid JSON"},
		"two values":             {transfers, `{"from": "1", "to": "2"} {"from": "secret"}`, "not valid JSON"},
		"another type":           {transfers, `{"cents": "secret"}`, "wrong type"},
		"too large a number":     {counts, `{"secret": 128}`, "wrong type or size"},
		"a malformed time":       {times, `{"at": "secret"}`, "invalid value"},
		"null for a pointer":     {times, `null`, "is null"},
		"no name":                {lists, `[]`, "names no lock"},
		"101 names":              {lists, idList(101), "101 locks, and the limit is 100"},
		"a missing id":           {transfers, `{"from": "secret"}`, "is empty"},
		"a long id":              {lists, `["1", "` + strings.Repeat("secret", 100) + `"]`, "too long"},
		"long escapes":           {lists, `["secret` + strings.Repeat("/", 200) + `"]`, "too long"},
		"an empty name":          {withoutClass, `[""]`, "is empty"},
		"a name without a part":  {withoutClass, `[]`, "is empty"},
		"an empty part of three": {withoutClass, `["secret", "", "2"]`, "is empty"},
	} {
		t.Run(name, func(t *testing.T) {
			w := answers(t, tc.lock(unreached(t)), withJSON(tc.body), http.StatusBadRequest)
			assert.Contains(t, problemIn(t, w).Detail, tc.want)
			assert.Equal(t, "invalid", problemIn(t, w).Code)
			assert.NotContains(t, w.Body.String(), "secret")
		})
	}
	assert.Zero(t, l.store.calls.Load())
	answers(t, lists(http.HandlerFunc(ok)), withJSON(idList(100)), http.StatusOK)
}

func TestABodyBeyondReadAheadGets413UnderJSON(t *testing.T) {
	for limit, opts := range map[int][]httpguard.Option{1 << 20: nil, 10: {httpguard.ReadAhead(10)}, 2 << 20: {httpguard.ReadAhead(2 << 20)}} {
		route := byList(inMemory(t), opts...)(http.HandlerFunc(ok))
		largest := `["1"]` + strings.Repeat(" ", limit-len(`["1"]`))
		answers(t, route, withJSON(largest), http.StatusOK)
		tooLarge := withJSON(largest + " ")
		tooLarge.ContentLength = -1
		answers(t, route, tooLarge, http.StatusRequestEntityTooLarge)
	}
}

func TestTheErrorsOfTheFunctionOfJSONMeanWhatThoseOfAKeyDo(t *testing.T) {
	captureLog(t)
	for err, want := range map[error]int{
		errors.New("secret"):                       http.StatusBadRequest,
		fmt.Errorf("secret: %w", guard.ErrInvalid): http.StatusInternalServerError,
		httpguard.ErrSkip:                          http.StatusOK,
	} {
		l := newLocks(t)
		lock := httpguard.JSON(l.Guard, func(*http.Request, transfer) ([]guard.Name, error) { return []guard.Name{l.Name("1")}, err })
		w := answers(t, lock(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			assert.Equal(t, "1", httpguard.Body[transfer](r.Context()).From)
		})), transferOf("1", "2"), want)
		assert.NotContains(t, w.Body.String(), "secret")
		assert.Zero(t, l.store.calls.Load())
	}
}

func TestJSONTakesTheNamesOfAnyClassOfItsGuardAndNoOthers(t *testing.T) {
	locks, other := inMemory(t), inMemory(t)
	accounts := locks.Class("account")
	mixed := naming(accounts, accounts.Name("1"), locks.Class("order").Name("1"), locks.Name("ledger"))
	answers(t, mixed(http.HandlerFunc(ok)), transferOf("1", "2"), http.StatusOK)

	for cause, name := range map[string]guard.Name{
		"another Guard": other.Name("1"), "the zero Name": {}, "MaxHold": locks.Class("bad", guard.MaxHold(-1)).Name("1"),
	} {
		log := captureLog(t)
		w := answers(t, naming(accounts, name)(unreached(t)), transferOf("1", "2"), http.StatusInternalServerError)
		assert.Equal(t, "invalid", problemIn(t, w).Code)
		assert.Contains(t, log.String(), cause)
	}
}

func TestABodyThatWasConsumedBeforeJSONIsTheProgramsMistake(t *testing.T) {
	log, r := captureLog(t), transferOf("1", "2")
	require.NoError(t, json.NewDecoder(r.Body).Decode(new(transfer)))
	answers(t, byAccounts(inMemory(t))(unreached(t)), r, http.StatusInternalServerError)
	assert.Contains(t, log.String(), "body was read before JSON")
}

func TestJSONPanicsAsNewDoes(t *testing.T) {
	locks := inMemory(t)
	assert.Panics(t, func() { naming(nil) })
	assert.Panics(t, func() { naming(locks.Class("")) })
	assert.Panics(t, func() { httpguard.JSON[transfer](locks, nil) })
	assert.Panics(t, func() { byAccounts(locks)(nil) })
	assert.Panics(t, func() { byAccounts(locks)(http.TimeoutHandler(http.HandlerFunc(ok), time.Second, "")) })
}

func TestRespondGetsTheWholeBodyUnderJSON(t *testing.T) {
	respond := httpguard.Respond(func(w http.ResponseWriter, r *http.Request, _ error) { mirror(w, r) })
	withBank(t, func(t *testing.T, b *bank) {
		b.keepBusy("busy", time.Hour)
		route := byList(b.locks, respond)(unreached(t))
		for _, body := range []string{`["1"`, `[]`, `["busy"]`} {
			assert.Equal(t, body, answers(t, route, withJSON(body), http.StatusOK).Body.String())
		}
		assert.Equal(t, "10 EUR", answers(t, route, payment(), http.StatusOK).Body.String())
	})
}

func TestJSONLeavesTheSliceOfItsFunctionAlone(t *testing.T) {
	locks := inMemory(t)
	shared := []guard.Name{locks.Name("2"), locks.Name("1")}
	answers(t, naming(locks, shared...)(http.HandlerFunc(ok)), transferOf("1", "2"), http.StatusOK)
	assert.Equal(t, []guard.Name{locks.Name("2"), locks.Name("1")}, shared)
}

// The store is in memory, so this is the time of the middlewares. All is what a handler would otherwise do itself.
func BenchmarkJSON(b *testing.B) {
	locks, err := guard.New(memstore.New())
	require.NoError(b, err)
	byHand := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var ids []string
		assert.NoError(b, json.NewDecoder(r.Body).Decode(&ids))
		names := make([]guard.Name, len(ids))
		for i, id := range ids {
			names[i] = locks.Name("account", id)
		}
		assert.NoError(b, guard.All(r.Context(), names, func(context.Context) error { return nil }))
		ok(w, r)
	})
	withNew, withNames := httpguard.New(locks, byUser)(http.HandlerFunc(ok)), byList(locks)(http.HandlerFunc(ok))
	for _, tc := range []struct {
		name  string
		route http.Handler
		body  string
	}{
		{"1 name/New", withNew, idList(1)},
		{"1 name/JSON", withNames, idList(1)},
		{"2 names/All", byHand, idList(2)},
		{"2 names/JSON", withNames, idList(2)},
		{"100 names/All", byHand, idList(100)},
		{"100 names/JSON", withNames, idList(100)},
		{"1 MB/All", byHand, strings.Repeat(" ", 1e6) + idList(2)},
		{"1 MB/JSON", withNames, strings.Repeat(" ", 1e6) + idList(2)},
	} {
		b.Run(tc.name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				w, _ := serve(tc.route, withJSON(tc.body))
				require.Equal(b, http.StatusOK, w.Code)
			}
		})
	}
}
