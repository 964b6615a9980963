package schema_test

import (
	"maps"
	"regexp"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/holdfast-go/holdfast/internal/testenv/tier"
)

// refusals are the replies that a request for either kind of lock can get. The columns are said, at, mark, tok, wait,
// waits, who, span and kept.
var refusals = []string{
	`^\(ahead,`, `^\(gone,`,
	`^\(held,\d+,\d+,[1-9]\d*,\d+,t,web`,                   // It waits for an exclusive holder.
	`^\(held,\d+,\d+,[1-9]\d*,\d+,f,web`,                   // It has not queued.
	`^\(held,\d+,\d+,0,\d+,t,web`,                          // It waits for shared holders.
	`^\(held,\d+,\d+,0,\d+,t,"",""`,                        // The lock is free, and reserved for an earlier waiter.
	`^\(held,\d+,\d+,0,100000,`,                            // A fenced transaction is open.
	`^\(rests,\d+,\d+,0,\d+,t,.*,""\)`,                     // It waits for the end of a cool-down.
	`^\(rests,\d+,\d+,0,\d+,f,.*,result\)`,                 // It gets a cached result.
	`^a FOR UPDATE`, `^a FOR NO KEY UPDATE`, `^a unlocked`, // It is granted, queues, or only reads.
}

// exclusiveOutcomes has a pattern for each kind of reply, written row, row lock and notification of the functions that
// every release has. The sequences must reach them all.
var exclusiveOutcomes = map[string][]string{
	"holdfast_acquire": append([]string{`^\(granted,\d+,\d+,\d+,0,f,`, `^\(granted,\d+,\d+,\d+,0,t,`, `\d{31}!`, `\d{31}-`}, refusals...),
	"holdfast_renew":   {`^\(renewed,\d+,f\)`, `^\(renewed,\d+,t\)`, `^\(gone,`, `^\(taken,`, `^\(forced,`, `^\(ahead,`},
	"holdfast_release": {`^released$`, `^gone$`, `^taken$`, `^lock \(a,rest,`, `^holdfast owner`},
	"holdfast_called":  {`^\(\{\},100000\)`, `^\(\{\},\d{4}\)`, `owner-_\d{15}0\b`, `owner-_\d{31}`},
	"holdfast_break":   {`^broken$`, `^gone$`, `\d{31}forced`},
	"inspect":          {`owner-_`},
}

// laterOutcomes are those of the functions that a32893e lacks.
var laterOutcomes = map[string][]string{
	"holdfast_request": append([]string{
		`^\(granted,`, `^lock \(a,shared:0+2,`, `^lock \(a\{permit\}`, `^lock \(a\{passed\}`, `\d{31}\+\{2\}`, `^holdfast owner`,
		`pg_terminate_backend\(PID\)`,
	}, refusals...),
	"holdfast_renew_permit":   {`^\(renewed,`, `^\(gone,`, `^\(taken,`, `^\(forced,`},
	"holdfast_release_permit": {`^released$`, `^gone$`, `^lock \(a\{gone\}`, `^holdfast owner`},
	"holdfast_due":            exclusiveOutcomes["holdfast_called"],
	"holdfast_break_permit":   {`^broken$`, `^gone$`},
	"holdfast_save":           {`^\(saved,`, `^\(gone,`, `^\(taken,`, `^a FOR SHARE`},
	"holdfast_load":           {`^$`, `,value\)$`},
}

func (p *pair) assertReached(outcomes map[string][]string) {
	p.t.Helper()
	for function, patterns := range outcomes {
		lines := slices.Collect(maps.Keys(p.seen[function]))
		for _, pattern := range patterns {
			reached := slices.ContainsFunc(lines, regexp.MustCompile(pattern).MatchString)
			assert.True(p.t, reached, "no outcome of %s has matched %s", function, pattern)
		}
	}
}

func TestRandomSequencesHaveTheSameOutcomeAsInTheRelease(t *testing.T) {
	t.Parallel()
	g := newGame(newPair(t))
	for range tier.Pick(100, 500) {
		g.playRound(g.drawSettings())
	}
	g.assertReached(exclusiveOutcomes)
	g.assertReached(laterOutcomes)
}

func TestAFullQueueHasTheSameOutcomeAsInTheRelease(t *testing.T) {
	const queueLimit = 64
	g := newGame(newPair(t))
	for _, permits := range []int{0, 2} {
		g.emptyTables()
		g.permits, g.clients = []int{permits}, nil
		var reply string
		for range queueLimit + permits + 3 {
			c := g.newClient()
			g.clients = append(g.clients, c)
			reply = g.call("holdfast_request", lockName, c.owner, 2*second, 0, "", "", true, true, permits)
		}
		assert.Regexp(t, `^\(held,\d+,\d+,\d+,\d+,f,`, reply, "the last request finds the queue full")
		g.playSteps(stepsPerRound)
	}
}

func TestAReadOnlyServerLoadsNothingAsInTheRelease(t *testing.T) {
	for _, s := range newPair(t).sides() {
		got := s.send("SET TRANSACTION READ ONLY", "SELECT holdfast_load('a')")
		assert.Equal(t, "ERROR: holdfast loads saved values only from a writable primary (SQLSTATE 25006)", got.Reply)
	}
}

// A comparison of outcomes does not see the names and types by which programs call the functions and read the tables.
func TestTablesAndSignaturesAreThoseOfTheRelease(t *testing.T) {
	const (
		tables = `SELECT (table_name, ordinal_position, column_name, udt_name, collation_name, is_nullable, column_default)::text
			FROM information_schema.columns WHERE table_schema = 'public'
			UNION ALL SELECT indexdef FROM pg_indexes WHERE schemaname = 'public'`
		functions = `SELECT (proname, pg_get_function_arguments(oid), pg_get_function_result(oid), provolatile, proisstrict, prosecdef, proconfig, proacl)::text
			FROM pg_proc WHERE pronamespace = 'public'::regnamespace`
	)
	p := newPair(t)
	assert.ElementsMatch(t, p.released.observer.run(tables), p.current.observer.run(tables))
	assert.Subset(t, p.current.observer.run(functions), p.released.observer.run(functions))
}
