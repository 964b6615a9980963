package main

import (
	"context"
	"time"
)

// trial is one feature at one size on one site.
type trial struct {
	site    *site
	feature feature
	size    size
	other   *replica
}

// warmUps is how many repetitions open the connections of a new replica, and prepare its statements.
const warmUps = 5

// repeat connects a new replica to addr and warms it up. Then it passes at most limit repetitions to measure.
func (t trial) repeat(ctx context.Context, addr string, limit int, measure func(repetitions []func() error) error) error {
	r, err := t.site.connect(ctx, addr)
	defer r.close()
	if err != nil {
		return err
	}
	use, err := t.feature.setUp(ctx, r, t.size.n)
	if err != nil {
		return err
	}
	took, err := t.warmUp(ctx, use, min(warmUps, limit))
	if err != nil {
		return err
	}
	repetitions := make([]func() error, min(limit, 1+int(t.site.budget/took)))
	for i := range repetitions {
		repetitions[i], err = t.prepare(ctx, use)
		if err != nil {
			return err
		}
	}
	return measure(repetitions)
}

// warmUp returns how long its last repetition took, including the preparation.
func (t trial) warmUp(ctx context.Context, use call, limit int) (took time.Duration, err error) {
	for range limit {
		began := time.Now()
		repetition, err := t.prepare(ctx, use)
		if err != nil {
			return 0, err
		}
		if err := repetition(); err != nil {
			return 0, err
		}
		took = time.Since(began)
		if took > t.site.budget {
			break
		}
	}
	return took, nil
}

// prepare returns a repetition that has new names, which are in the state that the feature expects.
func (t trial) prepare(ctx context.Context, use call) (repetition func() error, err error) {
	names := make([]string, t.size.calls())
	for i := range names {
		names[i] = newName()
	}
	if t.feature.prepare != nil {
		err = inParallel(len(names), func(i int) error { return t.feature.prepare(ctx, t.other, names[i], t.size.n) })
	}
	useName := func(i int) error { return use(ctx, names[i]) }
	return func() error { return inParallel(len(names), useName) }, err
}
