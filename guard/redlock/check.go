package redlock

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/internal/probe"
	"github.com/holdfast-go/holdfast/guard/internal/storekit"
)

// checkLinger is how long Diagnose waits for the other nodes once a majority is fit, so that a
// frozen node does not use up the time of a readiness probe.
const checkLinger = 250 * time.Millisecond

// Check implements [guard.Checker].
func (q *quorum) Check(ctx context.Context) error { return q.Diagnose(ctx).Err() }

// Address implements [guard.Checker].
func (q *quorum) Address() string {
	var all []string
	for _, n := range q.nodes {
		if c, ok := guard.As[guard.Checker](n.Store); ok && c.Address() != "" {
			all = append(all, c.Address())
		}
	}
	return strings.Join(all, ",")
}

// Diagnose implements [guard.Checker]. A minority of unfit nodes is only a warning, unless one
// evicts keys: any process that accepts that node's vote can admit a second holder. Nodes that share their keys are an error too.
func (q *quorum) Diagnose(ctx context.Context) guard.Findings {
	// Saving and inspecting would wait for a frozen node. They are tested on each node instead.
	locks := struct{ guard.Store }{q}
	found := probe.Run(ctx, locks, probe.Options{})
	if errors.Is(found.Err(), guard.ErrInvalid) { // The nodes have a short redisstore.MaxTTL.
		found = probe.Run(ctx, locks, probe.Options{TTL: time.Second})
	}
	nodes, shared, fit := q.diagnoseNodes(ctx)
	if len(shared) > 0 { // On such nodes the lock works by chance, or fails with a misleading error.
		found = shared
	}
	for _, f := range nodes {
		if f.Err != nil && fit >= q.need && f.Topic != "eviction" {
			f.Advice, f.Err = "repair this node while a majority still works: "+f.Err.Error(), nil
		}
		found = append(found, f)
	}
	return found
}

// diagnoseNodes returns the findings of each node, those of [quorum.findSharedKeys], and the number of fit nodes.
func (q *quorum) diagnoseNodes(ctx context.Context) (each, shared guard.Findings, fitNodes int) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var (
		all    sync.WaitGroup
		fit    atomic.Int64
		linger *time.Timer
	)
	found := make([]guard.Findings, len(q.nodes))
	for i, n := range q.nodes {
		all.Go(func() {
			if found[i] = n.diagnose(ctx); found[i].Err() == nil && fit.Add(1) == int64(q.need) {
				linger = time.AfterFunc(checkLinger, func() { cancel(errPatience) })
			}
		})
	}
	shared = q.findSharedKeys(ctx)
	all.Wait()
	if linger != nil {
		linger.Stop()
	}
	return slices.Concat(found...), shared, int(fit.Load())
}

func (n *node) diagnose(ctx context.Context) (found guard.Findings) {
	server := fmt.Sprint("node ", n.number)
	err := storekit.Call(panicked, func() error {
		if c, ok := guard.As[guard.Checker](n.Store); ok {
			found, server = c.Diagnose(ctx), cmp.Or(c.Address(), server)
		} else {
			found = probe.Run(ctx, n.Store, probe.Options{})
		}
		return nil
	})
	if err != nil {
		found = guard.Findings{{Topic: "connection", Text: "the node cannot be checked", Err: err}}
	}
	for i := range found {
		f := &found[i]
		f.Server, f.Advice = cmp.Or(f.Server, server), forNode(f.Advice)
		if f.Err != nil {
			f.Err = fmt.Errorf("%s: %w", f.Server, nodeError{f.Err})
		}
	}
	return found
}
