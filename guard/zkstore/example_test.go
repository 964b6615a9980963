package zkstore_test

import (
	"context"
	"log"
	"os"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/zkstore"
)

func ExampleOpen() {
	if err := sendReport(context.Background(), os.Getenv("ZOOKEEPER_PASSWORD"), nothing); err != nil {
		log.Print(err)
	}
}

func sendReport(ctx context.Context, password string, send func(context.Context) error) error {
	servers := []string{"zk1:2181", "zk2:2181", "zk3:2181"}
	store, err := zkstore.Open(servers, "/holdfast", zkstore.Digest("shop", password))
	if err != nil {
		return err
	}
	defer store.Close()
	locks, err := guard.New(store)
	if err != nil {
		return err
	}
	defer locks.Close(context.WithoutCancel(ctx))
	return guard.Do(ctx, locks.Name("report"), send)
}
