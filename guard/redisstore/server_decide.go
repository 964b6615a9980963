package redisstore

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/redisstore/internal/lane"
	"github.com/holdfast-go/holdfast/internal/advice"
)

// This file has every decision that follows from the [facts] about a server. It sends nothing and changes nothing.

const (
	surveyEvery = 10 * time.Second // INFO costs a server 16 to 50 µs.

	// A rolling restart promotes a replica soon after it is back. So the store looks for one that it has lost more often.
	watchEvery = time.Second
	watchFor   = 5 * time.Minute

	// A primary cannot tell a replica that has died from one that has replaced it. So a missing replica is demanded for
	// long enough that the client can learn of a failover. A route waits for 5 s by default, and so outlasts this.
	demandFor = 3 * time.Second

	// The pause before a replica that was given up is tried again doubles from the first to the second.
	minRetryPause, maxRetryPause = time.Second, time.Minute

	// The shortest pause after a restart is the default TTL of package guard, less the second by which the uptime is rounded.
	// So a call with a short TTL can outlast it in the 30 s that an outage gets by default.
	minRestartPause = 29 * time.Second
)

// surveyInterval returns the age at which the facts are read again in the background.
func (f *facts) surveyInterval(now time.Time) time.Duration {
	r := &f.replicas
	if r.lowered.IsZero() || now.Sub(r.lowered) > watchFor {
		return surveyEvery
	}
	return min(max(r.retryPause, watchEvery), surveyEvery)
}

// describeAnswer reports whether the facts are good enough to judge an answer that has just arrived. They are not if it may
// have come over a new connection, or if the store has been idle.
func (f *facts) describeAnswer(now time.Time) bool {
	if !f.answered { // A proxy that hangs up on INFO would otherwise cause one survey after the other.
		return !f.surveyed.IsZero()
	}
	isRecent := now.Sub(f.surveyed) <= 2*f.surveyInterval(now)
	return isRecent && f.dials.Count() == f.dialCount
}

// withReport returns the facts after a survey.
func (e *engine) withReport(f facts, r report, now time.Time) facts {
	replaced := f.answered && f.runID != r.runID
	keptItsFile := r.appendOnly && r.fileSize >= f.fileSize // A container without a volume begins a new one.
	f.report = r
	if e.hidesCluster(r) {
		return f
	}
	switch {
	case r.promoted, replaced && keptItsFile:
		f.emptied = time.Time{}
	case replaced: // A snapshot does not count, since it may be old.
		f.emptied = r.started
	}
	if r.isPrimary {
		f.replicas = f.replicas.withReport(r, replaced, now)
	}
	return f
}

// hidesCluster reports whether the client is a wrapper that sends INFO and WAIT to random nodes.
func (e *engine) hidesCluster(r report) bool {
	_, isCluster := e.rdb.(*redis.ClusterClient)
	return r.inCluster && !isCluster
}

// withReport lowers the number of replicas only for a new server. One that a known server has lost may have replaced it.
func (r roster) withReport(server report, replaced bool, now time.Time) roster {
	ready := server.inTouch
	if r.retryPause > 0 { // Otherwise an offset of 0 may merely mean that nothing has been written yet.
		ready -= server.loading
	}
	switch {
	case replaced && ready < r.awaited:
		r.awaited, r.demanded, r.lowered = ready, min(r.demanded, ready), now
	case ready > r.awaited && r.retryPause == 0:
		r.awaited, r.demanded, r.lowered = ready, ready, time.Time{}
	case ready > r.awaited && now.Sub(r.lowered) >= r.retryPause: // A replica that is always slow must not cause pause after pause.
		r.awaited, r.lowered = ready, time.Time{}
	}
	return r
}

// unfitFor returns why the server must not grant r, or nil.
func (e *engine) unfitFor(f *facts, r *guard.Request) error {
	if err := e.evictionRisk(&f.report); err != nil {
		return err
	}
	if f.emptied.IsZero() || e.graceSeconds(r) > 0 { // The restart grace covers more.
		return nil
	}
	// The length of a forgotten lease is unknown. Those of the same name usually have the same TTL.
	pause := max(r.TTL, min(minRestartPause, e.maxTTL))
	if left := time.Until(f.emptied.Add(pause)); left > 0 {
		return &restartError{left}
	}
	return nil
}

