package server_test

import (
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/holdfast-go/holdfast/internal/bench/contest"
	"github.com/holdfast-go/holdfast/internal/bench/server"
	"github.com/holdfast-go/holdfast/internal/testenv/proc"
)

func TestANativeReleaseCountsAsACommandOfHoldfast(t *testing.T) {
	for _, tc := range []struct {
		program, step string
		release       []any
	}{
		{"redis-server", "redis-current", []any{"DELEX", "key", "IFEQ", "owner"}},
		{"valkey-server", "valkey", []any{"DELIFEQ", "key", "owner"}},
	} {
		t.Run(tc.program, func(t *testing.T) {
			s, err := server.Start(proc.Cached(tc.program, tc.step).Require(t))
			if err != nil {
				t.Fatal(err)
			}
			defer s.Close()
			rdb := redis.NewClient(&redis.Options{Addr: s.Addr()})
			defer rdb.Close()
			if err := rdb.Do(t.Context(), tc.release...).Err(); err != nil {
				t.Fatal(err)
			}
			holdfast, _ := contest.Find("holdfast")
			if got := server.Read([]*server.Server{s}).Sum(holdfast.Sends); got != 1 {
				t.Errorf("commands = %v, want 1", got)
			}
		})
	}
}
