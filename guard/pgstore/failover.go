package pgstore

import (
	"database/sql"
	"time"
)

const (
	// identity is the start time of a writable server, and empty for another. By default every role may read it. The timeline
	// would begin again after an upgrade or a restore, and its functions fail on a standby.
	//
	// Source: https://www.postgresql.org/docs/current/functions-info.html#FUNCTIONS-INFO-SESSION
	identity = `CASE current_setting('transaction_read_only') WHEN 'off' THEN extract(epoch FROM pg_postmaster_start_time())::text ELSE '' END`

	// returnAfter is long because a former primary has to restart before it can get the writes of its successor. So one
	// with the same identity lacks them. A holder at the default TTL commits several times within it.
	returnAfter = time.Minute
)

// Failovers returns how often the Store has moved to another primary, which includes a restart; see [guard.Store].
func (s *Store) Failovers() int { return s.pool.primary.Moves() }

// dropIdle closes the connections that no statement is using.
func (p *pool) dropIdle() {
	p.kept.Swap(nil).release()
	p.idle.Drop(p.now.Load(), connections)
}

// abandon replaces db, on which a statement waits for a former primary. lib/pq would never give that connection back.
func (p *pool) abandon(db *sql.DB) {
	if p.now.Load() != db {
		return
	}
	if other, err := p.connect(); err == nil {
		p.replace(db, other)
	}
}
