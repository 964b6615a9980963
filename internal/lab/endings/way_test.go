package endings_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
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
	name     string
	run      func(ctx context.Context, w *world, g *guard.Guard, fn work) error
	overtime time.Duration // It is the time of guard.RunToCompletion that run gives to g.
}

func (y way) String() string {
	if y.overtime == 0 {
		return y.name
	}
	return fmt.Sprintf("%s with RunToCompletion(%v)", y.name, y.overtime)
}

// finishesAlone reports whether all its work fits into the time that it gets after its caller has ended.
func (y way) finishesAlone() bool { return y.overtime == ampleOvertime }

const (
	ampleOvertime = time.Hour
	shortOvertime = time.Minute // No step can finish in it, even if both calls add it.
)

var ways = slices.Concat(
	plainWays,
	withOvertime(ampleOvertime, "Do", "All", "OncePer", "Remember", "job", "tracked httpguard.New", "tracked gRPC"),
	withOvertime(shortOvertime, "job", "httpguard.New"),
)

// withOvertime returns the plain ways of these names with guard.RunToCompletion(d).
func withOvertime(d time.Duration, names ...string) (chosen []way) {
	for _, name := range names {
		plain := plainWays[slices.IndexFunc(plainWays, func(y way) bool { return y.name == name })]
		run := func(ctx context.Context, w *world, g *guard.Guard, fn work) error {
			return plain.run(ctx, w, g.With(guard.RunToCompletion(d)), fn)
		}
		chosen = append(chosen, way{name: name, run: run, overtime: d})
	}
	return chosen
}

var plainWays = []way{
	{name: "Do", run: func(ctx context.Context, _ *world, g *guard.Guard, fn work) error {
		return guard.Do(ctx, g.Name("x"), fn)
	}},
	{name: "All", run: func(ctx context.Context, _ *world, g *guard.Guard, fn work) error {
		return guard.All(ctx, []guard.Name{g.Name("x"), g.Name("y")}, fn)
	}},
	{name: "Lead", run: func(ctx context.Context, _ *world, g *guard.Guard, fn work) error {
		return guard.Lead(ctx, g.Name("x"), fn)
	}},
	{name: "OncePer", run: oncePer},
	{name: "Remember", run: func(ctx context.Context, _ *world, g *guard.Guard, fn work) error {
		_, err := guard.Remember(ctx, g.Name("x"), day, func(ctx context.Context) (int, error) { return 1, fn(ctx) })
		return err
	}},
	{name: "job", run: runJob()},
	{name: "httpguard.New", run: func(ctx context.Context, w *world, g *guard.Guard, fn work) error {
		return w.serve(ctx, lockRoute(g), fn)
	}},
	{name: "httpguard.JSON", run: func(ctx context.Context, w *world, g *guard.Guard, fn work) error {
		names := func(*http.Request, struct{}) ([]guard.Name, error) {
			return []guard.Name{g.Name("x"), g.Name("y")}, nil
		}
		return w.serve(ctx, httpguard.JSON(g, names, httpguard.MaxWait(time.Minute)), fn)
	}},
	{name: "tracked httpguard.New", run: func(ctx context.Context, w *world, g *guard.Guard, fn work) error {
		return w.serve(ctx, func(h http.Handler) http.Handler { return httpguard.Track(g)(lockRoute(g)(h)) }, fn)
	}},
	{name: "Idempotent", run: func(ctx context.Context, w *world, g *guard.Guard, fn work) error {
		return w.serve(ctx, httpguard.Idempotent(g, httpguard.Header("User"), day), fn)
	}},
	{name: "gRPC", run: callMethod},
	{name: "tracked gRPC", run: func(ctx context.Context, w *world, g *guard.Guard, fn work) error {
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
	r, response := httptest.NewRequestWithContext(ctx, http.MethodPost, "/", strings.NewReader("{}")), httptest.NewRecorder()
	r.Header.Set("Content-Type", "application/json")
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
