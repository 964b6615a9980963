package zkstore_test

import (
	"context"
	"log"
	"net"
	"os"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/zkstore"
)

func ExampleNew() {
	if err := sendReport(context.Background(), os.Getenv("ZOOKEEPER_PASSWORD"), nothing); err != nil {
		log.Print(err)
	}
}

func sendReport(ctx context.Context, password string, send func(context.Context) error) error {
	servers := []string{"zk1:2181", "zk2:2181", "zk3:2181"}
	conn, _, err := zk.Connect(servers, 10*time.Second,
		zk.WithHostProvider(zkstore.FollowDNS()),
		zk.WithDialer(zkstore.LimitHandshake(net.DialTimeout)))
	if err != nil {
		return err
	}
	defer conn.Close()
	if err := conn.AddAuth("digest", []byte("shop:"+password)); err != nil {
		return err
	}
	store, err := zkstore.New(conn, "/holdfast", zk.AuthACL(zk.PermAll))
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
