package billing_test

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/holdfast-go/holdfast/guard/job"
)

// evidence is all that the judge reads. It has nothing from the lock store or from inside a replica.
type evidence struct {
	entries []entry
	exports []batch
	answers map[entry][]answer

	history  []job.Attempt             // the entries of the job's history that have ended
	appeared map[job.Attempt]time.Time // when the history first showed each of them
	counters map[string]map[string]int // from the last scrape of each process
	blind    map[string]period         // What a process that has ended recorded in this time may not have been scraped.
	exits    []string                  // of processes that nobody had asked to stop
	every    map[string]time.Duration  // the job's interval in each process
	inUse    []schedule

	incidents    []incident
	serverErrors []serverError
	allKnown     bool // Nothing but the incidents has disturbed the service. On real servers a busy machine does too.
}

type period struct{ from, until time.Time }

// schedule says that all replicas had this interval for a time.
type schedule struct {
	period
	every time.Duration
}

// alerting has the counter whose increase raises an alert of otelx/alerts.yml, for each state in
// which a due time can end unbilled.
var alerting = map[job.State]string{
	job.Failed:  "distributed_lock.job.runs failed",
	job.Missed:  "distributed_lock.job.runs missed",
	job.Unknown: "distributed_lock.job.runs missed",
	job.Dead:    "distributed_lock.job.abandoned ",
}

type findings []string

func (f *findings) add(format string, args ...any) { *f = append(*f, fmt.Sprintf(format, args...)) }

// judge returns what is wrong. The exports have to have reached the given position.
func (ev *evidence) judge(exported int) findings {
	f := findings(slices.Clone(ev.exits))
	booked, balances, invoiced := map[entry]int{}, map[string]int{}, map[string]int{}
	for _, e := range ev.entries {
		if e.Balance != balances[e.Account]+1 {
			f.add("lost update: %+v follows the balance %d", e, balances[e.Account])
		}
		balances[e.Account] = e.Balance
		if e.Balance, e.By = 0, ""; !ev.isOwed(e) {
			f.add("nobody has asked for %+v", e)
		}
		if booked[e]++; booked[e] == 2 {
			f.add("booked twice: %+v", e)
		} else if e.Kind == invoice {
			invoiced[e.Ref]++
		}
	}
	for e, answers := range ev.answers {
		if slices.Contains(answers, answer{confirmed: true}) && booked[e] == 0 {
			f.add("confirmed, but not booked: %+v", e)
		}
		if slices.Contains(answers, answer{refused: true}) && booked[e] > 0 {
			f.add("refused, but booked: %+v", e)
		}
	}
	var last batch
	for _, b := range ev.exports {
		if b.From < last.From || b.From > last.To {
			f.add("the position has jumped: export %+v follows %+v", b, last)
		}
		last = b
	}
	if last.From < exported {
		f.add("the saved position is %d of %d entries", last.From, exported)
	}
	ev.judgeDueTimes(&f, invoiced)
	if ev.allKnown {
		ev.judgeFalseAlarms(&f)
	}
	return f
}

// isOwed reports whether a client has sent e, or e is the invoice of an account for a due time.
func (ev *evidence) isOwed(e entry) bool {
	if e.Kind != invoice {
		_, sent := ev.answers[e]
		return sent
	}
	account, err := strconv.Atoi(e.Account)
	due, _ := time.Parse(time.RFC3339Nano, e.Ref)
	return err == nil && 0 <= account && account < accounts &&
		slices.ContainsFunc(ev.inUse, func(s schedule) bool { return job.Every(s.every).Next(due.Add(-1)).Equal(due) })
}

