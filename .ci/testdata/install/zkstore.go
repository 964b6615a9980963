package main

import (
	"errors"
	"os"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/zkstore"
)

// open reads the server's address from a file, since ZooKeeper cannot listen on a socket.
func open(file string) (guard.Store, error) {
	address, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	conn, _, err := zk.Connect([]string{string(address)}, 10*time.Second, zk.WithLogInfo(false))
	if err != nil {
		return nil, err
	}
	acl := zk.WorldACL(zk.PermAll)
	if _, err := conn.Create("/holdfast", nil, zk.FlagPersistent, acl); err != nil && !errors.Is(err, zk.ErrNodeExists) {
		return nil, err
	}
	return zkstore.New(conn, "/holdfast", acl)
}
