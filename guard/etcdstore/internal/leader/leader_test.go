package leader_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/holdfast-go/holdfast/guard/etcdstore/internal/leader"
)

type sender = func(context.Context) (int, error)

var ways = map[string]func(context.Context, sender) (int, error){"Seek": leader.Seek[int], "Prefer": leader.Prefer[int]}

func TestSeekStopsAtTheFirstMemberThatHasALeader(t *testing.T) {
	for _, refusal := range []error{rpctypes.ErrNoLeader, rpctypes.ErrGRPCNoLeader} {
		synctest.Test(t, func(t *testing.T) {
			sent := 0
			answer, err := leader.Seek(t.Context(), func(ctx context.Context) (int, error) {
				assert.True(t, leader.Required(ctx))
				sent++
				if sent < 12 {
					return 0, refusal
				}
				return sent, nil
			})
			require.NoError(t, err)
			assert.Equal(t, 12, answer)
		})
	}
}

// The code of the refusal depends on the server's version, and the client converts some errors of gRPC.
func TestARequestGetsPastALearnerAlsoDuringAnElection(t *testing.T) {
	ofOldServer := status.Error(codes.Unavailable, "etcdserver: rpc not supported for learner")
	for name, send := range ways {
		for _, refusal := range []error{ofOldServer, rpctypes.Error(ofOldServer), rpctypes.ErrGRPCNotSupportedForLearner} {
			synctest.Test(t, func(t *testing.T) {
				sent := 0
				_, err := send(t.Context(), func(ctx context.Context) (int, error) {
					sent++
					switch {
					case sent%20 != 0:
						return 0, refusal
					case leader.Required(ctx):
						return 0, rpctypes.ErrNoLeader
					}
					return 0, nil
				})
				assert.NoError(t, err, name)
			})
		}
	}
}

func TestWithOnlyLearnersTheirRefusalIsReturnedWithinTheTimeOfATry(t *testing.T) {
	for name, send := range ways {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			_, err := send(t.Context(), func(context.Context) (int, error) { return 0, rpctypes.ErrGRPCNotSupportedForLearner })
			require.ErrorIs(t, err, rpctypes.ErrGRPCNotSupportedForLearner, name)
			assert.Less(t, time.Since(began), time.Second, name)
		})
	}
}

// After each of these errors, a write may have been carried out.
func TestNoOtherErrorIsRepeated(t *testing.T) {
	for name, send := range ways {
		for _, cause := range []error{
			context.DeadlineExceeded, rpctypes.ErrTimeout, rpctypes.ErrTimeoutDueToLeaderFail, rpctypes.ErrTimeoutDueToConnectionLost,
			rpctypes.ErrLeaderChanged, rpctypes.ErrStopped, errors.New("connection reset by peer"),
		} {
			sent := 0
			_, err := send(t.Context(), func(context.Context) (int, error) {
				sent++
				return 0, cause
			})
			require.ErrorIs(t, err, cause)
			assert.Equal(t, 1, sent, "%s: %v", name, cause)
		}
	}
}

// A Try has one second, so a request must not be pausing when a late election ends.
func TestARequestIsAnsweredAsSoonAsAnElectionEnds(t *testing.T) {
	for name, send := range ways {
		for length := time.Duration(0); length < 3*time.Second; length += 7 * time.Millisecond {
			synctest.Test(t, func(t *testing.T) {
				elected, sent := time.Now().Add(length), 0
				_, err := send(t.Context(), func(ctx context.Context) (int, error) {
					sent++
					if leader.Required(ctx) && time.Now().Before(elected) {
						return 0, rpctypes.ErrNoLeader
					}
					time.Sleep(time.Until(elected))
					return 0, nil
				})
				what := fmt.Sprintf("%s in an election of %v", name, length)
				require.NoError(t, err, what)
				assert.LessOrEqual(t, sent, 13, what)
				if length > 150*time.Millisecond {
					assert.Zero(t, time.Since(elected), what)
				}
				assert.LessOrEqual(t, time.Since(elected), 16*time.Millisecond, what)
			})
		}
	}
}

func TestSeekEndsWithItsContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
		defer cancel()
		began := time.Now()
		_, err := leader.Seek(ctx, func(context.Context) (int, error) { return 0, rpctypes.ErrNoLeader })
		require.ErrorIs(t, err, rpctypes.ErrNoLeader)
		assert.Equal(t, 20*time.Millisecond, time.Since(began))
	})
}
