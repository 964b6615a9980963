package pgstore

import (
	"context"
	"time"

	"github.com/holdfast-go/holdfast/guard/internal/storekit"
)

// Option changes how [Open] or [OpenConnector] makes a Store.
type Option func(*Store)

// Listen makes PostgreSQL notify the next waiter, which is faster than polling. database/sql cannot
// receive notifications, so the function listen uses the driver directly. It sends LISTEN
// holdfast on a connection of its own, calls heard with the payload of each notification, and returns
// once the connection fails or ctx ends. With pgx:
//
//	func(ctx context.Context, heard func(payload string)) error {
//		conn, err := pgx.Connect(ctx, url)
//		if err != nil {
//			return err
//		}
//		defer conn.Close(context.WithoutCancel(ctx))
//		if _, err := conn.Exec(ctx, "LISTEN holdfast"); err != nil {
//			return err
//		}
//		for {
//			n, err := conn.WaitForNotification(ctx)
//			if err != nil {
//				return err
//			}
//			heard(n.Payload)
//		}
//	}
//
// The Store calls listen when somebody waits for the first time, and again a second after it has
// returned or panicked, until Close. ctx also ends when the Store moves to another primary.
// A notification that is lost costs up to 100 ms. PgBouncer in transaction mode
// passes none on: connect to the server itself. If the password changes, listen has
// to fetch the current one on each call. With several hosts, its URL needs the two settings that [Open] adds.
func Listen(listen func(ctx context.Context, heard func(payload string)) error) Option {
	return func(s *Store) { s.listen = listen }
}

func (s *Store) keepListening() {
	for s.pool.open.Err() == nil {
		// If it fails, the waiters poll.
		_ = storekit.Call("panic", func() error { return s.listen(s.pool.primary.Tenure(), s.waiters.hear) })
		select {
		case <-time.After(time.Second):
		case <-s.pool.open.Done():
		}
	}
}
