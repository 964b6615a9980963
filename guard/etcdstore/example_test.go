package etcdstore_test

import (
	"context"
	"fmt"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/etcdstore"
)

func Example() {
	store, err := etcdstore.Open(clientv3.Config{
		Endpoints: []string{"http://etcd1:2379", "http://etcd2:2379", "http://etcd3:2379"},
	})
	if err != nil {
		fmt.Println(err)
		return
	}
	defer store.Close()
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
}
