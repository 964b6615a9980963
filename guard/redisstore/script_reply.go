package redisstore

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
)

// answer is what a script replied, taken apart. A script replies with one line:
// a letter, then fields without spaces, and last, if any, a field that may hold
// anything.
type answer struct {
	kind    byte // see the headers of the scripts
	token   fence.Token
	time    fence.Token // server time, µs
	waiting bool
	pttl    time.Duration // -1: no expiry, -2: free
	mark    fence.Token
	first   bool // nobody stands before it
	ticket  string
	value   string
	seconds int
}

func parse(s string) (a answer, err error) {
	f := fields{rest: s}
	kind := f.next()
	if len(kind) != 1 {
		return a, fmt.Errorf("redisstore: reply %.80q is not one of ours", s)
	}
	switch a.kind = kind[0]; a.kind {
	case 'G':
		if strings.HasPrefix(f.rest, "0 ") || strings.HasPrefix(f.rest, "1 ") { // renewed
			a.waiting = f.next() == "1"
			a.token = fence.Token(f.int())
			break
		}
		a.token = fence.Token(f.int())
		a.time = f.time()
		a.waiting = f.next() == "1"
		a.mark = fence.Token(f.int())
	case 'H':
		a.pttl = f.millis()
		a.mark = fence.Token(f.int())
		a.time = f.time()
		a.first = f.next() == "1"
		a.ticket = f.next()
		a.value = f.rest
	case 'V':
		a.pttl = f.millis()
		a.value = f.rest
	case 'L':
		a.mark = fence.Token(f.int())
		a.time = f.time()
		a.value = f.rest
	case 'W', 'D', 'S', 'N', 'O':
		a.value = f.rest
	case 'U':
		a.seconds = int(f.int())
	case 'T', 'R', 'I':
	default:
		return a, fmt.Errorf("redisstore: reply %.80q is not one of ours", s)
	}
	if f.bad {
		return a, a.malformed()
	}
	return a, nil
}

// malformed is the error for a script's reply that cannot be read. It does not quote the reply, which may contain a stored value.
func (a answer) malformed() error {
	return fmt.Errorf("redisstore: a reply of kind %c is malformed", a.kind)
}

// fields cuts a reply at its spaces.
type fields struct {
	rest string
	bad  bool
}

func (f *fields) next() string {
	field, rest, _ := strings.Cut(f.rest, " ")
	f.rest = rest
	return field
}

func (f *fields) int() int64 {
	n, err := strconv.ParseInt(f.next(), 10, 64)
	f.bad = f.bad || err != nil
	return n
}

// millis keeps the negative answers of PTTL as they are, and cuts what a
// Duration could not hold: another program may set any expiry.
func (f *fields) millis() time.Duration {
	n := f.int()
	if n < 0 {
		return time.Duration(n)
	}
	return time.Duration(min(n, 1<<43)) * time.Millisecond
}

// time reads TIME's two fields, seconds and µs.
func (f *fields) time() fence.Token {
	sec, usec := f.int(), f.int()
	f.bad = f.bad || sec < 0 || sec > 1<<40 || usec < 0 || usec > 999_999
	return fence.Token(sec*1e6 + usec)
}

const ownerLen = 22

// holder is a lease value taken apart: flag, owner, "|", token, "|", trace, "|",
// label. ok is false for another program's value.
type holder struct {
	owner, trace, label string
	token               fence.Token
	kept                bool
}

func parseValue(v string) (h holder, ok bool) {
	if len(v) < ownerLen+4 || !strings.ContainsRune("-+~", rune(v[0])) || v[1+ownerLen] != '|' {
		return h, false
	}
	h.owner = v[1 : 1+ownerLen]
	if v[0] != '~' && !isOwner(h.owner) {
		return h, false
	}
	token, tail, found := strings.Cut(v[2+ownerLen:], "|")
	n, err := strconv.ParseInt(token, 10, 64)
	if !found || err != nil || n <= 0 {
		return h, false
	}
	h.token = fence.Token(n)
	h.trace, h.label, _ = strings.Cut(tail, "|")
	h.trace, _, h.kept = strings.Cut(h.trace, ring)
	h.kept = h.kept && v[0] != '~'
	return h, true
}

func isOwner(s string) bool {
	if len(s) != ownerLen {
		return false
	}
	for i := range len(s) {
		if !base64url[s[i]] {
			return false
		}
	}
	return true
}

var base64url = func() (is [256]bool) {
	for _, c := range []byte("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_") {
		is[c] = true
	}
	return is
}()

// held is the refusal in an answer of kind H.
func (a answer) held(name string) *guard.HeldError {
	e := &guard.HeldError{Name: name, RetryIn: max(0, a.pttl), Time: timeOf(a.time), Mark: a.mark}
	if a.value == "" {
		return e
	}
	if together := a.value[0] == '*' && len(a.value) > ownerLen; together {
		e.Trace, e.Holder, _ = strings.Cut(a.value[min(len(a.value), ownerLen+2):], "|")
		return e
	}
	e.State = leaseOf(a.value, e.State).State
	return e
}

// lost is the error for an answer of kind N or O.
func (a answer) lost(l guard.Lease) *guard.LostError {
	lost := &guard.LostError{Name: l.Name, Token: l.Token, Reason: guard.LostGone}
	if a.value == guard.LostForced {
		lost.Reason = guard.LostForced
	} else if a.kind == 'O' {
		lost.Reason = guard.LostTaken
	}
	return lost
}
