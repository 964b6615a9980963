package lane

import (
	"context"
	"crypto/tls"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
)

// withTLS makes the lane see TLS. The Dialer of [networkLane] takes the place of the handshake.
func withTLS(o redis.Options) redis.Options {
	o.TLSConfig = &tls.Config{}
	return o
}

// answerLate sends one request, which takes that long because the whole server stalls.
func answerLate(t *testing.T, l *lane, n *network, took time.Duration) {
	n.change(paused("", took))
	insist(t, l)
}

// slowDown makes the server slow for one request and its check, and then prompt again.
func slowDown(t *testing.T, l *lane, n *network, by time.Duration) {
	n.change(slowed("", by))
	insist(t, l)
	time.Sleep(by + l.silence(n.trip) + 10*n.trip) // The check's ping is late too.
	n.change(slowed("", 0))
}

// keepAsking sends a request every 150 ms.
func keepAsking(t *testing.T, l *lane, d time.Duration) {
	for range d / (150 * ms) {
		askAll(t, l, 1)
		time.Sleep(150 * ms)
	}
}

func (n *network) dials() int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.dialed
}

func TestTheRulesForAStallApplyToEachKindOfClientWithTLS(t *testing.T) {
	addrs := []string{"127.0.0.1:0"}
	for _, config := range []*tls.Config{nil, {}} {
		for name, o := range map[string]redis.UniversalOptions{
			"one server":                   {},
			"Sentinel":                     {MasterName: "main"},
			"Cluster":                      {IsClusterMode: true},
			"Cluster client over Sentinel": {MasterName: "main", RouteRandomly: true},
		} {
			o.Addrs, o.TLSConfig = addrs, config
			rdb := redis.NewUniversalClient(&o)
			lanes := New(rdb, false)
			l := lanes.single
			if _, isCluster := rdb.(*redis.ClusterClient); isCluster {
				assert.False(t, l.sparesHandshakes, "%s: the lane that all nodes share", name)
				l = lanes.at(addrs[0])
			} else {
				assert.Equal(t, config == nil, l.quick != nil, "%s: callers send", name)
			}
			assert.Equal(t, config != nil, l.sparesHandshakes, name)
			assert.NoError(t, rdb.Close())
		}
	}
}

func TestWithTLSASlowServerGetsFewConnections(t *testing.T) {
	for name, behave := range map[string]func() behaviour{
		"a stall":     func() behaviour { return paused("", 1500*ms) },
		"an overload": func() behaviour { return slowed("", 180*ms) },
	} {
		for pools, o := range map[string]redis.Options{"default": {}, "a pool for pipelines": {PipelineReadBufferSize: 32 << 10}} {
			t.Run(name+"/"+pools, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					l, n := networkLane(t, 2*ms, 1, withTLS(o))
					n.change(behave())
					keepAsking(t, l, 2*shortestFor)
					idle(t, l)
					assert.LessOrEqual(t, n.count("hello"), 2, "one for the check, and one for pipelines")
				})
			})
		}
	}
}

func TestWithoutTLSAStallHoldsNothingBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, n := networkLane(t, 2*ms, 1, redis.Options{})
		n.change(paused("", time.Second))
		keepAsking(t, l, 900*ms)
		assert.Equal(t, state{flying: 6}, look(l))
	})
	synctest.Test(t, func(t *testing.T) {
		l, n := networkLane(t, 2*ms, 8, redis.Options{})
		slowDown(t, l, n, time.Second)
		n.forget()
		took, _ := insist(t, l)
		assert.Less(t, took, 300*ms)
	})
}

func TestIdleConnectionsAreUsedDuringAStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, n := networkLane(t, 2*ms, 4, withTLS(redis.Options{}))
		n.change(paused("", time.Second))
		keepAsking(t, l, 900*ms)
		assert.Equal(t, state{flying: 4, queued: 2}, look(l))
	})
}

func TestThePoolGrowsAgainOnceAnswersHaveBeenPromptForAWhile(t *testing.T) {
	for promptFor, flying := range map[time.Duration]int{settleTime - 50*ms: 1, settleTime: 4} {
		synctest.Test(t, func(t *testing.T) {
			l, n := networkLane(t, 2*ms, 1, withTLS(redis.Options{}))
			answerLate(t, l, n, time.Second)
			time.Sleep(promptFor)
			insist(t, l)
			askAll(t, l, 4)
			assert.Equal(t, flying, look(l).flying, promptFor)
		})
	}
}

func TestARequestThatWaitsBehindADeadConnectionGoesOnceANewOneAnswers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, n := networkLane(t, 2*ms, 1, withTLS(redis.Options{}))
		n.forget()
		askAll(t, l, 1)
		time.Sleep(l.silence(2*ms) + ms)
		took, _ := insist(t, l)
		assert.Less(t, took, 20*ms)
	})
}

func TestWhileOnlyPingsArePromptBatchesDialOneAtATime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, n := networkLane(t, 2*ms, 1, withTLS(redis.Options{}))
		n.change(paused("eval", time.Second))
		keepAsking(t, l, 150*ms)
		askAll(t, l, 10)
		assert.LessOrEqual(t, look(l).flying, 3, "the first, one dial, and one for the connection of the check's script")
	})
}

