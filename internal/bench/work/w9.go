package work

import (
	"time"

	"github.com/holdfast-go/holdfast/internal/bench/stats"
)

// Uses of names by one goroutine. Another process is another client here.
const (
	again    = "one name again and again"
	fresh    = "ever new names"
	inTurn   = "two processes in turn"
	inRuns   = "two processes, 100 times each, 1 ms apart"
	takeOver = "a name that another process used 1 ms ago"
)

// call is one of a Use.
type call struct {
	client int // 0 or 1
	pause  time.Duration
	aside  bool // it only prepares those that are measured
}

// calls are made over and over again. Before a takeOver come as many as Keep needs to begin,
// and one more.
func (s Shape) calls() []call {
	switch s.Use {
	case inTurn:
		return []call{{client: 0}, {client: 1}}
	case inRuns:
		all := make([]call, 200)
		for i := range all {
			all[i] = call{client: i / 100, pause: ms}
		}
		return all
	case takeOver:
		return []call{{aside: true}, {aside: true}, {aside: true}, {aside: true}, {client: 1, pause: ms}}
	}
	return []call{{}}
}

// W9 is names as programs use them, near to the server and far from it.
func W9(r *Run, l Load) error { return r.eachLink(l, r.w9) }

func (r *Run) w9(shape Shape, l Load) error {
	here, done, err := r.open("w9", shape)
	if err != nil {
		return err
	}
	defer done()
	there, done, err := r.open("w9", shape)
	if err != nil {
		return err
	}
	defer done()
	for rep := range r.reps(shape, l) {
		others := turn(there, rep)
		for i, s := range turn(here, rep) {
			measure := r.alone
			if shape.Use == "" {
				measure = r.together
			}
			m, err := r.flushIfFailed(measure([]session{s, others[i]}, shape, shape.dur(l)))
			r.record("w9", shape, s.Name, rep, m, err)
		}
	}
	return nil
}

// alone is one goroutine. Its µs/lock is the median over the times it went through the calls,
// without pauses: so a busy machine counts less.
func (r *Run) alone(clients []session, shape Shape, dur time.Duration) (Metrics, error) {
	ctx, cancel := clients[0].context(dur + hangs)
	defer cancel()
	calls, name := shape.calls(), r.newName()
	var took stats.Hist
	var means []float64
	n := 0
	m := startMeter(r.Servers[:1])
	for n == 0 || time.Since(m.at) < dur {
		if shape.Use == fresh || shape.Use == takeOver {
			name = r.newName()
		}
		sum, counted := time.Duration(0), 0
		for _, c := range calls {
			time.Sleep(c.pause)
			asked := time.Now()
			if err := clients[c.client].pair(ctx, name); err != nil {
				return nil, err
			}
			n++
			if c.aside {
				continue
			}
			d := time.Since(asked)
			took.Add(d)
			sum += d
			counted++
		}
		means = append(means, stats.Micros(sum)/float64(counted))
	}
	u := m.stop()
	return Metrics{
		"µs/lock": stats.Median(means), "p99 µs": took.Quantile(.99), "max µs": took.Max(),
		"commands/lock": u.Sum(clients[0].Sends) / float64(n),
	}, nil
}

// together is many goroutines of one process.
func (r *Run) together(clients []session, shape Shape, dur time.Duration) (Metrics, error) {
	meter := startMeter(r.Servers[:1])
	m, err := pairs(clients[0], r.newName(), shape, dur)
	u := meter.stop()
	if err != nil {
		return nil, err
	}
	m["µs/lock"] = 1e6 / m["pairs/s"]
	m["commands/lock"] = u.Sum(clients[0].Sends) / (m["pairs/s"] * u.took.Seconds())
	return m, nil
}
