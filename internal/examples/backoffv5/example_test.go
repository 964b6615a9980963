// Package backoffv5_test shows a schedule of cenkalti/backoff v5, which holdfast itself does not require.
package backoffv5_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"time"

	"github.com/cenkalti/backoff/v5"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/retry"
)

// A schedule of v5 has no limit of its own, so Attempts or Elapsed adds one.
func Example() {
	policy := retry.Policy(func() retry.Backoff {
		schedule := backoff.NewExponentialBackOff()
		schedule.InitialInterval = 10 * time.Millisecond
		return schedule
	}).Attempts(3)
	locks, err := guard.New(memstore.New(), guard.WaitBy(policy))
	if err != nil {
		log.Fatal(err)
	}
	other, err := guard.Acquire(context.Background(), locks.Name("import"))
	if err != nil {
		log.Fatal(err)
	}

	err = guard.Do(context.Background(), locks.Name("import"), func(context.Context) error { return nil })
	fmt.Println(errors.Is(err, guard.ErrHeld), other.Release())
	// Output: true <nil>
}
