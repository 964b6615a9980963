package pgstore

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/internal/storekit"
	"github.com/holdfast-go/holdfast/internal/runs"
)

var (
	_ guard.Saver     = (*Store)(nil)
	_ guard.JobLister = (*Store)(nil)
)

const saveCall = `holdfast_save(a->>0, a->>1, (a->>2)::boolean, (a->>3)::bigint, (a->>4)::bigint, (a->>5)::bigint, (a->>6)::bigint, a->>7)`

// Save implements [guard.Saver]. The value is as durable as a grant. Without the table
// holdfast_saved or the rights to it, Save returns [guard.ErrUnsupported]; see [Schema].
func (s *Store) Save(ctx context.Context, l guard.Lease, v guard.Saved) (guard.Version, error) {
	if clean(v.Value) != v.Value {
		return guard.Version{}, fmt.Errorf("%w: a saved value must be UTF-8 without NUL bytes", guard.ErrInvalid)
	}
	var (
		said   string
		stored guard.Version
	)
	args := argumentsFor(l.Name).text(l.Owner).flag(l.Grace).number(int64(v.Version.Token)).number(v.Version.Count).
		number(v.Keep.Microseconds()).number(guard.VersionTTL.Microseconds()).text(v.Value)
	err := repeat(func() error {
		_, err := s.save.do(ctx, args, &said, &stored.Token, &stored.Count)
		return err
	})
	if err != nil {
		return guard.Version{}, explainRights(err)
	}
	if said != "saved" {
		return guard.Version{}, refusal(said, l)
	}
	s.save.access.Accepted() // A refusal needs no right on holdfast_saved.
	return stored, nil
}

// Load implements [guard.Saver]. It returns [guard.ErrUnavailable] on a read-only connection, which
// may lag behind the primary.
func (s *Store) Load(ctx context.Context, l guard.Lease) (guard.Saved, error) {
	rows, now, err := readName[savedRow](ctx, s.load, l.Name)
	if err != nil {
		return guard.Saved{}, explainRights(err)
	}
	if len(rows) == 0 {
		return guard.Saved{Time: time.UnixMicro(now)}, nil
	}
	return rows[0].at(now), nil
}

// ListSaved implements [guard.Saver].
func (s *Store) ListSaved(ctx context.Context, each func(name string, v guard.Saved) bool) error {
	return s.listPages(ctx, "SELECT * FROM "+s.qualified("holdfast_saved")+" WHERE name > $1", each)
}

// jobRows selects the job records among the next 1000 names, so that no statement reads a whole table.
// The last of those names is always returned, without a value unless it is a job's, to continue from.
// Of a large value, substr fetches only the beginning.
const jobRows = `SELECT name, token, count, expires, forget, CASE WHEN job THEN value ELSE '' END AS value FROM (` +
	`SELECT *, substr(value, 1, %d) = '%s' AND strpos(value, '%s') > 0 AS job, lead(name) OVER (ORDER BY name) IS NULL AS final ` +
	`FROM (SELECT * FROM %s WHERE name > $1 ORDER BY name LIMIT 1000) names) marked WHERE job OR final`

// ListJobs implements [guard.JobLister]. The server looks at all saved values, a thousand at a time.
func (s *Store) ListJobs(ctx context.Context, each func(name string, v guard.Saved) bool) error {
	return s.listPages(ctx, fmt.Sprintf(jobRows, len(runs.Prefix), runs.Prefix, runs.JobMarker, s.qualified("holdfast_saved")), each)
}

// listPages repeats a query for rows whose names are above $1, until it returns none.
func (s *Store) listPages(ctx context.Context, query string, each func(name string, v guard.Saved) bool) error {
	page := savedAsJSON("(" + query + " ORDER BY name LIMIT 50)") // It has about 3 MiB if all values are of the largest size.
	for last := ""; ; {
		rows, now, err := readPage[savedRow](ctx, s, page, last)
		if err != nil || len(rows) == 0 {
			return explainRights(err)
		}
		for _, r := range rows {
			last = max(last, r.Name)
			if v := r.at(now); v.Value != "" && !each(r.Name, v) {
				return nil
			}
		}
	}
}

// savedRow is a row of holdfast_saved. Its times are µs since 1970.
type savedRow struct {
	guard.Version
	Name, Value     string
	Expires, Forget int64
}

func (r savedRow) at(now int64) guard.Saved {
	v := guard.Saved{Time: time.UnixMicro(now)}
	if now < r.Forget {
		v.Version = r.Version
	}
	if now < r.Expires && r.Value != "" {
		v.Value, v.Keep = r.Value, time.UnixMicro(r.Expires).Sub(v.Time).Truncate(time.Millisecond)
	}
	return v
}

// savedAsJSON returns an SQL expression for the rows of from.
func savedAsJSON(from string) string {
	return "(SELECT coalesce(json_agg(r), '[]') FROM " + from + " r)"
}

// explainRights reports a missing right as an unfinished migration, since roles that were set up for
// an older release have rights on the table holdfast only.
func explainRights(err error) error {
	if refused, ok := errors.AsType[*storekit.Error](err); ok && sqlState(err) == insufficientPrivilege {
		return storekit.NotSetUp(refused.Unwrap())
	}
	return err
}
