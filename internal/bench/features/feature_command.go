package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
)

var besideOtherLocks = sizes("other locks", 0, 1000)

const listName = "`holdfast ls`"

var commandFeatures = []feature{
	{name: "`holdfast run`", sizes: besideOtherLocks, fill: holdMany, setUp: runProgram("run")},
	{name: "`holdfast once`", sizes: besideOtherLocks, fill: holdMany, setUp: runProgram("once", "--every", "1h")},
	{name: "`holdfast job --once`", sizes: besideOtherLocks, fill: holdMany, setUp: runProgram("job", "--once", "--cron", "@every 1h", "--catch-up", "2h")},
	{name: "`holdfast show`", sizes: besideOtherLocks, fill: holdMany, prepare: hold, setUp: show},
	{name: "`holdfast unlock`", sizes: besideOtherLocks, fill: holdMany, prepare: hold, setUp: unlock},
	{name: "`holdfast check`", sizes: besideOtherLocks, fill: holdMany, setUp: check},
	{name: listName, sizes: sizes("locks", 10, 10_000), fill: holdMany, setUp: list("ls")},
	{name: "`holdfast jobs`", sizes: sizes("idle jobs", 10, 1000), fill: finishJobs, setUp: list("jobs")},
}

// runProgram has a verb run echo.
func runProgram(verb string, flags ...string) func(context.Context, *replica, int) (call, error) {
	return func(_ context.Context, r *replica, _ int) (call, error) {
		return func(ctx context.Context, name string) error {
			out, err := r.holdfast(ctx, verb, slices.Concat(flags, []string{name, "--", "echo", "ran"})...)
			return expect("ran\n", out, err)
		}, nil
	}
}

func show(_ context.Context, r *replica, _ int) (call, error) {
	return func(ctx context.Context, name string) error {
		out, err := r.holdfast(ctx, "show", "--json", name)
		return expect(true, strings.Contains(out, `"state":"held"`), err)
	}, nil
}

func unlock(_ context.Context, r *replica, _ int) (call, error) {
	return func(ctx context.Context, name string) error {
		_, err := r.holdfast(ctx, "unlock", name, "--token", fmt.Sprint(tokenOf(name)))
		return err
	}, nil
}

func check(_ context.Context, r *replica, _ int) (call, error) {
	return func(ctx context.Context, _ string) error {
		_, err := r.holdfast(ctx, "check")
		return err
	}, nil
}

func list(verb string) func(context.Context, *replica, int) (call, error) {
	return func(_ context.Context, r *replica, n int) (call, error) {
		return func(ctx context.Context, _ string) error {
			out, err := r.holdfast(ctx, verb, "--json")
			return expect(n, strings.Count(out, "\n"), err)
		}, nil
	}
}
