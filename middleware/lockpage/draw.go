package lockpage

import (
	"fmt"
	"math"
	"strings"
	"time"
)

// outline draws columns of the given heights, one unit wide, as one path. They stand on y and
// grow upwards, or hang from it.
func outline(heights []int, y int, up bool) string {
	var b strings.Builder
	last := 0
	for i := range len(heights) + 1 {
		h := 0
		if i < len(heights) {
			h = heights[i]
		}
		if h == last {
			continue
		}
		if last == 0 {
			fmt.Fprintf(&b, "M%d %d", i, y)
		} else {
			fmt.Fprintf(&b, "H%d", i)
		}
		to := y + h
		if up {
			to = y - h
		}
		fmt.Fprintf(&b, "V%d", to)
		if h == 0 {
			b.WriteByte('z')
		}
		last = h
	}
	return b.String()
}

// picture is the paths of a lane: waiting, held, and work without its lock.
type picture struct{ Wait, Hold, Bare string }

// draw makes the picture of a lock.
func (s *seen) draw(now time.Time, losses []loss) picture {
	wait, hold := s.lane.series()
	g := s.holder()
	isHeldElsewhere := g != nil && !g.here && s.doubt == ""
	if isHeldElsewhere && g.heldFor(now) > 0 { // The lane has only the calls of this process.
		for i := max(0, slots-int(g.heldFor(now)/slot)-1); i < slots; i++ {
			hold[i] = 1
		}
	}
	return picture{
		Wait: outline(heights(wait, waitHeight), 18, true),
		Hold: outline(heights(hold, holdHeight), 19, false),
		Bare: bare(s.name, now, losses),
	}
}

// drawAll makes the picture of all locks together, of which many may be held.
func drawAll(all lane) picture {
	wait, hold := all.series()
	return picture{
		Wait: outline(heights(wait, waitHeight), 20, true),
		Hold: outline(heights(hold, func(v float64) float64 { return 2 + 1.2*math.Log2(1+v) }), 21, false),
	}
}

// waitHeight lets one call be seen and leaves room for a thousand. A few milliseconds are no
// wait: they are the question to the lock service.
func waitHeight(calls float64) float64 {
	if calls < 0.005 {
		return 0
	}
	return max(2, 1.1+2.65*math.Log2(1+calls))
}

func holdHeight(share float64) float64 { return 4 + 5*min(share, 1) }

func heights(series [slots]float64, of func(float64) float64) []int {
	hs := make([]int, slots)
	for i, v := range series {
		if v > 0 {
			hs[i] = int(min(of(v), 17) + 0.5)
		}
	}
	return hs
}

// bare draws how long work ran on without its lock.
func bare(name string, now time.Time, losses []loss) string {
	var b strings.Builder
	at := func(t time.Time) int { return max(0, slots-int(now.Sub(t)/slot)) }
	for _, l := range losses {
		if l.name != name || l.bare.After(now) {
			continue
		}
		end := now
		if !l.ended.IsZero() {
			end = l.ended
		}
		if end.Sub(l.bare) > time.Second {
			fmt.Fprintf(&b, "M%d 0V30M%d 12H%d", at(l.bare), at(l.bare), at(end))
		}
	}
	return b.String()
}

// axis is a scale of five equal parts.
type axis struct {
	whole time.Duration
	Ticks []string
}

// ago returns an axis that begins at least d ago and ends now.
func ago(d time.Duration) axis {
	whole, unit, name := scale(d)
	a := axis{whole: whole}
	for i := 5; i > 0; i-- {
		a.Ticks = append(a.Ticks, fmt.Sprintf("%.3g", float64(i)*whole.Seconds()/5/unit.Seconds()))
	}
	a.Ticks[0] += " " + name + " ago"
	a.Ticks = append(a.Ticks, "now")
	return a
}

// ahead returns an axis that begins now and goes on for at least d.
func ahead(d time.Duration) axis {
	whole, unit, name := scale(d)
	a := axis{whole: whole, Ticks: []string{"now"}}
	for i := 1; i <= 5; i++ {
		a.Ticks = append(a.Ticks, fmt.Sprintf("%.3g", float64(i)*whole.Seconds()/5/unit.Seconds()))
	}
	a.Ticks[1] += " " + name
	return a
}

// scale returns the first round duration that is not shorter than d, and the unit in which a
// fifth of it is a short number.
func scale(d time.Duration) (whole, unit time.Duration, name string) {
	for _, u := range []struct {
		unit time.Duration
		name string
		most int
	}{{time.Millisecond, "ms", 500}, {time.Second, "s", 100}, {time.Minute, "min", 100}, {time.Hour, "h", 50}} {
		for _, n := range []int{1, 2, 3, 5, 10, 15, 20, 30, 50, 60, 100, 200, 500} {
			if whole = time.Duration(n) * u.unit; n <= u.most && whole >= d {
				return whole, u.unit, u.name
			}
		}
	}
	const day = 24 * time.Hour
	return d.Truncate(5*day) + 5*day, day, "days"
}

// x is where a time before now lies on an axis that is 1000 wide.
func (a axis) x(before time.Duration) int {
	return int(1000 - 1000*min(max(before, 0), a.whole)/a.whole)
}

// thick and thin draw a bar from one x to another: held and waiting differ without colour.
func thick(from, to int) string { return fmt.Sprintf("M%d 6H%dV24H%dz", from, max(to, from+2), from) }
func thin(from, to int) string {
	if to <= from {
		return ""
	}
	return fmt.Sprintf("M%d 11H%dV19H%dz", from, to, from)
}
