package main

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-go/holdfast/internal/bench/work"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

func mustParse(t *testing.T, args ...string) *config {
	t.Helper()
	c, err := parse(args)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// The server does not exist, so each error comes before anything is started or built.
func TestFlagsThatSelectNothingAreRefusedAtOnce(t *testing.T) {
	for _, tc := range []struct {
		args []string
		want string
	}{
		{[]string{"-s", "no such shape"}, "-s: no shape"},
		{[]string{"-w", "w1", "-s", "64 goroutines"}, "-s: no shape"},
		{[]string{"-w", "w6", "-s", "64 goroutines"}, "-s: no shape"},
		{[]string{"-against", "HEAD", "-s", "no such shape"}, "-s: no shape"},
		{[]string{"-w", "w1", "-c", "holdfast-mysql"}, "-c: none of"},
		{[]string{"-w", "w5", "-s", "server stalls", "-c", "redislock"}, "-c: none of"},
		{[]string{"-against", "HEAD", "-w", "w11"}, "-c: none of"},
		{[]string{"-w", "w1,w99"}, `-w: no workload "w99"`},
		{[]string{"-against", "HEAD", "-w", "w1,w14"}, `-w: no workload "w14"`},
	} {
		err := mustParse(t, append(tc.args, "-redis", "no such server")...).run(io.Discard)
		if err == nil || !strings.Contains(err.Error(), tc.want) {
			t.Errorf("%q: got %v, want an error with %q", tc.args, err, tc.want)
		}
	}
}

func TestAPlanHasTheSelectedShapesAndNoOthers(t *testing.T) {
	for _, tc := range []struct {
		args []string
		want []string
	}{
		{[]string{"-s", "256 goroutines"}, []string{"w2 [256 goroutines]"}},
		{[]string{"-w", "w1,w2", "-s", "1 goroutine"}, []string{"w1 []", "w2 [1 goroutine]"}},
		{[]string{"-s", "2 of 5 killed"}, []string{"w6 []"}},
		{[]string{"-w", "w7,w8", "-s", "one name"}, []string{"w7 [64 goroutines, one name]", "w8 [64 goroutines, one name]"}},
		{[]string{"-against", "HEAD", "-w", "w11", "-s", "16 ", "-c", "holdfast-mysql"}, []string{"w11 [16 processes of 1 goroutine]"}},
	} {
		plan, err := mustParse(t, tc.args...).plan()
		if err != nil {
			t.Fatalf("%q: %v", tc.args, err)
		}
		var got []string
		for _, w := range plan {
			got = append(got, fmt.Sprint(w.Name, " ", w.Load.Shapes))
		}
		if !slices.Equal(got, tc.want) {
			t.Errorf("%q: got %q, want %q", tc.args, got, tc.want)
		}
	}
}

func TestEachWorkloadCanBeSelectedAlone(t *testing.T) {
	for _, w := range work.Full() {
		if _, err := mustParse(t, "-w", w.Name).plan(); err != nil {
			t.Error(err)
		}
	}
}

func TestARunWhoseWorkloadsAreAllLeftOutFails(t *testing.T) {
	leftOut := work.Workload{Name: "w7", Do: func(*work.Run, work.Load) error { return nil }}
	_, err := mustParse(t, "-redis", redistest.Binary(t)).page([]work.Workload{leftOut})
	if !errors.Is(err, errNothingMeasured) {
		t.Errorf("got %v, want %v", err, errNothingMeasured)
	}
}
