package lane

import (
	"strconv"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestABacklogOfRenewalsDoesNotStarveOtherRequests(t *testing.T) {
	var u queue
	release := &Request{}
	u.push(release)
	for range 10 * maxGroup {
		u.push(&Request{Patient: true})
	}
	for range maxPassed {
		assert.Len(t, u.take(nil, maxBatch), maxGroup)
	}
	batch := u.take(nil, maxBatch)
	assert.Same(t, release, batch[len(batch)-1])
}

func TestWithdrawingKeepsTheOrderOfTheOthers(t *testing.T) {
	var l lane
	requests := make([]*Request, 5)
	for i := range requests {
		requests[i] = &Request{filled: i}
		l.queue.push(requests[i])
	}
	for _, i := range []int{2, 0, 4} {
		assert.True(t, l.withdraw(requests[i]))
	}
	l.queue.push(requests[0])
	assert.Equal(t, []*Request{requests[1], requests[3], requests[0]}, l.queue.take(nil, maxBatch))
	assert.False(t, l.withdraw(requests[1]), "it was sent")
}

// The time per batch must not grow with the backlog.
func BenchmarkQueue(b *testing.B) {
	for _, backlog := range []int{1000, 100_000} {
		b.Run(strconv.Itoa(backlog), func(b *testing.B) {
			var u queue
			for range backlog {
				u.push(&Request{Patient: true})
			}
			for b.Loop() {
				for _, q := range u.take(nil, maxBatch) {
					u.push(q)
				}
			}
		})
	}
}

func TestSingleRenewalsGoFirstButLetOtherRequestsThrough(t *testing.T) {
	var u queue
	for _, isRenewal := range []bool{false, true, true, true, true, true} {
		u.push(&Request{Patient: isRenewal})
	}
	var wasRenewal []bool
	for range u.len() {
		wasRenewal = append(wasRenewal, u.takeOne(nil)[0].Patient)
	}
	assert.Equal(t, []bool{true, true, false, true, true, true}, wasRenewal)
	assert.Empty(t, u.takeOne(nil))
}
