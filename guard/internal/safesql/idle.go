package safesql

import (
	"database/sql"
	"sync"
)

// Idle closes the idle connections of a store. The zero value is ready.
type Idle struct{ dropping sync.Mutex }

// Drop closes those of db, and then lets it keep up to limit again. While one call is at work no connection becomes idle,
// so another does nothing.
//
// The other call must not raise the limit early. [sql.DB.SetMaxIdleConns] closes a slice that shares its array with the list of
// idle connections, so it would close one that has come back meanwhile, and leak the one that it has replaced.
func (i *Idle) Drop(db *sql.DB, limit int) {
	if !i.dropping.TryLock() {
		return
	}
	defer i.dropping.Unlock()
	db.SetMaxIdleConns(0)
	db.SetMaxIdleConns(limit)
}
