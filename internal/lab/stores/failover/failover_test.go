package failover_test

import (
	"context"
	"crypto/rand"
	"fmt"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/testenv/link"
)

// process has a lease, and a store behind a proxy that leaves open connections alone.
type process struct {
	store

	servers        pair
	proxy, toFirst *link.Link
	lease          guard.Lease
}

// startProcess takes a lock on the first server, and saves 1.
func startProcess(t *testing.T, servers pair) *process {
	t.Helper()
	p := &process{servers: servers, toFirst: link.Start(t, servers.first)}
	p.proxy = link.Start(t, p.toFirst.Addr())
	p.store = servers.open(p.proxy.Addr())
	var err error
	p.lease, err = p.Acquire(t.Context(), request("leader"))
	require.NoError(t, err)
	require.NoError(t, p.save(t.Context(), 1))
	return p
}

func request(name string) guard.Request {
	return guard.Request{Name: name, Owner: rand.Text()[:22], TTL: 10 * time.Minute}
}

func (p *process) save(ctx context.Context, n int64) error {
	version := guard.Version{Token: p.lease.Token, Count: n}
	_, err := p.Save(ctx, p.lease, guard.Saved{Value: strconv.FormatInt(n, 10), Version: version, Keep: time.Hour})
	return err
}

// keepReading keeps several connections in use until the end of the test. A failover may fail some reads.
func (p *process) keepReading(t *testing.T) {
	t.Helper()
	var readers sync.WaitGroup
	t.Cleanup(readers.Wait)
	p.toFirst.Delay(5*time.Millisecond, 0)
	for i := range 6 {
		readers.Go(func() {
			for t.Context().Err() == nil {
				_, _ = p.Load(t.Context(), guard.Lease{Name: fmt.Sprint("other-", i)})
				time.Sleep(time.Millisecond)
			}
		})
	}
	require.Eventually(t, func() bool { return p.openToFirst() >= 6 }, time.Minute, time.Millisecond)
}

func (p *process) openToFirst() int {
	_, open := p.toFirst.Connections()
	return open
}

// supersede promotes the replica. The first server goes on answering reads, but no commit.
func (p *process) supersede() {
	p.servers.replication.Forget()
	p.servers.promote()
	p.proxy.Retarget(p.servers.second)
}

func TestAWriteThatHangsMovesTheProcessToTheNewPrimary(t *testing.T) {
	t.Parallel()
	onEachPair(t, func(t *testing.T, servers pair) {
		p := startProcess(t, servers)
		p.keepReading(t)
		p.supersede()

		// The renewal takes an old connection, unless a reader has had to open one and has found the new primary.
		if _, err := p.Renew(t.Context(), p.lease); err != nil {
			require.ErrorIs(t, err, guard.ErrUnavailable)
			require.ErrorContains(t, err, "former primary")
		}
		_, err := p.Renew(t.Context(), p.lease)
		require.NoError(t, err)
		for n := int64(2); n < 50; n++ {
			require.NoError(t, p.save(t.Context(), n))
			saved, err := p.Load(t.Context(), p.lease)
			require.NoError(t, err)
			require.Equal(t, strconv.FormatInt(n, 10), saved.Value)
		}
		_, err = servers.open(servers.second).Acquire(t.Context(), request("leader"))
		require.ErrorIs(t, err, guard.ErrHeld)

		// The server does not close its end of the connection whose commit is waiting.
		assert.Eventually(t, func() bool { return p.openToFirst() <= 1 }, 30*time.Second, time.Millisecond)
	})
}

