package compat_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/internal/lab/compat/protocol"
)

// value contains characters that the stored formats use as separators and flags.
const value = "!a|b~\"c\" @é\n"

var hourly = protocol.Request{Op: protocol.OncePer, Period: time.Hour}

func coolDown(t *testing.T, p *pair) {
	job := p.a.enter(hourly)
	require.False(t, p.b.call(hourly).Entered, "the job runs twice at once")
	p.leave(job)
	p.a.kill()
	assert.False(t, p.b.call(hourly).Entered, "the job ran twice in one period")
}

func coolDownAfterCrash(t *testing.T, p *pair) {
	p.a.enter(hourly)
	p.crashInRun()
	assert.False(t, p.b.call(hourly).Entered, "the job ran twice in one period")
}

func rememberedValue(t *testing.T, p *pair) {
	computing := p.a.enter(protocol.Request{Op: protocol.Remember, Period: time.Hour, Value: value})
	ask := protocol.Request{Op: protocol.Remember, Period: time.Hour, Value: "computed again"}
	waiter := p.b.start(ask)
	p.a.awaitQueued(p.b)
	assert.Equal(t, value, p.leave(computing).Value)
	require.Equal(t, value, p.next(waiter).Value, "for a caller that waited")
	p.a.kill()
	assert.Equal(t, value, p.b.call(ask).Value, "for a later caller")
}

// expires checks that the work runs again after its period, and not before.
func expires(op protocol.Op) func(*testing.T, *pair) {
	return func(t *testing.T, p *pair) {
		req := protocol.Request{Op: op, Period: 200 * time.Millisecond}
		start := time.Now()
		first := p.a.enter(req)
		p.leave(first)
		var second protocol.Event
		poll(t, "the work runs again", func() bool {
			second = p.b.call(req)
			return second.Entered
		})
		// A cool-down lasts nine tenths of the period, and stores round it.
		assert.Greater(t, time.Since(start), req.Period*8/10)
		assert.Greater(t, second.Token, first.Token)
	}
}

// highestToken moves the token ahead of the server's clock. Otherwise the clock alone would make
// tokens rise, even if b could not read the highest token that a has stored.
func highestToken(t *testing.T, p *pair) {
	floor := time.Now().Add(timeout).UnixMicro()
	p.a.call(protocol.Request{Op: protocol.Advance, Floor: floor})
	assert.Greater(t, p.b.enter(do).Token, floor)
}

// write is a fenced write with the grant of a holder.
func write(holder protocol.Event) protocol.Request {
	return protocol.Request{Op: protocol.Write, Grant: holder.Grant}
}

func fenceRefusesEarlierHolder(t *testing.T, p *pair) {
	earlier := p.b.enter(do)
	p.leave(earlier)
	holder := p.a.enter(do)
	require.False(t, p.a.call(write(holder)).Stale)
	assert.True(t, p.b.call(write(earlier)).Stale, "a stale token was accepted")
	assert.False(t, p.b.call(write(holder)).Stale, "a write on behalf of the holder was refused")
	p.leave(holder)

	assert.False(t, p.b.call(write(p.b.enter(do))).Stale, "the next holder was refused")
	assert.True(t, p.a.call(write(holder)).Stale, "a stale token was accepted")
}

func fenceChecksLease(t *testing.T, p *pair) {
	holder := p.a.enter(do)
	req := write(holder)
	req.Leases = true
	assert.False(t, p.b.call(req).Stale, "a valid lease was refused")
	p.leave(holder)
	assert.True(t, p.b.call(req).Stale, "a released lease was accepted")
}
