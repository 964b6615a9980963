package guard

import (
	"context"
	"errors"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/internal/grants"
	"github.com/holdfast-go/holdfast/internal/runs"
)

// This file gives the work of a call its fencing grant, and answers what package fence asks about that grant.

// ensureGrant returns the context of c's work with its grant, which is made at the first need.
func (c *call) ensureGrant() *grants.Layer {
	if c.fenced.Load() == nil {
		layer := grants.With(c.work, c.grant())
		layer.Yields = c.plan.elects || runs.IsJobLock(c.ctx, c.name)
		c.fenced.Store(layer)
	}
	return c.fenced.Load()
}

// fencedBy adds the grants of a group to ctx. Shared holders have none.
func fencedBy(ctx context.Context, calls []*call) context.Context {
	var all []grants.Grant
	for _, c := range calls {
		if c.token() != 0 {
			all = append(all, c.grant())
		}
	}
	if all == nil {
		return ctx
	}
	return grants.WithAll(ctx, all)
}

func (c *call) grant() grants.Grant {
	return grants.Grant{Name: c.name, Token: int64(c.token()), Owner: c.owner, Holder: c}
}

// Refused implements [grants.Holder]. A database has refused c's token, because it has seen a higher one. Usually a later
// holder has written there. But if the store's clock was set back, every holder would be refused until that clock has
// caught up, so the next request asks for a token above the database's.
func (c *call) Refused(err error) {
	stale, _ := errors.AsType[*fence.StaleError](err)
	c.guard.raiseFloor(c.name, stale)
	worker := c
	if c.plan.group != nil {
		worker = c.plan.group.last
	}
	worker.noteRefusal(c.guard.keyOf("fence", c.name), stale)
	c.reportStale(stale)
}

// Released implements [grants.Holder]. It takes Guard.mu itself.
func (c *call) Released() bool {
	c.guard.mu.Lock()
	defer c.guard.mu.Unlock()
	return c.phase == phaseDone && c.lost == nil && !c.lossFound.Load()
}
