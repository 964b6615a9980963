package redisstore

import (
	"strconv"
	"time"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/internal/mirror"
	"github.com/holdfast-go/holdfast/guard/redisstore/internal/lane"
)

// This file builds every request that goes through a lane. The header of each script in the directory lua explains its keys and arguments.

// putKeys sets the first n keys of a name: the lease, the highest token so far, the queue, its waiters, and the
// tombstone of an owner.
func (e *engine) putKeys(q *lane.Request, n int, name, owner string) {
	for i := range n {
		if i < len(keyEnds) {
			q.Put(e.prefix, keyStart, name, keyEnds[i])
		} else {
			q.Put(e.prefix, keyStart, name, "}:x:", owner)
		}
	}
}

const keyStart = "lock:{"

// savedEnd follows the name in the key of its saved value.
const savedEnd = "}:saved"

var keyEnds = [...]string{"}", "}:fence", "}:q", "}:w"}

func (e *engine) acquireRequest(r guard.Request, grace int64) *lane.Request {
	s := acquireScript
	if r.Floor != 0 || grace != 0 {
		s = acquireWithScript
	}
	q := e.confirmed(s, r.Name)
	e.putKeys(q, 2, r.Name, r.Owner)
	q.Put("-", r.Owner, "|")
	q.PutInt(r.TTL.Milliseconds())
	q.Put(r.Trace, "|", cut(r.Label))
	if s == acquireWithScript {
		q.PutToken(int64(r.Floor))
		q.PutToken(grace)
	}
	return q
}

func (e *engine) acquireOrQueueRequest(r guard.Request, in entry, grace int64) *lane.Request {
	q := e.confirmed(acquireOrQueueScript, r.Name)
	q.AnswerSize = cachedSize
	e.putKeys(q, 5, r.Name, r.Owner)
	q.Put(r.Owner)
	q.Put(r.Trace, "|", cut(r.Label))
	q.PutInt(r.TTL.Milliseconds())
	q.PutInt(int64(r.Places))
	q.Put(in.channel)
	q.Put(in.ticket)
	q.PutToken(int64(r.Floor))
	q.PutToken(grace)
	return q
}

func (e *engine) renewRequest(l guard.Lease) *lane.Request {
	q := e.confirmed(renewScript, l.Name)
	e.putKeys(q, 2, l.Name, l.Owner)
	q.Put(l.Owner)
	q.PutInt(l.TTL.Milliseconds())
	q.PutInt(int64(l.Token))
	q.Patient = true // Renewals are sent in groups.
	q.Within(l.Since, l.Until)
	return q
}

func (e *engine) renewSharedRequest(l guard.Lease) *lane.Request {
	q := e.confirmed(renewSharedScript, l.Name)
	e.putKeys(q, 1, l.Name, l.Owner)
	q.Put(l.Owner, "|", l.Trace, "|", cut(l.Label))
	q.PutInt(l.TTL.Milliseconds())
	q.Patient = true
	q.Within(l.Since, l.Until)
	return q
}

// releaseRequest also asks which native command the node offers, if ask is set.
func (e *engine) releaseRequest(l *guard.Lease, ask bool) *lane.Request {
	q := e.lanes.Get(releaseScript)
	e.putKeys(q, 1, l.Name, "")
	if ask {
		q.Put("-", l.Owner, "|", e.prefix, keyStart, l.Name, keyEnds[0])
	} else {
		q.Put("-", l.Owner, "|")
	}
	return q
}

func (e *engine) nativeReleaseRequest(l *guard.Lease, command *lane.Script) *lane.Request {
	q := e.lanes.Get(command)
	e.putKeys(q, 1, l.Name, "")
	if command == delex {
		q.Put("ifeq")
	}
	token := strconv.AppendInt(make([]byte, 0, 20), int64(l.Token), 10)
	q.Put("-", l.Owner, "|", string(token), "|", l.Trace, "|", cut(l.Label))
	return q
}

func (e *engine) releaseAndNotifyRequest(l guard.Lease, late bool) *lane.Request {
	var q *lane.Request
	if l.Token != 0 && l.Rest > 0 {
		q = e.confirmed(releaseAndNotifyScript, l.Name)
	} else { // If a failover loses a plain release, the lease only lasts until it expires.
		q = e.lanes.Get(releaseAndNotifyScript)
	}
	e.putKeys(q, 5, l.Name, l.Owner)
	q.Put(l.Owner)
	q.PutIf(l.Places > 0, l.Trace, "|", cut(l.Label)) // It is part of the member.
	q.PutIf(late, "1")
	if l.Token == 0 {
		l.Rest = 0
	}
	q.PutInt(l.Rest.Milliseconds())
	if l.Value == "" {
		q.Put("")
	} else {
		q.PutHidden("=", l.Value)
	}
	if l.Rest > 0 { // A cool-down or a value can only take the place of a lease that still stands.
		q.Within(l.Since, l.Until)
	}
	if l.Value != "" { // Nothing renews the lease any more, and a copy has to arrive before its end.
		q.RepeatBy = time.Now().Add(time.Until(l.Until) / 2)
	}
	return q
}

func (e *engine) inspectRequest(name, owner string, withQueue bool) *lane.Request {
	q := e.lanes.Get(inspectScript)
	q.AnswerSize = cachedSize
	e.putKeys(q, 5, name, owner)
	q.PutIf(withQueue, "1")
	return q
}

func (e *engine) breakRequest(name string, h seen) *lane.Request {
	q := e.lanes.Get(breakScript)
	e.putKeys(q, 5, name, h.owner)
	q.Put(h.owner)
	q.Put(h.tail)
	q.PutHidden(h.rests)
	return q
}

func (e *engine) saveRequest(l guard.Lease, v guard.Saved) *lane.Request {
	q := e.confirmed(saveScript, l.Name)
	e.putKeys(q, 1, l.Name, "")
	q.Put(e.prefix, keyStart, l.Name, savedEnd)
	q.Put(l.Owner)
	q.PutInt(int64(v.Version.Token))
	q.PutInt(v.Version.Count)
	q.PutInt(v.Keep.Milliseconds())
	q.PutInt(v.Keep.Milliseconds() + guard.VersionTTL.Milliseconds())
	q.PutHidden(v.Value)
	q.PutIf(l.Grace, "1")
	return q
}

// loadRequest goes to the server that has the key of name with the given end. Its confirmation takes a write, which
// a reader may not be allowed, so only [Replicas] asks for one. Under a lock, the grant has confirmed the value.
func (e *engine) loadRequest(name, keyEnd string) *lane.Request {
	var q *lane.Request
	if e.replicas > 0 {
		q = e.confirmed(loadScript, name)
	} else {
		q = e.lanes.Get(loadScript)
	}
	q.AnswerSize = savedSize
	q.Put(e.prefix, keyStart, name, keyEnd)
	q.Put(e.prefix, keyStart, name, savedEnd)
	return q
}

func (e *engine) setTokenRequest(g mirror.Grant) *lane.Request {
	q := e.lanes.Get(setTokenScript)
	e.putKeys(q, 1, g.Name, "")
	q.Put(g.Owner)
	q.PutInt(int64(g.Token))
	return q
}

// barrierRequest asks that many replicas to confirm all that the server of name has written so far.
func (e *engine) barrierRequest(name string, replicas int) *lane.Request {
	q := e.lanes.Get(writingVariants[barrierScript])
	q.Durable, q.Replicas = true, replicas
	e.putKeys(q, 1, name, "")
	return q
}

// cut returns the part of a label that is stored.
func cut(label string) string { return label[:min(len(label), maxLabel)] }
