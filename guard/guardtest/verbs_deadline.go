package guardtest

import (
	"context"
	"errors"
	"strconv"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
)

// meetsDeadlines has deadlines end at different moments of a request. Together they are too short to
// show an outage, however slow the store is.
func (s scenario) meetsDeadlines() {
	r := s.replica()
	require.NoError(s, guard.Do(s.ctx, r.lock, succeed))
	for step := range 6 {
		limit, n := 50*time.Microsecond<<step, r.Name(s.name, strconv.Itoa(step))
		for _, call := range []work{
			func(ctx context.Context) error { return guard.Do(ctx, n, succeed) },
			func(ctx context.Context) error { _, _, err := guard.Load[int](ctx, n); return err },
			func(ctx context.Context) error { _, _, err := guard.Holder(ctx, n); return err },
		} {
			ctx, cancel := context.WithTimeout(s.ctx, limit)
			err := call(ctx)
			cancel()
			if err != nil && !errors.Is(err, guard.ErrUnsupported) {
				assert.ErrorIs(s, err, context.DeadlineExceeded)
				assert.NotErrorIs(s, err, guard.ErrUnavailable)
			}
		}
	}
}
