package compat_test

import (
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/internal/lab/compat/protocol"
	"github.com/holdfast-go/holdfast/internal/testenv/tier"
)

func TestAnotherProcessRepeatsAKilledRun(t *testing.T) {
	tier.ReleaseOnly(t, "it bounds real time")
	const limit = protocol.JobTTL + 2*time.Second
	current.replicaBinary(t) // Concurrent tests must not build it.
	var tests sync.WaitGroup
	defer tests.Wait()
	for _, s := range []store{startRedis(t), startPostgres(t, current), startEtcd(t)} {
		tests.Go(func() {
			t.Run(s.kind, func(t *testing.T) {
				// A busy machine can delay a process, so the bound on real time alone gets more tries.
				for try := range 4 {
					took := killRunner(t, s, try)
					if t.Logf("repeated after %v", took); took <= limit {
						return
					}
				}
				t.Errorf("the run was never repeated within %v", limit)
			})
		})
	}
}

// killRunner sends SIGKILL while the lease is new, and returns how long it took until the run was repeated.
func killRunner(t *testing.T, s store, try int) time.Duration {
	p := startPair(t, s, current, current)
	req := p.job(try)
	req.Op, req.Period = protocol.RunJob, time.Second
	p.a.start(req)
	p.b.start(req)
	first := p.next()
	killed := time.Now()
	p.calls[first.ID].kill()
	second := p.next(1 - first.ID)
	require.True(t, first.Entered && second.Entered)
	require.Equal(t, first.Value, second.Value, "the due time")
	require.Greater(t, second.Token, first.Token)
	return time.Since(killed)
}
