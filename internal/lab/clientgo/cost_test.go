package clientgo_test

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const usualLease = 15 * time.Second

func TestLeaderAndTwoStandbysSendNoMoreRequestsThanClientGo(t *testing.T) {
	ours, theirs, terms := newElection(t, usualLease), newElection(t, usualLease), make(chan term, 6)
	for range 3 {
		ours.start(holdfast, terms)
		theirs.start(clientGo, terms)
	}
	time.Sleep(time.Minute)
	t.Logf("requests in the first minute: holdfast %d, client-go %d", ours.requests.Load(), theirs.requests.Load())
	assert.LessOrEqual(t, ours.requests.Load(), theirs.requests.Load())
	require.Len(t, terms, 2)
	for range 2 {
		assert.NoError(t, (<-terms).ctx.Err())
	}
}

// handOvers returns the sorted times from the end of one leader's work to the start of the next one's.
func handOvers(t *testing.T, run candidate, rounds int) (took []time.Duration) {
	e, terms := newElection(t, usualLease), make(chan term)
	e.release = true
	e.start(run, terms)
	e.start(run, terms)
	leader := <-terms
	for range rounds {
		e.start(run, terms)
		time.Sleep(300 * time.Millisecond)
		ended := time.Now()
		leader.resign()
		leader = <-terms
		took = append(took, leader.began.Sub(ended).Round(time.Millisecond))
	}
	slices.Sort(took)
	return took
}

func TestStandbyLeadsWithin200msOfACleanRelease(t *testing.T) {
	ours, theirs := handOvers(t, holdfast, 21), handOvers(t, clientGo, 7)
	t.Logf("hand-overs: holdfast %v, client-go %v", ours, theirs)
	assert.LessOrEqual(t, slices.Max(ours), 200*time.Millisecond)
}