// evictionRisk returns an error for a server that can drop keys. Waiting until its memory is short would be too late for
// the stored responses and records.
func (e *engine) evictionRisk(r *report) error {
	if !r.evicts() || e.allowEviction {
		return nil
	}
	return &evictionError{r.policy}
}

type evictionError struct{ policy string }

func (e *evictionError) Error() string {
	return fmt.Sprintf("maxmemory-policy is %s, so the server can drop locks and stored values; %v", e.policy, advice.RedisEviction)
}

func isEviction(err error) bool {
	_, is := errors.AsType[*evictionError](err)
	return is
}

type restartError struct{ left time.Duration }

func (e *restartError) Error() string {
	return fmt.Sprintf("the server was restarted without its append-only file and may have lost locks that are still held, "+
		"so nothing is granted for %v more", (e.left + time.Second - 1).Truncate(time.Second))
}

// RetryAfter is what is left of the pause.
func (e *restartError) RetryAfter() time.Duration { return e.left }

// verdict says whether an answer counts that too few replicas have confirmed.
type verdict uint8

const (
	accepted       verdict = iota // The missing replicas are given up.
	replicaMissing                // One is still demanded.
	primaryChanged                // The answer may be from a former primary, and the replicas of its successor say nothing about it.
)

// judgeShortfall decides about an answer whose WAIT fell short. before has the facts from before the request, and f those of
// a survey after the answer.
func (e *engine) judgeShortfall(before, f *facts, w lane.Wait, now time.Time) (roster, verdict) {
	r := f.replicas
	if refusesCommand(w.Failure) {
		return roster{lowered: now, retryPause: maxRetryPause}, accepted
	}
	sameServer := f.isPrimary && f.runID == before.runID
	if r.missingSince.IsZero() {
		r.missingSince = now
		if w.Failure == nil { // The server has waited for that long.
			r.missingSince = now.Add(-w.Limit)
		}
	}
	isOverdue := now.Sub(r.missingSince) >= demandFor
	switch {
	case !sameServer && isOverdue: // A proxy that sends each INFO to another shard must not stop all locks for good.
		return r.givenUp(w.Got, now), primaryChanged
	case !sameServer:
		return r, primaryChanged
	case isOverdue, w.Got+e.harmlessReplicas(f) >= r.demanded:
		return r.givenUp(w.Got, now), accepted
	}
	return r, replicaMissing
}

// harmlessReplicas returns how many of the demanded replicas are not worth a pause.
func (e *engine) harmlessReplicas(f *facts) (n int) {
	if f.replicas.retryPause == 0 { // Otherwise they are not among the demanded ones.
		n = f.loading // They have acknowledged nothing even after a WAIT, so they are loading their first copy.
	}
	// A replica that has closed its connection was shut down or promoted. Only Sentinel and a Cluster lead a client away
	// from a primary that goes on working.
	if client, is := e.rdb.(*redis.Client); is && !lane.UsesSentinel(client) {
		n += max(f.replicas.demanded-f.online, 0)
	}
	return n
}

// givenUp returns the roster without the replicas that have not confirmed.
func (r roster) givenUp(confirmed int, now time.Time) roster {
	if confirmed >= r.awaited { // Another request has given them up.
		r.missingSince = time.Time{}
		return r
	}
	return roster{awaited: confirmed, demanded: confirmed, lowered: now, retryPause: min(max(2*r.retryPause, minRetryPause), maxRetryPause)}
}

// isBack reports whether w shows that the replicas which were given up keep pace again.
func (r roster) isBack(w lane.Wait) bool { return r.demanded < r.awaited && w.Got >= r.awaited }

// refusesCommand reports whether an ACL, a server or a proxy does not allow the command that has failed with err.
func refusesCommand(err error) bool {
	if !lane.IsServerError(err) {
		return false
	}
	isUnknownToProxy := strings.Contains(err.Error(), "nsupported command")
	return redis.IsPermissionError(err) || hasCode(err, unsupportedCodes) || isUnknownToProxy
}
