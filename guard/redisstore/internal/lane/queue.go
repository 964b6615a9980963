package lane

import "time"

// maxPassed is how many batches of renewals in a row may overtake the other requests. Without
// a limit, a server that is busy with renewals would never see a release.
const maxPassed = 2

// queue holds the requests that have not been sent yet. Renewals go first, because work ends if
// they are late. No operation takes longer as the queue grows: all run under the lane's mutex.
type queue struct {
	renewals, others fifo
	passed           int // batches since the oldest of the others could have gone
}

func (u *queue) len() int { return u.renewals.n + u.others.n }

func (u *queue) push(q *Request) {
	if q.Patient {
		u.renewals.push(q)
	} else {
		u.others.push(q)
	}
}

// take moves the next requests to batch: up to size requests, or up to maxGroup renewals.
func (u *queue) take(batch []*Request, size int) []*Request {
	renewals := min(u.renewals.n, maxGroup)
	others := min(u.others.n, max(0, size-renewals))
	if u.passed >= maxPassed {
		others = min(u.others.n, size)
	}
	if u.passed++; others > 0 || u.others.n == 0 {
		u.passed = 0
	}
	for range renewals {
		batch = append(batch, u.renewals.pop())
	}
	for range others {
		batch = append(batch, u.others.pop())
	}
	return batch
}

// takeOne moves the next request to batch, if there is one.
func (u *queue) takeOne(batch []*Request) []*Request {
	if u.others.n == 0 {
		u.passed = 0
	}
	switch {
	case u.renewals.n > 0 && u.passed < maxPassed:
		u.passed++
		return append(batch, u.renewals.pop())
	case u.others.n > 0:
		u.passed = 0
		return append(batch, u.others.pop())
	}
	return batch
}

// expire fails the requests that were queued at or before the given time.
func (u *queue) expire(before time.Time) {
	for _, f := range []*fifo{&u.renewals, &u.others} {
		for f.head != nil && !f.head.at.After(before) {
			f.pop().done <- expired
		}
	}
}

// fifo is a list that is linked through its requests. Unlike container/list it does not allocate.
type fifo struct {
	head, tail *Request
	n          int
}

func (f *fifo) push(q *Request) {
	q.list, q.prev = f, f.tail
	if f.tail == nil {
		f.head = q
	} else {
		f.tail.next = q
	}
	f.tail = q
	f.n++
}

func (f *fifo) pop() *Request {
	q := f.head
	f.remove(q)
	return q
}

func (f *fifo) remove(q *Request) {
	if q.prev == nil {
		f.head = q.next
	} else {
		q.prev.next = q.next
	}
	if q.next == nil {
		f.tail = q.prev
	} else {
		q.next.prev = q.prev
	}
	q.list, q.prev, q.next = nil, nil, nil
	f.n--
}
