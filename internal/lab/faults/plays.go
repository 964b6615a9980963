package main

import (
	"errors"
	"flag"
	"fmt"
	"runtime"
	"strings"
	"time"

	"github.com/holdfast-go/holdfast/internal/lab/faults/lottery"
)

func say(format string, args ...any) { fmt.Printf(format+"\n", args...) }

// plays runs the lottery, or those of its plays again that are named. It returns
// what came of it in Markdown.
func plays(args []string) (page string, err error) {
	s := lottery.Share{Plays: map[lottery.Ground]int{}, Say: say}
	how := map[lottery.Ground]*int{}
	flags := flag.NewFlagSet("lottery", flag.ExitOnError)
	flags.Uint64Var(&s.Seed, "seed", uint64(time.Now().Unix()), "of the first play; the next ones count up")
	flags.IntVar(&s.Side, "p", 0, "plays at a time (default by store and CPUs)")
	flags.BoolVar(&s.Logs, "logs", false, "print each play that has a finding")
	control := flags.Bool("control", false, "play with known faults in the library, and expect the judge to find them")
	for on, n := range map[lottery.Ground]int{
		lottery.Memory: 18_000, lottery.Redis: 2000, lottery.Postgres: 500, lottery.Etcd: 500,
		lottery.MySQL: 200, lottery.MariaDB: 200, lottery.Kubernetes: 200, lottery.ZooKeeper: 200,
	} {
		how[on] = flags.Int(string(on), n, "plays there")
	}
	_ = flags.Parse(args) // it ends the program instead
	for on, n := range how {
		s.Plays[on] = *n
	}
	for _, name := range flags.Args() {
		found, e := lottery.Repeat(name, 8*runtime.NumCPU(), say)
		if found {
			e = fmt.Errorf("%s went wrong", name)
		}
		err = errors.Join(err, e)
	}
	if flags.NArg() > 0 {
		return "", err
	}
	if *control {
		return "", s.Control()
	}
	totals, err := s.Do()
	if err != nil {
		return "", err
	}
	lines := []string{fmt.Sprintf("\n# Lottery\n\nSeed %d.\n", s.Seed)}
	var bad []string
	for _, t := range totals {
		lines, bad = append(lines, fmt.Sprintf("- %v", t)), append(bad, t.Lines()...)
	}
	if len(bad) > 0 {
		err = errors.New(strings.Join(bad, "\n"))
	}
	return strings.Join(lines, "\n") + "\n", err
}
