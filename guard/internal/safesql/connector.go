package safesql

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"time"

	"github.com/holdfast-go/holdfast/guard/internal/storekit"
)

// ConnectLimit is how long it may take to open a connection. It lets a driver spend 10 s on a host that
// is down before it tries the next.
const ConnectLimit = 12 * time.Second

// These errors do not wrap a context's error, since callers would take that for their own deadline.
var (
	errNoConnection = fmt.Errorf("no connection within %v", ConnectLimit)
	errClosed       = errors.New("the database was closed while it was connecting")
)

// connector takes its connections from an ordinary database, which is the only way to reach the driver
// that is registered under a name. [sql.DB.Driver] may return the driver inside the user's wrapper,
// whose settings, such as a schema, would then be lost.
//
// That database has no limit and keeps no idle connection. So it calls the driver only to connect and
// to close, on the goroutine that asks for it, and a panic there costs it nothing.
type connector struct {
	plain *sql.DB
	login Login
	life  context.Context // It ends with Close.
	end   context.CancelFunc

	shortSpare, longSpare chan struct{} // Each has one element during such a dial.
	spares                chan dialed   // It carries their connections.
	overtaken             chan struct{} // Overdue dials receive from it.
}

func newConnector(plain *sql.DB, login Login) connector {
	if login.Around == nil {
		login.Around = func(_ context.Context, login func() error) error { return login() }
	}
	life, end := context.WithCancel(context.Background())
	return connector{
		plain: plain, login: login, life: life, end: end,
		shortSpare: make(chan struct{}, 1), longSpare: make(chan struct{}, 1),
		spares: make(chan dialed), overtaken: make(chan struct{}),
	}
}

func (c connector) Driver() driver.Driver { return c.plain.Driver() }

// Close is called once, by [sql.DB.Close].
func (c connector) Close() error {
	c.end()
	return storekit.Call(panicked, c.plain.Close)
}

// dialed is the outcome of a dial.
type dialed struct {
	conn driver.Conn
	err  error
}

// Connect ends after [ConnectLimit], and not with ctx. Otherwise callers with short deadlines would never
// get a connection that is slow to open. And database/sql dials for queued statements without any deadline,
// one at a time, so a dial that hangs would block them all.
//
// The driver runs on a goroutine of its own, because lib/pq ignores its context during the login.
func (c connector) Connect(ctx context.Context) (driver.Conn, error) {
	deadline := time.Now().Add(ConnectLimit)
	ctx, cancel := context.WithDeadline(context.WithoutCancel(ctx), deadline)
	defer cancel()
	outcomes, ended := make(chan dialed), make(chan struct{})
	go func() {
		defer close(ended)
		offer(ctx, outcomes, c.dial(ctx))
	}()
	overdue := time.After(overdueAfter)
	var spareTurn, overtaken chan struct{} // They are nil until the dial is overdue.
	for ctx.Err() == nil {
		select {
		case first := <-outcomes:
			// A socket can report the deadline before ctx does.
			timedOut := first.err != nil && !time.Now().Before(deadline)
			if !timedOut {
				return first.conn, first.err
			}
			cancel()
		case <-overdue:
			spareTurn, overtaken = c.shortSpare, c.overtaken
		case spareTurn <- struct{}{}:
			go c.dialShortSpare(ctx)
		case spare := <-c.spares:
			return spare.conn, nil
		case <-overtaken:
			cancel()
			return nil, giveWay(ended)
		case <-c.life.Done():
			return nil, errClosed
		case <-ctx.Done():
		}
	}
	go c.dialLongSpare(ctx)
	return nil, errNoConnection
}

// offer passes an outcome to Connect, or closes its connection if ctx ends first.
func offer(ctx context.Context, outcomes chan<- dialed, outcome dialed) {
	select {
	case outcomes <- outcome:
	case <-ctx.Done():
		if outcome.err == nil {
			_ = outcome.conn.Close()
		}
	}
}

func (c connector) dial(ctx context.Context) (outcome dialed) {
	defer storekit.Recover(panicked, &outcome.err)
	began := time.Now()
	var lent *sql.Conn
	err := c.login.Around(ctx, func() (err error) {
		lent, err = c.plain.Conn(ctx)
		return err
	})
	if err != nil {
		return dialed{err: err}
	}
	safe := &conn{lent: lent, routedAt: began}
	// The driver's connection is used beyond Raw. That is safe only because nothing else has lent,
	// and database/sql does not touch a connection while it is checked out.
	err = lent.Raw(func(inner any) error {
		safe.inner = inner.(driver.Conn)
		return nil
	})
	if err != nil {
		return dialed{err: err}
	}
	for _, statement := range c.login.Setup {
		err := safe.setUp(ctx, statement)
		if err == nil {
			continue
		}
		unusable := ctx.Err() != nil || errors.Is(err, driver.ErrBadConn) || !safe.IsValid()
		if unusable {
			_ = safe.Close()
			return dialed{err: fmt.Errorf("setting up a connection: %w", err)}
		}
	}
	return dialed{conn: safe}
}
