package guardtest_test

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/guardtest"
	"github.com/holdfast-go/holdfast/guard/memstore"
)

// flawed breaks one rule of the contract.
type flawed struct {
	*smallest
	flaw string
}

func (f flawed) Acquire(ctx context.Context, r guard.Request) (guard.Lease, error) {
	l, err := f.smallest.Acquire(ctx, r)
	switch held, refused := errors.AsType[*guard.HeldError](err); {
	case f.flaw == "clock":
		l.Time = time.Now()
	case f.flaw == "token" && r.TTL < time.Second:
		l.Token = 1
	case f.flaw == "no short leases" && r.TTL < time.Second:
		err = guard.ErrUnavailable
	case f.flaw == "always too late" && r.TTL <= time.Second:
		time.Sleep(r.TTL)
		err = guard.ErrUnavailable
	case f.flaw == "value" && refused:
		held.Value = ""
	case f.flaw == "age" && refused:
		held.Age = time.Millisecond
	}
	return l, err
}

func (f flawed) Renew(ctx context.Context, l guard.Lease) (guard.Lease, error) {
	switch f.flaw {
	case "shortens":
		_ = f.change(ctx, l, func(at *record) { at.end = time.Now().Add(l.TTL) })
	case "caps":
		l.TTL = min(l.TTL, 2*time.Second)
	case "revives":
		f.mu.Lock()
		if at := f.names[l.Name]; at.owner == l.Owner {
			at.extend(time.Now().Add(l.TTL))
			f.names[l.Name] = at
		}
		f.mu.Unlock()
	}
	return f.smallest.Renew(ctx, l)
}

// trusting saves for anybody.
type trusting struct{ *memstore.Store }

func (s trusting) Save(ctx context.Context, l guard.Lease, v guard.Saved) (guard.Version, error) {
	l.Owner, l.Grace = "", true
	return s.Store.Save(ctx, l, v)
}

// revivingPermits grants a permit anew if it is renewed after it has expired.
type revivingPermits struct{ *memstore.Store }

func (s revivingPermits) Renew(ctx context.Context, l guard.Lease) (guard.Lease, error) {
	renewed, err := s.Store.Renew(ctx, l)
	if errors.Is(err, guard.ErrLost) && l.Places > 0 {
		return s.Acquire(ctx, l.Request)
	}
	return renewed, err
}

// clockTokens takes the token from its clock alone when it grants a name that it has refused before.
type clockTokens struct {
	*memstore.Store
	refused sync.Map
}

func (s *clockTokens) Acquire(ctx context.Context, r guard.Request) (guard.Lease, error) {
	l, err := s.Store.Acquire(ctx, r)
	if err != nil {
		s.refused.Store(r.Name, nil)
	} else if _, isContended := s.refused.LoadAndDelete(r.Name); isContended {
		l.Token = max(r.Floor, fence.Token(l.Time.UnixMicro()))
	}
	return l, err
}

// badLister lists jobs with one flaw.
type badLister struct {
	*memstore.Store
	flaw string
}

func (s badLister) ListJobs(ctx context.Context, each func(string, guard.Saved) bool) error {
	if s.flaw == "uncancelled" {
		ctx = context.WithoutCancel(ctx)
	}
	return s.ListSaved(ctx, func(name string, v guard.Saved) bool {
		return s.flaw == "incomplete" && len(v.Value) > 1000 || each(name, v) || s.flaw == "unstoppable"
	})
}

// watching refuses a name that it has not seen before.
type watching struct {
	guard.Store
	seen sync.Map
}

func (w *watching) Acquire(ctx context.Context, r guard.Request) (guard.Lease, error) {
	if _, seen := w.seen.LoadOrStore(r.Name, true); !seen {
		return guard.Lease{}, &guard.HeldError{}
	}
	return w.Store.Acquire(ctx, r)
}

func withFlaw(flaw string) guardtest.Config {
	c := guardtest.Config{NoQueue: true, NoPlaces: true, NoNode: true, Bubble: synctest.Test, New: func(*testing.T) guard.Store {
		return flawed{&smallest{names: map[string]record{}, gone: map[string]bool{}}, flaw}
	}}
	switch flaw {
	case "trusting": // The suite has to find the Saver below a layer.
		c.New = func(*testing.T) guard.Store {
			return guard.Stack(trusting{memstore.New()}, func(next guard.Store) guard.Store { return far{Store: next} })
		}
	case "revives permits":
		c.NoPlaces, c.New = false, func(*testing.T) guard.Store { return revivingPermits{memstore.New()} }
	case "clock tokens":
		c.NoNode, c.NoQueue, c.New = false, false, func(*testing.T) guard.Store { return &clockTokens{Store: memstore.New()} }
	case "incomplete", "unstoppable", "uncancelled":
		c.New = func(*testing.T) guard.Store { return badLister{memstore.New(), flaw} }
	case "watching":
		c.Join = func(_ *testing.T, first guard.Store) guard.Store { return &watching{Store: first} }
	}
	return c
}

func TestAFlawedStoreIsRefused(t *testing.T) {
	const variable = "GUARDTEST_FLAW"
	if flaw := os.Getenv(variable); flaw != "" {
		guardtest.Run(t, withFlaw(flaw))
		guardtest.Verbs(t, withFlaw(flaw))
		return
	}
	for _, tc := range []struct{ flaw, test, want string }{
		{"clock", "a_free_name", "only a store whose tokens are times sets Clock"},
		{"token", "tokens_rise", "is not greater than or equal to"},
		{"no short leases", "tokens_rise", guard.ErrUnavailable.Error()},
		{"always too late", "tokens_rise", guard.ErrUnavailable.Error()},
		{"value", "a_refusal", "a refusal carries the value"},
		{"age", "an_age", "an age counts from the grant"},
		{"shortens", "a_long_renewal", "--- FAIL"},
		{"caps", "a_long_renewal", "Renew never shortens a lease"},
		{"caps", "through_an_outage", "is over"},
		{"revives", "an_expired_lease", "Renew does not revive"},
		{"revives permits", "an_expired_permit.*free", "Renew does not revive"},
		{"revives permits", "an_expired_permit.*beside", "Renew does not revive"},
		{"clock tokens", "of_a_contended_name", "rises from the last one after a refusal"},
		{"clock tokens", "of_a_waiter", "rises from the last one for a waiter"},
		{"trusting", "only_the_exclusive", "another owner"},
		{"incomplete", "job_records", "every job record is listed"},
		{"unstoppable", "job_records", "stops when each returns false"},
		{"uncancelled", "job_records", "ends with its context"},
		{"watching", "joins_late", "a new process is refused"},
	} {
		child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$/"+tc.test)
		child.Env = append(os.Environ(), variable+"="+tc.flaw)
		out, err := child.CombinedOutput()
		assert.Error(t, err, tc.flaw)
		assert.Contains(t, string(out), tc.want, tc.flaw)
	}
}
