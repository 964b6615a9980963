package guard_test

import (
	"context"
	"fmt"
	"math"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/internal/scope"
)

const usualUUID = "7c1e5b0a-93df-4a6b-8c2d-0f4e6a8b1d3f"

// unusualIDs maps spellings to the usual one. In the order of the alphabet, the first comes before that and the second after it.
var unusualIDs = map[string]string{"042": "42", "urn:uuid:" + usualUUID: usualUUID}

// handle calls Do as a middleware does.
func handle(ctx context.Context, n guard.Name, handler func(context.Context) error) error {
	return guard.Do(&scope.Handler{Context: ctx, KeepsDeadline: true}, n, handler)
}

// forUnusualIDs runs f in virtual time for each of them, with a Guard on a store of its own.
func forUnusualIDs(t *testing.T, f func(t *testing.T, store *memstore.Store, own, usual guard.Name), opts ...guard.Option) {
	t.Helper()
	for own, usual := range unusualIDs {
		t.Run(own, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				store := memstore.New()
				g := newGuard(t, store, opts...)
				f(t, store, g.Name(own), g.Name(usual))
			})
		})
	}
}

func heldNames(t *testing.T, store *memstore.Store) (names []string) {
	require.NoError(t, store.List(t.Context(), func(s guard.State) bool {
		names = append(names, s.Name)
		return true
	}))
	return names
}

func TestAHandlerHoldsItsOwnNameAndThatInTheUsualSpelling(t *testing.T) {
	padded, filler := fmt.Sprintf("%032d", 42), strings.Repeat("x", 475)
	compact := strings.ReplaceAll(usualUUID, "-", "")
	for _, tc := range []struct {
		parts, want []string
	}{
		{[]string{"42"}, []string{"007/42"}},
		{[]string{"Report", usualUUID}, []string{"007/Report/" + usualUUID}},
		{[]string{"042"}, []string{"007/042", "007/42"}},
		{[]string{"{" + usualUUID + "}"}, []string{"007/%7B" + usualUUID + "%7D", "007/" + usualUUID}},
		{[]string{"+1", "a/b", "02"}, []string{"007/+1/a%2Fb/02", "007/1/a%2Fb/2"}},
		{[]string{"1/02"}, []string{"007/1%2F02"}},
		{[]string{padded}, []string{"007/" + padded, "007/42", "007/00000000-0000-0000-0000-000000000042"}},
		{[]string{filler, compact}, []string{"007/" + filler + "/" + compact}}, // With hyphens the name would be too long.
	} {
		store := memstore.New()
		require.NoError(t, handle(t.Context(), newGuard(t, store).Class("007").Name(tc.parts...), func(context.Context) error {
			assert.ElementsMatch(t, tc.want, heldNames(t, store))
			return nil
		}))
		assert.Empty(t, heldNames(t, store))
	}
}

func TestOtherCallsHoldOnlyTheirOwnName(t *testing.T) {
	store := memstore.New()
	g := newGuard(t, store)
	require.NoError(t, handle(t.Context(), g.Name("7"), func(ctx context.Context) error {
		return guard.Do(ctx, g.Name("042"), func(context.Context) error {
			assert.ElementsMatch(t, []string{"7", "042"}, heldNames(t, store))
			return nil
		})
	}))
}

func TestTheCheckOfAUsualSpellingAllocatesNothing(t *testing.T) {
	orders := newGuard(t, memstore.New()).Class("order")
	for _, parts := range [][]string{{"42"}, {"-42"}, {"0"}, {usualUUID}, {"ann@example.com"}, {"7", usualUUID, "report"}} {
		name, least := orders.Name(parts...), math.Inf(1)
		for range 20 { // Other tests may have left goroutines that allocate.
			least = min(least, testing.AllocsPerRun(10, func() { assert.Zero(t, guard.CountUsualSpellings(name)) }))
		}
		assert.Zero(t, least, name)
	}
}

