package main

import (
	"errors"
	"log"
	"slices"

	"github.com/holdfast-go/holdfast/internal/bench/server"
	"github.com/holdfast-go/holdfast/internal/bench/work"
	"github.com/holdfast-go/holdfast/internal/testenv/proc"
)

// These values of -redis are not files.
const (
	currentRedis = "current"
	debianRedis  = "debian"
	bothRedises  = "both"
)

// quickBeside is how many repetitions a quick run makes on its second server, where nothing is
// judged. They take a little over a minute.
const quickBeside = 7

// redisServer is a server program that the workloads run on.
type redisServer struct {
	bin     string
	version string // such as "Redis 8.8.0"
	current bool   // whether it has the version that goals are judged on
}

func identify(program proc.Program) (redisServer, error) {
	bin, err := program()
	if err != nil {
		return redisServer{}, err
	}
	version, err := server.Version(bin)
	return redisServer{bin: bin, version: version}, err
}

// servers returns the one or two servers that -redis asks for, the current one first. If one of two
// is missing, the run goes on with the other, and the note says so.
func (c *config) servers() (servers []redisServer, note string, err error) {
	current, noCurrent := identify(proc.Cached("redis-server", "redis-current"))
	current.current = true
	if c.redis == currentRedis {
		return []redisServer{current}, "", noCurrent
	}
	both, bin := c.redis == "" || c.redis == bothRedises, c.redis
	if both || c.redis == debianRedis {
		bin = "redis-server"
	}
	other, noOther := identify(proc.Find(bin, "run .ci/setup redis-server"))
	other.current = noCurrent == nil && other.version == current.version
	switch {
	case !both:
		return []redisServer{other}, "", noOther
	case noCurrent != nil && noOther != nil:
		return nil, "", errors.Join(noCurrent, noOther)
	case noCurrent != nil:
		servers, note = []redisServer{other}, "The current Redis is left out: "+noCurrent.Error()
	case noOther != nil:
		servers, note = []redisServer{current}, "Debian's Redis is left out: "+noOther.Error()
	case other.current:
		servers, note = []redisServer{current}, "Debian's Redis is left out: the one in the PATH is "+other.version+" too"
	default:
		return []redisServer{current, other}, "", nil
	}
	log.Print(note) //nolint:gosec // The paths in the note come from the environment of the user who reads it.
	return servers, note, nil
}

// beside returns the part of the plan that is repeated on the second server.
func (c *config) beside(plan []work.Workload) []work.Workload {
	var part []work.Workload
	for _, w := range plan {
		free := slices.Contains([]string{"w1", "w2"}, w.Name)
		if free && c.quick && c.reps == 0 {
			w.Load.Reps = quickBeside
		}
		if free || c.redis == bothRedises && work.OnRedis(w.Name) {
			part = append(part, w)
		}
	}
	return part
}
