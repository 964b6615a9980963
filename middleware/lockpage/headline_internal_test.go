package lockpage

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
)

var noon = time.Date(2026, 12, 17, 12, 0, 0, 0, time.UTC)

// held is a lock that somebody has held and others have waited for, for so long.
func held(name string, held, waited, usual time.Duration) seen {
	l := seen{name: name, usual: usual, holders: []*grant{{by: "other:1", since: noon.Add(-held), until: noon.Add(20 * time.Second)}}}
	if waited > 0 {
		l.waiting, l.waits, l.wanted = 1, []wait{{since: noon.Add(-waited)}}, waited
	}
	return l
}

func sameTrace(l seen) seen {
	l.holder().trace, l.waits[0].trace = "4bf92f3577b34da6a3ce929d0e0e4736", "4bf92f3577b34da6a3ce929d0e0e4736"
	return l
}

func lostAt(ago, bare, ended time.Duration) loss {
	l := loss{name: "report", at: noon.Add(-ago), bare: noon.Add(-bare)}
	if ended >= 0 {
		l.ended = noon.Add(-ended)
	}
	return l
}

func TestHeadline(t *testing.T) {
	const s, running = time.Second, -1
	silent := service{known: true, failed: 2, since: noon.Add(-12 * s), err: errors.New("refused")}
	for _, tc := range []struct {
		name string
		snapshot
		want string
	}{
		{"nothing ever happened", snapshot{}, "No lock yet"},
		{"nobody waits", snapshot{used: true, known: 1, contended: []seen{held("a", time.Hour, 0, s)}}, "Nobody waits"},
		{"some wait", snapshot{used: true, known: 1, waiting: 1, contended: []seen{held("a", 9*s, 9*s, s)}}, "Nothing looks stuck"},

		{"stuck after 10 s", snapshot{contended: []seen{held("a", 10*s, 10*s, s/2)}}, "a looks stuck"},
		{"the wait is too short", snapshot{known: 1, contended: []seen{held("a", time.Hour, 10*s-1, s)}, waiting: 1}, "Nothing looks stuck"},
		{"others had it in the meantime", snapshot{known: 1, contended: []seen{held("a", 10*s-1, time.Hour, s/100)}, waiting: 1}, "Nothing looks stuck"},
		{"less than 20 times the usual", snapshot{known: 1, contended: []seen{held("a", 20*s-1, 15*s, s)}, waiting: 1}, "Nothing looks stuck"},
		{"20 times the usual", snapshot{contended: []seen{held("a", 20*s, 15*s, s)}}, "a looks stuck"},
		{"the usual is unknown", snapshot{known: 1, contended: []seen{held("a", time.Hour, time.Hour, 0)}, waiting: 1}, "a has waiters"},
		{"two are stuck", snapshot{contended: []seen{held("a", time.Hour, 50*s, s), held("b", time.Hour, 40*s, s)}}, "a looks stuck, and 1 more"},

		{"same trace", snapshot{contended: []seen{sameTrace(held("a", 11*s, 10*s, s))}}, "a may wait for itself"},
		{"same trace, but not for long", snapshot{known: 1, contended: []seen{sameTrace(held("a", 11*s, 10*s-1, s))}, waiting: 1}, "Nothing looks stuck"},

		{"silent service", snapshot{service: silent, contended: []seen{held("a", time.Hour, 50*s, s)}}, "The lock store does not answer, and 1 more"},
		{"one answer missing", snapshot{used: true, service: service{known: true, failed: 1, err: errors.New("refused")}}, "The lock store does not answer"},

		{"work runs on", snapshot{service: silent, losses: []loss{lostAt(5*s, 5*s, running)}}, "report goes on without its lock, and 1 more"},
		{"it may take a second to stop", snapshot{used: true, losses: []loss{lostAt(s-1, s-1, running)}}, "Nobody waits"},
		{"it has stopped", snapshot{used: true, losses: []loss{lostAt(5*s, 5*s, 0)}}, "Nobody waits"},
		{"it was told to stop, but others cannot enter yet", snapshot{used: true, losses: []loss{lostAt(5*s, -3*s, running)}}, "Nobody waits"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			tc.now = noon
			st := tell(&tc.snapshot)
			assert.Equal(t, tc.want, st.Title())
			isUndecided := st.Says == " has waiters" || tc.service.failed == 1
			assert.Equal(t, !strings.HasPrefix(st.Says, "No") && !isUndecided, st.Alert)
		})
	}
}

