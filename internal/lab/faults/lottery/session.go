package lottery

import (
	"cmp"
	"math/rand/v2"
	"net/url"
	"strings"

	"github.com/holdfast-go/holdfast/internal/lab/faults/draw"
)

// Session is what users choose for their connections to PostgreSQL. The zero
// Session is pgx as it is. MySQL and MariaDB have only Options.
type Session struct {
	Driver  string
	Options []string // of the URL
	Few     bool     // the server lets it have no more than two connections
	Listens bool     // for notifications
}

func session(r *rand.Rand) Session {
	s := Session{Driver: "pgx"}
	options := []string{
		draw.Pick(r, "", "default_query_exec_mode=cache_describe", "default_query_exec_mode=describe_exec",
			"default_query_exec_mode=exec", "default_query_exec_mode=simple_protocol"),
		draw.Pick(r, "", "", "default_transaction_isolation=repeatable read", "default_transaction_isolation=serializable"),
		draw.Pick(r, "", "", "", "synchronous_commit=on"),
	}
	if draw.Chance(r, 3) {
		s.Driver, options[0] = "postgres", draw.Pick(r, "", "binary_parameters=yes")
	}
	for _, o := range options {
		if o != "" {
			s.Options = append(s.Options, o)
		}
	}
	s.Few, s.Listens = draw.Chance(r, 8), draw.Chance(r, 2)
	return s
}

// odd reports whether a call may get no connection though nothing is wrong.
func (s Session) odd() bool { return s.Few }

func (s Session) String() string {
	return join(s.Driver, strings.Join(s.Options, ", "), given(s.Few, "two connections"), given(s.Listens, "Listen"))
}

// at is how a Guard reaches the database through a link.
func (s Session) at(address, database, guard string) (driver, dsn string) {
	query := url.Values{"sslmode": {"disable"}, "application_name": {guard}}
	for _, o := range s.Options {
		name, value, _ := strings.Cut(o, "=")
		query.Set(name, value)
	}
	role := "many"
	if s.Few {
		role = "few"
	}
	u := url.URL{Scheme: "postgres", User: url.User(role), Host: address, Path: database}
	u.RawQuery = strings.ReplaceAll(query.Encode(), "+", "%20") // pgx takes a plus for itself
	return cmp.Or(s.Driver, "pgx"), u.String()
}
