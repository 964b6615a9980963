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

var errScanRefused = errors.New("redisstore: a script cannot scan all keys of the server")

// ListJobs implements [guard.JobLister]. A script looks at all keys of the server, a thousand at a
// time, and needs the right to run SCAN. If the server refuses the script, or shows it only some of
// the keys, ListJobs reads all values as [Store.ListSaved] does.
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
	cmd := listJobsScript.EvalSha(ctx, server, nil, args...)
	if lane.IsNoScript(cmd.Err()) {
		cmd = listJobsScript.Eval(ctx, server, nil, args...)
	}
	reply, err := cmd.StringSlice()
	switch {
	case lane.IsServerError(err):
		return nil, 0, errScanRefused
	case err != nil:
		return nil, 0, err
	case len(reply) < 2:
		return nil, 0, errNoAnswer
	}
	next, err = strconv.ParseUint(reply[0], 10, 64)
	previous, badPrevious := strconv.ParseUint(reply[1], 10, 64)
	if err != nil || badPrevious != nil {
		return nil, 0, fmt.Errorf("redisstore: reply %.80q has no cursors", reply[:2])
	}
	if next == 0 {
		err = confirmEnd(ctx, server, previous)
	}
	return reply[2:], next, err
}

// confirmEnd repeats the script's last SCAN outside it, with twice its COUNT and a pattern that
// matches none of our keys. A proxy may pass the script to one shard, but its own SCAN goes on to the next.
func confirmEnd(ctx context.Context, server redis.UniversalClient, cursor uint64) error {
	_, next, err := server.Scan(ctx, cursor, "|", 200).Result()
	if err == nil && next != 0 {
		return errScanRefused
	}
	return err
}
