package lottery

import (
	"cmp"
	"runtime"
	"strings"
	"time"

	"github.com/holdfast-go/holdfast/internal/etcdbin"
	"github.com/holdfast-go/holdfast/internal/testenv/postgres"
	"github.com/holdfast-go/holdfast/internal/testenv/zookeeper"
)

// Share is how much is played.
type Share struct {
	Seed  uint64 // of the first play on each ground; the next ones count up
	Plays map[Ground]int
	Say   func(format string, args ...any)
	Logs  bool // It prints each play that has a finding, which on real servers may not repeat.
	Side  int  // plays at a time; 0 for a number that suits the ground and the machine

	program string // see Order
}

const sayEvery = 10 * time.Second

// side is how many plays go on at a time for each CPU. On servers they mostly wait. With more, the CPUs are saturated, and a late
// answer looks like an outage.
var side = map[Ground]int{Memory: 1, Redis: 4, Postgres: 2, Etcd: 4, MySQL: 2, MariaDB: 2, Kubernetes: 2, ZooKeeper: 1}

// missing is what this machine lacks for plays on a ground.
func missing(on Ground) error {
	switch on {
	case Postgres:
		_, err := postgres.Program("postgres")()
		return err
	case MySQL, MariaDB:
		_, err := flavors[on].Program()()
		return err
	case Etcd, Kubernetes:
		_, err := etcdbin.Path()
		return err
	case ZooKeeper:
		_, err := zookeeper.Program()
		return err
	case Memory, Redis:
	}
	return nil
}

// Do plays the share, and says now and then how far it is.
func (s Share) Do() (totals []*Total, err error) {
	for on, n := range s.Plays {
		if n == 0 {
			continue
		}
		if err := missing(on); err != nil {
			return nil, err
		}
	}
	for _, on := range Grounds {
		n := s.Plays[on]
		if n == 0 {
			continue
		}
		t := &Total{On: on}
		totals = append(totals, t)
		said := time.Now()
		orders := Orders(on, s.Seed, n)
		for i := range orders {
			orders[i].program = s.program
		}
		err := Run(orders, cmp.Or(s.Side, side[on]*runtime.NumCPU()), func(r Report) {
			t.Add(r)
			if s.Logs && len(r.Found) > 0 {
				s.Say("%v%s", New(on, r.Seed), strings.Join(r.Log, "\n"))
			}
			if time.Since(said) > sayEvery {
				said = time.Now()
				s.Say("%v of %d", t, n)
			}
		})
		if err != nil {
			return totals, err
		}
		s.Say("%v\n    faults: %v", t, t.Faults)
	}
	return totals, nil
}
