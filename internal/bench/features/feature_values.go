package main

import (
	"context"
	"strings"
	"time"

	"github.com/holdfast-go/holdfast/guard"
)

var smallAndLargeValues = sizes("bytes", 100, 40_000)

var valueFeatures = []feature{
	{name: "`OncePer`, runs", sizes: oneAndAHundredCalls, setUp: onName(oncePer(true))},
	{name: "`OncePer`, skips", sizes: oneAndAHundredCalls, prepare: byOther(oncePer(true)), setUp: onName(oncePer(false))},
	{name: "`Remember`, a miss", sizes: oneAndAHundredCalls, setUp: onName(remember(true))},
	{name: "`Remember`, a hit", sizes: oneAndAHundredCalls, prepare: byOther(remember(true)), setUp: onName(remember(false))},
	{name: "`Do` with `Save`", sizes: smallAndLargeValues, setUp: save},
	{name: "`Load`", sizes: oneAndAHundredCalls, prepare: byOther(saveText("text")), setUp: onName(load)},
}

// byOther returns the prepare of a feature that needs only a name.
func byOther(use func(context.Context, guard.Name) error) func(context.Context, *replica, string, int) error {
	return func(ctx context.Context, other *replica, name string, _ int) error {
		return use(ctx, other.locks.Name(name))
	}
}

func oncePer(runs bool) func(context.Context, guard.Name) error {
	return func(ctx context.Context, name guard.Name) error {
		ran, err := guard.OncePer(ctx, name, time.Hour, nothing)
		return expect(runs, ran, err)
	}
}

type rate struct {
	From, To string
	Rate     float64
}

func remember(runs bool) func(context.Context, guard.Name) error {
	return func(ctx context.Context, name guard.Name) error {
		ran := false
		_, err := guard.Remember(ctx, name, time.Hour, func(context.Context) (rate, error) {
			ran = true
			return rate{"EUR", "USD", 1.1}, nil
		})
		return expect(runs, ran, err)
	}
}

func saveText(text string) func(context.Context, guard.Name) error {
	return func(ctx context.Context, name guard.Name) error {
		return guard.Do(ctx, name, func(ctx context.Context) error { return guard.Save(ctx, name, time.Hour, text) })
	}
}

func save(ctx context.Context, r *replica, n int) (call, error) {
	return onName(saveText(strings.Repeat("x", n)))(ctx, r, n)
}

func load(ctx context.Context, name guard.Name) error {
	_, found, err := guard.Load[string](ctx, name)
	return expect(true, found, err)
}
