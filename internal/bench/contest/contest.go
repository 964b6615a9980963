// Package contest has what is compared: raw commands, other libraries and
// holdfast, all behind one small interface.
package contest

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"go.opentelemetry.io/otel/metric"
	"go.opentelemetry.io/otel/trace"
)

// Env is what a contestant is opened with.
type Env struct {
	Addrs    []string // one independent server each
	Postgres string   // URL of a database, in W7
	MySQL    string   // DSN of a database, in W10
	Etcd     string   // URL of a node, in W8
	TTL      time.Duration

	// These two are set in W15 only.
	Tracers trace.TracerProvider
	Meters  metric.MeterProvider
}

// Contestant is one lock in one configuration.
type Contestant struct {
	Name  string
	About string // what is set, and how a waiter waits
	In    string // workloads it takes part in, by name
	Nodes int    // independent servers it needs

	// Sends lists the commands that the client itself sends, as INFO
	// commandstats calls them, which counts what scripts call too. Default:
	// evalsha, eval, and the compare-and-delete commands of Redis 8.4 and Valkey 9,
	// delex and delifeq.
	Sends []string

	// Cancel says that W1 and W2 give it a context that can end. The others
	// always do.
	Cancel bool

	Open func(ctx context.Context, env Env) (Session, error)
}

// Session is the store as one process sees it.
type Session interface {
	// Acquire waits until the lock is held or ctx ends.
	Acquire(ctx context.Context, name string) (Lease, error)
	Close() error
}

// Lease is a held lock.
type Lease interface {
	Release(ctx context.Context) error
}

// Holder is a Session that takes part in W5.
type Holder interface {
	// Hold acquires name and keeps it renewed until it is released.
	Hold(ctx context.Context, name string) (Held, error)
}

// Held is a lock that is renewed by itself.
type Held interface {
	Lease
	Lost() bool
}

// Doer is a Session whose library runs a function under a lock itself.
type Doer interface {
	Do(ctx context.Context, name string, work func(context.Context) error) error
}

// Do runs work under the lock name, as a user of the library would. The release does not end with ctx.
func Do(ctx context.Context, s Session, name string, work func(context.Context) error) error {
	if d, ok := s.(Doer); ok {
		return d.Do(ctx, name, work)
	}
	lease, err := s.Acquire(ctx, name)
	if err != nil {
		return err
	}
	err = work(ctx)
	return errors.Join(err, lease.Release(context.WithoutCancel(ctx)))
}

// ErrLost reports that a renewal found the lock gone.
var ErrLost = errors.New("contest: the lock is lost")

// All returns the contestants in the order of the tables.
func All() []Contestant {
	var all []Contestant
	all = append(all, bare(), floor(), autopipeline(), setnx())
	all = append(all, redislocks()...)
	all = append(all, redsyncs()...)
	all = append(all, rueidislocks()...)
	all = append(all, postgres()...)
	all = append(all, etcds()...)
	all = append(all, mysqlRow())
	all = append(all, holdfasts()...)
	for i := range all {
		all[i].Nodes = max(all[i].Nodes, 1)
		if all[i].Sends == nil {
			all[i].Sends = []string{"evalsha", "eval", "delex", "delifeq"}
		}
	}
	return all
}

// Of returns those that take part in a workload. If names are given the others
// are left out.
func Of(workload string, names []string) []Contestant {
	wanted := " " + strings.Join(names, " ") + " "
	var of []Contestant
	for _, c := range All() {
		if slices.Contains(strings.Fields(c.In), workload) && (len(names) == 0 || strings.Contains(wanted, " "+c.Name+" ")) {
			of = append(of, c)
		}
	}
	return of
}

// Find returns the contestant called name.
func Find(name string) (Contestant, bool) {
	for _, c := range All() {
		if c.Name == name {
			return c, true
		}
	}
	return Contestant{}, false
}
