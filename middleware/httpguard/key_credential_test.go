package httpguard_test

import (
	"context"
	"encoding/json"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

const (
	bearer     = "Bearer abc"
	bearerHash = "c355dce96c1612880d11940ffdd9014d386c253e0c3652a6cd06a7226f7bd2b6" // printf 'Bearer abc' | sha256sum
	abcHash    = "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad"
)

var byToken = httpguard.Header("Authorization")

// showLock answers with the name of the request's lock in a header.
func showLock(w http.ResponseWriter, r *http.Request) {
	grant, _ := fence.Require(r.Context())
	w.Header().Set("Lock", grant.Name)
}

func lockOf(t *testing.T, key httpguard.Key, r *http.Request) string {
	return answers(t, httpguard.New(inMemory(t), key)(http.HandlerFunc(showLock)), r, http.StatusOK).Header().Get("Lock")
}

func TestOnlyAHeaderWithACredentialNamesItsLockByAHash(t *testing.T) {
	for header, want := range map[string]string{
		"Authorization": bearerHash, "proxy-authorization": bearerHash, "Cookie": bearerHash, "X-API-Key": bearerHash,
		"Tenant": bearer, "X-Api-Key-Id": bearer,
	} {
		r := paymentWith(http.CanonicalHeaderKey(header), bearer)
		assert.Equal(t, want, lockOf(t, httpguard.Header(header), r), header)
		assert.Equal(t, bearer, r.Header.Get(header), "the handler needs the credential")
	}
	assert.Equal(t, "ann/"+bearerHash, lockOf(t, httpguard.Join(byUser, byToken), paymentWith("Authorization", bearer)))
}

func TestACookieNamesItsLockByAHash(t *testing.T) {
	for _, header := range [][]string{{"session=abc"}, {`session="abc"`}, {"theme=dark; session=abc"}, {"Session=x", "session=abc"}} {
		assert.Equal(t, abcHash, lockOf(t, httpguard.Cookie("session"), paymentWith("Cookie", header...)), header)
	}
}

func TestAMissingEmptyOrRepeatedCookieIsRefused(t *testing.T) {
	h := httpguard.New(inMemory(t), httpguard.Cookie("session"))(unreached(t))
	for want, headers := range map[string][][]string{
		`the cookie "session" is missing or empty`: {nil, {"theme=dark"}, {"session="}},
		`the cookie "session" has 2 values`:        {{"session=abc; session=abc"}, {"session=abc", "session=def"}},
	} {
		for _, header := range headers {
			w := answers(t, h, paymentWith("Cookie", header...), http.StatusBadRequest)
			assert.Equal(t, want, problemIn(t, w).Detail, header)
		}
	}
	for _, name := range []string{"", "my session", "a=b"} {
		assert.Panics(t, func() { httpguard.Cookie(name) }, name)
	}
}

// The names and the record are those that ae8f80cb stores for the same request.
func TestAResponseThatTheReleaseHasStoredForACredentialIsReplayedAndFreed(t *testing.T) {
	const (
		alone  = "8c21a36d7e9d86e3b20240b36b6f5ccbf8335ff8f82396fcf52c0115f2c3b74c"
		joined = "71268dc735b9a30fb8e3946a426729d22b2529fd56ad3cab673a1f742ae351c9"
		record = `{"state":"done","request":"ffb652c8d6ca0185b2e346d7d82f6fd0388b365920e9b8db6dda1590a2c4b2a9",` +
			`"claim":"5MYGRIKFFRMJVCEWLG53XVLTAX","response":{"status":201,"body":"cGFpZA=="}}`
	)
	wrapped := func(r *http.Request) ([]string, error) { return byToken(r.Clone(r.Context())) }
	for name, tc := range map[string]struct {
		caller httpguard.Key
		stored string
		parts  []string
	}{
		"Header":                 {byToken, alone, []string{bearer}},
		"inside Join":            {httpguard.Join(byUser, byToken), joined, []string{"ann", bearer}},
		"inside another":         {wrapped, alone, []string{bearer}},
		"Cookie, with its value": {httpguard.Cookie("session"), alone, []string{bearer}},
	} {
		t.Run(name, func(t *testing.T) {
			locks := inMemory(t)
			n := locks.Name("idempotency", tc.stored)
			require.NoError(t, guard.Do(t.Context(), n, func(ctx context.Context) error {
				return guard.Save(ctx, n, time.Hour, json.RawMessage(record))
			}))
			r := paymentWith("Authorization", bearer)
			r.AddCookie(&http.Cookie{Name: "session", Value: bearer})
			w := answers(t, httpguard.Idempotent(locks, tc.caller, time.Hour)(unreached(t)), r, http.StatusCreated)
			assert.Equal(t, "paid", w.Body.String())

			found, err := httpguard.FreeKey(t.Context(), locks, "k", tc.parts...)
			require.NoError(t, err)
			assert.True(t, found)
		})
	}
}

func TestALockInsideIdempotentStillHashesTheCredential(t *testing.T) {
	locks := inMemory(t)
	h := httpguard.Idempotent(locks, byToken, time.Hour)(httpguard.New(locks, byToken)(http.HandlerFunc(showLock)))
	assert.Equal(t, bearerHash, answers(t, h, paymentWith("Authorization", bearer), http.StatusOK).Header().Get("Lock"))
}

func paymentForm(body string) *http.Request {
	r := keyed(http.MethodPost, "/pay", body)
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	return r
}

func TestTheHandlerSeesWhatTheCallerFunctionDidToTheRequest(t *testing.T) {
	byForm := func(r *http.Request) ([]string, error) { return []string{r.PostFormValue("user")}, nil }
	h := httpguard.Idempotent(inMemory(t), byForm, time.Hour)(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Amount", r.PostFormValue("amount"))
	}))
	assert.Equal(t, "10", answers(t, h, paymentForm("user=ann&amount=10"), http.StatusOK).Header().Get("Amount"))
	answers(t, h, paymentForm("user=ann&amount=99"), http.StatusUnprocessableEntity)
}

func TestASkippedRequestIsPassedOnItselfWithTheFormThatItsCallerHasParsed(t *testing.T) {
	skip := func(r *http.Request) ([]string, error) { return []string{r.PostFormValue("user")}, httpguard.ErrSkip }
	r := paymentForm("amount=10")
	answers(t, httpguard.Idempotent(inMemory(t), skip, time.Hour)(http.HandlerFunc(func(_ http.ResponseWriter, got *http.Request) {
		assert.Same(t, r, got)
		assert.Equal(t, "10", got.PostFormValue("amount"))
	})), r, http.StatusOK)
}

func TestMiddlewaresOutsideIdempotentLearnThePattern(t *testing.T) {
	mux, r := http.NewServeMux(), payment()
	mux.HandleFunc("POST /pay", ok)
	answers(t, stacked(inMemory(t), "idempotent", mux.ServeHTTP), r, http.StatusOK)
	assert.Equal(t, "POST /pay", r.Pattern)
}
