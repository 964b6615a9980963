package billing_test

import (
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard/job"
)

func TestTheJudgeFindsWrongBooks(t *testing.T) {
	due := time.Date(2000, 1, 1, 1, 0, 0, 0, time.UTC)
	outage := period{due.Add(-time.Minute), due.Add(-time.Second)}
	for name, spoil := range map[string]func(*evidence){
		"an invoice goes to the wrong account": func(ev *evidence) { ev.entries[0].Account = "99" },
		"an invoice for no due time": func(ev *evidence) {
			ev.entries = append(ev.entries, entry{Kind: invoice, Account: "0", Ref: dueRef(due.Add(time.Second)), Balance: 2})
		},
		"a payment that nobody has asked for": func(ev *evidence) {
			ev.entries = append(ev.entries, entry{Kind: payment, Account: "0", Ref: "nobody", Balance: 2})
		},
		"the position is never saved": func(ev *evidence) {
			ev.exports = []batch{{From: 0, To: 2}, {From: 0, To: 4}, {From: 0, To: 5}, {From: 0, To: 6}}
		},
		"a repeat without an event": func(ev *evidence) {
			ev.history = append(ev.history, job.Attempt{State: job.Succeeded, Due: due, Number: 2, Began: due, Ended: due})
		},
		"a 5xx without an event":                    func(ev *evidence) { ev.serverErrors[0].period = period{due, due} },
		"a 5xx in a deploy":                         func(ev *evidence) { ev.incidents[0].orderly = true },
		"a due time is skipped":                     func(ev *evidence) { ev.inUse[0].until = due.Add(61 * time.Minute) },
		"a run that lacks an invoice has succeeded": func(ev *evidence) { ev.entries = ev.entries[1:] },
		"an abandoned run raises no alert": func(ev *evidence) {
			ev.entries, ev.history[0].State = ev.entries[1:], job.Dead
			ev.incidents[0].until = due
		},
	} {
		t.Run(name, func(t *testing.T) {
			ev := &evidence{
				history: []job.Attempt{{State: job.Succeeded, Due: due, Number: 1, Began: due, Ended: due}},
				exports: []batch{{From: 0, To: accounts}, {From: accounts, To: accounts}},
				inUse:   []schedule{{period{due.Add(-time.Minute), due.Add(time.Minute)}, time.Hour}},

				incidents:    []incident{{period: outage}},
				serverErrors: []serverError{{period: outage}},
				allKnown:     true,
			}
			for i := range accounts {
				ev.entries = append(ev.entries, entry{Kind: invoice, Account: strconv.Itoa(i), Ref: dueRef(due), Balance: 1})
			}
			require.Empty(t, ev.judge(accounts))
			spoil(ev)
			assert.NotEmpty(t, ev.judge(accounts))
		})
	}
}

func TestTheJudgeExcusesAMissingAlertOnlyIfItsProcessEndedSoonAfterRecording(t *testing.T) {
	ended := time.Date(2000, 1, 1, 1, 0, 0, 0, time.UTC)
	own := job.Attempt{State: job.Dead, Number: 3, Holder: "a1", Ended: ended, Error: "4 accounts were not invoiced"}
	takenOver := own
	takenOver.Error = "the process died or lost its lock"
	atTheEnd := period{ended.Add(-time.Second), ended.Add(time.Second)}
	aMinuteLater := period{ended.Add(59 * time.Second), ended.Add(61 * time.Second)}

	for name, c := range map[string]struct {
		attempt job.Attempt
		delay   time.Duration // until the history shows the attempt
		blind   map[string]period
		excused bool
	}{
		"the holder ends at once":                     {own, 0, map[string]period{"a1": atTheEnd}, true},
		"the holder ends long after recording":        {own, 0, map[string]period{"a1": aMinuteLater}, false},
		"the holder records after an outage and ends": {own, time.Minute, map[string]period{"a1": aMinuteLater}, true},
		"another process ends at once":                {own, 0, map[string]period{"b2": atTheEnd}, false},
		"another process ends after an outage":        {own, time.Minute, map[string]period{"b2": aMinuteLater}, false},
		"a process takes over and ends":               {takenOver, 0, map[string]period{"b2": atTheEnd}, true},
		"a process takes over and ends much later":    {takenOver, 0, map[string]period{"b2": aMinuteLater}, false},
	} {
		t.Run(name, func(t *testing.T) {
			ev := &evidence{
				appeared: map[job.Attempt]time.Time{c.attempt: ended.Add(c.delay)},
				blind:    c.blind,
				inUse:    []schedule{{until: ended.Add(time.Hour)}},
			}
			var f findings
			ev.judgeAlerts(&f, []job.Attempt{c.attempt})
			assert.Equal(t, c.excused, len(f) == 0, "%q", f)
		})
	}
}
