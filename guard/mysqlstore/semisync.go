package mysqlstore

import (
	"context"
	"database/sql"
	"strings"
	"sync"
	"time"

	"github.com/holdfast-go/holdfast/guard/internal/storekit"
)

// A commit waits for a semi-synchronous replica even after its client has left, and no limit of the session ends that. If the
// store replaced those connections, it would soon have taken all of the server's, and the replica could not come back.

// semiSyncQuery needs no right. It yields how many sessions are waiting for a replica, and how many commits one has confirmed.
//
// Source: https://dev.mysql.com/doc/refman/8.4/en/replication-semisync-monitoring.html
const semiSyncQuery = `SHOW GLOBAL STATUS WHERE Variable_name LIKE 'Rpl_semi_sync_%_wait_sessions' OR Variable_name LIKE 'Rpl_semi_sync_%_yes_tx'`

// recheckAfter is how often a write that has outlasted its limit checks whether the replica is still missing.
const recheckAfter = time.Second

// semiSync knows whether the primary is waiting for a replica that confirms nothing.
type semiSync struct {
	mu        sync.Mutex
	confirmed uint64    // the server's count at the last look
	stalledAt time.Time // when that look was, if it found sessions waiting and the count unchanged
}

// examine reads the server's counters. A busy server often has a session waiting, so it takes two looks to see a stall.
func (s *semiSync) examine(ctx context.Context, conn *sql.Conn) error {
	rows, err := conn.QueryContext(ctx, semiSyncQuery)
	if err != nil {
		return err
	}
	defer rows.Close()
	var waiting, confirmed uint64
	for rows.Next() {
		var name string
		var value uint64
		if err := rows.Scan(&name, &value); err != nil {
			return err
		}
		if strings.HasSuffix(name, "yes_tx") {
			confirmed = value
		} else {
			waiting = value
		}
	}
	if err := rows.Err(); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stalledAt = time.Time{}
	if waiting > 0 && confirmed == s.confirmed {
		s.stalledAt = time.Now()
	}
	s.confirmed = confirmed
	return nil
}

// isStalled does not trust an old look, since the server may have become unreachable.
func (s *semiSync) isStalled() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return time.Since(s.stalledAt) < storekit.CallLimit
}

// limitWrite returns a context that ends after [storekit.CallLimit], but not during a stall.
func (s *semiSync) limitWrite(parent context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(parent)
	limit := time.AfterFunc(storekit.CallLimit, func() {
		for s.isStalled() && ctx.Err() == nil {
			time.Sleep(recheckAfter)
		}
		cancel()
	})
	return ctx, func() {
		limit.Stop()
		cancel()
	}
}