// judgeDueTimes demands that each due time is billed completely, or that both the history and an
// alert show that it is not.
func (ev *evidence) judgeDueTimes(f *findings, invoiced map[string]int) {
	var unbilled []job.Attempt // The last word on each due time, unless that was billed.
	for _, a := range ev.history {
		complete := a.Missed == 0 && invoiced[dueRef(a.Due)] == accounts
		if a.State == job.Succeeded && !complete {
			f.add("reported as done: %s has %d of %d invoices", dueRef(a.Due), invoiced[dueRef(a.Due)], accounts)
		}
		if !complete && !slices.ContainsFunc(ev.history, func(b job.Attempt) bool { return b.Due.Equal(a.Due) && b.Number > a.Number }) {
			unbilled = append(unbilled, a)
		}
	}
	shown := func(due time.Time) bool {
		return invoiced[dueRef(due)] == accounts || slices.ContainsFunc(unbilled, func(a job.Attempt) bool {
			return a.Due.Equal(due) || a.Missed > 0 && !due.Before(a.FirstDue) && due.Before(a.Due)
		})
	}
	for i, s := range ev.inUse {
		if i > 0 {
			s.from = ev.recordedFrom(s, ev.inUse[i-1])
		}
		for due := job.Every(s.every).Next(s.from); due.Before(s.until); due = due.Add(s.every) {
			if !shown(due) {
				f.add("silently skipped: %s has %d of %d invoices, and no entry in the history", dueRef(due), invoiced[dueRef(due)], accounts)
			}
		}
		if i == 0 {
			continue
		}
		old := ev.inUse[i-1] // While both are deployed, either one may stand for the other.
		for at, longer := old.until, max(old.every, s.every); at.Before(s.from); at = at.Add(longer) {
			if !shown(job.Every(old.every).Next(at)) && !shown(job.Every(s.every).Next(at)) {
				f.add("the change of the schedule has cost the run after %s", dueRef(at))
			}
		}
	}
	ev.judgeAlerts(f, unbilled)
}

// recordedFrom returns from when the store knows of s. Replicas may come and go while it accepts no
// write, so that is when the first one with s has begun a run.
func (ev *evidence) recordedFrom(s, old schedule) time.Time {
	first := s.until
	for _, a := range ev.history {
		if ev.every[a.Holder] == s.every && a.Began.After(old.until) && a.Began.Before(first) {
			first = a.Began
		}
	}
	return slices.MaxFunc([]time.Time{first, s.from}, time.Time.Compare)
}

// judgeAlerts compares counts, since metrics name no due time. It leaves out entries that a process
// may have counted after its last scrape, which the manual leaves to the history.
func (ev *evidence) judgeAlerts(f *findings, unbilled []job.Attempt) {
	need := map[string][]string{}
	for _, a := range unbilled {
		if counter := alerting[a.State]; counter != "" && a.Ended.Before(ev.inUse[len(ev.inUse)-1].until) && !ev.mayBeUnscraped(a) {
			need[counter] = append(need[counter], slices.Repeat([]string{dueRef(a.Due) + " at " + dueRef(a.Ended)}, max(a.Missed, 1))...)
		}
	}
	for counter, dues := range need {
		sum := 0
		for _, counters := range ev.counters {
			sum += counters[counter]
		}
		if sum < len(dues) {
			f.add("no alert: %s is %d for these due times: %s", counter, sum, strings.Join(dues, ", "))
		}
	}
}

// mayBeUnscraped reports whether the process that recorded a may have done so shortly before it ended.
// An outage can delay the recording until long after the end of the attempt.
func (ev *evidence) mayBeUnscraped(a job.Attempt) bool {
	recording := period{a.Ended, ev.appeared[a]}
	for process, blind := range ev.blind {
		mayHaveRecorded := process == a.Holder || !isOwnOutcome(a)
		if mayHaveRecorded && blind.overlaps(recording) {
			return true
		}
	}
	return false
}

// isOwnOutcome reports whether the holder of a has recorded it. A replica that takes over has no
// error of the job's function to record, and says what became of the process instead.
func isOwnOutcome(a job.Attempt) bool {
	hasReturned := a.State == job.Failed || a.State == job.Dead
	return hasReturned && !strings.HasPrefix(a.Error, "the process ")
}
