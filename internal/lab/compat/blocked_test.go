package compat_test

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/holdfast-go/holdfast/internal/lab/compat/protocol"
)

func TestAHolderLearnsThatItKeptAReleaseWaiting(t *testing.T) {
	doObserved := protocol.Request{Op: protocol.DoObserved}
	eachReleaseSince(t, "0f7a972", func(t *testing.T, old version) { // Earlier releases poll on a Redlock.
		for _, s := range []store{startRedis(t), startRedlock(t)} {
			p := startPair(t, s, current, old)
			assert.Zero(t, p.leave(p.a.enter(doObserved)).Count, "%v without a waiter", s)

			holder := p.a.enter(doObserved)
			waiter := p.b.start(do)
			p.a.awaitQueued(p.b)
			assert.Equal(t, 1, p.leave(holder).Count, "%v with a waiter", s)
			p.leave(p.next(waiter))
		}
	})
}
