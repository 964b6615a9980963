package lockpage_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/middleware/lockpage"
)

func TestQueuedProcessesMakeALockLookStuck(t *testing.T) {
	for holder, name := range map[string]string{"here": "This process", "pod-1": "pod-1"} {
		t.Run(holder, func(t *testing.T) {
			inFleet(t, func(t *testing.T, f *fleet) {
				learn(t, f.here.Class("account").Name("1"), time.Second)
				f.hold(f.here.Class("account").Name("8"))()
				if holder == "here" {
					f.hold(f.here.Class("account").Name("8"))
				} else {
					f.hold(f.replica(holder).Class("account").Name("8"))
				}
				f.hold(f.replica("pod-2").Class("account").Name("8"))
				f.hold(f.replica("pod-3").Class("account").Name("8"))
				time.Sleep(time.Minute)

				got := f.watch("", 9*time.Second)
				assert.Contains(t, got, "account/8 has waiters\n")
				assert.Contains(t, got, "the page has seen the queue for less than 10 s")
				got = f.watch("", time.Second)
				assert.Contains(t, got, "account/8 looks stuck\n")
				assert.Contains(t, got, name+" has held it for 1 min 10 s; 1 s is usual. 2 other processes are queued, the longest for at least 10 s.")
				assert.Contains(t, got, "Longest waitAt least 10 s")
				assert.Contains(t, got, "in the queue: pod-2 and pod-3.")
				assert.Contains(t, got, " | 2 queued | ≥ 10 s | ")
			})
		})
	}
}

func TestALockIsStuckThoughOtherProcessesGiveUp(t *testing.T) {
	for pause, want := range map[time.Duration]string{3 * time.Second: "a looks stuck", 10 * time.Second: "a has waiters"} {
		inFleet(t, func(t *testing.T, f *fleet) {
			learn(t, f.here.Name("a"), time.Millisecond)
			f.hold(f.here.Name("a"))
			for i := range 6 {
				giveUp := f.hold(f.replica(fmt.Sprint("pod-", i)).Name("a"))
				f.watch("", 3*time.Second)
				if i == 5 {
					assert.Equal(t, want, f.headline())
				}
				giveUp()
				f.watch("", pause)
			}
		})
	}
}

func TestAWaitInTheQueueCountsOnlyUntilItWasLastSeen(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		f.pile("a")
		assert.Contains(t, f.watch("name=a", 3*time.Second), "the longest for at least 2 s.")
	})
}

func TestAQueueBehindAUsualHoldIsNoTrouble(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		learn(t, f.here.Name("a"), time.Minute)
		f.pile("a")
		got := f.watch("", time.Minute)
		assert.Contains(t, got, "Nothing looks stuck\n")
		assert.Contains(t, got, "2 other processes are queued for a, the longest for at least 1 min.")
	})
}

func TestOnlyTheEntryOfThisProcessIsLeftOutOfTheQueue(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		holder := f.hold(f.here.Name("a"))
		f.hold(f.here.Name("a")) // This process has waited for it, but that is long over.
		time.Sleep(time.Second)
		holder()
		f.hold(f.here.Name("a"))()
		time.Sleep(time.Minute)
		f.hold(f.replica("here").Name("a")) // All replicas have the same label.
		f.hold(f.replica("here").Name("b"))
		leave := f.hold(f.here.Name("b"))
		f.hold(f.replica("here").Name("b"))
		got := f.watch("", 4*time.Second)
		assert.Contains(t, got, "a | this process1 min 4 s | 1 queued | ")
		assert.Contains(t, got, "b | here4 s | 11 queued | ", "one call and one process")
		leave()
		assert.Contains(t, read(t, f.page, ""), "b | here4 s | 1 queued | ", "the answer still has the entry")
	})
}

func TestAWaitIsNotCountedAcrossTurnsThatThePageHasMissed(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		read(t, f.page, "") // The next scan finds the lock.
		for i := range 4 {
			busy := f.replica(fmt.Sprint("pod-", i)).Name("a")
			f.calls.Go(func() {
				for t.Context().Err() == nil {
					_ = guard.Do(t.Context(), busy, func(context.Context) error { time.Sleep(130 * time.Millisecond); return nil })
				}
			})
		}
		f.link.hideAges = true
		f.watch("", 4*time.Second)
		for range 10 {
			got := f.watch("", 2*time.Second)
			assert.Contains(t, got, "Nothing looks stuck\n")
			assert.Contains(t, got, "are queued for a.")
		}
	})
}

func TestAWaitGoesOnWhileTheQueueMovesSlowly(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		release := f.hold(f.replica("pod-0").Name("a"))
		f.pile("a")
		f.watch("", 8*time.Second)
		release()
		assert.Contains(t, f.watch("name=a", 4*time.Second), "Held by pod-1 for 4 s. 2 other processes are queued, the longest for at least 12 s.")
	})
}

