package mysqlstore

import (
	"fmt"
	"sync"
	"time"
)

// By default the server blocks a host, with all its programs, after 100 broken handshakes in a row, until an
// administrator flushes its cache. The first pauses are short enough for a holder to outlast a rotation of
// certificates. An hour has fewer than 50 pauses, which leaves room for the logins that fail together at the start.
//
// Source: max_connect_errors, https://dev.mysql.com/doc/refman/8.4/en/host-cache.html
const (
	firstHandshakePause = 500 * time.Millisecond
	maxHandshakePause   = 2 * time.Minute
)

// handshakePause doubles the time between logins while their TLS handshakes fail. A login that succeeds resets
// the pause, as it resets the server's count. A statement that succeeds on an older connection resets neither.
type handshakePause struct {
	mu     sync.Mutex
	broken error // It is nil unless the last login has failed in its handshake.
	length time.Duration
	end    time.Time

	mayStartOver bool // A login has succeeded since the last call of startOver.
}

// takeTurn returns the last error during a pause. When the pause is over, it lets a single login retry,
// and begins the next pause.
func (p *handshakePause) takeTurn() (isRetry bool, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case p.broken == nil:
		return false, nil
	case time.Now().Before(p.end):
		return false, fmt.Errorf("%w (logins pause for up to two minutes, or MySQL would block this host)", p.broken)
	}
	p.beginLocked()
	return true, nil
}

// note takes the outcome of a login.
func (p *handshakePause) note(err error, isRetry bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case err == nil:
		p.broken, p.length, p.mayStartOver = nil, 0, true
	case brokeHandshake(err):
		if p.broken == nil {
			p.beginLocked()
		}
		p.broken = err
	case isRetry: // The server may be restarting with a new certificate, and it does not count this error.
		p.broken = nil
	}
}

// startOver ends the pause and resets its length. The pool calls it when it has lost its last connection, because the
// pause may have grown unnoticed while that connection worked. Only the first call after a successful login has an effect.
func (p *handshakePause) startOver() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.mayStartOver {
		p.mayStartOver, p.length, p.end = false, 0, time.Time{}
	}
}

func (p *handshakePause) beginLocked() {
	p.length = min(max(2*p.length, firstHandshakePause), maxHandshakePause)
	p.end = time.Now().Add(p.length)
}

// cause returns the error for which logins pause, or nil.
func (p *handshakePause) cause() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.broken
}
