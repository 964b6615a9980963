package main

import (
	"cmp"
	"context"
	"io"
	"log"
	"os"
	"os/signal"
	"syscall"

	"github.com/holdfast-go/holdfast/internal/bench/against"
	"github.com/holdfast-go/holdfast/internal/bench/report"
	"github.com/holdfast-go/holdfast/internal/bench/work"
	"github.com/holdfast-go/holdfast/internal/testenv/proc"
)

// compare starts a program for each commit, with the same arguments. So these come
// here too, and measure.
func (c *config) compare(stdout io.Writer) error {
	if commit := against.Commit(); commit != "" {
		log.SetPrefix(commit + " ")
		dir, err := proc.Dir()
		if err != nil {
			return err
		}
		defer os.RemoveAll(dir) // The reaper would remove it only a moment after the comparison has ended.
		return against.Answer(os.Stdin, stdout, func(wait func() bool) ([]work.Result, error) {
			plan, err := c.plan()
			if err != nil {
				return nil, err
			}
			r, err := c.measure(plan, wait)
			if err != nil {
				return nil, err
			}
			return r.Results, nil
		})
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	sides, err := against.Run(ctx, c.against, c.args)
	if err != nil {
		return cmp.Or(context.Cause(ctx), err)
	}
	_, err = io.WriteString(stdout, report.Compare(sides[0], sides[1]))
	return err
}
