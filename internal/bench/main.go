// Command bench measures holdfast, other lock libraries and the bare commands
// side by side, on redis-servers that it starts itself.
package main

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"runtime/pprof"
	"strings"
	"time"

	"github.com/redis/go-redis/v9/logging"

	"github.com/holdfast-go/holdfast/internal/bench/against"
	"github.com/holdfast-go/holdfast/internal/bench/contest"
	"github.com/holdfast-go/holdfast/internal/bench/place"
	"github.com/holdfast-go/holdfast/internal/bench/report"
	"github.com/holdfast-go/holdfast/internal/bench/server"
	"github.com/holdfast-go/holdfast/internal/bench/work"
	"github.com/holdfast-go/holdfast/internal/testenv/mysqlserver"
)

const nodes = 5

// config is what the flags say.
type config struct {
	workloads, contestants []string

	quick    bool
	together bool
	shape    string
	reps     int
	dur      time.Duration
	ttl      time.Duration
	redis    string
	out      string

	profile string
	against string
	args    []string // all flags, as they were given
}

func main() {
	logging.Disable() // go-redis would report the servers that are down on purpose.
	log.SetFlags(log.Ltime | log.Lmsgprefix)
	work.Child()
	c, err := parse(os.Args[1:])
	if err == nil && !c.together {
		err = place.Apart()
	}
	if err == nil {
		err = c.run(os.Stdout)
	}
	switch {
	case errors.Is(err, flag.ErrHelp):
		os.Exit(2)
	case err != nil:
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

func parse(args []string) (*config, error) {
	c := &config{args: args}
	f := flag.NewFlagSet("bench", flag.ContinueOnError)
	w := f.String("w", "", "workloads, such as w1,w3 (default all)")
	names := f.String("c", "", "contestants (default all); ratios need the one that a table names after ×, usually floor")
	f.BoolVar(&c.quick, "quick", false, "fewer shapes and shorter, except in w1, w2, w14 and w15: about 24 minutes")
	f.BoolVar(&c.together, "together", true, "servers and clients share all CPUs")
	apart := f.Bool("apart", false, "servers and clients get half of the CPUs each; overrides -together")
	f.StringVar(&c.shape, "s", "", "only shapes with this in their name, such as '256 goroutines'")
	f.IntVar(&c.reps, "reps", 0, "repetitions, instead of each workload's own")
	f.DurationVar(&c.dur, "dur", 0, "time of a measurement, instead of each workload's own")
	f.DurationVar(&c.ttl, "ttl", 0, "TTL of the locks, whole seconds (default 10s, 3s with -quick)")
	f.StringVar(&c.redis, "redis", "", "current, debian or a `file` for that server only, or both for all workloads on both "+
		"(default all on the current Redis and w1 and w2 on Debian's; both with -against)")
	f.StringVar(&c.out, "out", "", "folder for benchmark.md and benchmark.svg (default ../../docs/results if all is run, otherwise nothing is written)")
	f.StringVar(&c.profile, "profile", "", "file for a CPU profile of this process on the first Redis: not of servers, and not of w4 and w5")
	f.StringVar(&c.against, "against", "", "commit to compare holdfast with, in w1 to w5, w9, w12 and w15: about seven minutes on each Redis")
	if err := f.Parse(args); err != nil {
		return nil, err
	}
	if f.NArg() > 0 {
		return nil, fmt.Errorf("%q is not a flag", f.Arg(0))
	}
	if c.against != "" {
		if c.out+c.profile != "" {
			return nil, errors.New("-against only prints: leave out -out and -profile")
		}
		c.quick, *names = true, cmp.Or(*names, "holdfast,holdfast-keep")
	}
	c.together = c.together && !*apart
	c.workloads, c.contestants = split(*w), split(*names)
	if c.out == "" && *w+*names+c.shape == "" {
		c.out = "../../docs/results"
	}
	if c.ttl == 0 {
		c.ttl = 10 * time.Second
		if c.quick {
			c.ttl = work.QuickTTL
		}
	}
	if against.Commit() != "" { // The parent has checked the names, and an older commit may lack some.
		return c, nil
	}
	for _, name := range c.contestants {
		if _, ok := contest.Find(name); !ok {
			return nil, fmt.Errorf("no contestant %q", name)
		}
	}
	return c, nil
}

func split(list string) []string {
	return strings.FieldsFunc(list, func(r rune) bool { return r == ',' || r == ' ' })
}

func (c *config) run(stdout io.Writer) error {
	plan, err := c.plan()
	if err != nil {
		return err
	}
	if c.against != "" {
		return c.compare(plan, stdout)
	}
	if c.out != "" {
		if err := os.MkdirAll(c.out, 0o755); err != nil {
			return err
		}
	}
	page, err := c.page(plan)
	if err != nil {
		return err
	}
	if c.out == "" {
		_, err = io.WriteString(stdout, page.Markdown("benchmark.svg"))
		return err
	}
	fmt.Fprintln(stdout, strings.Join(page.Bars(), "\n"))
	return errors.Join(
		os.WriteFile(filepath.Join(c.out, "benchmark.md"), []byte(page.Markdown("benchmark.svg")), 0o644),
		os.WriteFile(filepath.Join(c.out, "benchmark.svg"), []byte(page.Plot()), 0o644))
}

// page measures the plan on the first server, and a part of it on the second.
func (c *config) page(plan []work.Workload) (*report.Page, error) {
	servers, note, err := c.servers()
	if err != nil {
		return nil, err
	}
	begin, load, first := time.Now(), busy(), servers[0]
	log.Printf("measuring on %s", first.version)
	r, err := c.profiled(first.bin, plan)
	if err != nil {
		return nil, err
	}
	if len(r.Results) == 0 {
		return nil, errNothingMeasured
	}
	page := &report.Page{Redis: first.version, Current: first.current, Results: r.Results}
	versions := first.version
	if part := c.beside(plan); len(servers) > 1 && len(part) > 0 {
		second := servers[1]
		log.Printf("measuring on %s", second.version)
		if r, err = c.measure(second.bin, part, nil); err != nil {
			return nil, err
		}
		page.Beside = &report.Page{Redis: second.version, Results: r.Results}
		versions += " and " + second.version
	}
	page.About = c.about(begin, load, versions)
	if note != "" {
		page.About = append(page.About, note)
	}
	return page, nil
}

// profiled is measure with a profile if one is wanted.
func (c *config) profiled(bin string, plan []work.Workload) (*work.Run, error) {
	if c.profile == "" {
		return c.measure(bin, plan, nil)
	}
	f, err := os.Create(c.profile)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	if err := pprof.StartCPUProfile(f); err != nil {
		return nil, err
	}
	defer pprof.StopCPUProfile()
	return c.measure(bin, plan, nil)
}

// measure runs the plan on servers that it starts from bin. It waits before each repetition if
// wait is set.
func (c *config) measure(bin string, plan []work.Workload, wait func() bool) (*work.Run, error) {
	r := &work.Run{TTL: c.ttl, Names: c.contestants, Log: log.Printf, Wait: wait}
	for range nodes {
		s, err := server.Start(bin)
		if err != nil {
			return nil, err
		}
		defer s.Close()
		r.Servers = append(r.Servers, s)
	}
	for _, w := range plan {
		at := time.Now()
		if err := w.Do(r, w.Load); err != nil {
			return nil, fmt.Errorf("%s: %w", w.Name, err)
		}
		for _, s := range r.Servers {
			s.Flush()
		}
		r.Log("%s: %v", w.Name, time.Since(at).Round(time.Second))
	}
	return r, nil
}

// about describes the run: its command, machine and versions.
func (c *config) about(begin time.Time, load, versions string) []string {
	about := []string{
		fmt.Sprintf("%v, `%s`", time.Since(begin).Round(time.Second),
			"make bench ARGS='"+strings.Join(os.Args[1:], " ")+"'"),
		fmt.Sprintf("%s/%s, %s, on loopback%s", runtime.GOOS, runtime.GOARCH, place.About(), load),
		fmt.Sprintf("%s without persistence, %s, TTL %v", versions, runtime.Version(), c.ttl),
	}
	for _, other := range []struct {
		workload string
		version  func() (string, error)
	}{{"W7", server.PostgresVersion}, {"W8", server.EtcdVersion}, {"W10", mysqlserver.MySQL.Version}} {
		line := other.workload + " with "
		version, err := other.version()
		if err != nil {
			line, version = other.workload+" is left out: ", err.Error()
		}
		about = append(about, line+version)
	}
	info, _ := debug.ReadBuildInfo()
	for _, path := range []string{"redis/go-redis/v9", "bsm/redislock", "go-redsync/redsync/v4", "redis/rueidis"} {
		for _, m := range info.Deps {
			if m.Path == "github.com/"+path {
				about[2] += fmt.Sprintf(", %s %s", path, m.Version)
			}
		}
	}
	return about
}

// busy tells how busy the machine is, where it says so.
func busy() string {
	load, err := os.ReadFile("/proc/loadavg")
	if err != nil {
		return ""
	}
	return ", load average " + strings.Join(strings.Fields(string(load))[:3], " ") + " at the beginning"
}
