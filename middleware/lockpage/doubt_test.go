package lockpage_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/middleware/lockpage"
)

func TestAStoreThatHangsDoesNotAnswer(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		f.hold(f.here.Name("a"))
		assert.Equal(t, "Nobody waits", f.headline())
		time.Sleep(10 * time.Second)
		f.link.freeze()
		html := ask(f.page, "").Body.String()
		assert.Contains(t, html, "Lock store does not answer, since 00:00:10")
		assert.Contains(t, html, `<h1 id="headline" aria-live="polite">The lock store does not answer</h1>`, "one lost answer is no alarm")
		assert.NotContains(t, html, "answers in")

		got := f.watch("", 5*time.Second)
		assert.Contains(t, got, "The lock store does not answer\n")
		assert.Contains(t, got, "It has been silent for at least 7 s, since 00:00:10.")
		assert.Contains(t, got, "no answer in time")
		_, isAlarm := headlineOf(f.page, "")
		assert.True(t, isAlarm)

		f.link.mend()
		assert.Contains(t, f.watch("", 2*time.Second), "Whether anybody else waits is not known: the lock store has only just come back.")
		assert.Contains(t, f.watch("", 6*time.Second), "Nobody waits\n")
	})
}

// A request that is cut off takes its new connection with it, so the same limit would fail for ever.
func TestASlowConnectionRaisesNoAlarm(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		f.link.intercept(func(ctx context.Context, _, _ string) error {
			select {
			case <-ctx.Done():
			case <-time.After(1500 * time.Millisecond):
				f.link.mend()
			}
			return ctx.Err()
		})
		for range 10 {
			_, isAlarm := headlineOf(f.page, "")
			assert.False(t, isAlarm)
			time.Sleep(time.Second)
		}
		assert.Equal(t, "No lock yet", f.headline())
	})
}

func TestALockThatIsTakenBetweenTheProbeAndTheScanIsInspected(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		f.link.intercept(func(_ context.Context, operation, _ string) error {
			if operation == "List" {
				f.hold(f.replica("pod-1").Name("holdfast")) // The probe has asked about this name.
			}
			return nil
		})
		assert.Equal(t, "Nobody waits", f.headline())
	})
}

func TestNobodyWaitsNeedsEveryHeldLockInspected(t *testing.T) {
	failing := func(failed string) func(*fleet) {
		return func(f *fleet) {
			f.link.intercept(func(_ context.Context, operation, name string) error {
				if operation+name == failed {
					return errors.New("no rights")
				}
				return nil
			})
		}
	}
	for name, tc := range map[string]struct {
		arrange func(*fleet)
		doubt   string
	}{
		"all are inspected":        {func(f *fleet) { f.plant(190) }, ""},
		"too many for three looks": {func(f *fleet) { f.plant(200) }, "9 held locks were not inspected in the last 6 s"},
		"too many for a scan":      {func(f *fleet) { f.plant(10_000) }, "the store has over 10,000 locks"},
		"the scan is refused":      {failing("List"), "the search of the store has failed (no rights)"},
		"one lock is refused":      {failing("Inspecta"), "1 held lock was not inspected"},
		"the scan hangs": {
			func(f *fleet) { f.link.hang(func(operation, _ string) bool { return operation == "List" }) },
			"the search of the store did not finish within 1 s",
		},
		"no store":     {func(f *fleet) { f.page = lockpage.New() }, "the page has no store to look into"},
		"hidden names": {func(f *fleet) { f.page = lockpage.New(lockpage.Store(f.link), lockpage.HideNames()) }, "with HideNames"},
	} {
		t.Run(name, func(t *testing.T) {
			inFleet(t, func(t *testing.T, f *fleet) {
				tc.arrange(f)
				f.hold(f.replica("here", guard.Observe(f.page)).Name("a"))
				got := f.watch("", 12*time.Second)
				if tc.doubt == "" {
					assert.Contains(t, got, "Nobody waits\n")
					assert.NotContains(t, got, "not known")
					return
				}
				assert.Contains(t, got, "Nobody waits in this process\n")
				assert.Contains(t, got, "Whether anybody else waits is not known: "+tc.doubt)
			})
		})
	}
}

// The locks of a busy service come and go between two looks. The headline must not flicker with them.
func TestShortHoldsDoNotSpoilTheAllClear(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		for _, name := range []string{"a", "b", "c", "d", "e", "f", "g", "h"} {
			release := f.hold(f.here.Name(name))
			assert.Equal(t, "Nobody waits", f.headline())
			time.Sleep(700 * time.Millisecond)
			release()
		}
	})
}

