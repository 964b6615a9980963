package httpguard_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

// A transfer holds both of the accounts that its body names.
func ExampleJSON() {
	type Transfer struct {
		From, To string
		Cents    int
	}
	locks, _ := guard.New(memstore.New())
	accounts := locks.Class("account")
	lock := httpguard.JSON(locks, func(_ *http.Request, t Transfer) ([]guard.Name, error) {
		return []guard.Name{accounts.Name(t.From), accounts.Name(t.To)}, nil
	})

	mux := http.NewServeMux()
	mux.Handle("POST /transfers", lock(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		ctx := r.Context()
		t := httpguard.Body[Transfer](ctx)
		fmt.Fprint(w, t.Cents, " cents, locked: ", guard.Holds(ctx, accounts.Name(t.From)), guard.Holds(ctx, accounts.Name(t.To)))
	})))

	w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, "/transfers", strings.NewReader(`{"from":"2","to":"1","cents":5}`))
	r.Header.Set("Content-Type", "application/json")
	mux.ServeHTTP(w, r)
	fmt.Println(w.Code, w.Body)
	// Output: 200 5 cents, locked: true true
}
