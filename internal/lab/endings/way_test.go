package endings_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/job"
	"github.com/holdfast-go/holdfast/internal/runs"
	"github.com/holdfast-go/holdfast/middleware/grpcguard"
	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

type work = func(context.Context) error

// way runs fn under the class g. It returns nil if and only if its caller, client or record would
// take the work for done.
type way struct {
	name string
	run  func(ctx context.Context, w *world, g *guard.Guard, fn work) error
}

var ways = []way{
	{"Do", func(ctx context.Context, _ *world, g *guard.Guard, fn work) error {
		return guard.Do(ctx, g.Name("x"), fn)
	}},
	{"All", func(ctx context.Context, _ *world, g *guard.Guard, fn work) error {
		return guard.All(ctx, []guard.Name{g.Name("x"), g.Name("y")}, fn)
	}},
	{"Lead", func(ctx context.Context, _ *world, g *guard.Guard, fn work) error {
		return guard.Lead(ctx, g.Name("x"), fn)
	}},
	{"OncePer", oncePer},
	{"Remember", func(ctx context.Context, _ *world, g *guard.Guard, fn work) error {
		_, err := guard.Remember(ctx, g.Name("x"), day, func(ctx context.Context) (int, error) { return 1, fn(ctx) })
		return err
	}},
	{"job", runJob()},
	{"httpguard.New", func(ctx context.Context, w *world, g *guard.Guard, fn work) error {
		return w.serve(ctx, lockRoute(g), fn)
	}},
	{"tracked httpguard.New", func(ctx context.Context, w *world, g *guard.Guard, fn work) error {
		return w.serve(ctx, func(h http.Handler) http.Handler { return httpguard.Track(g)(lockRoute(g)(h)) }, fn)
	}},
	{"Idempotent", func(ctx context.Context, w *world, g *guard.Guard, fn work) error {
		return w.serve(ctx, httpguard.Idempotent(g, httpguard.Header("User"), day), fn)
	}},
	{"gRPC", callMethod},
	{"tracked gRPC", func(ctx context.Context, w *world, g *guard.Guard, fn work) error {
		_, err := grpcguard.TrackUnary(g)(ctx, nil, nil, func(ctx context.Context, _ any) (any, error) { return nil, callMethod(ctx, w, g, fn) })
		return err
	}},
}

func lockRoute(g *guard.Guard) func(http.Handler) http.Handler {
	return httpguard.New(g, httpguard.Header("User"), httpguard.MaxWait(time.Minute))
}

const day = 24 * time.Hour

func oncePer(ctx context.Context, w *world, g *guard.Guard, fn work) error {
	ran, err := guard.OncePer(ctx, g.Name("x"), day, fn)
	if ran && err == nil {
		return nil
	}
	saved, loadErr := guard.LoadSaved(w.Context(), w.operator.Name(g.Label(), "x"))
	record, _ := runs.Parse(saved.Value)
	if state := record.Last().State; state != runs.Succeeded {
		return cmp.Or(loadErr, err, fmt.Errorf("the last run is %q", state))
	}
	return nil
}

func runJob(opts ...job.Option) func(context.Context, *world, *guard.Guard, work) error {
	opts = append(opts, job.CatchUp(day))
	return func(ctx context.Context, w *world, g *guard.Guard, fn work) error {
		_, err := job.RunDue(ctx, g.Name("x"), job.Every(day), func(ctx context.Context, _ time.Time) error { return fn(ctx) }, opts...)
		if state := w.job(g.Label()).State; state != job.Succeeded {
			return cmp.Or(err, fmt.Errorf("the job is %q", state))
		}
		return nil
	}
}

// serve has a handler that chooses no status, which net/http takes for 200 whatever fn has returned.
// Its own errors, as opposed to those of locks and contexts, are the only ones that it answers.
func (w *world) serve(ctx context.Context, lock func(http.Handler) http.Handler, fn work) error {
	r, response := httptest.NewRequestWithContext(ctx, http.MethodPost, "/", nil), httptest.NewRecorder()
	r.Header.Set("User", "ann")
	r.Header.Set("Idempotency-Key", "k")
	lock(http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		if err := fn(r.Context()); errors.Is(err, errOwn) {
			out.WriteHeader(http.StatusInternalServerError)
		} else if err == nil && w.body != "" {
			fmt.Fprint(out, w.body)
		}
	})).ServeHTTP(response, r)
	if response.Code == http.StatusInternalServerError && response.Body.Len() == 0 {
		return errOwn
	}
	if response.Code != http.StatusOK {
		return fmt.Errorf("status %d", response.Code)
	}
	return nil
}

func callMethod(ctx context.Context, _ *world, g *guard.Guard, fn work) error {
	const method = "/bank.Accounts/Pay"
	rules, err := grpcguard.New(grpcguard.Metadata(method, g, "user").MaxWait(time.Minute))
	if err != nil {
		return err
	}
	ctx = metadata.NewIncomingContext(ctx, metadata.Pairs("user", "ann"))
	_, err = rules.UnaryServer()(ctx, nil, &grpc.UnaryServerInfo{FullMethod: method}, func(ctx context.Context, _ any) (any, error) {
		return nil, fn(ctx)
	})
	return err
}
