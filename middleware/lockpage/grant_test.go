package lockpage_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/middleware/lockpage"
)

func TestAllHoldersOfASharedLockAreShown(t *testing.T) {
	for _, kind := range []guard.Option{guard.AtMost(20), guard.Shared()} {
		inFleet(t, func(t *testing.T, f *fleet) {
			f.hold(f.replica("pod-1", kind).Name("api"))
			time.Sleep(time.Second)
			release := f.hold(f.here.With(kind).Name("api"))
			time.Sleep(time.Second)
			f.hold(f.replica("pod-2", kind).Name("api"))
			time.Sleep(time.Second)
			assert.Contains(t, read(t, f.page, ""), "api | 3 holders | ")
			got := read(t, f.page, "name=api")
			assert.Contains(t, got, "Shared by 3 holders: pod-1, this process and pod-2.")
			assert.Contains(t, got, "pod-1 | 3 s |  | \nThis process | 2 s |  | \npod-2 | 1 s |  | \n")

			time.Sleep(time.Second / 2)
			release()
			assert.Contains(t, read(t, f.page, "name=api"), "Shared by 2 holders: pod-1 and pod-2.", "the answer still has the permit")

			for i := range 10 {
				f.hold(f.replica(fmt.Sprint("more-", i), kind).Name("api"))
			}
			got = f.watch("name=api", 2*time.Second)
			assert.Contains(t, got, "Shared by 12 holders: pod-1, pod-2, more-0 and 9 more.")
			assert.Contains(t, got, "and 4 more holders.")
		})
	}
}

func TestWithoutTheStoreASharedLockMayHaveMoreHolders(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		page := lockpage.New()
		api := f.replica("pod-1", guard.AtMost(5), guard.Observe(page)).Name("api")
		f.hold(api)
		f.hold(api)
		assert.Contains(t, read(t, page, "name=api"), "Shared by 2 holders: this process (2). Further holders, and the waiters of other processes, are not known")
	})
}

func TestALeaseThatThisProcessKeepsIsNoOtherHolder(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		learn(t, f.here.With(guard.Keep(time.Second)).Name("a"), time.Millisecond)
		time.Sleep(10 * time.Millisecond)
		holders, _, err := f.store.Inspect(t.Context(), "a")
		require.NoError(t, err)
		require.Len(t, holders, 1)
		assert.NotContains(t, read(t, f.page, "name=a"), "Held by")
	})
}

func TestAReplicaWithTheSameLabelIsAnotherHolder(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		time.Sleep(time.Second)
		f.hold(f.here.Name("a"))()
		time.Sleep(100 * time.Millisecond)
		f.hold(f.replica("here").Name("a"))
		time.Sleep(100 * time.Millisecond)
		assert.Contains(t, read(t, f.page, "name=a"), "Held by here for 100 ms.")
	})
}

func TestAnExclusiveLockHasOneHolderDuringAHandoff(t *testing.T) {
	page := lockpage.New()
	observe(page, "a", func() {
		observe(page, "a", func() { assert.Contains(t, read(t, page, "name=a"), "Held by this process") })
	})
}
