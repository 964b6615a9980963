package jobyear_test

import (
	"context"
	"slices"
	"time"
)

const (
	replicas   = 3
	canarySlot = replicas
)

// use is a time in which a rule was deployed in some slot, whether or not its process was alive.
type use struct {
	span
	rule int
}

// start shuts down the process in a slot, and starts another with the current rule.
func (w *world) start(slot int) { w.startWith(slot, w.current) }

func (w *world) startWith(slot, rule int) {
	if old := w.processes[slot]; old != nil {
		old.stop()
	}
	ctx, stop := context.WithCancel(w.Context())
	p := &process{world: w, slot: slot, rule: rule, stop: stop}
	if slot == canarySlot {
		p.skew = w.skews[w.random.IntN(replicas)]
	} else {
		p.skew = w.skews[slot]
	}
	w.note("slot %d starts %q, RunDue %v", slot, w.rules[rule].cron, w.polled)
	w.processes[slot] = p
	w.trackUses()
	p.serve(ctx, w.polled)
}

func (w *world) startAll() {
	for slot := range replicas {
		w.start(slot)
	}
}

// remove shuts down the process in a slot, and leaves the slot empty.
func (w *world) remove(slot int) {
	if p := w.processes[slot]; p != nil {
		w.note("slot %d is removed", slot)
		p.stop()
		w.processes[slot] = nil
		w.trackUses()
	}
}

func (w *world) removeAll() {
	for slot := range w.processes {
		w.remove(slot)
	}
}

func (w *world) killNow() {
	w.note("all processes are killed")
	for _, p := range w.processes {
		if p != nil {
			p.kill()
		}
	}
}

// trackUses begins and ends the uses of rules after a slot has changed.
func (w *world) trackUses() {
	for rule := range w.rules {
		deployed := slices.ContainsFunc(w.processes[:], func(p *process) bool { return p != nil && p.rule == rule })
		open := slices.IndexFunc(w.uses, func(u use) bool { return u.rule == rule && u.to.IsZero() })
		switch {
		case deployed && open < 0:
			w.uses = append(w.uses, use{span{from: w.now()}, rule})
		case !deployed && open >= 0:
			w.uses[open].to = w.now()
		}
	}
}

// setPolled restarts all replicas as callers of RunDue or of Run.
func (w *world) setPolled(polled bool) {
	switch {
	case polled == w.polled:
		return
	case polled:
		w.polls = append(w.polls, span{w.now(), newYear.AddDate(10, 0, 0)})
	default:
		w.polls[len(w.polls)-1].to = w.now()
	}
	w.polled = polled
	w.startAll()
	time.Sleep(time.Second)
}
