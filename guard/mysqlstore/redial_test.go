package mysqlstore_test

import (
	"context"
	"database/sql/driver"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/mysqlstore"
	"github.com/holdfast-go/holdfast/internal/testenv/tier"
)

// proxy is a connector to a [network] whose dials fail after a millisecond while there is an error.
type proxy struct {
	network

	err   atomic.Pointer[error]
	dials atomic.Int32
}

func behindProxy(t *testing.T, err error, test func(*testing.T, *proxy, *mysqlstore.Store)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(time.Minute) })
		p := &proxy{limit: 100}
		p.err.Store(&err)
		test(t, p, openConnector(t, connectFunc(func() (driver.Conn, error) {
			p.dials.Add(1)
			if err := *p.err.Load(); err != nil {
				time.Sleep(time.Millisecond)
				return nil, err
			}
			return p.Open("")
		})))
	})
}

func (p *proxy) pass() { p.err.Store(new(error)) }

var errHungUp = errors.New("invalid connection")

// Each call makes many attempts, and without the pause each of them would dial.
func TestWhileDialsFailAStoreMakesTenASecond(t *testing.T) {
	for _, cause := range []error{errHungUp, errors.New("connect: connection refused"), errors.New("Error 1040: Too many connections")} {
		for _, perSecond := range []int{10, tier.Pick(20, 100)} {
			behindProxy(t, cause, func(t *testing.T, p *proxy, s *mysqlstore.Store) {
				g, err := guard.New(s)
				require.NoError(t, err)
				began := time.Now()
				var all sync.WaitGroup
				for i := range 5 * perSecond {
					all.Go(func() {
						err := guard.Do(t.Context(), g.Name(fmt.Sprint(i)).Wait(5*time.Second), func(context.Context) error { return nil })
						assert.ErrorIs(t, err, cause)
					})
					time.Sleep(time.Second / time.Duration(perSecond))
				}
				all.Wait()
				assert.LessOrEqual(t, float64(p.dials.Load()), 1+10*time.Since(began).Seconds(), "%d calls a second: %v", perSecond, cause)
				require.NoError(t, g.Close(t.Context()))
			})
		}
	}
}

func TestAllStatementsThatWaitForADialGetItsErrorAtOnce(t *testing.T) {
	behindProxy(t, errHungUp, func(t *testing.T, p *proxy, s *mysqlstore.Store) {
		began := time.Now()
		require.ErrorIs(t, list(t.Context(), s), errHungUp)
		var all sync.WaitGroup
		for range 500 {
			all.Go(func() { assert.ErrorIs(t, list(t.Context(), s), errHungUp) })
		}
		all.Wait()
		assert.Equal(t, 101*time.Millisecond, time.Since(began))
		assert.EqualValues(t, 2, p.dials.Load())
	})
}

func TestStatementsThatComeDuringThePauseSucceedIfTheServerIsBack(t *testing.T) {
	behindProxy(t, errHungUp, func(t *testing.T, p *proxy, s *mysqlstore.Store) {
		began := time.Now()
		require.ErrorIs(t, list(t.Context(), s), errHungUp)
		p.pass()
		listAtOnce(t, s, 10)
		assert.Equal(t, 112*time.Millisecond, time.Since(began), "the pause, two dials and a query")
	})
}

func TestAFailedDialDoesNotDelayTheOpenConnections(t *testing.T) {
	behindProxy(t, nil, func(t *testing.T, p *proxy, s *mysqlstore.Store) {
		listAtOnce(t, s, 1)
		p.err.Store(new(errors.New("Error 1045: Access denied"))) // The password is in rotation.
		go listAtOnce(t, s, 1)
		synctest.Wait()
		require.ErrorContains(t, list(t.Context(), s), "Access denied")
		time.Sleep(10 * time.Millisecond)
		began := time.Now()
		listAtOnce(t, s, 1)
		assert.Equal(t, 10*time.Millisecond, time.Since(began))
	})
}

func TestThePauseEndsWithTheCallersContext(t *testing.T) {
	behindProxy(t, errHungUp, func(t *testing.T, _ *proxy, s *mysqlstore.Store) {
		require.Error(t, list(t.Context(), s))
		began := time.Now()
		require.ErrorIs(t, listWithin(t, s, 20*time.Millisecond), context.DeadlineExceeded)
		assert.Equal(t, 20*time.Millisecond, time.Since(began))
	})
}
