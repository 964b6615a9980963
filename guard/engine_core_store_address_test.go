package guard_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
)

type addressed struct {
	guard.Store
	guard.Checker
}

func (addressed) Address() string { return "db:5432" }

func TestLongOutageReportsBestErrorAddressAndWholeTime(t *testing.T) {
	for first, want := range map[int32]string{
		refuses: `connection reset by test (requested "a" from db:5432 for 30`,
		frozen:  `no answer about "a" within 30`,
	} {
		for _, opts := range [][]guard.Option{nil, {guard.Wait(30 * time.Second)}} {
			bubble(t, func(t *testing.T) {
				store := newFaults()
				store.mode.Store(first)
				time.AfterFunc(time.Second, func() { store.mode.Store(frozen) })
				g := newGuard(t, addressed{Store: store}, opts...)
				err := guard.Do(t.Context(), g.Name("a"), nothing)
				store.mode.Store(passes)
				_ = g.Close(t.Context())
				require.ErrorIs(t, err, guard.ErrUnavailable)
				require.ErrorContains(t, err, want)
				require.ErrorContains(t, err, "from db:5432")
			})
		}
	}
}

// moving is a store whose Address calls a function.
type moving struct {
	addressed
	address func() string
}

func (m moving) Address() string { return m.address() }

// silentAt returns a Guard whose store does not answer.
func silentAt(t *testing.T, address func() string) *guard.Guard {
	store := newFaults()
	g := newGuard(t, moving{addressed{Store: store}, address})
	store.mode.Store(frozen)
	t.Cleanup(func() {
		store.mode.Store(passes)
		_ = g.Close(context.Background())
	})
	return g
}

// A client of ZooKeeper or etcd moves between servers, and errors used to name the one that it had at New.
func TestAnErrorNamesTheServerThatIsInUse(t *testing.T) {
	bubble(t, func(t *testing.T) {
		server := "first:1"
		g := silentAt(t, func() string { return server })

		server = "second:1"
		err := guard.Do(t.Context(), g.Name("a").Wait(5*time.Second), nothing)
		server = "third:1"
		require.ErrorContains(t, err, "from second:1")
	})
}

func TestAnAddressThatHangsDelaysOneErrorBriefly(t *testing.T) {
	bubble(t, func(t *testing.T) {
		connected := make(chan struct{})
		g := silentAt(t, func() string { <-connected; return "db:5432" })
		fail := func(name string) (time.Duration, error) {
			began := time.Now()
			err := guard.Do(t.Context(), g.Name(name).Wait(2*time.Second), nothing)
			require.ErrorIs(t, err, guard.ErrUnavailable)
			return time.Since(began), err
		}

		took, err := fail("a")
		assert.Equal(t, 2100*time.Millisecond, took)
		assert.NotContains(t, err.Error(), "from")
		took, _ = fail("b")
		assert.Equal(t, 2*time.Second, took)

		close(connected)
		_, err = fail("c")
		assert.ErrorContains(t, err, "from db:5432")
	})
}

func TestAnAddressThatPanicsIsLeftOutOfTheError(t *testing.T) {
	bubble(t, func(t *testing.T) {
		g := silentAt(t, func() string { panic("no connection") })
		err := guard.Do(t.Context(), g.Name("a").Wait(2*time.Second), nothing)
		require.ErrorIs(t, err, guard.ErrUnavailable)
		assert.NotContains(t, err.Error(), "from")
	})
}
