// Command run explores the models and writes the results to a Markdown table.
//
//	go run -C internal/lab ./model/run                      everything
//	go run -C internal/lab ./model/run -small               what the tests run
//	go run -C internal/lab ./model/run -big                 the others: about half an hour, 4 GB
//	go run -C internal/lab ./model/run -match 'mark|tokens' only some; the other rows of the table stay
//	go run -C internal/lab ./model/run -match mark -trace   with the way to each broken rule
//
// It fails if a verdict is not the expected one.
package main

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"runtime/debug"
	"slices"

	"github.com/holdfast-go/holdfast/internal/lab/model"
	"github.com/holdfast-go/holdfast/internal/lab/model/explore"
)

func main() {
	var (
		match = flag.String("match", "", "only cases whose `pattern` occurs in model, name or bounds")
		small = flag.Bool("small", false, "only what the tests run")
		big   = flag.Bool("big", false, "only what the tests leave out")
		trace = flag.Bool("trace", false, "print how each broken rule is reached")
		limit = flag.Int("limit", 160_000_000, "give up a case at this many `states`")
		file  = flag.String("o", "../../docs/results/models.md", "table to write; empty for none")
	)
	flag.Parse()
	selected := func(c explore.Case) bool { return c.Big && !*small || !c.Big && !*big }
	if err := run(*match, selected, *trace, *limit, *file); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(match string, selected func(explore.Case) bool, trace bool, limit int, file string) error {
	pattern, err := regexp.Compile(match)
	if err != nil {
		return err
	}
	table, err := model.ReadTable(file)
	if err != nil {
		return err
	}
	cases := slices.DeleteFunc(model.Cases(), func(c explore.Case) bool { return !selected(c) || !pattern.MatchString(c.Key()) })
	if len(cases) == 0 {
		return fmt.Errorf("model: the flags select no case (-match %q)", match)
	}
	wrong := 0
	for _, c := range cases {
		r := c.Run(explore.Options{Hashed: c.Big, MaxStates: limit})
		debug.FreeOSMemory() // the next case starts with none
		row := model.Row(c, r)
		fmt.Println(row)
		if trace {
			for i, step := range r.Trace {
				fmt.Printf("  %2d. %s\n", i, step)
			}
		}
		if r.Verdict() != c.Expected() {
			wrong++
		}
		table[c.Key()] = row
		if err := model.WriteTable(file, table); err != nil {
			return err
		}
	}
	if wrong > 0 {
		return fmt.Errorf("model: %d verdicts are not the expected ones", wrong)
	}
	return nil
}
