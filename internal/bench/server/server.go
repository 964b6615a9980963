// Package server starts the benchmark's servers on their CPUs, and reads the counters of Redis.
package server

import (
	"context"
	"strconv"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/holdfast-go/holdfast/internal/bench/place"
	"github.com/holdfast-go/holdfast/internal/testenv/proc"
)

// Server is a redis-server process of ours, without persistence.
type Server struct {
	*proc.Server

	Started time.Time // of the latest process

	ctl *redis.Client
}

// Start runs bin. The caller closes it.
func Start(bin string) (*Server, error) {
	s := &Server{}
	var addr string
	var err error
	s.Server, err = proc.Start(proc.Spec{
		Program: program(bin),
		Args: func(dir string, port int) []string {
			addr = proc.Loopback(port)
			return []string{"--port", strconv.Itoa(port), "--bind", "127.0.0.1", "--save", "", "--appendonly", "no", "--dir", dir,
				"--maxclients", "9000", "--loglevel", "warning"}
		},
		Started: func(pid int) error {
			s.Started = time.Now()
			s.ctl = redis.NewClient(&redis.Options{Addr: addr, PoolSize: 2, ReadTimeout: 20 * time.Second})
			return place.Server(pid)
		},
		Probe: func() error { return s.ctl.Ping(context.Background()).Err() },
	})
	return s, err
}

func program(bin string) proc.Program { return proc.Find(bin, "run .ci/setup redis-server") }

// Kill ends the process at once. Until Restart, [Read] does not wait for it.
func (s *Server) Kill() {
	_ = s.ctl.Close()
	s.Server.Kill()
}

// Close ends the server for good.
func (s *Server) Close() {
	s.Kill()
	s.Server.Close()
}

// Flush empties the server, which keeps the scripts it knows.
func (s *Server) Flush() { _ = s.ctl.FlushAll(context.Background()).Err() }

// Left counts the locks with name in their keys. Other keys that holdfast keeps
// for a name have a suffix behind the hash tag and are no locks.
func (s *Server) Left(name string) int {
	n := 0
	keys := s.ctl.Scan(context.Background(), 0, "*"+name+"*", 1000).Iterator()
	for key := range keys.Vals(context.Background()) {
		if !strings.Contains(key, "}:") {
			n++
		}
	}
	return n
}

// Version is what bin says about itself, such as "Redis 7.0.15" or "Valkey 9.1.0".
func Version(bin string) (string, error) {
	out, err := program(bin).Output("--version")
	if err != nil {
		return "", err
	}
	words := strings.Fields(out)
	for _, word := range words {
		if v, ok := strings.CutPrefix(word, "v="); ok {
			return words[0] + " " + v, nil
		}
	}
	return strconv.Quote(out), nil
}
