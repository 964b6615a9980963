package casstore

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"time"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/internal/cas"
)

// maxSkew stays well below the time for which OncePer and job.RunDue wait out a dead holder.
const maxSkew = 10 * time.Second

type locks = cas.Store

// Store keeps locks in a [Backend]. It is a [guard.Store], [guard.Inspector], [guard.Saver],
// [guard.JobLister] and [guard.Checker]. All methods may be called concurrently.
type Store struct {
	*locks
	table *table
}

// Option changes a setting of [New].
type Option func(*table)

// Skew states how far the errors of two readings of [Backend.Now] can differ, between all clients and
// servers. A clock that counts whole seconds adds one. The default is 0, which suits one server with an exact
// clock. [New] refuses more than 10 s.
//
// This Store takes a dead holder's name that much later than its lease has ended. A cool-down, a saved value
// and the due time of a job are not adjusted, so they are as exact as the clocks really are.
func Skew(d time.Duration) Option { return func(t *table) { t.skew = d } }

// Keys sets how a name becomes a key. The default is the first 40 hexadecimal digits of its SHA-256. A name
// is any UTF-8 text of up to 512 bytes, and two names must not share a key.
//
// All processes that share locks must use the same function, or they do not exclude each other.
func Keys(key func(name string) string) Option { return func(t *table) { t.key = key } }

// hashed is part of the stored format.
func hashed(name string) string {
	sum := sha256.Sum256([]byte(name))
	return hex.EncodeToString(sum[:20])
}

// New returns a Store on b. It sends nothing yet. Its error matches [guard.ErrInvalid].
func New(b Backend, opts ...Option) (*Store, error) {
	t := &table{backend: b, key: hashed, deleting: make(chan struct{}, deletionsAtOnce)}
	for _, opt := range opts {
		if opt != nil {
			opt(t)
		}
	}
	switch {
	case b == nil:
		return nil, fmt.Errorf("%w: casstore: the backend is nil", guard.ErrInvalid)
	case t.key == nil:
		return nil, fmt.Errorf("%w: casstore: the function for Keys is nil", guard.ErrInvalid)
	case t.skew < 0 || t.skew > maxSkew:
		return nil, fmt.Errorf("%w: casstore: a skew of %v is not between 0 and %v", guard.ErrInvalid, t.skew, maxSkew)
	}
	var rows cas.Backend = t
	if watcher, ok := b.(Watcher); ok {
		rows = watchedTable{t, watcher}
	}
	return &Store{cas.NewSkewed(rows, t.skew), t}, nil
}

// Close gives a running clean-up of idle items a second to finish, and ends all requests and watches. It
// does not close the Backend. Close the Guard first, since it releases its locks.
func (s *Store) Close() error { return s.locks.Close() }
