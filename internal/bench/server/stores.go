package server

import (
	"strings"

	"github.com/holdfast-go/holdfast/internal/bench/place"
	"github.com/holdfast-go/holdfast/internal/testenv/etcd"
	"github.com/holdfast-go/holdfast/internal/testenv/postgres"
	"github.com/holdfast-go/holdfast/internal/testenv/proc"
)

// StartPostgres runs a PostgreSQL that flushes each commit, as it does by default. The caller closes it.
func StartPostgres() (*proc.Server, error) { return startPlaced(postgres.Spec("max_connections=300")) }

// StartEtcd runs one node with the settings it has by default. The caller closes it.
func StartEtcd() (*proc.Server, error) { return startPlaced(etcd.Spec()) }

// startPlaced moves a server to the servers' CPUs at once, so that its children inherit them.
func startPlaced(spec proc.Spec) (*proc.Server, error) {
	spec.Started = place.Server
	return proc.Start(spec)
}

// PostgresVersion is what the server says about itself, such as "PostgreSQL 15.18".
func PostgresVersion() (string, error) {
	out, err := postgres.Program("postgres").Output("--version")
	text, _, _ := strings.Cut(strings.TrimSpace(out), " (Debian")
	return strings.Replace(text, "postgres (PostgreSQL)", "PostgreSQL", 1), err
}

// EtcdVersion is what etcd says about itself, such as "etcd 3.7.4".
func EtcdVersion() (string, error) {
	out, err := etcd.Spec().Program.Output("--version")
	first, _, _ := strings.Cut(out, "\n")
	return strings.Replace(first, "etcd Version:", "etcd", 1), err
}
