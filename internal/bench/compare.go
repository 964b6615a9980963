package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"log"
	"os"
	"os/signal"
	"slices"
	"syscall"

	"github.com/holdfast-go/holdfast/internal/bench/against"
	"github.com/holdfast-go/holdfast/internal/bench/report"
	"github.com/holdfast-go/holdfast/internal/bench/work"
	"github.com/holdfast-go/holdfast/internal/testenv/proc"
)

// compare starts a program for each commit, with the same arguments and the file of one
// server. So these come here too, and measure.
func (c *config) compare(plan []work.Workload, stdout io.Writer) error {
	if commit := against.Commit(); commit != "" {
		log.SetPrefix(commit + " ")
		dir, err := proc.Dir()
		if err != nil {
			return err
		}
		defer os.RemoveAll(dir) // The reaper would remove it only a moment after the comparison has ended.
		return against.Answer(os.Stdin, stdout, func(wait func() bool) ([]work.Result, error) {
			r, err := c.measure(c.redis, plan, wait)
			if err != nil {
				return nil, err
			}
			return r.Results, nil
		})
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	servers, _, err := c.servers()
	if err != nil {
		return err
	}
	if err := c.compareOn(ctx, servers, stdout); err != nil {
		return cmp.Or(context.Cause(ctx), err)
	}
	return nil
}

// compareOn prints a table for each server as soon as it is measured.
func (c *config) compareOn(ctx context.Context, servers []redisServer, stdout io.Writer) error {
	pair, err := against.Build(ctx, c.against)
	if err != nil {
		return err
	}
	defer pair.Close()
	for _, s := range servers {
		log.Printf("measuring on %s", s.version)
		sides, err := pair.Run(ctx, slices.Concat(c.args, []string{"-redis", s.bin})) // The last -redis counts.
		if err != nil {
			return err
		}
		if len(sides[1].Results) == 0 {
			return errNothingMeasured
		}
		if _, err := fmt.Fprintf(stdout, "On %s:\n\n%s\n", s.version, report.Compare(sides[0], sides[1])); err != nil {
			return err
		}
	}
	return nil
}
