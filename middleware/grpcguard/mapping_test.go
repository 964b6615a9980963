package grpcguard_test

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc/codes"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/middleware/grpcguard"
)

func TestStatusInvitesARetryOnlyIfTheWorkDidNotRun(t *testing.T) {
	internal := func(reason string) want { return want{code: codes.Internal, reason: reason} }
	busy := heldFor5s
	busy.pushback = false
	heldErr := &guard.HeldError{RetryIn: busy.retryFrom}
	downstream, _ := grpcguard.Status(heldErr, false)
	for _, tc := range []struct {
		err  error
		ran  bool
		want want
	}{
		{heldErr, false, busy},
		{errors.Join(heldErr, context.DeadlineExceeded), false, busy},
		{guard.ErrUnavailable, false, noService},
		{guard.ErrInvalid, false, internal("INVALID")},
		{assert.AnError, false, internal("OTHER")},
		{context.Canceled, false, want{code: codes.Canceled}},
		{context.DeadlineExceeded, false, want{code: codes.DeadlineExceeded}},
		{heldErr, true, internal("OTHER")},
		{guard.ErrUnavailable, true, internal("OTHER")},
		{guard.ErrClosed, true, internal("OTHER")},
		{downstream.Err(), true, internal("OTHER")},
		{guard.ErrNested, true, internal("NESTED")},
		{errors.Join(context.Canceled, guard.ErrLost), true, internal("LOST")},
		{fence.ErrStale, true, internal("FENCE_STALE")},
		{fence.ErrMissing, true, internal("OTHER")},
		{assert.AnError, true, want{}},
	} {
		t.Run(fmt.Sprint(tc.err, tc.ran), func(t *testing.T) {
			st, ok := grpcguard.Status(fmt.Errorf("secret: %w", tc.err), tc.ran)
			assert.Equal(t, tc.want.code != codes.OK, ok)
			tc.want.check(t, st.Err(), nil)
		})
	}
	_, ok := grpcguard.Status(nil, false)
	assert.False(t, ok)
}

func TestStatusInvitesNoRetryForALockThatWorkHasAskedFor(t *testing.T) {
	locks, err := guard.New(memstore.New(), guard.NoWait())
	require.NoError(t, err)
	holder, err := guard.Acquire(t.Context(), locks.Name("stock"))
	require.NoError(t, err)
	defer holder.Release()
	reserve := func(ctx context.Context) error { return guard.Do(ctx, locks.Name("stock"), context.Cause) }

	st, _ := grpcguard.Status(reserve(t.Context()), false)
	assert.Equal(t, codes.Aborted, st.Code())
	st, _ = grpcguard.Status(guard.Do(t.Context(), locks.Name("order"), reserve), false)
	assert.Equal(t, codes.Internal, st.Code())
}

func TestStatusContextInvitesNoRetryOnceWorkHasBegun(t *testing.T) {
	locks, err := guard.New(memstore.New())
	require.NoError(t, err)
	saysNotRun := func(ctx context.Context) (says bool) {
		for _, refusal := range []error{guard.ErrHeld, guard.ErrUnavailable, guard.ErrClosed} {
			st, ok := grpcguard.StatusContext(ctx, refusal, false)
			require.True(t, ok)
			says = says || st.Code() != codes.Internal
		}
		return says
	}
	assert.True(t, saysNotRun(t.Context()), "outside any lock")
	assert.True(t, saysNotRun(fence.NewContext(t.Context(), fence.Grant{Name: "stock", Token: 7}, nil)), "with a client's token")

	for kind, name := range map[string]guard.Name{"exclusive": locks.Name("a"), "shared": locks.With(guard.Shared()).Name("b")} {
		request, done, err := locks.Track(t.Context())
		require.NoError(t, err)
		assert.True(t, saysNotRun(request), "before the first lock")
		require.NoError(t, guard.Do(request, name, func(ctx context.Context) error {
			assert.False(t, saysNotRun(ctx), "inside a lock that is %s", kind)
			assert.True(t, saysNotRun(guard.Detach(ctx)), "in a background task")
			st, _ := grpcguard.StatusContext(ctx, context.DeadlineExceeded, false)
			assert.Equal(t, codes.DeadlineExceeded, st.Code())
			_, ok := grpcguard.StatusContext(ctx, nil, true)
			assert.False(t, ok)
			return nil
		}))
		assert.False(t, saysNotRun(request), "after a lock that is %s", kind)
		done()
	}
	require.NoError(t, guard.All(t.Context(), []guard.Name{locks.Name("a"), locks.Name("b")}, func(ctx context.Context) error {
		assert.False(t, saysNotRun(ctx), "inside several locks")
		return nil
	}))
}