func TestOnlyAnUnusualSpellingTakesMoreThanTwoRoundTrips(t *testing.T) {
	for id, want := range map[string]int{"42": 2, usualUUID: 2, "042": 4} {
		bubble(t, func(t *testing.T) {
			trips := make(chan struct{}, 10)
			store := acrossLink(memstore.New(), func() time.Duration {
				trips <- struct{}{}
				return time.Millisecond
			})
			require.NoError(t, handle(t.Context(), newGuard(t, store).Name(id), nothing))
			assert.Len(t, trips, want, id)
		})
	}
}

func TestAHandlerSeesTheTokenAndTheValueOfItsOwnName(t *testing.T) {
	forUnusualIDs(t, func(t *testing.T, _ *memstore.Store, own, _ guard.Name) {
		require.NoError(t, handle(t.Context(), own, func(ctx context.Context) error {
			grant, err := fence.Require(ctx)
			require.NoError(t, err)
			assert.Equal(t, own.String(), grant.Name)
			assert.True(t, guard.Holds(ctx, own))
			return guard.Save(ctx, own, time.Hour, 7)
		}))
		assert.Equal(t, 7, savedInt(t, own))
	})
}

func TestAFenceRefusesAStaleHandlerAfterAnotherSpellingHasWritten(t *testing.T) {
	forUnusualIDs(t, func(t *testing.T, _ *memstore.Store, own, usual guard.Name) {
		var gate fence.Gate
		stale := make(chan context.Context, 1)
		require.NoError(t, handle(t.Context(), own, func(ctx context.Context) error {
			stale <- ctx
			return gate.Raise(ctx)
		}))
		require.NoError(t, handle(t.Context(), usual, gate.Raise))
		assert.ErrorIs(t, gate.Raise(<-stale), fence.ErrStale)
	})
}

func TestBothSpellingsShareOneWait(t *testing.T) {
	forUnusualIDs(t, func(t *testing.T, store *memstore.Store, own, usual guard.Name) {
		rival(t, store, usual.String(), 3*time.Second)
		rival(t, store, own.String(), time.Minute)
		began := time.Now()
		require.ErrorIs(t, handle(t.Context(), own.Wait(5*time.Second), nothing), guard.ErrHeld)
		assert.Equal(t, 5*time.Second, time.Since(began))
	})
}

func TestAWaitThatSufficesForOneFreeNameSufficesForBoth(t *testing.T) {
	bubble(t, func(t *testing.T) {
		g := newGuard(t, acrossLink(memstore.New(), always(60*time.Millisecond)))
		assert.NoError(t, handle(t.Context(), g.Name("042").Wait(100*time.Millisecond), nothing))
	})
}

// A route with ServeUnlocked would run beside the holder after such an outage.
func TestAGrantAtTheEndOfTheWaitIsFollowedByNoOutage(t *testing.T) {
	for held := 800 * time.Millisecond; held < time.Second; held += 10 * time.Millisecond {
		bubble(t, func(t *testing.T) {
			store := memstore.New()
			g := newGuard(t, acrossLink(store, always(40*time.Millisecond)))
			rival(t, store, "42", held)
			assert.NotErrorIs(t, handle(t.Context(), g.Name("042").Wait(time.Second), nothing), guard.ErrUnavailable, held)
			require.NoError(t, g.Close(t.Context()))
		})
	}
}

func TestTheRefusalOfTheSecondSpellingIsNoProgress(t *testing.T) {
	forUnusualIDs(t, func(t *testing.T, store *memstore.Store, own, _ guard.Name) {
		rival(t, store, own.String(), time.Minute)
		ctx, done, err := newGuard(t, store).Track(t.Context())
		require.NoError(t, err)
		defer done()
		err = handle(ctx, own.Wait(time.Second), nothing)
		require.ErrorIs(t, err, guard.ErrHeld)
		require.NotErrorIs(t, err, scope.ErrInWork)
		assert.False(t, scope.Progressed(ctx))
	})
}

