package report

import "testing"

func TestALineShowsTheNumberThatItJudges(t *testing.T) {
	p := &Page{Current: true}
	for v, want := range map[float64]string{
		30.004: "PASS x: 30.0 vs ≤ 30",
		1.106:  "PASS x: 1.11 vs ≤ 30",
		0.0544: "PASS x: 0.054 vs ≤ 30",
	} {
		if got := p.line(atMost("x", series{}, 30), v); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	if got, want := p.line(atMost("x", series{}, 0.05), 0.0544), "FAIL x: 0.054 vs ≤ 0.05"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
