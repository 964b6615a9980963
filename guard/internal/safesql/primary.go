package safesql

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"sync"
	"time"
)

// settleFor is the least time before the store returns to a primary that it has left. Otherwise a proxy that
// alternates between two writable servers would make each new connection void the answers of all others.
const settleFor = time.Second

// ErrFormerPrimary replaces the answer of a server that the store has left. The statement may have run there.
var ErrFormerPrimary = errors.New("the connection leads to a former primary, which another server has replaced")

// Failover is what a [Primary] needs from its store.
type Failover struct {
	// Identity is the SQL expression for [Answer.Server].
	Identity string

	// ReturnAfter is for how long after each commit the former primaries stay refused, even on new connections.
	ReturnAfter time.Duration

	// LookFor is how long the store looks for another primary even if the write that hung has ended.
	LookFor time.Duration

	// Open returns another database on the store's server.
	Open func() (*sql.DB, error)

	// Examine is optional. It gets the connection of each look whose answer counts.
	Examine func(context.Context, *sql.Conn) error

	// DropIdle closes the store's idle connections.
	DropIdle func()
}

// Answer is what the result of a statement shows about its server.
type Answer struct {
	// Server identifies a writable server. It is empty for a read-only one, and if the statement cannot tell.
	Server string

	// Committed reports a write that would have had to wait for a synchronous replica.
	Committed bool
}

// Statement is a request on one connection.
type Statement struct {
	Run    func() (Answer, error)
	Writes bool

	// IsAnonymous is set if Run cannot identify its server. Before such a write, a new connection is asked where it leads.
	IsAnonymous bool

	// GiveUp cancels Run, which is waiting for a former primary.
	GiveUp func()
}

// Primary keeps a store on one writable server. After a failover, a proxy or a name in DNS leads new connections to
// the new primary, and may leave the old ones open. The former primary then answers with outdated rows.
//
// So answers identify their server. The first answer of another primary on a new connection ends the tenure of the
// present one, before the caller sees that answer. From then on the older connections are refused.
type Primary struct {
	failover Failover
	life     context.Context
	looking  chan struct{} // It has one element while the store looks for another primary.

	mu      sync.Mutex
	current tenure
	former  map[string]bool
	moves   int
}

// tenure is the time for which one server is the store's primary.
type tenure struct {
	server    string    // It is empty until a writable server has answered.
	since     time.Time // when the server first answered
	keptUntil time.Time // Before this, a former primary has to commit a write to take over.
	lasts     context.Context
	end       context.CancelCauseFunc
}

// NewPrimary returns a Primary that knows no server yet. It opens no connection after life has ended.
func NewPrimary(life context.Context, failover Failover) *Primary {
	p := &Primary{failover: failover, life: life, looking: make(chan struct{}, 1), former: map[string]bool{}}
	p.current.lasts, p.current.end = context.WithCancelCause(life)
	return p
}

// Tenure returns a context that ends when the store leaves its present primary, or is closed.
func (p *Primary) Tenure() context.Context {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.current.lasts
}

// Moves returns how often the store has left a primary.
func (p *Primary) Moves() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.moves
}

// StepDown notes that the primary has become read-only, so a former one may take over at once.
func (p *Primary) StepDown() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.current.keptUntil = time.Time{}
}

// Send runs a statement on c, which is a connection of [Open] or [OpenConnector]. ctx is that of the statement.
// After [ErrFormerPrimary] the caller must ignore what the statement has read, and close c for good.
func (p *Primary) Send(ctx context.Context, c *sql.Conn, s Statement) error {
	own, err := unwrap(c)
	if err != nil {
		return err
	}
	p.mu.Lock()
	isDoubtful := p.predatesFailoverLocked(own) // It was being opened or used when the idle connections were closed.
	p.mu.Unlock()
	writesBlindly := s.Writes && s.IsAnonymous && !own.isIdentified // The next read could go to a server without that write.
	if isDoubtful || writesBlindly {
		question := Statement{Run: func() (Answer, error) { return p.identify(ctx, c) }, GiveUp: s.GiveUp}
		err := p.send(ctx, own, question)
		if errors.Is(err, ErrFormerPrimary) { // The statement has not been sent, so it may take another connection.
			return fmt.Errorf("%w (%w)", err, driver.ErrBadConn)
		}
		if err != nil {
			return err
		}
	}
	return p.send(ctx, own, s)
}

func (p *Primary) send(ctx context.Context, own *conn, s Statement) error {
	lasts, returned := p.Tenure(), make(chan struct{})
	defer close(returned)
	defer time.AfterFunc(hangsAfter, func() { p.watch(ctx, lasts, s, returned) }).Stop()
	answer, err := s.Run()
	if wasGivenUp := err != nil && ctx.Err() != nil && hasLeft(lasts); wasGivenUp {
		return ErrFormerPrimary
	}
	if err != nil {
		return err
	}
	return p.hear(own, answer)
}

func hasLeft(tenure context.Context) bool { return errors.Is(context.Cause(tenure), ErrFormerPrimary) }

// identify asks where a connection leads.
func (p *Primary) identify(ctx context.Context, c *sql.Conn) (Answer, error) {
	var server sql.NullString
	err := c.QueryRowContext(ctx, "SELECT "+p.failover.Identity).Scan(&server)
	return Answer{Server: server.String}, err
}

// hear returns [ErrFormerPrimary] unless the answer counts.
func (p *Primary) hear(c *conn, answer Answer) error {
	p.mu.Lock()
	moves := p.moves
	counts := p.judgeLocked(c, answer)
	if counts && answer.Committed {
		p.current.keptUntil = time.Now().Add(p.failover.ReturnAfter)
	}
	hasMoved := p.moves != moves
	p.mu.Unlock()

	if hasMoved {
		p.failover.DropIdle()
	}
	if !counts {
		return ErrFormerPrimary
	}
	return nil
}

// judgeLocked reports whether an answer counts, and makes its server the primary if so.
func (p *Primary) judgeLocked(c *conn, answer Answer) bool {
	switch {
	case answer.Server == "":
		return !p.predatesFailoverLocked(c)
	case answer.Server == p.current.server:
	case p.current.server == "":
		p.current.server, p.current.since = answer.Server, time.Now()
	case !p.succeedsLocked(c, answer):
		return false
	default:
		p.moves++
		p.former[p.current.server] = true
		p.current.end(ErrFormerPrimary)
		p.current = tenure{server: answer.Server, since: time.Now(), keptUntil: time.Now().Add(settleFor)}
		p.current.lasts, p.current.end = context.WithCancelCause(p.life)
	}
	c.routedAt, c.isIdentified = p.current.since, true
	return true
}

// succeedsLocked reports whether the other writable server that has answered is the next primary.
func (p *Primary) succeedsLocked(c *conn, answer Answer) bool {
	if hasOlderRoute := c.routedAt.Before(p.current.since); hasOlderRoute {
		return false
	}
	// A cache of DNS may lead back to a server that lacks the recent writes. But an operator may also have reinstated it.
	isReinstated := answer.Committed || !time.Now().Before(p.current.keptUntil)
	return !p.former[answer.Server] || isReinstated
}

// predatesFailoverLocked reports whether c may lead to a former primary.
func (p *Primary) predatesFailoverLocked(c *conn) bool {
	return p.moves > 0 && c.routedAt.Before(p.current.since)
}
