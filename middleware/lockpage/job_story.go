package lockpage

import (
	"time"

	"github.com/holdfast-go/holdfast/guard/job"
)

// tellJob is the headline about a scheduled job.
func tellJob(e *jobEntry, now time.Time) story {
	r := e.row(now)
	success := fact{What: "Last success", Is: "never"}
	if !e.LastSuccess.IsZero() {
		success.Is, success.More = e.relative(e.LastSuccess, now), clock(e.LastSuccess, now)
	}
	last := fact{What: "Last run", Is: r.Last}
	if state := e.Last().State; state != "" {
		last.Is, last.More = visible(string(state)), r.Last
	}
	says, lead := e.problem()
	if e.failure.State != "" {
		lead = append(say("A new run is in progress on *. ", visible(e.Last().Holder)), lead...)
	}
	return story{
		Alert: r.Bad, Name: r.Name.Whole, Says: says, Lead: lead,
		Facts: []fact{last, success, {What: "Next run", Is: r.Next}, {What: "Schedule", Is: r.Schedule}},
	}
}

// problem returns the rest of the headline and its explanation, or nothing for a job that runs well.
func (e *jobEntry) problem() (says string, lead []word) {
	state, last := e.State, e.Last()
	if e.failure.State != "" {
		state, last = e.failure.State, e.failure
	}
	holder, cause := visible(last.Holder), say(".")
	if last.Error != "" {
		cause = say(": *", runError(last.Error, last.Holder))
	}
	switch state {
	case job.Failed:
		return " has failed", append(say("The job’s last run failed on *", holder), cause...)
	case job.Dead:
		return " died in mid-run", append(say("The job’s last run was interrupted on *", holder), cause...)
	case job.Missed:
		return " has missed a run", say("The job left out *, because no replica could start it in time.", missedTimes(last))
	case job.Overdue:
		if last.State == job.Running {
			return " is overdue", append(say("The job’s previous run is still in progress on *", holder), cause...)
		}
		return " is overdue", say("No replica has started the job. If it is retired, remove it with job.Forget or holdfast jobs --forget.")
	case job.Future:
		return " has a record from the future", say("A clock that was ahead has recorded a run, so due times are skipped. Correct it, then use job.Forget or holdfast jobs --forget.")
	case job.Unknown:
		if !e.PausedAt.IsZero() {
			return " may be paused by mistake", say("The store lost the job’s record, and a replica has written back the pause by *. Pause it again, or resume it.", visible(e.PausedBy))
		}
		return " may have missed a run", say("The store lost the job’s record. Check whether the work was done, and use job.Repeat or holdfast job --repeat if not.")
	case job.Paused:
		return " is paused", say("The job was paused by *. It goes on after job.Resume or holdfast jobs --resume.", visible(e.PausedBy))
	case job.Running, job.Succeeded, job.Scheduled, job.Replaced:
	}
	return "", nil
}
