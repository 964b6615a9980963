package lockpage

import (
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/holdfast-go/holdfast/internal/testenv/tier"
)

func TestLaneKeepsAveragesOfFiveMinutes(t *testing.T) {
	var l lane
	l.pass(time.Minute, 0, 0)
	l.pass(time.Minute+slot, 38, 1)    // one slot
	l.pass(time.Minute+2*slot+1, 0, 0) // the next one, and a moment of the third
	l.pass(time.Minute+2*slot+slot/2, 2, 0)
	wait, hold := l.series()
	assert.InDelta(t, 38, wait[slots-3], 2)
	assert.InDelta(t, 1, hold[slots-3], 0.05)
	assert.Zero(t, wait[slots-2])
	assert.InDelta(t, 2, wait[slots-1], 0.1, "the open slot is shown for the part that is over")
	assert.Zero(t, wait[0], "before the page was made")

	l.pass(time.Hour, 3, 1)
	wait, hold = l.series()
	for i := range slots {
		assert.InDelta(t, 3, wait[i], 0.2)
		assert.InDelta(t, 1, hold[i], 0.05)
	}
}

func TestLanePassesLongPausesQuickly(t *testing.T) {
	tier.ReleaseOnly(t, "it bounds real time")
	var l lane
	began := time.Now()
	l.pass(1000*24*time.Hour, 1, 1)
	assert.Less(t, time.Since(began), 100*time.Millisecond)
}

func TestLevelsHoldEverythingBetweenAMomentAndAHundredThousand(t *testing.T) {
	assert.Zero(t, level(0))
	assert.NotZero(t, level(1e-9), "a lock that was used is not one that was not")
	for v := 0.01; v < 1e5; v *= 1.3 {
		assert.InEpsilon(t, v, average(level(float32(v))), 0.08)
	}
	assert.EqualValues(t, 255, level(math.MaxFloat32))
}

func TestOutlineIsOnePath(t *testing.T) {
	assert.Equal(t, "M1 18V16H3V13H4V18zM5 18V17H6V18z", outline([]int{0, 2, 2, 5, 0, 1}, 18, true))
	assert.Equal(t, "M0 19V28H2V19z", outline([]int{9, 9}, 19, false))
	assert.Empty(t, outline([]int{0, 0}, 18, true))
}

func TestAxesHaveRoundNumbers(t *testing.T) {
	for _, tc := range []struct {
		d     time.Duration
		ticks []string
	}{
		{14*time.Minute + 2*time.Second, []string{"15 min ago", "12", "9", "6", "3", "now"}},
		{24 * time.Second, []string{"30 s ago", "24", "18", "12", "6", "now"}},
		{3 * time.Second, []string{"3 s ago", "2.4", "1.8", "1.2", "0.6", "now"}},
		{0, []string{"1 ms ago", "0.8", "0.6", "0.4", "0.2", "now"}},
		{5 * time.Hour, []string{"5 h ago", "4", "3", "2", "1", "now"}},
		{60 * time.Hour, []string{"5 days ago", "4", "3", "2", "1", "now"}},
	} {
		t.Run(tc.d.String(), func(t *testing.T) {
			a := ago(tc.d)
			assert.Equal(t, tc.ticks, a.Ticks)
			assert.GreaterOrEqual(t, a.whole, tc.d)
		})
	}
	assert.Equal(t, []string{"now", "4 s", "8", "12", "16", "20"}, ahead(18*time.Second).Ticks)
	assert.Equal(t, 1000, ago(time.Second).x(-time.Hour), "nothing is drawn beyond the edges")
	assert.Equal(t, 0, ago(time.Second).x(time.Hour))
}

func TestQuantiles(t *testing.T) {
	var l lengths
	assert.Zero(t, l.quantile(0.5))
	l.add(49 * time.Second)
	assert.Equal(t, 49*time.Second, l.quantile(0.5), "a single duration is known exactly")
	for range 98 {
		l.add(85 * time.Millisecond)
	}
	l.add(0)
	l.add(1000 * time.Hour)
	assert.InEpsilon(t, 85*time.Millisecond, l.quantile(0.5), 0.2)
	assert.Greater(t, l.quantile(1), 20*time.Hour)
}

func TestTallyForgetsAfterFiveMinutes(t *testing.T) {
	var tl tally
	tl.now(30*time.Second).calls++
	tl.now(4*time.Minute).calls++
	assert.EqualValues(t, 2, func() uint32 { s := tl.sum(5*time.Minute + 30*time.Second); return s.calls }())
	assert.EqualValues(t, 1, func() uint32 { s := tl.sum(6 * time.Minute); return s.calls }())
	assert.Zero(t, func() uint32 { s := tl.sum(time.Hour); return s.calls }())

	var p peak
	p.add(time.Minute, 10*time.Second)
	p.add(3*time.Minute, 2*time.Second)
	assert.Equal(t, 10*time.Second, p.longest(6*time.Minute))
	assert.Equal(t, 2*time.Second, p.longest(7*time.Minute))
}
