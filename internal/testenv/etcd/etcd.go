// Package etcd gives tests and the benchmark a real etcd, of the release that etcdbin builds.
package etcd

import (
	"github.com/holdfast-go/holdfast/internal/etcdbin"
	"github.com/holdfast-go/holdfast/internal/testenv/proc"
)

// DataDir is where a node keeps its data, inside its folder.
const DataDir = "data"

// Spec describes a cluster of one node with the default settings. The flags override all others.
// The working directory must be inside the repository.
func Spec(flags ...string) proc.Spec {
	const peer = "unix://peer:0" // A socket in the node's folder saves a second port.
	return proc.Spec{
		Program: etcdbin.Path,
		Args: func(_ string, port int) []string {
			return append([]string{
				"--data-dir", DataDir, "--listen-client-urls", URL(port), "--advertise-client-urls", URL(port),
				"--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer, "--initial-cluster", "default=" + peer,
			}, flags...)
		},
		Ready: "ready to serve client requests",
	}
}

// URL returns where clients reach the node with this port.
func URL(port int) string { return "http://" + proc.Loopback(port) }
