package model

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"

	"github.com/holdfast-go/holdfast/internal/lab/model/explore"
)

// tableHead precedes the rows. Its legend consists of lists, because ReadTable would take the rows of a table for results.
const tableHead = `# Model results

Each row is an exhaustive search of a small model of one of holdfast's protocols. The models are written separately from the
code. "Holds" means that no reachable state within the bounds breaks a rule. **A row that is expected to violate a rule is broken on
purpose:** it changes the protocol, or drops an assumption such as the restart grace, to show that the search finds the resulting bug.
A row is a failure only if its verdict differs from the expected one, and that verdict is then printed in bold.

The page is written by ` + "`go run -C internal/lab ./model/run`" + `; ` + "`-match PATTERN`" + ` repeats single rows.

## Legend

The models:

- **tokens** models how Redlock's nodes agree on a fencing token when messages are late or lost and leases end at any moment.
- **redlock** models Redlock on three nodes with time, data loss and renewal. Time passes in ticks.
- **mark** models the expiry of the key in which one server remembers the highest token so far.
- **keep** models the Keep option, with which a process reuses its lease without asking the server.

The rules ("ORDER only" and "ME only" mean that a row checks no other rule):

- **ME** is mutual exclusion: two clients never believe at the same time that they hold the lock.
- **ORDER** says that a token is higher than the tokens of all grants that were complete before it was requested.
- **UNIQUE** says that no two grants share a token.
- **STUCK** says that a process stops reusing a kept lease once it has learned that others wait, or they have waited for a set time.

The cases and bounds:

- An **attempt** is one client's try to acquire the lock. A grant owns a **block** of consecutive tokens, and its **base** is the first.
- A **mark** is the highest base that a node has stored. With "marks 0..2", the nodes start with every combination of marks from 0 to 2.
- A **write-back** stores the largest base on a majority when no majority granted the same one. With **lost stores**, its replies can be lost.
- **Raises** is how often, in total, other clients' failed attempts raise a node's mark by one.
- An **unseen** grant is one whose reply the client has not read. A **lean** case omits them to save states; raises stand in for them.
- **Proposals** are lower bounds for the base that a client sends with its request, given as values or as ticks ahead of the clock.
  **Times** are the values that a node's clock can show at a grant.
- **Wipes** is how often, in total, a node loses all its data. It then grants nothing for **grace** ticks. A lease is **re-planted** when
  its holder acquires it again on a node that has lost it.
- A node can end a lease **early** by that many ticks, and a client stops trusting its lease **margin** ticks before the end.
- In the mark model, a mark expires **kept for** ticks after the time in its token. With **floors**, a base can be that far ahead of the clock.
- In the keep model, "TTL 3 or 5" is the TTL of a lease and its TTL when renewed during the work. "Used with 2 left" is the time that must
  remain for a reuse, and "raised by 3" is the number of tokens that a process reserves when it keeps the lease.

The columns **states**, **steps** and **depth** count the distinct states, the transitions and the levels of the breadth-first search,
which stops at the first violation. Rows marked "128 bit" compared fingerprints of states, and rows marked "exact" compared whole states.
The times were measured on two cores that had other work as well; everything else is the same in every run.

## Results

| model | case | bounds | expected | verdict | states | steps | depth | time | compared |
|---|---|---|---|---|---|---|---|---|---|
`

// Table has the rows of the results by the key of their case.
type Table map[string]string

// Row is the line of one case.
func Row(c explore.Case, r explore.Result) string {
	compared, verdict := "exact", r.Verdict()
	if c.Big {
		compared = "128 bit"
	}
	if verdict != c.Expected() {
		verdict = "**" + verdict + "**"
	}
	return fmt.Sprintf("| %s | %s | %s | %d | %d | %d | %.1f s | %s |",
		c.Key(), c.Expected(), verdict, r.States, r.Steps, r.Depth, r.Took.Seconds(), compared)
}

// ReadTable reads the rows of earlier runs. A file that does not exist has none.
func ReadTable(file string) (Table, error) {
	t := Table{}
	if file == "" {
		return t, nil
	}
	text, err := os.ReadFile(file)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	for line := range strings.Lines(string(text)) {
		line = strings.TrimSpace(line)
		cells := strings.Split(line, " | ")
		if strings.HasPrefix(line, "| ") && len(cells) > 3 && !strings.HasPrefix(line, "| model |") {
			t[strings.TrimPrefix(strings.Join(cells[:3], " | "), "| ")] = line
		}
	}
	return t, nil
}

// WriteTable writes the rows in the order of Cases. Rows of cases that are gone
// are dropped.
func WriteTable(file string, t Table) error {
	if file == "" {
		return nil
	}
	var b strings.Builder
	b.WriteString(tableHead)
	for _, c := range Cases() {
		if row, ok := t[c.Key()]; ok {
			b.WriteString(row + "\n")
		}
	}
	return os.WriteFile(file, []byte(b.String()), 0o644)
}
