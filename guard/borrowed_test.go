package guard_test

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/internal/testenv/borrowed"
)

// The queue of a name outlives the call that has opened it.
func TestANameSurvivesTheRequestThatItCameFrom(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := memstore.New()
		g := newGuard(t, store)
		var request borrowed.Buffer
		first, err := guard.Acquire(t.Context(), g.Name(request.Lend("id-1")))
		require.NoError(t, err)
		time.AfterFunc(time.Millisecond, func() { assert.NoError(t, first.Release()) })

		require.NoError(t, guard.Do(t.Context(), g.Name("id-1"), func(context.Context) error {
			synctest.Wait()
			request.Reuse()
			assert.False(t, free(t, store, "id-1"))
			return nil
		}))
		assert.True(t, free(t, store, "id-1"))
		assert.NoError(t, guard.Do(t.Context(), g.Name("id-1").Wait(0), nothing))
	})
}

func TestAClassALabelAndATraceOwnTheirBytes(t *testing.T) {
	const trace = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"
	var request borrowed.Buffer
	var seen recorder
	class := newGuard(t, memstore.New(), guard.Observe(&seen)).Class(request.Lend("order"))
	label := guard.Label(request.Lend("user-7"))
	ctx := guard.WithTrace(t.Context(), request.Lend(trace))
	request.Reuse()

	n := class.With(label).Name("42")
	holder, err := guard.Value(ctx, n, func(ctx context.Context) (guard.State, error) {
		holder, _, err := guard.Holder(ctx, n)
		return holder, err
	})
	require.NoError(t, err)
	assert.Equal(t, "order", seen.last(t).Class)
	assert.Equal(t, "user-7", holder.Holder)
	assert.Equal(t, trace, holder.Trace)
}

// pooledContext counts the reads of its values. Like a *gin.Context, it belongs to another request after its call.
type pooledContext struct {
	context.Context
	reads atomic.Int32
}

func (p *pooledContext) Value(key any) any {
	p.reads.Add(1)
	return p.Context.Value(key)
}

// A waiter gives up while the answer to its request is on the way, and another one waits behind it.
func TestNoRequestIsBuiltFromACallThatHasReturned(t *testing.T) {
	const trip = 10 * time.Millisecond
	for answer, tc := range map[string]struct {
		retires bool
		wait    time.Duration
	}{
		"a grant":         {wait: trip},
		"a retired owner": {retires: true, wait: 2 * trip},
	} {
		t.Run(answer, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				f := newFaults()
				var retire atomic.Bool
				f.acquire = func(ctx context.Context, r guard.Request) (guard.Lease, error) {
					defer time.Sleep(trip)
					if retire.Swap(false) {
						assert.NoError(t, f.Store.Release(ctx, guard.Lease{Request: r}))
					}
					return f.Store.Acquire(ctx, r)
				}
				g, held := newGuard(t, f), rival(t, f.Store, "x", time.Minute)
				request, hangUp := context.WithCancel(t.Context())
				pooled := &pooledContext{Context: request}
				go func() {
					assert.ErrorIs(t, guard.Do(pooled, g.Name("x"), nothing), context.Canceled)
					pooled.reads.Store(0)
				}()
				synctest.Wait()

				released := time.Now().Add(5 * trip)
				time.AfterFunc(time.Until(released), func() {
					retire.Store(tc.retires)
					assert.NoError(t, f.Store.Release(t.Context(), held))
					time.Sleep(trip / 2)
					hangUp()
				})
				require.NoError(t, guard.Do(t.Context(), g.Name("x"), nothing))
				assert.Equal(t, tc.wait, time.Since(released), "the wait of the next call")
				require.NoError(t, g.Close(t.Context()))
				assert.Zero(t, pooled.reads.Load())
			})
		})
	}
}
