package billing_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

// kind says which part of the service has booked an entry.
type kind string

const (
	payment kind = "payment" // the idempotent route
	credit  kind = "credit"  // the locked route
	refund  kind = "refund"  // the gRPC method
	invoice kind = "invoice" // the job
)

// entry raises the balance of an account by one.
type entry struct {
	Kind         kind
	Account, Ref string
	Balance      int
	By           string // the replica
}

// balance is the answer to a read for an entry.
type balance struct {
	Balance int
	Booked  bool // The account has an entry with that reference.
}

// batch is one export of the entries from From up to To.
type batch struct {
	From, To int
	By       string
}

// ledger is the service that keeps the books. Beyond fencing tokens it checks nothing.
type ledger struct {
	unfenced bool
	slowness atomic.Int64 // the longest time that a read takes

	mu      sync.Mutex
	gate    fence.Gate
	entries []entry
	exports []batch
}

func (l *ledger) routes() http.Handler {
	mux := http.NewServeMux()
	mux.Handle("POST /book", fenced(l, func(e entry) entry {
		l.entries = append(l.entries, e)
		return e
	}))
	mux.Handle("POST /export", fenced(l, func(b batch) batch {
		b.To = len(l.entries)
		l.exports = append(l.exports, b)
		return b
	}))
	read := fenced(l, func(want entry) (b balance) {
		for _, e := range l.entries {
			if e.Account == want.Account {
				b = balance{e.Balance, b.Booked || e.Ref == want.Ref}
			}
		}
		return b
	})
	mux.HandleFunc("POST /read", func(w http.ResponseWriter, r *http.Request) {
		time.Sleep(time.Duration(rand.Int64N(l.slowness.Load() + 1)))
		read(w, r)
	})
	return mux
}

// fenced serves op to callers whose token is the highest so far.
func fenced[In, Out any](l *ledger, op func(In) Out) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var in In
		var out Out
		grant, err := httpguard.Presented(r.Header)
		err = errors.Join(err, json.NewDecoder(r.Body).Decode(&in))
		l.mu.Lock()
		if err == nil && !l.unfenced {
			err = l.gate.Raise(fence.NewContext(r.Context(), grant, nil))
		}
		if err == nil {
			out = op(in)
		}
		l.mu.Unlock()
		reply(w, r, out, err)
	}
}

func (l *ledger) books() ([]entry, []batch) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.entries, l.exports // Both only grow.
}

// callLedger presents the token of the innermost lock in ctx.
func (s *service) callLedger(ctx context.Context, op string, in, out any) error {
	grant, err := fence.Require(ctx)
	body, invalid := json.Marshal(in)
	r, unusable := http.NewRequestWithContext(ctx, http.MethodPost, s.Ledger+"/"+op, bytes.NewReader(body))
	if err := errors.Join(err, invalid, unusable); err != nil {
		return err
	}
	httpguard.Present(r.Header, grant)
	status, err := send(s.client, r, out)
	if status == http.StatusPreconditionFailed {
		return fence.Report(ctx, &fence.StaleError{Name: grant.Name, Presented: grant.Token})
	}
	return err
}

// send decodes a successful answer into out, unless that is nil. Any other answer is an error.
func send(client *http.Client, r *http.Request, out any) (status int, err error) {
	response, err := client.Do(r)
	if err != nil {
		return 0, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s", r.URL.Path, response.Status)
	} else if out != nil {
		err = json.NewDecoder(response.Body).Decode(out)
	}
	return response.StatusCode, err
}
