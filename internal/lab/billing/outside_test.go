package billing_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strconv"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/holdfast-go/holdfast/guard/job"
)

// This file has those who see the service from outside: its clients and its monitoring.

// answer is what a client has learned about its request. A zero one leaves the outcome open.
type answer struct{ confirmed, refused bool }

// client makes one request after the other. It repeats a payment with the same key, on any replica,
// while it has no final answer, and at times even after that.
func (p *play) client(ctx context.Context, id int, random *rand.Rand) {
	for n := 0; sleep(ctx, p.ttl/10) == nil; n++ {
		e := entry{Kind: []kind{payment, payment, credit, refund}[n%4], Account: strconv.Itoa(random.IntN(accounts)), Ref: fmt.Sprint(id, "-", n)}
		first := time.Now()
		for range 4 {
			a, final := p.request(ctx, p.balance(random), e, first)
			p.note(func(ev *evidence) { ev.answers[e] = append(ev.answers[e], a) })
			if e.Kind != payment || final && random.IntN(3) > 0 {
				break
			}
			sleep(ctx, p.ttl/5)
		}
	}
}

func (p *play) request(ctx context.Context, to *process, e entry, first time.Time) (a answer, final bool) {
	ctx, cancel := context.WithTimeout(ctx, 3*p.ttl/2)
	defer cancel()
	noteError := func(status string) {
		p.note(func(ev *evidence) {
			ev.serverErrors = append(ev.serverErrors, serverError{period{first, time.Now()}, e, status})
		})
	}
	if e.Kind == refund {
		err := to.rpc.Invoke(metadata.AppendToOutgoingContext(ctx, "account", e.Account, "ref", e.Ref), refundMethod, &emptypb.Empty{}, &emptypb.Empty{})
		if isServerError(status.Convert(err)) {
			noteError(err.Error())
		}
		return answer{err == nil, status.Code(err) == codes.Aborted}, true
	}
	r, _ := http.NewRequestWithContext(ctx, http.MethodPost, fmt.Sprintf("%s/accounts/%s/%s?ref=%s", to.url, e.Account, e.Kind, e.Ref), nil)
	if e.Kind == payment {
		r.Header.Set("Idempotency-Key", e.Ref)
	}
	code, _ := send(to.web, r, nil)
	if code >= http.StatusInternalServerError {
		noteError(strconv.Itoa(code))
	}
	return answer{code == http.StatusOK, code == http.StatusConflict && e.Kind == credit}, code == http.StatusOK || code == http.StatusInternalServerError
}

// isServerError leaves out an UNAVAILABLE without details, which the client makes for a closed port.
func isServerError(st *status.Status) bool {
	if st.Code() == codes.Unavailable {
		return len(st.Details()) > 0
	}
	return st.Code() == codes.Internal || st.Code() == codes.Unknown
}

// monitor reads the metrics of one replica, and through it the job's history, until ctx ends.
func (p *play) monitor(ctx context.Context, of *process) {
	get := func(path string, out any) bool {
		ctx, cancel := context.WithTimeout(ctx, p.ttl)
		defer cancel()
		r, _ := http.NewRequestWithContext(ctx, http.MethodGet, of.url+path, nil)
		_, err := send(of.web, r, out)
		return err == nil
	}
	scraped := time.Now()
	defer p.note(func(ev *evidence) { ev.blind[of.Name] = period{scraped.Add(-p.ttl), time.Now()} })
	for sleep(ctx, p.ttl/2) == nil {
		var counters map[string]int
		if asked := time.Now(); get("/metrics", &counters) {
			scraped = asked
			p.note(func(ev *evidence) { ev.counters[of.Name] = counters })
		}
		var info job.Info
		if get("/job", &info) {
			p.note(func(ev *evidence) {
				for _, a := range info.Runs {
					if a.State != job.Running && !a.Ended.IsZero() && !slices.Contains(ev.history, a) {
						ev.history = append(ev.history, a)
						ev.appeared[a] = time.Now()
						p.events = append(p.events, fmt.Sprintf("%s   the history has %s %s, attempt %d by %q, missed %d %s",
							clock(a.Ended), clock(a.Due), a.State, a.Number, a.Holder, a.Missed, a.Error))
					}
				}
			})
		}
	}
}
