package redisstore_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/redisstore"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

var everyInfo = redistest.Match{Command: "INFO", Times: -1}

// surveyed returns a store that has had its first answer, and the proxy in front of its server.
func surveyed(t *testing.T) (*redisstore.Store, *redistest.Proxy) {
	t.Helper()
	server := redistest.Start(t)
	load(t, server.Client(t))
	p := redistest.NewProxy(t, server.Addr())
	s := newStore(t, p.Client(t, redistest.Unhurried))
	redisstore.PostponeChecks(s)
	acquire(t, s, request("first"))
	return s, p
}

func TestAServerWithoutReplicasGetsOneInfoAndNoOtherRequest(t *testing.T) {
	t.Parallel()
	s, p := surveyed(t)
	assert.EqualValues(t, 1, p.Commands()["info"])
	p.ResetCommands()
	for range 20 {
		acquire(t, s, request(newOwner()))
	}
	assert.Equal(t, map[string]int64{"evalsha": 20}, p.Commands())
}

func TestASubscriptionCausesNoSurvey(t *testing.T) {
	t.Parallel()
	s, p := surveyed(t)
	p.ResetCommands()
	queued(t, s, request("first"))
	acquire(t, s, request("x"))
	assert.Zero(t, p.Commands()["info"])
}

func TestABusyStoreSurveysInTheBackground(t *testing.T) {
	t.Parallel()
	s, p := surveyed(t)
	held := p.HoldReply(everyInfo)
	defer held.End()
	redisstore.AgeFacts(s, 11*time.Second)
	acquire(t, s, request("x"))
	held.Wait(t, 1)
}

func TestAGrantWaitsForASurveyIfTheFactsMayBeWrong(t *testing.T) {
	t.Parallel()
	for name, outdate := range map[string]func(*redisstore.Store, *redistest.Proxy){
		"idle":           func(s *redisstore.Store, _ *redistest.Proxy) { redisstore.AgeFacts(s, 21*time.Second) },
		"new connection": func(_ *redisstore.Store, p *redistest.Proxy) { p.Reset() },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s, p := surveyed(t)
			outdate(s, p)
			busy := p.Answer(everyInfo, "-BUSY Redis is busy running a script")
			r := request("x")
			_, err := s.Acquire(t.Context(), r)
			require.ErrorIs(t, err, guard.ErrUnavailable)
			assert.True(t, s.MayGrantLate(r.Owner), "the Guard has to release the grant")
			busy.End()
			acquire(t, s, r)
		})
	}
}

func TestAServerThatWithholdsInfoIsUsedAndNotAskedEachTime(t *testing.T) {
	t.Parallel()
	for name, withhold := range map[string]func(*redistest.Proxy) *redistest.Fault{
		"ACL":     func(p *redistest.Proxy) *redistest.Fault { return p.Answer(everyInfo, "-NOPERM no permission") },
		"proxy":   func(p *redistest.Proxy) *redistest.Fault { return p.Answer(everyInfo, "-ERR unsupported command") },
		"hang-up": func(p *redistest.Proxy) *redistest.Fault { return p.Cut(everyInfo) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := redistest.NewProxy(t, redistest.Shared(t).Addr())
			fault, s := withhold(p), newStore(t, p.Client(t))
			acquire(t, s, request(redistest.Unique(t)))
			asked := fault.Count()
			for range 5 {
				acquire(t, s, request(redistest.Unique(t)))
			}
			assert.Equal(t, asked, fault.Count())
		})
	}
}

func TestAStoreGoesOnWhenItLosesTheRightToInfo(t *testing.T) {
	t.Parallel()
	s, p := surveyed(t)
	p.Answer(everyInfo, "-NOPERM no permission")
	p.Reset()
	acquire(t, s, request("x"))
}
