package safesql

import (
	"database/sql"
	"sync"
)

// Idle closes the idle connections of a store. The zero value is ready.
type Idle struct{ dropping sync.Mutex }

// Drop closes the idle connections of db, and then lets db keep up to limit again. A call that overlaps another does
// nothing, since no connection becomes idle during the first.
//
// [sql.DB.SetMaxIdleConns] closes the connections of a slice that shares its array with the idle list. If a second call raised
// the limit meanwhile, a returned connection would overwrite an old one there. It would be closed, and the old one would leak.
func (i *Idle) Drop(db *sql.DB, limit int) {
	if !i.dropping.TryLock() {
		return
	}
	defer i.dropping.Unlock()
	db.SetMaxIdleConns(0)
	db.SetMaxIdleConns(limit)
}
