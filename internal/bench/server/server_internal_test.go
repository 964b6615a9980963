//go:build linux

package server

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

func TestAllThreadsOfAServerRunOnTheServersCPUs(t *testing.T) {
	t.Setenv("HOLDFAST_BENCH_SERVER_CPUS", "0")
	s, err := Start(redistest.Binary(t))
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	threads, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/status", s.Pid()))
	if err != nil || len(threads) == 0 {
		t.Fatal(threads, err)
	}
	for _, file := range threads {
		if text, err := os.ReadFile(file); err != nil || !strings.Contains(string(text), "Cpus_allowed_list:\t0\n") {
			t.Errorf("%v: %s", err, text)
		}
	}
}
