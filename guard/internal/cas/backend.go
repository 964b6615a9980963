// Package cas makes a complete store of a server that can compare and swap one record per name.
// Each request reads the record, applies a step of package record, and writes the result if the
// version is unchanged. Safety rests on that version alone.
//
// A lease counts from before the read, so a slow write only shortens it. A step that changes
// nothing writes nothing. The rules run in the clients, so they are part of the stored format.
package cas

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/internal/record"
)

// Row is a record as it was read.
type Row struct {
	*record.Record
	Version string    // It is empty if there is no row, and never repeats, even after a deletion.
	Now     time.Time // the store's time at some moment during the read
	Stale   bool      // It may be out of date; see Peeker.
	Inbox   []byte    // see Poster; nil if the row cannot take notes
	Object  []byte    // whatever else the backend needs for a write
}

// Backend is a server. A confirmed write is durable, and every later read sees it. Each context has
// a deadline. An error counts as an outage unless it is [storekit.Permanent] or a [guard.ErrUnsupported].
type Backend interface {
	// Read returns the row of a name, or an empty record without a version.
	Read(ctx context.Context, name string) (Row, error)

	// Write stores data, which encodes row.Record, if the row still has row.Version. It returns the
	// new version, or "" after a conflict.
	Write(ctx context.Context, row Row, data []byte) (version string, err error)

	// Page returns some rows and the cursor of the next ones. The first and last cursors are empty.
	Page(ctx context.Context, cursor string) (rows []Row, next string, err error)

	// Sweep deletes up to [SweepSize] rows that are well past [record.Record.IdleFrom].
	Sweep(ctx context.Context) error
}

type workerKey struct{}

// Unattended reports whether the Store does without a call of its Backend that never returns. Any other
// call must return when its context ends.
func Unattended(ctx context.Context) bool { return ctx.Value(workerKey{}) != nil }

type readersKey struct{}

// Unwanted reports whether ctx belongs to a read whose callers have all left. The context does not end then, since
// that could cost a connection, but a Backend need not send the read. Unwanted must not be called after
// the Backend's Read has returned.
func Unwanted(ctx context.Context) bool {
	ops, isRead := ctx.Value(readersKey{}).([]*operation)
	isAwaited := func(op *operation) bool { return !op.withdrawn.Load() }
	return isRead && !slices.ContainsFunc(ops, isAwaited)
}

// ByHolder reports whether ctx is that of a read on which the call of a holder depends, such as a renewal.
func ByHolder(ctx context.Context) bool {
	ops, _ := ctx.Value(readersKey{}).([]*operation)
	return slices.ContainsFunc(ops, func(op *operation) bool { return !op.until.IsZero() })
}

// Poster is a Backend whose rows have an inbox. The calls of a write that loses its race are appended to
// it, and each writer applies them before its own, so nearby clients cannot starve a distant one. Other
// backends have neither queues nor shared locks, so only the holder writes a taken name.
//
// Source: helping, as in Herlihy's universal construction, https://doi.org/10.1145/114005.102808
type Poster interface {
	// WriteOrPost is Write for a record that may grant the name. With the record it replaces row.Inbox by p.Receipts,
	// and keeps later notes. After a conflict it appends p.Note instead, if there is room.
	//
	// A creation posts nothing, and is a conflict if it arrives later than [CreateWithin] after row.Now.
	WriteOrPost(ctx context.Context, row Row, data []byte, p Post) (version string, err error)
}

// CreateWithin limits the delay of a creation that carries a grant. A sweep leaves a row for an hour, in every
// release. So a name that has no row at the read, and none within this time, has had no grant in between.
const CreateWithin = time.Minute

// Post is what a write does to an inbox.
type Post struct {
	Receipts, Note []byte // whole lines
	NoteHasValue   bool   // Note contains a value to save or a result to cache.
	ByHolder       bool   // One of the calls is a holder's.
}

// Watcher is a Backend that reports changes. Otherwise waiters poll.
type Watcher interface {
	// Watch calls each with the present row and with every later one, until it fails or ctx ends.
	Watch(ctx context.Context, name string, each func(Row)) error
}

// Peeker is a Backend with a cheaper read for acquisitions.
type Peeker interface {
	// Peek is like Read, but a row that is free may be out of date. The write of the grant then fails.
	Peek(ctx context.Context, name string) (Row, error)
}

// JobPager is a Backend whose server can select job records. Otherwise all rows are read to find them.
type JobPager interface {
	// JobPage is like Page, but may leave out rows without a job record. A page may be empty.
	JobPage(ctx context.Context, cursor string) (rows []Row, next string, err error)
}

// format must rise with any change of a field or a rule that an older client would mishandle.
const format = 1

type stored struct {
	Format int `json:"format"`
	*record.Record
}

// Encode returns a record as it is stored.
func Encode(r *record.Record) ([]byte, error) { return json.Marshal(stored{format, r}) }

// Decode reads a record; nil data is an empty one. A client rewrites the whole record, so it has to
// refuse one that it does not understand. The result then shows a foreign holder, for lists.
func Decode(name string, data []byte, now time.Time) (*record.Record, error) {
	s := stored{Record: &record.Record{Name: name}}
	if data == nil || json.Unmarshal(data, &s) == nil && s.Format == format && !slices.Contains(s.Holders, nil) && !slices.Contains(s.Queue, nil) {
		return s.Record, nil
	}
	foreign := &record.Holder{Foreign: true, Until: now.Add(1)}
	return &record.Record{Name: name, Holders: []*record.Holder{foreign}},
		fmt.Errorf("%w: the record of %q is damaged or was written by a newer release of holdfast", guard.ErrUnsupported, name)
}
