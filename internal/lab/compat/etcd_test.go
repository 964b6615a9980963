package compat_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/internal/lab/compat/protocol"
)

func TestReleasesRespectPermitsAndFloorsOnEtcd(t *testing.T) {
	eachRelease(t, func(t *testing.T, old version) {
		s := startEtcd(t)
		for _, sc := range []scenario{
			{"Shared", etcdPermits(protocol.Request{Op: protocol.Try, Shared: true})},
			{"AtMost", etcdPermits(protocol.Request{Op: protocol.Try, AtMost: 4})},
			{"floor", etcdFloor},
		} {
			t.Run(sc.name, func(t *testing.T) { sc.run(t, startPair(t, s, old, current)) })
		}
	})
}

func etcdPermits(read protocol.Request) func(*testing.T, *pair) {
	return func(t *testing.T, p *pair) {
		first, second, third := p.b.enter(read), p.b.enter(read), p.b.enter(read)
		p.leave(first)
		require.False(t, p.a.call(try).Entered, "a writer beside readers")
		waiter := p.a.start(do)
		p.b.awaitQueued(p.a)
		require.False(t, p.b.call(read).Entered, "a reader overtakes the writer")
		p.leave(third) // The writer watches this key.
		require.Equal(t, []string{p.b.label}, p.a.call(inspect).Holders)
		require.Empty(t, p.unread, "a writer beside a reader")
		p.leave(second)
		writer := p.next(waiter)
		require.False(t, p.b.call(read).Entered, "a reader beside the writer")

		wait := read
		wait.Op = protocol.Do
		one, two := p.b.start(wait), p.b.start(wait)
		p.a.awaitQueued(p.b)
		require.Empty(t, p.unread, "a reader beside the writer")
		p.leave(writer)
		assert.True(t, p.next(one).Entered)
		assert.True(t, p.next(two).Entered)
	}
}

// etcdFloor raises the tokens while one release holds a lock and runs a job, and the other waits.
func etcdFloor(t *testing.T, p *pair) {
	for _, order := range [][2]*replica{{p.a, p.b}, {p.b, p.a}} {
		first, second := order[0], order[1]
		job := protocol.Request{Op: protocol.OncePer, Name: []string{"job", first.label}, Period: time.Hour}
		run, holder := first.enter(job), first.enter(do)
		waiter := second.start(do)
		first.awaitQueued(second)
		floor := holder.Token + (10 * time.Minute).Microseconds()
		p.b.call(protocol.Request{Op: protocol.Advance, Name: []string{"other"}, Floor: floor})

		require.False(t, second.call(job).Entered, "the job runs twice")
		p.leave(run)
		require.False(t, second.call(job).Entered, "the cool-down is lost")
		require.Empty(t, p.unread, "two holders")
		p.leave(holder)
		next := p.next(waiter)
		assert.Greater(t, next.Token, holder.Token)
		p.leave(next)
		last := first.enter(do)
		assert.Greater(t, last.Token, max(floor, next.Token))
		p.leave(last)
	}
}