func TestALockThatHangsDoesNotKeepTheOthersFromBeingInspected(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		f.hold(f.replica("pod-9").Name("on the dead shard"))
		time.Sleep(time.Second)
		f.pile("a")
		f.link.hang(func(_, name string) bool { return name == "on the dead shard" })
		assert.Contains(t, f.watch("", 4*time.Second), "2 other processes are queued for a")
	})
}

func TestAQueueIsFoundAmongTenThousandLocksIfItsHolderIsOld(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		f.pile("z")
		time.Sleep(time.Minute)
		f.plant(9000)
		assert.Equal(t, "z has waiters", f.headline())
		assert.Contains(t, f.watch("", 20*time.Second), "the longest for at least 20 s", "it does not wait for its next turn")
	})
}

func TestALockIsFreeOnlyIfTheStoreSaysSo(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		f.hold(f.here.Name("used"))()
		release := f.hold(f.replica("pod-1").Name("held"))
		assert.Contains(t, read(t, f.page, "name=used"), "Free.")
		assert.Contains(t, read(t, f.page, "name=held"), "Held by pod-1")

		f.link.freeze()
		time.Sleep(2 * time.Second)
		const outage = "Not known: the lock store does not answer, at least since 00:00:02."
		assert.Contains(t, read(t, f.page, "name=held"), outage+" As of 00:00:00: held by pod-1.")
		f.watch("", time.Minute)
		for _, name := range []string{"used", "held", "mistyped"} {
			assert.Contains(t, read(t, f.page, "name="+name), outage)
		}
		assert.Contains(t, read(t, f.page, ""), "used | not known | ? | ")

		f.link.mend()
		f.watch("name=held", 2*time.Second)
		release()
		assert.Contains(t, f.watch("name=held", 20*time.Second), "Free.", "the page has seen this name")
	})
}

func TestALockThatWasTakenAfterTheScanIsNotFree(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		read(t, f.page, "")
		time.Sleep(time.Second)
		f.pile("a")
		assert.Contains(t, read(t, f.page, "name=a"), "Held by pod-1")
		assert.Contains(t, read(t, f.page, "name=a"), "2 other processes are queued.")
		before := f.link.requests.Load()
		read(t, f.page, "name=b")
		assert.Equal(t, before+3, f.link.requests.Load(), "one inspection, and the records of OncePer and of a job")
	})
}

func TestAMistypedNameIsNotFree(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		f.hold(f.replica("pod-1").Name("order", "42"))
		assert.Contains(t, read(t, f.page, "name=order/24"), "Nothing is known of this name")
		f.link.intercept(func(_ context.Context, _, name string) error {
			if name == "{order}" {
				return guard.ErrInvalid
			}
			return nil
		})
		assert.Contains(t, f.watch("name={order}", 4*time.Second), "Not known: the lock could not be inspected (guard: invalid).")
		assert.Equal(t, "Nobody waits", f.headline(), "a bad link says nothing about the store")
	})
}

func TestAFailedScanLeavesTheOtherLocksUnknown(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		time.Sleep(time.Second)
		f.hold(f.here.Name("used"))()
		f.hold(f.replica("pod-1").Name("held"))
		assert.Contains(t, read(t, f.page, ""), "used | free | ")
		f.link.hang(func(operation, _ string) bool { return operation == "List" })
		time.Sleep(time.Minute)
		got := read(t, f.page, "")
		assert.Contains(t, got, "used | not known | ")
		assert.Contains(t, got, "held | pod-11 min 1 s | ", "it is still inspected")

		f.link.mend()
		assert.Contains(t, f.watch("", 6*time.Second), "used | free, last call 1 min 7 s ago | ", "one slow scan does not lengthen the pause")
	})
}

func TestTheAllClearSaysHowOldASlowScanIs(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		f.hold(f.here.Name("a"))
		f.link.intercept(func(_ context.Context, operation, _ string) error {
			if operation == "List" {
				time.Sleep(900 * time.Millisecond)
			}
			return nil
		})
		assert.NotContains(t, f.watch("", 4*time.Second), "last searched")
		assert.Regexp(t, `The store was last searched for held locks 2\d s ago`, f.watch("", 25*time.Second))
	})
}

func TestAHundredThousandLocksCostNothingWhileNobodyLooks(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		f.plant(100_000)
		time.Sleep(time.Minute)
		assert.Zero(t, f.link.requests.Load())
		html := ask(f.page, "").Body.String()
		assert.Contains(t, html, "Nobody waits in this process")
		t.Log(len(html), "bytes")
		assert.Less(t, len(html), 97_000)
		asked := f.link.requests.Load()
		assert.LessOrEqual(t, asked, int32(3+2*64), "a probe, two scans, and a batch each of inspections and records")
		time.Sleep(30 * time.Minute)
		assert.Equal(t, asked, f.link.requests.Load())
	})
}
