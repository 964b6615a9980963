package postgres

import (
	"context"

	"github.com/jackc/pgx/v5"
)

// Listen returns the function for pgstore.Listen that its documentation shows.
func Listen(dsn string) func(context.Context, func(string)) error {
	return func(ctx context.Context, heard func(payload string)) error {
		conn, err := pgx.Connect(ctx, dsn)
		if err != nil {
			return err
		}
		defer func() { _ = conn.Close(context.WithoutCancel(ctx)) }()
		if _, err := conn.Exec(ctx, "LISTEN holdfast"); err != nil {
			return err
		}
		for {
			n, err := conn.WaitForNotification(ctx)
			if err != nil {
				return err
			}
			heard(n.Payload)
		}
	}
}
