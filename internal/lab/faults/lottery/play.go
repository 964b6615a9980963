// Package lottery plays with settings: each play draws what users choose and where
// they run, lets them work under locks, and checks what the documentation promises
// whatever they chose.
package lottery

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-go/holdfast/internal/lab/faults/client"
	"github.com/holdfast-go/holdfast/internal/lab/faults/world"
)

// Ground is what a play runs on.
type Ground string

// Grounds. In memory an hour costs nothing, on real servers a play lasts 3 s.
const (
	Memory   Ground = "memory"
	Redis    Ground = "redis"
	Postgres Ground = "postgres"
	Etcd     Ground = "etcd"

	MySQL      Ground = "mysql"
	MariaDB    Ground = "mariadb"
	Kubernetes Ground = "kubernetes"
	ZooKeeper  Ground = "zookeeper"
)

// Grounds are all there are.
var Grounds = []Ground{Memory, Redis, Postgres, Etcd, MySQL, MariaDB, Kubernetes, ZooKeeper}

func (g Ground) real() bool { return g != Memory }

// swaps reports whether the store works by compare-and-swap. The servers of those stores take longer
// to restart than a play lasts, so their plays wait for that, and always end with a fresh client.
func (g Ground) swaps() bool { return g == MySQL || g == MariaDB || g == Kubernetes || g == ZooKeeper }

// Play is all that is drawn for one seed.
type Play struct {
	On      Ground
	Seed    uint64
	Service Service
	Guards  []Settings
	Calls   []Call
	Events  []Event
	Period  time.Duration // of all jobs, and for how long all values are kept
}

// period returns the period with which c calls OncePer.
func (p *Play) period(c *Call) time.Duration { return cmp.Or(p.Guards[c.Guard].Period, p.Period) }

// Service is how Redis runs.
type Service struct {
	Cluster bool
	Keeps   bool // its data over a restart
	Grace   bool // RestartGrace
}

// Settings are what one process chooses. Zero is the default.
type Settings struct {
	TTL, MaxHold, Wait, ReleaseWithin, Keep time.Duration

	Period time.Duration // Its calls of OncePer have this period in place of the play's, as during a deploy.

	Behind     bool // ReleaseWithin(0)
	NoWait     bool
	MaxWaiters int
	Client     client.Settings // of Redis
	Session    Session         // of PostgreSQL, MySQL or MariaDB
}

// odd reports whether the store may fail when nothing else is wrong, or the machine is busy.
func (s Settings) odd() bool { return s.Client.Odd() || s.Session.odd() }

// Call is a goroutine that wants a name, once or more often.
type Call struct {
	Guard, Name int
	Verb        Verb
	Begin       time.Duration // since the play began
	Times       int
	Pause       time.Duration // between two times
	Wait        time.Duration // Name.Wait; 0: as the Guard says
	Limit       time.Duration // of its context; 0: none
	Cancelled   bool          // by hand and not by a deadline
	Works       time.Duration
	Deaf        bool // the work takes no notice of its context
	Fails       bool // the work returns an error
	Nests       bool // the work asks for the name that it holds
	Places      int  // of AtMost; 0: it holds the name alone
	Also        int  // another name, for All
	More        int  // All also wants this many names that follow Also, so that it requests some early.
}

// Verb is a function of package guard.
type Verb string

// Verbs.
const (
	Do      Verb = "Do"
	Try     Verb = "Try"
	Acquire Verb = "Acquire"

	Lead     Verb = "Lead"
	All      Verb = "All"
	OncePer  Verb = "OncePer"
	Remember Verb = "Remember"
)

// shared is the limit of readers.
const shared = math.MaxInt32

// Event is something that goes wrong. How long it lasts and whom it hits follows
// from Draw.
type Event struct {
	Fault world.Fault
	At    time.Duration // since the play began, or since a turn
	After int           // which turn: a name goes from one process to another, or one begins to keep it; 0: none
	Draw  uint64
}

// names are what the calls want.
var names = slices.Concat(world.Counters, world.Brief)

const forever = math.MaxInt64

// choice puts a setting into words; one that was left alone has none.
func choice(name string, d time.Duration) string {
	switch {
	case d == 0:
		return ""
	case d == forever:
		return name + " math.MaxInt64"
	case d > 1000*time.Hour:
		return name + " 100 years"
	}
	return fmt.Sprintf("%s %v", name, d)
}

func given(is bool, words string) string {
	if is {
		return words
	}
	return ""
}

// join leaves out what is empty.
func join(words ...string) string {
	var said []string
	for _, w := range words {
		if w != "" {
			said = append(said, w)
		}
	}
	return strings.Join(said, ", ")
}

func (s Service) String() string {
	return join(given(s.Cluster, "Cluster"), given(s.Keeps, "data kept over restarts"), given(s.Grace, "RestartGrace"))
}

func (s Settings) String() string {
	ttl := choice("TTL", s.TTL)
	if s.TTL < 300*time.Millisecond {
		ttl = "short " + ttl
	}
	return join(ttl, choice("MaxHold", s.MaxHold), choice("Wait", s.Wait), choice("ReleaseWithin", s.ReleaseWithin),
		choice("its own period of", s.Period),
		given(s.Behind, "ReleaseWithin(0)"), choice("Keep", s.Keep), given(s.NoWait, "NoWait"), given(s.MaxWaiters > 0, fmt.Sprintf("MaxWaiters %d", s.MaxWaiters)), s.Client.String(), s.Session.String())
}

func (c Call) String() string {
	limit := choice("deadline in", c.Limit)
	if c.Cancelled {
		limit = choice("cancelled after", c.Limit)
	}
	places := given(c.Places > 0, fmt.Sprintf("AtMost %d", c.Places))
	if c.Places == shared {
		places = "Shared"
	}
	return join(fmt.Sprintf("guard %d: %s %s at %v", c.Guard, c.Verb, strings.Join(c.names(), " and "), c.Begin), places,
		given(c.Times > 1, fmt.Sprintf("%d times with pauses of %v", c.Times, c.Pause)),
		choice("Name.Wait", c.Wait), limit, fmt.Sprintf("works %v", c.Works),
		given(c.Deaf, "deaf to its context"), given(c.Fails, "fails"), given(c.Nests, "nests"))
}

func (e Event) String() string {
	if e.After > 0 {
		return fmt.Sprintf("%s, %v after turn %d", e.Fault, e.At, e.After)
	}
	return fmt.Sprintf("%s, at %v", e.Fault, e.At)
}

func (p *Play) String() string {
	lines := []string{fmt.Sprintf("%s/%d", p.On, p.Seed)}
	if s := p.Service.String(); s != "" {
		lines = append(lines, "  Redis: "+s)
	}
	if slices.ContainsFunc(p.Calls, func(c Call) bool { return c.Verb == OncePer || c.Verb == Remember }) {
		lines = append(lines, fmt.Sprintf("  period of jobs and values: %v", p.Period))
	}
	for i, s := range p.Guards {
		lines = append(lines, fmt.Sprintf("  guard %d: %v", i, s))
	}
	for _, c := range p.Calls {
		lines = append(lines, fmt.Sprintf("  %v", c))
	}
	for _, e := range p.Events {
		lines = append(lines, fmt.Sprintf("  %v", e))
	}
	return strings.Join(lines, "\n") + "\n"
}
