package job_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
)

// panicky is a link to the store whose client panics in one request.
type panicky struct {
	*member
	until atomic.Int32 // requests until that one
}

func (p *panicky) request() {
	if p.until.Add(-1) == 0 {
		panic("a bug")
	}
}

func (p *panicky) Acquire(ctx context.Context, r guard.Request) (guard.Lease, error) {
	p.request()
	return p.member.Acquire(ctx, r)
}

func (p *panicky) Load(ctx context.Context, l guard.Lease) (guard.Saved, error) {
	p.request()
	return p.member.Load(ctx, l)
}

func (p *panicky) Save(ctx context.Context, l guard.Lease, v guard.Saved) (guard.Version, error) {
	p.request()
	return p.member.Save(ctx, l, v)
}

// A panic was a permanent error, so Run returned and the replica never ran the job again.
func TestAJobOutlastsAPanicInAnyRequest(t *testing.T) {
	for request := range int32(12) {
		inFleet(t, func(t *testing.T, f *fleet) {
			store := &panicky{member: f.member()}
			store.until.Store(request + 1)
			g, err := guard.New(store)
			require.NoError(t, err)
			t.Cleanup(func() { assert.NoError(t, g.Close(context.Background())) })
			store.name = g.Name("report")
			f.runOn(store.member, hourly, func(context.Context, time.Time) error { return nil })
			f.at("3h30m")
			require.Negative(t, store.until.Load())
			assert.Equal(t, []string{"01:00", "02:00", "03:00"}, f.called(), "request %d", request)
		})
	}
}
