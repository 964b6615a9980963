package pgstore_test

import (
	"context"
	"database/sql/driver"
	"errors"
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/internal/storekit"
	"github.com/holdfast-go/holdfast/guard/pgstore"
	"github.com/holdfast-go/holdfast/retry"
)

type serverError struct{ code, text string }

func (e serverError) Error() string    { return e.text }
func (e serverError) SQLState() string { return e.code }

// refusal fails the logins if at is "connect", and otherwise the statements that contain at.
type refusal struct {
	at  string
	err serverError
}

// server is a connector and its connections. It grants everything that it does not refuse.
type server struct {
	driver.Conn
	refusal atomic.Pointer[refusal]
}

func (s *server) refuses(request string) error {
	if r := s.refusal.Load(); r != nil && strings.Contains(request, r.at) {
		return r.err
	}
	return nil
}

func (s *server) Connect(context.Context) (driver.Conn, error) { return s, s.refuses("connect") }
func (s *server) Driver() driver.Driver                        { return nil }
func (s *server) Close() error                                 { return nil }

func (s *server) QueryContext(_ context.Context, query string, args []driver.NamedValue) (driver.Rows, error) {
	if s.refuses("connect") != nil {
		return nil, io.ErrUnexpectedEOF
	}
	if err := s.refuses(query); err != nil {
		return nil, err
	}
	switch {
	case strings.Contains(query, "holdfast_acquire") && strings.Contains(args[0].Value.(string), "taken"):
		return &row{"held", 1, 1, 1, 1000, false, "rival", "", "", false, "primary"}, nil
	case strings.Contains(query, "holdfast_acquire") && strings.Contains(args[0].Value.(string), "queued"):
		return &row{"held", 1, 1, 1, 1000, true, "rival", "", "", false, "primary"}, nil
	case strings.Contains(query, "holdfast_acquire"):
		return &row{"granted", 1, 1, 1, 0, false, "", "", "", false, "primary"}, nil
	case strings.Contains(query, "holdfast_renew"):
		return &row{"renewed", 1, false, false, "primary"}, nil
	case strings.Contains(query, "holdfast_release"):
		return &row{"released", false, "primary"}, nil
	case strings.Contains(query, "holdfast_save(") && strings.Contains(args[0].Value.(string), "former"):
		return &row{"gone", 0, 0, false, "primary"}, nil
	case strings.Contains(query, "holdfast_save("):
		return &row{"saved", 1, 1, false, "primary"}, nil
	}
	return &row{"[]", 1, "primary"}, nil
}

type row []driver.Value

func (r *row) Columns() []string { return make([]string, len(*r)) }
func (r *row) Close() error      { return nil }

func (r *row) Next(values []driver.Value) error {
	if copy(values, *r) == 0 {
		return io.EOF
	}
	*r = nil
	return nil
}

func onFakeServer(t *testing.T, f func(*testing.T, *server, *pgstore.Store)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		defer time.Sleep(time.Hour) // Releases are given up by then.
		fake := new(server)
		s, err := pgstore.OpenConnector(fake)
		require.NoError(t, err)
		defer s.Close()
		f(t, fake, s)
	})
}

func final(err error) bool { return retry.IsPermanent(err) || errors.Is(err, guard.ErrUnsupported) }

func TestARefusalEndsLeadAtOnceOrAfterTwoMinutes(t *testing.T) {
	for _, r := range []refusal{
		{"connect", serverError{"28P01", "wrong password"}},
		{"connect", serverError{"28000", "no such role"}},
		{"connect", serverError{"3D000", "no such database"}},
		{"connect", serverError{"42501", "no right to connect"}},
		{"connect", serverError{"08P01", "SASL authentication failed"}},
		{"connect", serverError{"08P01", "unsupported startup parameter: search_path"}},
		{"SELECT", serverError{"08P01", "server login has been failing, cached error: password authentication failed"}},
		// Releases go on working, which must not keep these from becoming final.
		{"holdfast_acquire", serverError{"42501", "no right"}},
		{"holdfast_acquire", serverError{"42P01", "no table"}},
		{"holdfast_acquire", serverError{"42883", "no function"}},
		{"holdfast_acquire", serverError{"3F000", "no schema"}},
	} {
		t.Run(r.err.text, func(t *testing.T) {
			onFakeServer(t, func(t *testing.T, fake *server, s *pgstore.Store) {
				g, err := guard.New(s)
				require.NoError(t, err)
				ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
				defer cancel()
				lead := func() error { return guard.Lead(ctx, g.Name("x"), func(context.Context) error { return nil }) }
				// The last round shows that a success starts the two minutes anew.
				for _, want := range []time.Duration{0, 2 * time.Minute, 2 * time.Minute} {
					fake.refusal.Store(&r)
					start := time.Now()
					err := lead()
					require.ErrorIs(t, err, r.err)
					assert.True(t, final(err), "%v", err)
					assert.WithinRange(t, time.Now(), start.Add(want), start.Add(want+want/20))
					fake.refusal.Store(nil)
					require.NoError(t, lead())
				}
			})
		})
	}
}