func TestChecksPauseWhileThePoolHasNoConnectionThatCouldBeDead(t *testing.T) {
	for name, tc := range map[string]struct {
		config *tls.Config
		paused bool
	}{"with TLS": {&tls.Config{}, true}, "without": {}} {
		synctest.Test(t, func(t *testing.T) {
			var dials atomic.Int32
			rdb := redis.NewClient(&redis.Options{
				Addr: "127.0.0.1:0", TLSConfig: tc.config,
				Dialer: func(context.Context, string, string) (net.Conn, error) {
					dials.Add(1)
					time.Sleep(time.Second)
					return nil, context.DeadlineExceeded
				},
			})
			defer rdb.Close()
			l := newLane(rdb, false)
			<-ask(t.Context(), l, releaseScript.fresh())
			idle(t, l)
			checks := int(dials.Load()) - rdb.Options().DialerRetries
			assert.Equal(t, tc.paused, checks == 1, "%s: %d checks", name, checks)
		})
	}
}

func TestADeadConnectionIsFoundAfterThePause(t *testing.T) {
	for name, tc := range map[string]struct {
		late, pause  time.Duration
		promptAnswer bool
	}{
		"150 ms late":          {late: 150 * ms, pause: 1500 * ms},
		"1 s late":             {late: time.Second, pause: 4 * time.Second},
		"1 s late, but prompt": {late: time.Second, promptAnswer: true, pause: settleTime},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l, n := networkLane(t, 2*ms, 8, withTLS(redis.Options{}))
				slowDown(t, l, n, tc.late)
				if tc.promptAnswer {
					insist(t, l)
				}
				n.forget()
				took, _ := insist(t, l)
				assert.Greater(t, took, tc.pause)
				assert.Less(t, took, tc.pause+250*ms)
			})
		})
	}
}

// The proxy answers PING itself, and every third request goes to the slow shard.
func TestASlowShardBehindAProxyDoesNotHoldUpTheOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, n := networkLane(t, 2*ms, 1, withTLS(redis.Options{}))
		var requests atomic.Int32
		n.change(func(command string) string {
			if command == "eval" || command == "evalsha" && requests.Add(1)%3 == 0 {
				time.Sleep(time.Second)
			}
			return ""
		})
		for range 100 {
			keepAsking(t, l, 150*ms)
			assert.Zero(t, look(l).queued)
		}
	})
}

// A late answer from one shard proves no stall, but one during the dial of the next check does.
func TestAPromptPingCountsUntilTheNextCheck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, n := networkLane(t, 2*ms, 1, withTLS(redis.Options{}))
		n.change(slowed("eval", time.Second))
		insist(t, l)
		time.Sleep(checkPause)

		n.change(paused("", 2*time.Second))
		keepAsking(t, l, 1500*ms)
		assert.Equal(t, 1, n.count("hello"), "one check, and no connection for the pool")
	})
}

func TestAPipelineDoesNotCountOnTheIdleConnectionsOfTheOtherPool(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, n := networkLane(t, 2*ms, 8, withTLS(redis.Options{PipelineReadBufferSize: 32 << 10}))
		l.replication = replication{always: true, limit: 10 * ms}
		n.change(paused("", time.Second))
		for range 6 {
			q := releaseScript.fresh()
			q.Replicas = 1
			ask(t.Context(), l, q)
			time.Sleep(150 * ms)
		}
		assert.Equal(t, 2, n.count("hello"), "the first pipeline, and the check")
	})
}

func TestAFewRequestsUseTheIdleConnectionRatherThanDialForAPipeline(t *testing.T) {
	for requests, dials := range map[int]int{connectTrips: 0, connectTrips + 1: 1} {
		synctest.Test(t, func(t *testing.T) {
			l, n := networkLane(t, 2*ms, 1, withTLS(redis.Options{PipelineReadBufferSize: 32 << 10}))
			n.change(paused("", 500*ms))
			keepAsking(t, l, 150*ms)
			before := n.dials()
			_, all := askAll(t, l, requests-2)
			for range 2 {
				all = append(all, ask(t.Context(), l, dueRenewal(time.Minute)))
			}
			for _, done := range all {
				assert.NoError(t, (<-done).err)
			}
			assert.Equal(t, dials, n.dials()-before, requests)
		})
	}
}

// The first answer is late, since no round trip is known yet.
func TestADistantServerDoesNotCountAsStalled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, _ := networkLane(t, 300*ms, 1, withTLS(redis.Options{}))
		for range 10 { // These need no new connection, whose first answer would be late too.
			insist(t, l)
		}
		l.mu.Lock()
		defer l.mu.Unlock()
		assert.False(t, l.stall.suspected())
	})
}

func TestAServerThatHasMovedFarAwayCountsAsStalledOnlyForAMinute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, n := networkLane(t, 2*ms, 1, withTLS(redis.Options{}))
		n.change(slowed("", 120*ms))
		for _, step := range []struct {
			lasts   time.Duration
			stalled bool
		}{{maxStall - time.Second, true}, {3 * time.Second, false}} {
			keepAsking(t, l, step.lasts)
			l.mu.Lock()
			assert.Equal(t, step.stalled, l.stall.suspected())
			l.mu.Unlock()
		}
	})
}

// Behind Sentinel, a check begins with a dial of its own.
func TestAStallIsSuspectedWhileTheSentinelIsChecked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, n := networkLane(t, 2*ms, 1, withTLS(redis.Options{}))
		l.rdb.(*redis.Client).Options().Addr = sentinelAddr
		l.sentinelTurn <- struct{}{}
		n.change(paused("", time.Second))
		keepAsking(t, l, 900*ms)
		assert.Equal(t, 1, n.dials())
	})
}
