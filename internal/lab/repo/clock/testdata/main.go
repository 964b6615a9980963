// This program takes a free lock on a store that does nothing, and prints # before each call.
package main

import (
	"context"
	"time"

	"github.com/holdfast-go/holdfast/guard"
)

type idle struct{ since, until time.Time }

func (s idle) Acquire(_ context.Context, r guard.Request) (guard.Lease, error) {
	return guard.Lease{Request: r, Token: 1, Since: s.since, Until: s.until}, nil
}
func (idle) Renew(_ context.Context, l guard.Lease) (guard.Lease, error) { return l, nil }
func (idle) Release(context.Context, guard.Lease) error                  { return nil }

func main() {
	g, err := guard.New(idle{time.Now(), time.Now().Add(time.Hour)})
	check(err)
	ctx, name, nothing := context.Background(), g.Name("x"), func(context.Context) error { return nil }
	for range 100 {
		println("#")
		check(guard.Do(ctx, name, nothing))
	}
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}
