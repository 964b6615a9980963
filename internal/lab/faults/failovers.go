package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/redis/go-redis/v9/logging"

	"github.com/holdfast-go/holdfast/internal/lab/faults/failover"
)

// failovers runs the failover campaign, and writes its page if no scenario was left out.
func failovers(args []string) error {
	flags := flag.NewFlagSet("failover", flag.ExitOnError)
	rounds := flags.Int("rounds", 6, "trials of each scenario; one that may show violations runs once")
	parallel := flags.Int("p", 12, "trials at a time")
	match := flags.String("match", "", "only scenarios with this in their name, such as cluster/crash or wait=0")
	_ = flags.Parse(args) // It exits on an error.
	plan := failover.Plan(*rounds, *match)
	if len(plan) == 0 || *rounds < 1 || *parallel < 1 {
		return errors.New("nothing to run: check -match, -rounds and -p")
	}
	logging.Disable() // go-redis logs every failed dial.
	start := time.Now()
	results := failover.RunAll(plan, *parallel, say)
	page := fmt.Sprintf("# Failovers\n\n`make faults ARGS='%s'` took %v with %s.\n"+
		"The [README of the fault suite](../../internal/lab/faults/README.md#failovers) describes the method.\n%s",
		strings.Join(append([]string{"failover"}, args...), " "), time.Since(start).Round(time.Second), about(), results.Markdown())
	fmt.Print("\n", page)
	if *match != "" {
		return results.Err()
	}
	return errors.Join(results.Err(), results.CheckControls(), os.WriteFile("../../../docs/results/failover.md", []byte(page), 0o644))
}
