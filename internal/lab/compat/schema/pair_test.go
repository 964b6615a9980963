package schema_test

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard/pgstore"
	"github.com/holdfast-go/holdfast/internal/testenv/postgres"
	"github.com/holdfast-go/holdfast/internal/testenv/seeded"
)

// Times and durations are in µs, as in the schema.
const (
	millisecond int64 = 1000
	second            = 1000 * millisecond
	minute            = 60 * second
	hour              = 60 * minute

	startTime = 1_800_000_000 * second
)

// pair sends each request to the released text and to today's, and fails on the first difference.
type pair struct {
	t                 *testing.T
	released, current side

	now      int64
	tick     int64  // The clock advances by this much with each reading within a request.
	settings string // These statements begin the transaction of each request.

	skipsDenied bool // A request that the released text refuses for a missing right is skipped, and no failure.
	denied      int  // This many were skipped.

	state   []string                   // It is that of the last outcome.
	history []string                   // It has the steps since the tables were emptied.
	seen    map[string]map[string]bool // It has the lines of all outcomes, by function.
}

// newPair starts a server.
func newPair(t *testing.T) *pair {
	t.Helper()
	dsn := postgres.Start(t, "autovacuum=off", "jit=off")
	return &pair{
		t:        t,
		released: newSide(t, dsn, "released", schemaOf(t, release)),
		current:  newSide(t, dsn, "today", pgstore.Schema()),
		now:      startTime,
		seen:     map[string]map[string]bool{},
	}
}

func (p *pair) sides() []side { return []side{p.released, p.current} }

// everywhere runs statements that are no request in both databases.
func (p *pair) everywhere(statements string) {
	p.history = append(p.history, statements)
	for _, s := range p.sides() {
		s.caller.run(statements)
	}
}

func (p *pair) emptyTables() {
	p.endFencedTransaction()
	p.history, p.state = nil, nil
	p.everywhere("TRUNCATE holdfast, holdfast_saved")
}

// beginFencedTransaction takes the locks of sqlfence.Leases on a name.
func (p *pair) beginFencedTransaction(name string) {
	p.endFencedTransaction()
	p.history = append(p.history, "-- A fenced transaction begins on "+name)
	for _, s := range p.sides() {
		s.fenced.run(`BEGIN; SELECT pg_advisory_xact_lock_shared(hashtextextended(name, tableoid::bigint))
			FROM holdfast WHERE name = ` + literal(name) + ` FOR KEY SHARE`)
	}
}

func (p *pair) endFencedTransaction() {
	const idle = 'I'
	if p.released.fenced.conn.TxStatus() == idle {
		return
	}
	p.history = append(p.history, "-- The fenced transaction ends.")
	for _, s := range p.sides() {
		s.fenced.run("COMMIT")
	}
}

// call compares the outcomes of one call of a function, and returns its reply.
func (p *pair) call(function string, args ...any) string {
	p.t.Helper()
	return p.compare(function, "SELECT reply::text FROM "+invocation(function, args...)+" reply")
}

// compare is like call for any statement.
func (p *pair) compare(function, request string) string {
	p.t.Helper()
	settings := fmt.Sprintf("SET LOCAL clock.now = %d; SET LOCAL clock.tick = %d; %s", p.now, p.tick, p.settings)
	want := p.released.send(settings, request)
	if p.skipsDenied && want.isDenied() {
		p.denied++
		return ""
	}
	p.history = append(p.history, fmt.Sprintf("%s; %s; -- %s", settings, request, want.Reply))
	got := p.current.send(settings, request)
	if !reflect.DeepEqual(want, got) {
		require.Equal(p.t, want, got, p.story())
	}

	p.state = want.State
	p.remember(function, want)
	p.keepRowsOnOnePage()
	return want.Reply
}

func (p *pair) story() string {
	return fmt.Sprintf("seed %d, after:\n%s", seeded.Seed(), strings.Join(p.history, "\n"))
}

func (p *pair) remember(function string, o outcome) {
	if p.seen[function] == nil {
		p.seen[function] = map[string]bool{}
	}
	written := slices.DeleteFunc(slices.Clone(o.State), func(line string) bool { return !strings.HasSuffix(line, " written") })
	for _, line := range slices.Concat([]string{o.Reply}, written, o.RowLocks, o.Notified) {
		p.seen[function][line] = true
	}
}

func (p *pair) keepRowsOnOnePage() {
	if !slices.ContainsFunc(p.sides(), side.hasOutgrownAPage) {
		return
	}
	p.endFencedTransaction()
	for _, s := range p.sides() {
		s.compact()
	}
}

func invocation(function string, args ...any) string {
	return function + "(" + literals(args) + ")"
}

func literals[T any](values []T) string {
	texts := make([]string, len(values))
	for i, value := range values {
		texts[i] = literal(value)
	}
	return strings.Join(texts, ", ")
}

func literal(value any) string {
	switch value := value.(type) {
	case string:
		return "'" + strings.ReplaceAll(value, "'", "''") + "'"
	case []string:
		return "ARRAY[" + literals(value) + "]"
	default:
		return fmt.Sprint(value)
	}
}
