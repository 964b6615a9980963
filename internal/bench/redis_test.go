//go:build unix

package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// install makes a redis-server in dir that only prints its version. An empty version installs nothing.
func install(t *testing.T, dir, version string) {
	t.Helper()
	if version == "" {
		return
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "redis-server"), []byte("#!/bin/sh\necho Redis server v="+version+"\n"), 0o755); err != nil {
		t.Fatal(err)
	}
}

func TestTheFlagAndWhatIsInstalledChooseTheServers(t *testing.T) {
	for _, tc := range []struct {
		flag, current, debian string
		want                  string // versions, and whether each is judged; empty for an error
		message               string // a part of the note or the error
	}{
		{"", "8.8", "7.0", "Redis 8.8 true;Redis 7.0 false;", ""},
		{"both", "8.8", "7.0", "Redis 8.8 true;Redis 7.0 false;", ""},
		{"current", "8.8", "7.0", "Redis 8.8 true;", ""},
		{"debian", "8.8", "7.0", "Redis 7.0 false;", ""},
		{"redis-server", "8.8", "7.0", "Redis 7.0 false;", ""},
		{"redis-server", "8.8", "8.8", "Redis 8.8 true;", ""},
		{"", "8.8", "8.8", "Redis 8.8 true;", "Debian's Redis is left out"},
		{"", "", "7.0", "Redis 7.0 false;", "run .ci/setup redis-current"},
		{"", "8.8", "", "Redis 8.8 true;", "run .ci/setup redis-server"},
		{"current", "", "7.0", "", "run .ci/setup redis-current"},
		{"", "", "", "", "not installed"},
	} {
		cache, path := t.TempDir(), t.TempDir()
		t.Setenv("XDG_CACHE_HOME", cache)
		t.Setenv("PATH", path)
		install(t, filepath.Join(cache, "holdfast", "redis-server", "bin"), tc.current)
		install(t, path, tc.debian)
		servers, message, err := (&config{redis: tc.flag}).servers()
		if err != nil {
			servers, message = nil, err.Error()
		}
		var got strings.Builder
		for _, s := range servers {
			fmt.Fprintf(&got, "%s %v;", s.version, s.current)
		}
		if got.String() != tc.want || !strings.Contains(message, tc.message) {
			t.Errorf("got %q and %q, want %+v", &got, message, tc)
		}
	}
}

func TestTheSecondServerRepeatsOnlyFreeLocksUnlessBothAreAskedFor(t *testing.T) {
	for args, want := range map[string]string{
		"":                         "w1×21 w2×21 ",
		"-quick":                   "w1×7 w2×7 ",
		"-quick -reps 9":           "w1×9 w2×9 ",
		"-w w3":                    "",
		"-redis both -reps 2":      "w1×2 w2×2 w3×2 w4×2 w5×2 w6×2 w9×2 w12×2 w13×2 w14×2 w15×2 ",
		"-redis both -w w7,w8,w10": "",
	} {
		c, err := parse(strings.Fields(args))
		if err != nil {
			t.Fatal(err)
		}
		plan, err := c.plan()
		if err != nil {
			t.Fatal(err)
		}
		var got strings.Builder
		for _, w := range c.beside(plan) {
			fmt.Fprintf(&got, "%s×%d ", w.Name, w.Load.Reps)
		}
		if got.String() != want {
			t.Errorf("%q: got %q, want %q", args, &got, want)
		}
	}
}
