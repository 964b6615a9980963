package pgstore_test

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/stdlib"

	"github.com/holdfast-go/holdfast/guard/pgstore"
)

func openWithSecret(databaseURL string, currentPassword func(context.Context) (string, error)) (*pgstore.Store, error) {
	config, err := pgx.ParseConfig(databaseURL)
	if err != nil {
		return nil, err
	}
	return pgstore.OpenConnector(stdlib.GetConnector(*config,
		stdlib.OptionBeforeConnect(func(ctx context.Context, c *pgx.ConnConfig) (err error) {
			c.Password, err = currentPassword(ctx)
			return err
		})))
}

// The password is fetched when a connection is needed, and a failure to fetch it is an outage.
func ExampleOpenConnector() {
	store, err := openWithSecret("postgres://app@127.0.0.1/shop", func(context.Context) (string, error) {
		return "", errors.New("the vault is sealed")
	})
	if err != nil {
		fmt.Println(err)
		return
	}
	defer store.Close()
	_, _, err = store.Inspect(context.Background(), "x")
	fmt.Println(err)
	// Output: guard: store unavailable: the vault is sealed
}