func TestAHandlerWithAnUnusualSpellingGetsOneOvertime(t *testing.T) {
	for want, opts := range map[time.Duration][]guard.Option{time.Minute: nil, 5 * time.Second: {guard.RunToCompletion(5 * time.Second)}} {
		forUnusualIDs(t, func(t *testing.T, _ *memstore.Store, own, _ guard.Name) {
			ctx, hangUp := context.WithCancel(t.Context())
			time.AfterFunc(time.Second, hangUp)
			began := time.Now()
			require.ErrorIs(t, handle(ctx, own, untilDone), context.Canceled)
			assert.Equal(t, time.Second+want, time.Since(began))
		}, opts...)
	}
}

func TestMaxHoldBeginsOnceAHandlerHasBothSpellings(t *testing.T) {
	forUnusualIDs(t, func(t *testing.T, store *memstore.Store, own, _ guard.Name) {
		rival(t, store, own.String(), 1500*time.Millisecond)
		err := handle(t.Context(), own, func(ctx context.Context) error {
			began := time.Now()
			<-ctx.Done()
			assert.Equal(t, 2*time.Second, time.Since(began))
			synctest.Wait()
			assert.Len(t, heldNames(t, store), 2, "the leases last until they expire or the work returns")
			return nil
		})
		var lost *guard.LostError
		require.ErrorAs(t, err, &lost)
		assert.Equal(t, guard.LostMaxHold, lost.Reason)
	}, guard.MaxHold(2*time.Second))
}

func TestBreakingEitherSpellingOfAHungHandlerFreesBoth(t *testing.T) {
	const ttl = 30 * time.Second
	for _, breaksOwn := range []bool{true, false} {
		forUnusualIDs(t, func(t *testing.T, store *memstore.Store, own, usual guard.Name) {
			broken := usual
			if breaksOwn {
				broken = own
			}
			err := handle(t.Context(), own, func(ctx context.Context) error {
				require.NoError(t, guard.Break(t.Context(), broken, fence.For(ctx, broken.String())))
				time.Sleep(ttl / 2) // The next renewal finds the lease gone.
				assert.Empty(t, heldNames(t, store))
				assert.NoError(t, handle(t.Context(), own.Wait(0), nothing))
				return nil
			})
			assert.ErrorIs(t, err, guard.ErrLost)
		}, guard.TTL(ttl))
	}
}

func TestAllKeepsItsOtherNamesAfterALossUntilItsWorkReturns(t *testing.T) {
	forUnusualIDs(t, func(t *testing.T, store *memstore.Store, own, usual guard.Name) {
		err := guard.All(t.Context(), []guard.Name{own, usual}, func(context.Context) error {
			require.NoError(t, store.Lose(own))
			time.Sleep(time.Minute)
			assert.Equal(t, []string{usual.String()}, heldNames(t, store))
			return nil
		})
		assert.ErrorIs(t, err, guard.ErrLost)
	})
}

func TestHandlersOfAllSpellingsAreServedInTheOrderOfArrival(t *testing.T) {
	forUnusualIDs(t, func(t *testing.T, _ *memstore.Store, own, usual guard.Name) {
		var served []int
		var all sync.WaitGroup
		for i, name := range []guard.Name{usual, own, own, usual, usual, own} {
			all.Go(func() {
				assert.NoError(t, handle(t.Context(), name, func(context.Context) error {
					time.Sleep(time.Second)
					served = append(served, i)
					return nil
				}))
			})
			synctest.Wait()
		}
		all.Wait()
		assert.Equal(t, []int{0, 1, 2, 3, 4, 5}, served)
	})
}

// The store is idle, so the difference between Do and a handler is the check of the spelling, and any second name.
func BenchmarkSpellings(b *testing.B) {
	g, err := guard.New(newIdleStore())
	require.NoError(b, err)
	for kind, id := range map[string]string{
		"number": "42", "UUID": usualUUID, "long text": strings.Repeat("ab", 200), "upper-case UUID": strings.ToUpper(usualUUID),
	} {
		name := g.Class("order").Name(id)
		for caller, ctx := range map[string]context.Context{"Do": b.Context(), "handler": &scope.Handler{Context: b.Context(), IsStream: true}} {
			b.Run(kind+"/"+caller, func(b *testing.B) {
				b.ReportAllocs()
				for b.Loop() {
					require.NoError(b, guard.Do(ctx, name, nothing))
				}
			})
		}
	}
}
