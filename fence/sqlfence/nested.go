package sqlfence

import (
	"context"
	"database/sql"
	"fmt"
	"sync/atomic"

	"github.com/holdfast-go/holdfast/fence"
)

// openedKey is the context key of the innermost [opened] of one fence and database.
type openedKey struct {
	fence *Fence
	db    *sql.DB
}

// opened is a transaction of [Fence.InTx].
type opened struct {
	locks map[string]bool
	outer *opened
	ended atomic.Bool // Its context may be passed to work that runs after the commit.
}

// open returns the context of a new transaction, and the function that notes its end. It refuses a transaction
// that would wait for one that ctx is inside.
func (f *Fence) open(ctx context.Context, db *sql.DB, grants []fence.Grant) (inside context.Context, end func(), err error) {
	key := openedKey{f, db}
	outer, _ := ctx.Value(key).(*opened)
	tx := &opened{locks: make(map[string]bool, len(grants)), outer: outer}
	for _, grant := range grants {
		if outer.blocks(grant.Name) {
			return nil, nil, fmt.Errorf("sqlfence: a transaction under the lock %q is open already, and this one would wait for it: "+
				"use the first one, or select other locks with fence.By", grant.Name)
		}
		tx.locks[grant.Name] = true
	}
	return context.WithValue(ctx, key, tx), func() { tx.ended.Store(true) }, nil
}

// blocks reports whether tx, which may be nil, or a transaction around it has locked the mark of that lock.
func (tx *opened) blocks(lock string) bool {
	for ; tx != nil; tx = tx.outer {
		if tx.locks[lock] && !tx.ended.Load() {
			return true
		}
	}
	return false
}