func TestOnlyAnOperationThatHasWorkedWaitsForItsRightOrTable(t *testing.T) {
	for _, code := range []string{"42501", "42P01"} {
		onFakeServer(t, func(t *testing.T, fake *server, s *pgstore.Store) {
			ctx, r := t.Context(), guard.Request{Name: "x", Owner: strings.Repeat("a", 22), TTL: time.Minute}
			l, err := s.Acquire(ctx, r)
			require.NoError(t, err)
			_, err = s.Save(ctx, guard.Lease{Name: "x", Owner: "former"}, guard.Saved{})
			require.ErrorIs(t, err, guard.ErrLost)
			renew := func() error { _, err := s.Renew(ctx, l); return err }
			release := func() error { return s.Release(ctx, l) }
			save := func() error { _, err := s.Save(ctx, l, guard.Saved{}); return err }
			load := func() error { _, err := s.Load(ctx, l); return err }
			outage := func(calls ...func() error) {
				t.Helper()
				for i, call := range calls {
					err := call()
					require.ErrorIs(t, err, guard.ErrUnavailable, "%s: call %d", code, i)
					assert.False(t, final(err), "%s: call %d: %v", code, i, err)
				}
			}
			everything := &refusal{"SELECT", serverError{code, "refused"}}

			fake.refusal.Store(everything)
			outage(renew, release)
			require.ErrorIs(t, save(), guard.ErrUnsupported)
			require.ErrorIs(t, load(), guard.ErrUnsupported)
			r.Places = 2
			_, err = s.Acquire(ctx, r)
			assert.True(t, final(err), "%v", err)

			fake.refusal.Store(nil)
			require.NoError(t, errors.Join(renew(), release(), save(), load()))
			time.Sleep(time.Hour)
			fake.refusal.Store(everything)
			for range 4 {
				outage(renew, release, save, load)
				time.Sleep(30 * time.Second)
			}
			require.ErrorIs(t, save(), guard.ErrUnsupported)
			require.ErrorIs(t, load(), guard.ErrUnsupported)
		})
	}
}

func TestAFinalRefusalAfterALostAnswerLeavesSomethingToRelease(t *testing.T) {
	onFakeServer(t, func(t *testing.T, fake *server, s *pgstore.Store) {
		var err error
		for _, answer := range []serverError{{"", "connection reset"}, {"28P01", "wrong password"}} {
			fake.refusal.Store(&refusal{"holdfast_acquire", answer})
			_, err = s.Acquire(t.Context(), guard.Request{Name: "x", Owner: strings.Repeat("a", 22), TTL: time.Minute})
		}
		assert.True(t, final(err), "%v", err)
		assert.ErrorAs(t, err, new(interface{ MaybeGranted() bool }))
	})
}

func TestOnlyAKnownRollbackLetsALaterRefusalSpeakForTheOwner(t *testing.T) {
	for code, mayHaveRun := range map[string]bool{
		"": true, "08P01": true, "57P01": true, "40003": true, "58000": true, "XX000": true,
		"55P03": false, "57014": false, "53100": false, "42501": false, "26000": false,
	} {
		onFakeServer(t, func(t *testing.T, fake *server, s *pgstore.Store) {
			r := guard.Request{Name: "taken", Owner: strings.Repeat("a", 22), TTL: time.Minute}
			fake.refusal.Store(&refusal{"holdfast_acquire", serverError{code, "failure"}})
			_, err := s.Acquire(t.Context(), r)
			require.Error(t, err)
			fake.refusal.Store(nil)
			_, err = s.Acquire(t.Context(), r)
			require.ErrorIs(t, err, guard.ErrHeld)
			assert.Equal(t, mayHaveRun, storekit.IsMaybeGranted(err), "SQLSTATE %q", code)
		})
	}
}
