package pgstore

import (
	"context"
	"database/sql"
	"time"

	"github.com/holdfast-go/holdfast/guard/internal/safesql"
)

// pingAfter is the time since a connection's last checkout after which pgx pings it at the next one.
// On a link that is slower than that, every statement would take two round trips. So a connection
// that has just answered a slow statement stays checked out for the next.
//
// Source: Conn.ResetSession, https://github.com/jackc/pgx/blob/master/stdlib/sql.go
const pingAfter = time.Second

type keptConn struct {
	*sql.Conn
	db *sql.DB
}

func (k *keptConn) release() {
	if k != nil {
		_ = k.Close()
	}
}

// checkOut returns a connection of db, and whether one was idle.
func (p *pool) checkOut(ctx context.Context, db *sql.DB) (conn *sql.Conn, wasIdle bool, err error) {
	k := p.kept.Swap(nil)
	if k != nil && k.db == db {
		return k.Conn, true, nil
	}
	k.release()
	wasIdle = db.Stats().Idle > 0
	if at := p.redial.Load(); at != nil && !wasIdle {
		time.Sleep(time.Until(*at))
	}
	conn, err = safesql.Conn(ctx, db)
	return conn, wasIdle, err
}

// checkIn takes back a connection whose statement succeeded after took.
func (p *pool) checkIn(db *sql.DB, conn *sql.Conn, took time.Duration) {
	p.served.Add(1)
	if took < pingAfter || db.Stats().InUse == connections { // Others may be waiting for it.
		_ = conn.Close()
		return
	}
	k := &keptConn{conn, db}
	p.kept.Swap(k).release()
	time.AfterFunc(pingAfter, func() {
		if p.kept.CompareAndSwap(k, nil) {
			k.release()
		}
	})
}
