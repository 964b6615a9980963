package lane

import (
	"context"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/holdfast-go/holdfast/internal/untraced"
)

// This file keeps a large value from being taken for a dead connection. A check overtakes it on a slow link,
// and a copy would only slow that link further.

const (
	slowestLink = 16 << 10 // A connection is expected to carry this many bytes a second.
	largeFrom   = 4 << 10  // Fewer bytes cross such a link in about the time of a check.
)

// transfer is what crosses the link for one request.
type transfer struct {
	request  *Request // It may be in use again once the flight has landed.
	bytes    int
	repeatBy time.Time

	answerSize string // This script and its keys are set if the answer may be large.
	keys       []string
}

// size returns the number of bytes in the keys and arguments of q.
func (q *Request) size() (bytes int) {
	for i := range q.texts {
		bytes += len(q.texts[i].b)
	}
	return bytes
}

// awaitLargeValues gives the large requests and answers of an overtaken batch time to cross the link. The other
// requests are given up first, since a renewal or a Try cannot wait that long. The server gets the time patience to say
// how large the answers are.
func (f *flight) awaitLargeValues(ctx context.Context, patience time.Duration) {
	transfers := f.transfers()
	f.lane.addAnswerSizes(ctx, transfers, patience)
	var small []*Request
	largeBytes, limit := 0, maxSilence
	for _, t := range transfers {
		if t.bytes < largeFrom {
			small = append(small, t.request)
			continue
		}
		largeBytes += t.bytes
		if !t.repeatBy.IsZero() {
			limit = min(limit, time.Until(t.repeatBy))
		}
	}
	if largeBytes == 0 {
		return
	}
	f.giveUp(small)
	_ = sleep(ctx, min(time.Duration(largeBytes)*time.Second/slowestLink, limit)) // ctx ends when the flight lands.
}

// transfers describes the requests of the batch, unless the flight has landed.
func (f *flight) transfers() (transfers []transfer) {
	f.lane.mu.Lock()
	defer f.lane.mu.Unlock()
	if f.landed {
		return nil
	}
	for _, q := range f.batch {
		t := transfer{request: q, bytes: q.size(), repeatBy: q.RepeatBy}
		if q.AnswerSize != "" {
			t.answerSize, t.keys = q.AnswerSize, q.Keys()
		}
		transfers = append(transfers, t)
	}
	return transfers
}

// giveUp gives up some requests of the batch, unless the flight has landed.
func (f *flight) giveUp(requests []*Request) {
	f.lane.mu.Lock()
	defer f.lane.mu.Unlock()
	if f.landed {
		return
	}
	for _, q := range requests {
		q.giveUpLocked()
	}
}

// addAnswerSizes asks the server in one round trip. An answer whose size stays unknown counts as small.
func (l *lane) addAnswerSizes(ctx context.Context, transfers []transfer, patience time.Duration) {
	ctx, cancel := context.WithTimeout(untraced.Context(ctx), patience)
	defer cancel()
	pipe, sizes := l.rdb.Pipeline(), map[int]*redis.Cmd{}
	for i, t := range transfers {
		if t.answerSize != "" {
			sizes[i] = pipe.Eval(ctx, t.answerSize, t.keys)
		}
	}
	if len(sizes) == 0 {
		return
	}
	if _, err := Await(ctx, pipe.Exec); err != nil {
		return
	}
	for i, size := range sizes {
		bytes, _ := size.Int() // It is 0 for any other reply.
		transfers[i].bytes += bytes
	}
}
