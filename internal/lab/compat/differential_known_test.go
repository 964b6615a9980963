package compat_test

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const differencesPage = "internal/lab/compat/differences.md"

// difference is a known way in which stores depart from the state machine. Its pattern matches
// lines of the form "STEP on SITUATION: FIELD is GOT, not WANT (STORE)".
type difference struct {
	title, stores string
	pattern       *regexp.Regexp
}

// Each row must occur on each of its stores, and is explained in differencesPage.
var differences = []difference{
	{"Length of a lease", "etcd", regexp.MustCompile(`^(pause|jump) on (exclusive|shared)\S*: holders is o`)},
	{"Missed turn", "PostgreSQL, etcd", regexp.MustCompile(`^pause on (free|shared)\+queue: queue is o`)},
	{"Return after a missed turn", "Redis", regexp.MustCompile(`^return\S* on \w+\+queue: (outcome is ok, not held|queue is o)`)},
	{"Turn during a cool-down", "Redis", regexp.MustCompile(`^pause on (cooldown|cached)\+queue: queue is`)},
	{"Permits for the whole queue", "PostgreSQL, etcd", regexp.MustCompile(`^(acquire|repeat|return)-shared on (free|shared)\+queue: outcome is ok, not held`)},
	{"Queue behind a cached result", "PostgreSQL", regexp.MustCompile(`^release-value on exclusive\+queue: queue is none`)},
	{"Waiter whose turn it is", "etcd", regexp.MustCompile(`waiter.role is holder|on free\+queue: (refusal.(holder|trace|token|age|left|permits) |entries is 1, not 0|reason is taken, not gone)`)},
	{"Time left", "etcd", regexp.MustCompile(`(exclusive|shared).left is [1-9]|on (exclusive|shared)\S*: refusal.left is [1-9]`)},
	{"Holder of a cached result", "Redis", regexp.MustCompile(`(cached|on cached\S*: refusal).(holder|trace|token|age) is (none|other)`)},
	{"Trace of a cool-down", "PostgreSQL, etcd", regexp.MustCompile(`(cached|cooldown)(\S*: refusal)?.trace is none`)},
	{"Shared holder in a refusal", "PostgreSQL, etcd", regexp.MustCompile(`on shared\S*: refusal.((holder|trace) is [ot]\d|(left|age) is \d)`)},
	{"Permits in a refusal", "etcd", regexp.MustCompile(`on shared\S*: refusal.permits is [1-9], not 0`)},
	{"Permits of a holder", "Redis, PostgreSQL", regexp.MustCompile(`shared.permits is [1-9]`)},
	{"Age of a shared holder", "Redis, PostgreSQL", regexp.MustCompile(`shared(\S*: refusal)?.age is none|^list .* shared.age`)},
	{"Age of a lease with a raised token", "PostgreSQL", regexp.MustCompile(`cached(\S*: refusal)?.age is none, not 0m`)},
	{"Shared holders in a list", "PostgreSQL, etcd", regexp.MustCompile(`^list on shared\S*: entries is 1,`)},
	{"Waiters of a shared lease", "Redis, PostgreSQL, etcd", regexp.MustCompile(`-shared on \S+: waiters is`)},
	{"Waiters that have left", "Redis", regexp.MustCompile(`^(renew|repeat) on exclusive: waiters is true`)},
	{"Reason after a break", "Redis, PostgreSQL, etcd", regexp.MustCompile(`^(release|save).*: reason is (gone|taken), not forced|^renew-old .* not forced`)},
	{"Reason under another holder", "PostgreSQL, etcd", regexp.MustCompile(`^break .*: reason is gone, not taken|^renew .* gone, not taken \(etcd`)},
	{"Reason with shared locks", "Redis, PostgreSQL, etcd", regexp.MustCompile(`(-shared on \S+|on shared\S*): reason is (gone, not taken|taken, not gone)`)},
}

func differencesOf(store string) []difference {
	return slices.DeleteFunc(slices.Clone(differences), func(d difference) bool { return !strings.Contains(d.stores, store) })
}

func TestDocsListExactlyTheKnownDifferences(t *testing.T) {
	page, err := os.ReadFile(root + "/" + differencesPage)
	require.NoError(t, err)
	want := []string{"| Case | Stores |"}
	for _, d := range differences {
		want = append(want, "| "+d.title+" | "+d.stores+" |")
	}
	require.Equal(t, want, regexp.MustCompile(`(?m)^\| [^|]+\|[^|]+\|`).FindAllString(string(page), -1))
}
