// This program runs a ZooKeeper for .ci/install.sh until it is killed, and writes its address to a file.
package main

import (
	"log"
	"os"
	"time"

	"github.com/holdfast-go/holdfast/internal/testenv/proc"
	"github.com/holdfast-go/holdfast/internal/testenv/zookeeper"
)

func main() {
	server, err := proc.Start(zookeeper.Spec())
	if err == nil {
		err = os.WriteFile(os.Args[1], []byte(server.Addr()), 0o600)
	}
	if err != nil {
		log.Fatal(err)
	}
	log.Print("ready to serve")
	time.Sleep(24 * time.Hour)
}
