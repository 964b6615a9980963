package redisstore

import (
	"regexp"
	"strconv"
	"time"

	"github.com/holdfast-go/holdfast/guard/redisstore/internal/lane"
)

// facts is all that the store knows about a server. It is zero before the first survey, and a stored value never changes.
// server_survey.go reads the facts, and server_decide.go has every decision that follows from them.
type facts struct {
	report

	surveyed  time.Time  // The last survey began at this time.
	dials     lane.Dials // It is nil before the first survey.
	dialCount int64      // The survey covers the connections up to this count.

	emptied  time.Time // The server started at this time without the data of the one before it. Otherwise it is zero.
	replicas roster
}

// report is what a server says about itself in INFO.
type report struct {
	answered bool // An ACL, a proxy or a fake may withhold INFO.

	runID      string // It is new after each start.
	started    time.Time
	appendOnly bool
	fileSize   int64 // It is that of the append-only file, in bytes.
	promoted   bool  // The server has been a replica since its start, and so has the data of its former primary.

	policy         string // It is the maxmemory-policy, or "" if that is unknown.
	hasMemoryLimit bool

	isPrimary bool
	inCluster bool
	online    int // This many replicas have been sent their first copy.
	inTouch   int // Of those, this many have been heard from within demandFor.
	loading   int // Of those in touch, this many have acknowledged nothing yet.
}

// roster is what the store expects of the replicas that it has found by itself.
type roster struct {
	awaited  int // WAIT asks for this many.
	demanded int // A grant fails without this many. The others were given up once, and have not confirmed since.

	missingSince time.Time     // Requests have lacked a demanded replica since then. It is zero if they do not.
	lowered      time.Time     // The store has waited for fewer replicas than before since then. It is zero if it does not.
	retryPause   time.Duration // After lowered, awaited does not rise for this long. It is 0 unless a replica is given up.
}

var onlineReplica = regexp.MustCompile(`(?m)^slave\d+:.*\bstate=online,offset=(\d+),lag=(\d+)`)

// parseReport reads the default sections of an INFO that has arrived at now.
//
// Source: https://redis.io/docs/latest/commands/info/
func parseReport(info string, now time.Time) report {
	r := report{
		answered:       true,
		runID:          field(info, "run_id"),
		appendOnly:     field(info, "aof_enabled") != "0", // A server that does not say gets the benefit of the doubt.
		policy:         field(info, "maxmemory_policy"),
		hasMemoryLimit: field(info, "maxmemory") != "0",
		isPrimary:      field(info, "role") == "master",
		inCluster:      field(info, "cluster_enabled") == "1",
	}
	r.fileSize, _ = strconv.ParseInt(field(info, "aof_current_size"), 10, 64) // It is missing without that file.
	if seconds, err := strconv.Atoi(field(info, "uptime_in_seconds")); err == nil {
		r.started = now.Add(-time.Duration(max(seconds-1, 0)) * time.Second) // Redis subtracts whole seconds of its clock.
	}
	// From Redis 7.0 on, a primary that loads a snapshot also has a former history, but it has received nothing.
	hasFormerHistory := field(info, "second_repl_offset") != "-1"
	r.promoted = hasFormerHistory && field(info, "total_net_repl_input_bytes") != "0"

	for _, replica := range onlineReplica.FindAllStringSubmatch(info, -1) {
		r.online++
		offset, lag := replica[1], replica[2]
		if seconds, _ := strconv.Atoi(lag); seconds > int(demandFor/time.Second) {
			continue
		}
		r.inTouch++
		if offset == "0" {
			r.loading++
		}
	}
	return r
}

// hasEvictionPolicy reports whether the server would evict keys if it had a limit.
func (r report) hasEvictionPolicy() bool { return r.policy != "" && r.policy != "noeviction" }

func (r report) evicts() bool { return r.hasEvictionPolicy() && r.hasMemoryLimit }
