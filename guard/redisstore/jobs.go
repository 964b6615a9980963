package redisstore

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	"github.com/redis/go-redis/v9"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/redisstore/internal/lane"
	"github.com/holdfast-go/holdfast/internal/runs"
)

var _ guard.JobLister = (*Store)(nil)

var errScanRefused = errors.New("redisstore: the server refuses to scan in a script")

// ListJobs implements [guard.JobLister]. A script looks at all keys of the server, a thousand at a
// time, and needs the right to run SCAN. If the server refuses the script, ListJobs reads all values
// as [Store.ListSaved] does.
func (s *Store) ListJobs(ctx context.Context, each func(name string, v guard.Saved) bool) error {
	ifJob := func(name string, v guard.Saved) bool { return !runs.IsJob(v.Value) || each(name, v) }
	err := s.listSaved(ctx, scanJobs, ifJob)
	if errors.Is(err, errScanRefused) {
		return s.ListSaved(ctx, ifJob)
	}
	return err
}

// scanJobs is a scanner that returns only the keys of job records.
func scanJobs(ctx context.Context, server redis.UniversalClient, match string, cursor uint64) (keys []string, next uint64, err error) {
	args := []any{cursor, match, runs.Prefix, runs.JobMarker}
	cmd := jobsScript.EvalSha(ctx, server, nil, args...)
	if lane.IsNoScript(cmd.Err()) {
		cmd = jobsScript.Eval(ctx, server, nil, args...)
	}
	reply, err := cmd.StringSlice()
	switch {
	case lane.IsServerError(err):
		return nil, 0, errScanRefused
	case err != nil:
		return nil, 0, err
	case len(reply) == 0:
		return nil, 0, errNoAnswer
	}
	if next, err = strconv.ParseUint(reply[0], 10, 64); err != nil {
		return nil, 0, fmt.Errorf("redisstore: reply %.80q is not a cursor", reply[0])
	}
	return reply[1:], next, nil
}
