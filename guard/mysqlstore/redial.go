package mysqlstore

import "time"

const (
	// redialAfter is the time between the attempts to connect while they fail.
	redialAfter = 100 * time.Millisecond

	// shareFor is how long statements share the open connections after the server has refused one more.
	shareFor = time.Second
)

// dialPause limits the dials of a [queue], whose mutex protects it.
type dialPause struct {
	failing   bool      // A dial has failed, and no statement has got a connection since.
	nextRetry time.Time // It applies while dials are failing.
	fullUntil time.Time
}

// takeTurn returns what is left of the pause. If that is nothing, a dial may begin. While dials are failing, that begins
// the next pause, so another dial follows even if this one hangs.
func (p *dialPause) takeTurn() time.Duration {
	left := time.Until(p.fullUntil)
	if p.failing {
		left = max(left, time.Until(p.nextRetry))
	}
	if left <= 0 {
		p.nextRetry = time.Now().Add(redialAfter)
	}
	return left
}

// fail notes that a dial has failed. The pause counts from the beginning of the latest one.
func (p *dialPause) fail() { p.failing, p.fullUntil = true, time.Time{} }

// share notes that the server is at its limit of connections, of which the store has some.
func (p *dialPause) share() { p.fullUntil = time.Now().Add(shareFor) }
