package link

import "sync"

// queue is an unbounded first-in first-out list: a stalled link must not stop
// the reading side, or a sender would notice.
type queue struct {
	mu     sync.Mutex
	filled sync.Cond
	list   []packet
	closed bool
}

func newQueue() *queue {
	q := new(queue)
	q.filled.L = &q.mu
	return q
}

func (q *queue) push(p packet) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.list = append(q.list, p)
	q.filled.Signal()
}

func (q *queue) pop() (packet, bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for len(q.list) == 0 && !q.closed {
		q.filled.Wait()
	}
	if q.closed {
		return packet{}, false
	}
	p := q.list[0]
	q.list = q.list[1:]
	return p, true
}

func (q *queue) close() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.closed = true
	q.filled.Signal()
}
