package lottery

import (
	"encoding/json"
	"os"
	"testing"

	"github.com/holdfast-go/holdfast/internal/lab/faults/tb"
	"github.com/holdfast-go/holdfast/internal/lab/faults/world"
)

// childEnv marks a process that plays for another one, and says on which ground.
const childEnv = "HOLDFAST_FAULTS_LOTTERY"

// Order is a play to be played.
type Order struct {
	On      Ground
	Seed    uint64
	Without []int // see Play.Without
	Tell    bool  // its log, even if nothing is found

	program string // It plays instead of this one, if it is set.
}

// Report is how a play went.
type Report struct {
	Order

	Calls  int
	Grants int           // how often work began under a lock
	Keeps  int           // calls on a lease that the Guard had kept
	Overs  int           // names that went from one process to another
	Faults []world.Fault // those that began
	Found  []Finding
	Log    []string
}

// Child plays what it is told on its input, and ends the process. In any other
// process it returns at once: call it first in main, or in TestMain. Plays have
// processes of their own since a lock that panics ends its process, and since
// only a test can open a bubble with a clock of its own.
func Child() {
	if os.Getenv(childEnv) == "" {
		return
	}
	testing.Main(func(string, string) (bool, error) { return true, nil }, []testing.InternalTest{{Name: "lottery", F: serve}}, nil, nil)
}

func serve(t *testing.T) {
	in, out := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	play := prepare(t, Ground(os.Getenv(childEnv)))
	err := out.Encode(Report{}) // it is ready
	for err == nil {
		var o Order
		if in.Decode(&o) != nil {
			return
		}
		err = out.Encode(o.report(play(New(o.On, o.Seed).Without(o.Without))))
	}
}

// prepare starts what all plays on a ground share, and returns what plays there.
func prepare(t *testing.T, on Ground) func(*Play) *game {
	open := openRedis
	switch on {
	case Memory:
		return func(p *Play) *game { return playMemory(t, p) }
	case Postgres:
		open = startPostgres(t).begin
	case Etcd:
		open = startEtcd(t).begin
	case MySQL, MariaDB:
		open = startMySQL(t, on).begin
	case Kubernetes:
		open = startKubernetes(t).begin
	case ZooKeeper:
		open = startZooKeeper(t).begin
	case Redis:
	}
	return func(p *Play) *game { return playReal(p, open) }
}

// playReal plays p on real servers. What open starts ends with the play.
func playReal(p *Play, open func(*tb.T, *Play) ground) (g *game) {
	err := tb.Run("play", func(t *tb.T) {
		g = newGame(p, open(t, p))
		if err := g.play(); err != nil {
			t.Fatal(err)
		}
	})
	if g == nil {
		g = newGame(p, nil)
	}
	if err != nil {
		g.wrong("the harness failed", "%v", err)
	}
	return g
}

func (o Order) report(g *game) Report {
	g.mu.Lock()
	defer g.mu.Unlock()
	r := Report{Order: o, Calls: len(g.visits), Grants: g.grants, Keeps: g.keeps, Overs: g.overs, Found: g.found}
	for _, t := range g.troubles {
		r.Faults = append(r.Faults, t.fault)
	}
	if o.Tell || len(g.found) > 0 {
		r.Log = g.log
	}
	return r
}
