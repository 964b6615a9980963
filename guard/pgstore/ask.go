package pgstore

import (
	"context"

	"github.com/holdfast-go/holdfast/guard/internal/storekit"
)

// single is a statement that is not batched.
type single struct {
	query  string
	args   []any
	answer []any // as for Scan

	// hasCommitted is nil for a read; see [statement].
	hasCommitted func() bool

	outcome chan error
}

func (st *single) bind() (string, []any) { return st.query, st.args }
func (st *single) columns(int) []any     { return st.answer }
func (st *single) writes() bool          { return st.hasCommitted != nil }
func (st *single) committed() bool       { return st.writes() && st.hasCommitted() }
func (st *single) end(err error)         { st.outcome <- err }

// oneRow returns the statement for a SELECT that yields one row.
func oneRow(query string, args []any, answer ...any) *single {
	return &single{query: "SELECT *, " + identity + " FROM (" + query + ") answer", args: args, answer: answer}
}

// ask sends a read that returns one row. After an error answer must not be read: the statement
// may still be on its way.
func (s *Store) ask(ctx context.Context, query string, args []any, answer ...any) error {
	return s.run(ctx, oneRow(query, args, answer...))
}

func (s *Store) run(ctx context.Context, st *single) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	ctx, cancel := context.WithTimeoutCause(ctx, storekit.CallLimit, errSilent)
	defer cancel()
	err := s.await(ctx, st)
	access := s.accessOf(st.query)
	if err == nil {
		access.Accepted()
	}
	return s.explain(ctx, access, err)
}

// await sends st when it is its turn, and returns its outcome or ctx's cause.
func (s *Store) await(ctx context.Context, st *single) error {
	select {
	case s.pool.asking <- struct{}{}:
		defer func() { <-s.pool.asking }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	st.outcome = make(chan error, 1)
	var f flight
	f.start(context.WithoutCancel(ctx), s, st)
	select {
	case err := <-st.outcome:
		return err
	case <-ctx.Done():
		f.abandon()
		return context.Cause(ctx)
	}
}

func (s *Store) accessOf(query string) *storekit.Access {
	access, ok := s.queries.Load(query)
	if !ok {
		access, _ = s.queries.LoadOrStore(query, new(storekit.Access))
	}
	return access.(*storekit.Access)
}
