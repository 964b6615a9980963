package casstore_test

import (
	"context"
	"os"
	"os/exec"
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/casstore"
	"github.com/holdfast-go/holdfast/guard/guardtest"
)

func TestContract(t *testing.T) {
	for name, tc := range map[string]struct {
		backend func(*server) casstore.Backend
		skew    time.Duration
	}{
		"five methods":   {backend: func(s *server) casstore.Backend { return client{server: s} }},
		"a skew of 3 s":  {func(s *server) casstore.Backend { return client{server: s} }, 3 * time.Second},
		"stale peeks":    {backend: func(s *server) casstore.Backend { return replica{client{server: s}} }},
		"all the extras": {func(s *server) casstore.Backend { return replica{client{server: s, dated: true}} }, time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			var s *server
			c := guardtest.Config{Bubble: synctest.Test, NoQueue: true, NoPlaces: true, NoNode: true, Late: tc.skew}
			c.Join = func(t *testing.T, _ guard.Store) guard.Store { return open(t, tc.backend(s), casstore.Skew(tc.skew)) }
			c.New = func(t *testing.T) guard.Store {
				s = newServer()
				return c.Join(t, nil)
			}
			guardtest.Run(t, c)
			guardtest.Verbs(t, c)
		})
	}
}

// flawed breaks one rule of the interface.
type flawed struct {
	replica
	flaw string
}

func (f flawed) Get(ctx context.Context, key string) (casstore.Item, error) {
	item, err := f.replica.Get(ctx, key)
	switch {
	case f.flaw == "stale reads" && f.ahead != 0 && time.Since(item.Written) < 20*time.Millisecond:
		return f.replica.Peek(ctx, key)
	case f.flaw == "written early" && item.Version != "":
		item.Written = item.Written.Add(-time.Second)
	}
	return item, err
}

func (f flawed) Peek(ctx context.Context, key string) (casstore.Item, error) {
	item, err := f.replica.Peek(ctx, key)
	if current, _ := f.replica.Get(ctx, key); f.flaw == "torn peeks" {
		item.Version = current.Version
	}
	return item, err
}

func (f flawed) Put(ctx context.Context, item casstore.Item) (version string, err error) {
	switch f.flaw {
	case "versions restart": // It counts the writes of each key, as ZooKeeper does.
		err = f.do("Put", func() {
			if n, _ := strconv.Atoi(item.Version); f.items[item.Key].Version == item.Version {
				version = strconv.Itoa(n + 1)
				item.Version = version
				f.changeLocked(item.Key, item)
			}
		})
		return version, err
	case "unconditional put":
		current, _ := f.Get(ctx, item.Key)
		item.Version = current.Version
	}
	return f.replica.Put(ctx, item)
}

func (f flawed) Delete(ctx context.Context, item casstore.Item) error {
	if f.flaw == "unconditional delete" {
		item, _ = f.Get(ctx, item.Key)
	}
	if current, _ := f.Get(ctx, item.Key); f.flaw == "delete in two steps" && current.Version == item.Version {
		time.Sleep(2 * time.Millisecond)
		item, _ = f.Get(ctx, item.Key)
	}
	return f.replica.Delete(ctx, item)
}

func (f flawed) List(ctx context.Context, cursor string) (items []casstore.Item, next string, err error) {
	if items, next, err = f.replica.List(ctx, cursor); f.flaw == "one page" {
		next = ""
	}
	for i := 0; f.flaw == "list in two steps" && i < len(items); i++ {
		time.Sleep(time.Millisecond)
		current, _ := f.Get(ctx, items[i].Key)
		items[i].Version = current.Version
	}
	return items, next, err
}

func (f flawed) Now(ctx context.Context) (time.Time, error) {
	now, err := f.replica.Now(ctx)
	if f.flaw == "whole seconds" {
		now = now.Truncate(time.Second)
	}
	return now, err
}

func withFlaw(flaw string) guardtest.BackendConfig {
	s, clients := newServer(), new(atomic.Int64)
	return guardtest.BackendConfig{Skew: 200 * time.Millisecond, New: func(*testing.T) casstore.Backend {
		ahead := 150 * time.Millisecond
		if flaw == "clocks differ" {
			ahead = 300 * time.Millisecond
		}
		if clients.Add(1)%3 != 0 { // Every third client is connected to another member.
			ahead = 0
		}
		return flawed{replica{client{server: s, ahead: ahead, dated: flaw != "whole seconds"}}, flaw}
	}}
}

// The suite fails its test, so each flaw needs a process.
func TestTheSuiteRefusesAWrongBackend(t *testing.T) {
	const variable = "CASSTORE_FLAW"
	if flaw := os.Getenv(variable); flaw != "" {
		guardtest.Backend(t, withFlaw(flaw))
		return
	}
	parent := t.Name()
	for _, tc := range []struct{ flaw, test, want string }{
		{"none", "", "--- PASS: " + parent + "/methods/the_clock"},
		{"versions restart", "versions_never", "a version repeats"},
		{"stale reads", "reads_are", "a read is stale"},
		{"clocks differ", "the_clock", "the clock is outside its stated skew of 200ms"},
		{"whole seconds", "the_clock", "the clock is outside its stated skew of 200ms"},
		{"written early", "the_clock", "a reading of Item.Written was"},
		{"unconditional put", "Put_needs", "Put must refuse an old version"},
		{"unconditional delete", "Delete_needs", "Delete must refuse an old version"},
		{"one page", "List_finds", "List must return the key and version of each item"},
		{"delete in two steps", "Delete_is_atomic", "Delete must compare and remove in one step"},
		{"list in two steps", "its_own_data", "List must return a version and its data from one read"},
		{"torn peeks", "its_own_data", "Peek must return a version and its data from one read"},
	} {
		t.Run(tc.flaw, func(t *testing.T) {
			t.Parallel()
			tests := "^methods$/" + tc.test
			if tc.flaw == "none" { // Its clocks differ within the skew, which the contract's tests of ages and cool-downs would notice.
				tests = "^(methods|contract)$/^(the_clock|an_age|a_rest_outlives|versions|reads|Delete|a_version_comes)"
			}
			child := exec.CommandContext(t.Context(), os.Args[0], "-test.v", "-test.run=^"+parent+"$/"+tests)
			child.Env = append(os.Environ(), variable+"="+tc.flaw)
			out, err := child.CombinedOutput()
			assert.Equal(t, tc.flaw != "none", err != nil, "whether the suite has failed:\n%s", out)
			assert.Contains(t, string(out), tc.want)
		})
	}
}
