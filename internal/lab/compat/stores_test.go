package compat_test

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/internal/etcdbin"
	"github.com/holdfast-go/holdfast/internal/testenv/postgres"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
	"github.com/holdfast-go/holdfast/internal/testenv/server"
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
	const peer = "unix://peer:0"
	binary, err := etcdbin.Path()
	require.NoError(t, err)
	var url string
	server.Start(t, "ready to serve client requests", func(port int) *exec.Cmd {
		url = fmt.Sprint("http://127.0.0.1:", port)
		// Without fsync, a busy disk cannot delay the server.
		cmd := exec.Command(binary, "--unsafe-no-fsync", "--listen-client-urls", url, "--advertise-client-urls", url,
			"--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer, "--initial-cluster", "default="+peer)
		cmd.Dir = server.Dir(t)
		return cmd
	})
	return store{"etcd", url}
}
