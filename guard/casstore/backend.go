package casstore

import (
	"context"
	"errors"
	"time"

	"github.com/holdfast-go/holdfast/guard/internal/cas"
)

// Backend is a server that keeps up to 256 KiB under each key. A confirmed Put must survive a crash and
// a failover, and the server must not expire keys. This interface will never gain a method.
//
// All methods may be called concurrently. Each context but that of a watch has a deadline of at most 10 s.
// A method may ignore it, or panic: the [Store] then goes on without its answer. An error counts as an
// outage, with an unknown outcome, unless it matches [ErrSetup] or [guard.ErrUnsupported] or has a method
// Permanent that returns true.
//
// A Backend may also be a [Watcher], a [Peeker] or an [Index]. If it has a method Address() string, error
// messages name the server by it, so leave credentials out.
type Backend interface {
	// Get returns the Version and Data of a key, or a zero Item if it is absent. It sees every Put and
	// Delete that was confirmed to any client before it began.
	Get(ctx context.Context, key string) (Item, error)

	// Put stores item.Data under item.Key if that still has item.Version, or is absent and the version
	// is empty. It returns the new version. Otherwise it changes nothing and returns "" and no error.
	// If the client library has sent the request again and the first copy may have won, prefer an error.
	//
	// A key never gets a version that it has had before, even after a deletion or with the same data.
	Put(ctx context.Context, item Item) (version string, err error)

	// Delete removes item.Key if it still has item.Version. Otherwise it does nothing, which is no error.
	// Like Put, it must compare and change in one atomic step.
	Delete(ctx context.Context, item Item) error

	// List returns the Key, Version and Data of some items, in any order, and the cursor of the next ones.
	// The first and last cursors are empty, and a page may be. About a hundred items make a good page.
	// As in Get, a version and its data must come from one read.
	// An item that is created or deleted between the first and the last page may be missing, and any
	// item may be listed twice.
	List(ctx context.Context, cursor string) (items []Item, next string, err error)

	// Now returns the server's time at some moment during the call, to the millisecond or better. If the
	// server is less exact, or has several clocks, state that with [Skew]. Never return the client's time.
	Now(ctx context.Context) (time.Time, error)
}

// Item is what a server has under a key. Most backends need only the first three fields.
type Item struct {
	Key     string // 40 hexadecimal digits in lower case, unless [Keys] is set
	Version string // any text; empty if the key is absent
	Data    []byte // JSON, whose content belongs to this package; it must come back byte for byte

	// Now is the server's time at some moment during the request that returned the item. Setting it saves
	// a call of [Backend.Now].
	Now time.Time

	// Written is the time of the item's last Put, on the clock of Now. It must lie between the call of
	// that Put and its answer, and never change for a version. If it is set, a lease counts from the write that
	// granted it, so taking a free name needs a call of [Backend.Now] only once a minute. Set it for all items or none.
	Written time.Time

	// Until replaces the end of the lease or cool-down in Data, on the clock of Now. It is for a backend
	// whose clients share no exact clock, and which works out the end by itself; see [Describe].
	Until time.Time

	// Foreign is set if another program's lock shares the item and has written it last. The holder in Data is
	// then void. That program holds the name as Holder up to Until, or has freed it if Until is zero.
	// It must leave Data as it was, for the tokens and saved values. The Store deletes no such item.
	Foreign bool
	Holder  string

	// Native is handed back to Put and Delete unchanged, as Get or List returned it. After a Put the Store
	// may send the next one without a Get, with the new version and the same Native.
	Native []byte
}

// Watcher is a [Backend] that reports changes. Otherwise waiters poll, up to ten times a second.
type Watcher interface {
	// Watch calls each with the present item, and again after each change, until ctx ends or it fails.
	// It may skip to the newest item. After it has returned, or has reported nothing in its first 3 s, the Store
	// polls and soon watches again. It must fail if its connection dies, or waiters sleep until the lease ends.
	Watch(ctx context.Context, key string, each func(Item)) error
}

// Peeker is a [Backend] that has a cheaper read than Get, such as one from a replica. The Store uses it to
// take a free name, where the Put shows whether the item was current.
type Peeker interface {
	// Peek is like Get, but may return an item as it was some time ago. Its Item.Now is ignored.
	Peek(ctx context.Context, key string) (Item, error)
}

// Index is a [Backend] whose server can select items by their [Summary]. Otherwise the Store lists all items.
type Index interface {
	// ListExpired returns up to 64 items whose Summary.Expires has passed. The Store deletes no others,
	// and checks each of these itself. Leave out foreign items, which would come up again each time.
	ListExpired(ctx context.Context) ([]Item, error)

	// ListJobs is like List, but may leave out the items whose Summary.Job is false.
	ListJobs(ctx context.Context, cursor string) (items []Item, next string, err error)
}

// A Backend wraps these errors to say more than that a request has failed.
var (
	// ErrSetup reports a wrong password, or a missing right or table. If the request has never worked, it
	// fails at once. Otherwise it is an outage for two minutes, so that a rotated password ends no leader.
	ErrSetup = errors.New("wrong setup")

	// ErrFull reports that Put has no room for a new key, and has stored nothing. The Store then deletes
	// idle items.
	ErrFull = cas.ErrFull
)
