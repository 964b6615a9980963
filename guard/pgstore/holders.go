package pgstore

import (
	"encoding/json"
	"time"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
)

// holdersEvery is how often the poll of the waiters also reads who holds their names. A waiter asks again
// only at its turn, and would otherwise blame its whole wait on the first holder. The quick polls of a hot
// lock stay as cheap as they are.
const holdersEvery = slowLook

// holderRow is an element of the result of [Store.newHolders]. Its times are µs by the server's clock.
type holderRow struct {
	Name    string      `json:"name"`
	Label   string      `json:"label"`
	Trace   string      `json:"trace"`
	Token   fence.Token `json:"token"`
	Expires int64       `json:"expires"`
	Shared  bool        `json:"shared"`
	At      int64       `json:"at"`
}

// newHolders returns an SQL expression for a JSON array of the holders of the names in $1. It has
// those of the last five seconds, which outlast a poll that fails. It works with the schema of every release.
func (s *Store) newHolders() string {
	return `coalesce((SELECT json_agg(h)::text FROM (SELECT name, label, trace, token, expires, at, left(owner, 7) = 'shared:' AS shared FROM ` +
		s.qualified("holdfast") + `, ` + s.qualified("holdfast_now") + `() at WHERE name = ANY (string_to_array($1::text, E'\n'))` +
		` AND owner NOT IN ('', 'rest') AND expires > at AND token > at - 5000000) h), '')`
}

// report passes the result of [Store.newHolders] on to the waiters.
func (ws *waiters) report(result string) {
	var rows []holderRow
	if result == "" || json.Unmarshal([]byte(result), &rows) != nil {
		return
	}
	byName := make(map[string]guard.State, len(rows))
	for _, h := range rows {
		holder := guard.State{
			Name: h.Name, Holder: h.Label, Trace: h.Trace, Token: h.Token, Age: age(h.Token, h.At),
			RetryIn: time.Duration(h.Expires-h.At) * time.Microsecond, Time: time.UnixMicro(h.At), Mark: h.Token,
		}
		if h.Shared { // Shared holders have no fencing token.
			holder.Token = 0
		}
		byName[h.Name] = holder
	}
	ws.mu.Lock()
	defer ws.mu.Unlock()
	for _, w := range ws.byOwner {
		if holder, found := byName[w.name]; found {
			w.holders.Report(holder)
		}
	}
}
