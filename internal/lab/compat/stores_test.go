package compat_test

import (
	"strings"
	"testing"
	"time"

	"github.com/holdfast-go/holdfast/internal/testenv/etcd"
	"github.com/holdfast-go/holdfast/internal/testenv/postgres"
	"github.com/holdfast-go/holdfast/internal/testenv/proc"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

// store is a running server, as the replica's arguments name it.
type store struct{ kind, address string }

func startRedis(t *testing.T) store { return store{"redis", redistest.Start(t).Addr()} }

// startRedlock starts its nodes in the past, so that their restart grace is over.
func startRedlock(t *testing.T) store {
	var addresses []string
	for _, node := range redistest.NodesWithClock(t, 3, -2*time.Minute) {
		node.SetClock(0)
		addresses = append(addresses, node.Addr())
	}
	return store{"redlock", strings.Join(addresses, ",")}
}

// startPostgres applies the schemas of the versions in order.
func startPostgres(t *testing.T, schemas ...version) store {
	s := store{"postgres", postgres.Start(t)}
	for _, v := range schemas {
		newPair(t).startReplica(s, v).call(migrate)
	}
	return s
}

func startEtcd(t *testing.T) store {
	// Without fsync, a busy disk cannot delay the server.
	return store{"etcd", etcd.URL(proc.Use(t, etcd.Spec("--unsafe-no-fsync")).Port)}
}