func TestAProcessThatHasJustStartedGivesNoAllClear(t *testing.T) {
	for hideAges, want := range map[bool]string{false: "pod-1 has held it for 14 min.", true: "pod-1 holds it."} {
		inFleet(t, func(t *testing.T, f *fleet) {
			f.link.hideAges = hideAges
			f.pile("stock", "7")
			time.Sleep(14 * time.Minute)
			page := lockpage.New(lockpage.Store(f.link))
			headline, isAlarm := headlineOf(page, "")
			assert.Equal(t, "stock/7 has waiters", headline)
			assert.False(t, isAlarm)
			assert.Contains(t, read(t, page, ""), want+" 2 other processes are queued. Whether it is stuck is not known: its usual hold time is not known yet.")
		})
	}
}

func TestAHoldWithoutAnAgeLooksStuckOnceThePageHasSeenItForLong(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		f.link.hideAges = true
		learn(t, f.here.Name("a"), time.Second)
		f.pile("a")
		time.Sleep(time.Minute)
		assert.Contains(t, f.watch("", 19*time.Second), "Whether it is stuck is not known: the store does not report since when it is held.")
		got := f.watch("", time.Second)
		assert.Contains(t, got, "a looks stuck\n")
		assert.Contains(t, got, "pod-1 has held it for at least 20 s; 1 s is usual.")
	})
}

func TestAStandbyIsNoWaitingCall(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		resign := f.lead(f.replica("pod-1").Class("task").Name("leader"))
		f.lead(f.here.Class("task").Name("leader"))
		time.Sleep(time.Hour)
		got := read(t, f.page, "")
		assert.Contains(t, got, "Nobody waits\n")
		assert.Contains(t, got, "This process is a standby for 1 lock.")
		assert.Contains(t, got, "task/leader | pod-11 h |  |  | ")
		assert.NotContains(t, ask(f.page, "").Body.String(), `<svg viewBox="0 0 150 30" preserveAspectRatio="none" aria-hidden="true"><path class="w"`)

		learn(t, f.here.Class("task").Name("short"), time.Second) // A leader is not judged by its class.
		f.lead(f.replica("pod-2").Class("task").Name("leader"))
		f.watch("", time.Minute)
		f.hold(f.here.Name("a"))
		f.hold(f.here.Name("a"))
		got = f.watch("", 3*time.Second)
		assert.Contains(t, got, "Nothing looks stuck\n")
		assert.Contains(t, got, "1 call waits for 3 s. ")
		assert.Contains(t, got, "1 other process is queued for task/leader")

		resign()
		assert.Contains(t, f.watch("", time.Minute), "task/leader | this process1 min | 1 queued |  | ")
	})
}

func TestAStandbyThatLeavesHasNotGivenUp(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		f.lead(f.replica("pod-1").Name("leader"))
		leave := f.lead(f.here.Name("leader"))
		time.Sleep(time.Hour)
		leave()
		assert.Contains(t, read(t, f.page, ""), "no class | 1 | 0% | – | – | – | – | 0 | ")
	})
}

func TestTheStandbysOfOtherProcessesRaiseNoAlarmAndHideNoWait(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		learn(t, f.here.Class("task").Name("short"), time.Second)
		for i := range 3 {
			f.lead(f.replica(fmt.Sprint("pod-", i)).Class("task").Name("leader"))
		}
		f.watch("", time.Minute)
		headline, isAlarm := headlineOf(f.page, "")
		assert.Equal(t, "task/leader has waiters", headline)
		assert.False(t, isAlarm)
		assert.Contains(t, read(t, f.page, ""), "its usual hold time is not known yet, but 1 s is usual in its class.")

		f.pile("order")
		got := f.watch("", 16*time.Second)
		assert.Contains(t, got, "order has waiters\n")
		assert.Contains(t, got, "The page cannot judge task/leader either.")

		f.hold(f.here.Name("a"))
		f.hold(f.here.Name("a"))
		assert.Contains(t, f.watch("", 3*time.Second), "On all locks, 1 call waits for 3 s.")
		assert.Contains(t, f.watch("", 7*time.Second), "a has waiters\n")
	})
}

func TestASearchChangesOnlyTheLists(t *testing.T) {
	top := func(f *fleet, query string) string {
		text, _, _ := strings.Cut(read(f.t, f.page, query), "Locks ")
		text, _, _ = strings.Cut(text, "Jobs ")
		return strings.TrimSpace(text)
	}
	for want, arrange := range map[string]func(*fleet){
		"a looks stuck":     func(f *fleet) { f.hold(f.here.Name("a")); f.hold(f.here.Name("a")) },
		"a looks stuck\n":   func(f *fleet) { f.pile("a") },
		"report has failed": func(f *fleet) { runHourly(f.t, f.store, "report", assert.AnError) },
		"1 lock is held":    func(f *fleet) { f.hold(f.replica("pod-1").Name("a")) },
	} {
		inFleet(t, func(t *testing.T, f *fleet) {
			learn(t, f.here.Name("a"), time.Second)
			f.hold(f.here.Name("zebu"))()
			arrange(f)
			got := f.watch("q=zebu", 30*time.Second)
			assert.Contains(t, got, want)
			assert.Contains(t, got, "1 with “zebu” in the name")
			assert.NotContains(t, got, "\na | ")
			assert.NotContains(t, got, "Jobs")
			assert.Equal(t, top(f, ""), strings.Replace(top(f, "q=zebu"), "Found 1 lock and 0 jobs\n", "", 1))
		})
	}
}
