package etcdstore_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/etcdstore"
	"github.com/holdfast-go/holdfast/guard/etcdstore/internal/etcdtest"
)

// The test writes the keys as release a32893e does, and then calls an hourly job.
func TestOncePerJudgesTheCoolDownOfAnOlderRelease(t *testing.T) {
	t.Parallel()
	nodes := etcdtest.Start(t, 1)
	c := etcdtest.Client(t, nodes...)
	const hourly, weekly = 54 * time.Minute, 151 * time.Hour
	for _, tc := range []struct {
		name          string
		coolDown, age time.Duration
		due           bool
	}{
		{name: "dead-or-finished", coolDown: hourly, age: time.Minute},
		{name: "weekly-a-minute-ago", coolDown: weekly, age: time.Minute},
		{name: "weekly-an-hour-ago", coolDown: weekly, age: time.Hour, due: true},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			put := func(key string, lasts time.Duration, format string, args ...any) {
				l, err := c.Grant(t.Context(), int64(lasts.Seconds()))
				require.NoError(t, err)
				_, err = c.Put(t.Context(), "holdfast/{"+tc.name+"}/"+key, fmt.Sprintf(format, args...), clientv3.WithLease(l.ID))
				require.NoError(t, err)
			}
			const entry = `{"Label":"old","Trace":"","TTL":%d}`
			put("1f", time.Hour, entry, 30*time.Second)
			holders, _, err := etcdstore.New(c).Inspect(t.Context(), tc.name)
			require.NoError(t, err)
			if left := tc.coolDown - tc.age; left > 0 {
				put("rest", tc.coolDown, `{"Token":%d,"Until":%q,"Value":""}`, holders[0].Token, time.Now().Add(left).Format(time.RFC3339Nano))
			}
			_, err = c.Delete(t.Context(), "holdfast/{"+tc.name+"}/1f")
			require.NoError(t, err)
			ran, err := guard.OncePer(t.Context(), newGuard(t, nodes).With(guard.TTL(5*time.Second)).Name(tc.name), time.Hour, func(context.Context) error { return nil })
			require.NoError(t, err)
			assert.Equal(t, tc.due, ran)
		})
	}
}
