package report

import "testing"

func TestALineShowsTheNumberThatItJudges(t *testing.T) {
	p := &Page{Current: true}
	for v, want := range map[float64]string{
		30.004: "met          x: 30.0, goal ≤ 30",
		1.106:  "met          x: 1.11, goal ≤ 30",
		0.0544: "met          x: 0.054, goal ≤ 30",
	} {
		if got := p.line(atMost("x", series{}, 30), v); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	if got, want := p.line(atMost("x", series{}, 0.05), 0.0544), "missed       x: 0.054, goal ≤ 0.05"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
