package timing_test

import (
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/redisstore"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

// The third node's last token is a minute ahead, so it grants another token than the majority.
func TestEachNodeReleasesNativelyWhateverItsToken(t *testing.T) {
	t.Parallel()
	const locks = 10
	for command, kind := range map[string]redistest.Kind{"delex": redistest.CurrentRedis, "delifeq": redistest.Valkey} {
		t.Run(command, func(t *testing.T) {
			t.Parallel()
			var ns nodes
			for _, s := range kind.Nodes(t, 3) {
				ns = append(ns, node{s, s.Client(t, redistest.Unhurried)})
			}
			q := redlockOn(t, ns[0].rdb, ns[1].rdb, ns[2].rdb)
			third, err := redisstore.New(ns[2].rdb)
			require.NoError(t, err)
			awaitAll := func(name, owner string) {
				for i := range ns {
					eventually(t, "every node has answered", func() bool { return ns.holder(t, i, name) == owner })
				}
			}
			for i := range locks {
				r := guard.Request{Name: strconv.Itoa(i), Owner: newOwner(), TTL: time.Minute}
				ahead := r
				ahead.Owner, ahead.Floor = newOwner(), fence.Token(time.Now().Add(time.Minute).UnixMicro())
				l := acquire(t, third, ahead)
				l.Keep = true // This release takes the script, and so does not count.
				require.NoError(t, third.Release(t.Context(), l))

				l = acquire(t, q, r)
				awaitAll(r.Name, r.Owner)
				require.NoError(t, q.Release(t.Context(), l))
				awaitAll(r.Name, "")
			}
			for _, n := range ns {
				// The first release asks which command the node has, and a late answer can cost another script.
				assert.GreaterOrEqual(t, n.CommandStats()[command], int64(locks-2))
			}
		})
	}
}
