package httpguard_test

import (
	"fmt"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

type transfer struct {
	From, To string
	Cents    int
}

// byAccounts locks both accounts of a transfer.
func byAccounts(locks *guard.Guard, opts ...httpguard.Option) func(http.Handler) http.Handler {
	accounts := locks.Class("account")
	return httpguard.JSON(locks, func(_ *http.Request, t transfer) ([]guard.Name, error) {
		return []guard.Name{accounts.Name(t.From), accounts.Name(t.To)}, nil
	}, opts...)
}

// byList locks the accounts of a body that is an array of ids.
func byList(locks *guard.Guard, opts ...httpguard.Option) func(http.Handler) http.Handler {
	accounts := locks.Class("account")
	return httpguard.JSON(locks, func(_ *http.Request, ids []string) (names []guard.Name, _ error) {
		for _, id := range ids {
			names = append(names, accounts.Name(id))
		}
		return names, nil
	}, opts...)
}

// naming locks names, whatever the body says.
func naming(locks *guard.Guard, names ...guard.Name) func(http.Handler) http.Handler {
	return httpguard.JSON(locks, func(*http.Request, transfer) ([]guard.Name, error) { return names, nil })
}

func withJSON(body string) *http.Request {
	r := keyed(http.MethodPost, "/transfers", body)
	r.Header.Set("Content-Type", "application/json")
	return r
}

func transferOf(from, to string) *http.Request {
	return withJSON(fmt.Sprintf(`{"from": %q, "to": %q, "cents": 5}`, from, to))
}

// bank is a replica, and the store that it shares with others.
type bank struct {
	t     *testing.T
	store *memstore.Store
	locks *guard.Guard
}

// withBank runs f in virtual time.
func withBank(t *testing.T, f func(t *testing.T, b *bank), opts ...guard.Option) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		b := &bank{t: t, store: memstore.New()}
		var err error
		b.locks, err = guard.New(b.store, opts...)
		require.NoError(t, err)
		f(t, b)
		require.NoError(t, b.locks.Close(t.Context()))
	})
}

func (b *bank) account(id string) guard.Name { return b.locks.Name("account", id) }

// keepBusy holds an account for d, like another process.
func (b *bank) keepBusy(id string, d time.Duration) {
	lease, err := b.store.Acquire(b.t.Context(), guard.Request{Name: "account/" + id, Owner: "rivalrivalrivalrival22", TTL: 2 * d})
	require.NoError(b.t, err)
	time.AfterFunc(d, func() { _ = b.store.Release(b.t.Context(), lease) })
}

func (b *bank) held() (names []string) {
	require.NoError(b.t, b.store.List(b.t.Context(), func(s guard.State) bool {
		names = append(names, s.Name)
		return true
	}))
	return names
}
