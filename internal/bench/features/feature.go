package main

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/holdfast-go/holdfast/guard"
)

// feature is something that users do with holdfast.
type feature struct {
	name  string
	sizes []size    // The smallest comes first.
	only  storeName // It is empty if the feature works with every store.

	// fill is optional. It has another replica put n things into the empty store, once for all calls.
	fill func(ctx context.Context, other *replica, n int) error

	// prepare is optional. It has another replica bring the name of one call into the state that the call expects.
	prepare func(ctx context.Context, other *replica, name string, n int) error

	// setUp returns what is measured.
	setUp func(ctx context.Context, r *replica, n int) (call, error)
}

func (f feature) runsOn(store storeName) bool { return f.only == "" || f.only == store }

// call uses a feature once, with a name that the replica has not used before. It fails unless it has had the expected effect.
type call func(ctx context.Context, name string) error

// onName returns the setUp of a feature that needs only a name.
func onName(use func(context.Context, guard.Name) error, opts ...guard.Option) func(context.Context, *replica, int) (call, error) {
	return func(_ context.Context, r *replica, _ int) (call, error) {
		locks := r.locks.With(opts...)
		return func(ctx context.Context, name string) error { return use(ctx, locks.Name(name)) }, nil
	}
}

// size is the n of a feature. With the unit [concurrentCalls], n calls are measured together.
type size struct {
	n    int
	unit string
}

const concurrentCalls = "at once"

var oneAndAHundredCalls = sizes(concurrentCalls, 1, 100)

func sizes(unit string, ns ...int) []size {
	all := make([]size, len(ns))
	for i, n := range ns {
		all[i] = size{n, unit}
	}
	return all
}

func (s size) String() string {
	switch {
	case s.n != 1:
		return grouped(s.n) + " " + s.unit
	case s.unit == concurrentCalls:
		return "1 call"
	}
	return "1 " + strings.TrimSuffix(s.unit, "s")
}

func (s size) calls() int {
	if s.unit == concurrentCalls {
		return s.n
	}
	return 1
}

var lastName atomic.Int64

// newName returns a name that sorts after all earlier ones.
func newName() string { return strconv.FormatInt(1e8+lastName.Add(1), 10) }

// namesOf returns n names that begin with name.
func namesOf(locks *guard.Guard, name string, n int) []guard.Name {
	names := make([]guard.Name, n)
	for i := range names {
		names[i] = locks.Name(name + "-" + strconv.Itoa(i))
	}
	return names
}

// inParallel calls f for each number below n.
func inParallel(n int, f func(i int) error) error {
	if n == 1 { // A lone call is measured without a goroutine.
		return f(0)
	}
	var all errgroup.Group
	all.SetLimit(128)
	for i := range n {
		all.Go(func() error { return f(i) })
	}
	return all.Wait()
}

func nothing(context.Context) error { return nil }

var errUnexpected = errors.New("the call has not done what is to be measured")

// expect returns err, or an error if the result of a call is not the wanted one.
func expect[T comparable](want, got T, err error) error {
	if err == nil && got != want {
		return fmt.Errorf("%w: got %v, want %v", errUnexpected, got, want)
	}
	return err
}
