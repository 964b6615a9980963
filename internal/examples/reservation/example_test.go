package reservation_test

import (
	"context"
	"crypto/rand"
	"fmt"
	"time"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/internal/examples/reservation"
)

// A checkout reserves a seat for ten minutes, and another process ends the reservation when the customer cancels.
func Example() {
	ctx := context.Background()
	locks, _ := guard.New(memstore.New())
	defer locks.Close(ctx)

	seat := locks.Class("seat", guard.TTL(5*time.Second), guard.Wait(10*time.Second)).Name("12A")
	id := rand.Text() // Store it with the order.
	reserved, err := reservation.Reserve(ctx, seat, id, 10*time.Minute)
	fmt.Println("reserved:", reserved, err)

	reserved, err = reservation.Reserve(ctx, seat, rand.Text(), 10*time.Minute)
	fmt.Println("reserved for another customer:", reserved, err)

	ended, err := reservation.End(ctx, seat, id)
	fmt.Println("ended:", ended, err)
	// Output:
	// reserved: true <nil>
	// reserved for another customer: false <nil>
	// ended: true <nil>
}
