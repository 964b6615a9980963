package memstore_test

import (
	"context"
	"errors"
	"fmt"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
)

// A test needs no server.
func Example() {
	store := memstore.New()
	locks, err := guard.New(store)
	if err != nil {
		fmt.Println(err)
		return
	}
	ctx := context.Background()
	defer locks.Close(ctx)

	fmt.Println(guard.Value(ctx, locks.Name("invoice", "42"), func(context.Context) (string, error) {
		return "billed", nil
	}))
	// Output: billed <nil>
}

// A test takes the lock away at the point that it wants to examine.
func ExampleStore_Lose() {
	store := memstore.New()
	locks, _ := guard.New(store)
	name := locks.Name("import")

	err := guard.Do(context.Background(), name, func(ctx context.Context) error {
		_ = store.Lose(name)
		fmt.Println(guard.Classify(ctx, ctx.Err()))
		return ctx.Err()
	})
	fmt.Println(errors.Is(err, guard.ErrLost))
	// Output:
	// interrupted
	// true
}
