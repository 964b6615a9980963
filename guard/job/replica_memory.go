package job

import (
	"time"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/runs"
)

// This file updates the two memories that the policy uses when a record is lost: that of the replica
// (policy_recall.go), and that of its Guard (policy_begun.go).

// remember keeps the facts that merge may have to restore.
func (r *replica) remember(rec record) {
	m := &r.known
	m.seen, m.entries, m.job = true, rec.lastEntries(), *rec.Job
	m.job.Cursors, m.unsaved = nil, false
	if own := rec.cursor(r.calendar.id); own != nil {
		m.after = own.After
	}
	if rec.Job.Forgotten {
		m.forgottenAt = rec.Job.Since
	}
}

// learn remembers a record that this replica is about to change. It ignores one that has lost something,
// because the replica has to recognize that loss again under the lock.
func (r *replica) learn(stored record, now time.Time) {
	merged := decision{record: stored.clone(), now: now}
	r.merge(&merged, stored)
	if !stored.blank && !r.lost(stored) && !merged.changed {
		r.remember(stored)
	}
}

// noteBegun is called just before the job's function.
func (r *replica) noteBegun(due time.Time) {
	if r.usesGuardMemory() {
		runs.BegunOf(r.name).Add(r.about.Name, due)
	}
}

// recallBegun is called for each record that is read, since another call may have begun a due time meanwhile.
func (r *replica) recallBegun() {
	if r.usesGuardMemory() {
		r.starts = begunBy(r.name, r.clock.now()).Starts(r.about.Name)
	}
}

// begunBy returns the memory of n's Guard, without the due times of n that a wrong clock has begun too
// early. Forget has to make them due again.
func begunBy(n guard.Name, now time.Time) *runs.Begun {
	begun := runs.BegunOf(n)
	begun.DropAfter(n.String(), now.Add(maxSkew))
	return begun
}