func text(words []word) string {
	var b strings.Builder
	for _, w := range words {
		b.WriteString(w.Text)
	}
	return strings.ReplaceAll(b.String(), "\u00a0", " ")
}

func TestStoryOfAStuckLock(t *testing.T) {
	l := held("stock/1", 14*time.Minute, 13*time.Minute, 85*time.Millisecond)
	l.waiting, l.blocked, l.queue = 38, 36, []queued{{label: "b:1"}, {label: "c:1"}}
	l.waits[0].inside, l.holder().token = "order/7", 1797476287114208
	st := tellStuck(&snapshot{now: noon}, &l)
	assert.Equal(t, "other:1 has held it for 14 min; 85 ms is usual. 38 calls of this process wait, and hold 36 locks meanwhile. "+
		"2 other processes are queued.", text(st.Lead))
	assert.Equal(t, "and 37 more calls of this process, then b:1 and c:1.", st.Note)
	assert.Equal(t, "order/7 is first in the queue", st.Facts[2].More)
	assert.Equal(t, "holdfast unlock stock/1 --token 1797476287114208", st.Do[1].Command)

	st = tellStuck(&snapshot{now: noon, hidden: true}, &l)
	assert.Empty(t, st.Do, "a command would need the name")

	st = tellStuck(&snapshot{now: noon, target: target{unreachable: true, breaks: database{}}}, &l)
	require.Len(t, st.Do, 1)
	assert.Equal(t, "BREAK stock/1 1797476287114208", st.Do[0].Command)

	postgres := &snapshot{now: noon, target: target{kind: "PostgreSQL", flags: []string{"--schema=app"}, breaks: database{}}}
	assert.Equal(t, "BREAK stock/1 1797476287114208;", tellStuck(postgres, &l).Do[1].Command)
	l.name = `a\`
	assert.Equal(t, "holdfast unlock --encoded a%5C --token 1797476287114208 --schema=app", tellStuck(postgres, &l).Do[1].Command)
}

type database struct{}

func (database) BreakCommand(name string, token fence.Token) string {
	return fmt.Sprintf("BREAK %s %d", name, token)
}

func TestIsTheHolderAlive(t *testing.T) {
	const s = time.Second
	for _, tc := range []struct {
		name  string
		looks [][2]time.Duration // when the store was asked, and what was left of the lease then
		want  string
	}{
		{"first look", [][2]time.Duration{{0, 24 * s}}, "Its lease ends in 24 s, unless it is renewed"},
		{"renewed in between", [][2]time.Duration{{-8 * s, 21 * s}, {-6 * s, 30 * s}, {0, 24 * s}}, "Yes, renewed 6 s ago, so the lock will not end by itself"},
		{"silent", [][2]time.Duration{{-20 * s, 30 * s}, {0, 10 * s}}, "It is silent, the lock ends by itself in 10 s"},
		{"silent after renewals", [][2]time.Duration{{-24 * s, 20 * s}, {-20 * s, 30 * s}, {0, 10 * s}}, "It is silent, the lock ends by itself in 10 s"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			var a answer
			for _, l := range tc.looks {
				a = a.withInspection([]guard.State{{Token: 5, RetryIn: l[1]}}, nil, noon.Add(l[0]))
			}
			f := aliveFacts(a.holders[0].grant(noon), noon)[1]
			assert.Equal(t, tc.want, strings.ReplaceAll(f.Is+", "+f.More, "\u00a0", " "))
		})
	}
}

func TestOnlyATraceIDIsShown(t *testing.T) {
	assert.Equal(t, "4bf92f3577b34da6a3ce929d0e0e4736", traceID("00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01"))
	for _, s := range []string{"", "00-4bf92f", "00-4bf92f\r\r577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01"} {
		assert.Empty(t, traceID(s))
	}
}

func TestValuesAreNotKept(t *testing.T) {
	assert.Empty(t, newHolder(guard.State{Name: "a", Rests: true, Value: "large"}, noon).Value)
}

// The token of a name that is kept says when its process got it, maybe hours ago, and not when the work began.
func TestWorkOnAKeptNameIsNoOlderThanItsFirstSight(t *testing.T) {
	old := guard.State{Token: fence.Token(noon.Add(-time.Hour).UnixMicro()), Time: noon, RetryIn: time.Second}
	h := newHolder(old, noon)
	assert.Equal(t, time.Hour, h.grant(noon).heldFor(noon))
	old.Kept = true
	h = newHolder(old, noon.Add(time.Second))
	h.follow(newHolder(old, noon))
	assert.Equal(t, time.Second, h.grant(noon.Add(time.Second)).heldFor(noon.Add(time.Second)))
}