// No write hangs here. The process opens a connection because the old ones are in use.
func TestAFormerPrimaryDoesNotAnswerForItsSuccessor(t *testing.T) {
	t.Parallel()
	onEachPair(t, func(t *testing.T, servers pair) {
		p := startProcess(t, servers)
		p.supersede()
		unknownToFirst, err := servers.open(servers.second).Acquire(t.Context(), request("recent"))
		require.NoError(t, err)

		p.toFirst.StallReplies()
		before, _, _ := p.proxy.Counts()
		late := make(chan error, 1)
		go func() {
			_, err := p.Renew(t.Context(), unknownToFirst)
			late <- err
		}()
		isSent := func() bool { writes, _, _ := p.proxy.Counts(); return writes > before }
		require.Eventually(t, isSent, time.Minute, time.Millisecond)
		readsFromSecond := func() bool {
			ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
			defer cancel()
			_, err := p.Load(ctx, guard.Lease{Name: rand.Text()})
			return err == nil
		}
		require.Eventually(t, readsFromSecond, time.Minute, time.Millisecond)
		p.toFirst.Pass()
		require.NotErrorIs(t, <-late, guard.ErrLost)

		require.NoError(t, p.save(t.Context(), 2))
		_, err = p.Renew(t.Context(), unknownToFirst)
		require.NoError(t, err)
		saved, err := p.Load(t.Context(), p.lease)
		require.NoError(t, err)
		assert.Equal(t, "2", saved.Value)
	})
}

// The promotion comes after the process has looked for a new primary in vain. The TTL is short because the new
// primary may lack the last release.
func TestACounterUnderALockContinuesOnTheNewPrimary(t *testing.T) {
	t.Parallel()
	onEachPair(t, func(t *testing.T, servers pair) {
		p := startProcess(t, servers)
		p.keepReading(t)
		locks, err := guard.New(p.store, guard.TTL(6*time.Second))
		require.NoError(t, err)
		defer locks.Close(t.Context())
		counter, last := locks.Name("counter").Wait(time.Minute), 0
		increment := func(ctx context.Context) error {
			n, _, err := guard.Load[int](ctx, counter)
			if err != nil {
				return err
			}
			assert.Equal(t, last, n)
			last = n + 1
			return guard.Save(ctx, counter, time.Hour, last)
		}
		require.NoError(t, guard.Do(t.Context(), counter, increment))

		servers.replication.Forget()
		before, _ := p.proxy.Connections()
		var failover sync.WaitGroup
		defer failover.Wait()
		failover.Go(func() {
			hasDialed := func() bool { accepted, _ := p.proxy.Connections(); return accepted > before }
			assert.Eventually(t, hasDialed, time.Minute, time.Millisecond)
			p.supersede()
		})
		began := time.Now()
		for range 50 {
			require.NoError(t, guard.Do(t.Context(), counter, increment))
		}
		t.Logf("The calls took %v.", time.Since(began))
	})
}

func TestAPrimaryThatWaitsForItsReplicaKeepsItsConnections(t *testing.T) {
	t.Parallel()
	onEachPair(t, func(t *testing.T, servers pair) {
		p := startProcess(t, servers)
		before, openBefore := p.proxy.Connections()
		servers.replication.Stall()
		saved := make(chan error, 1)
		go func() { saved <- p.save(t.Context(), 2) }()

		hasDialedTwice := func() bool { accepted, _ := p.proxy.Connections(); return accepted >= before+2 }
		require.Eventually(t, hasDialedTwice, time.Minute, time.Millisecond)
		require.Empty(t, saved)
		assert.LessOrEqual(t, p.openToFirst(), openBefore+2)
		servers.replication.Pass()
		require.NoError(t, <-saved)
	})
}

// MySQL keeps the session of a commit that its client has given up.
func TestAPrimaryThatWaitsForItsReplicaGetsNoMoreSessionsAfterTheCallsHaveFailed(t *testing.T) {
	t.Parallel()
	onEachPair(t, func(t *testing.T, servers pair) {
		p := startProcess(t, servers)
		servers.replication.Stall()
		for _, wait := range []time.Duration{time.Minute, 4 * time.Second} {
			ctx, cancel := context.WithTimeout(t.Context(), wait)
			var calls sync.WaitGroup
			for range 40 {
				calls.Go(func() {
					_, err := p.Acquire(ctx, request(rand.Text()))
					assert.Error(t, err)
				})
			}
			calls.Wait()
			cancel()
		}
		assert.LessOrEqual(t, servers.sessions(), 32+1)

		servers.replication.Pass()
		isGranted := func() bool { _, err := p.Acquire(t.Context(), request(rand.Text())); return err == nil }
		require.Eventually(t, isGranted, time.Minute, time.Millisecond)
	})
}
