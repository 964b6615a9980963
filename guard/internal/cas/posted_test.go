package cas_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/internal/cas"
)

// mishap is what happens to a note. A test may also deliver it later, for the first or the second time.
type mishap struct {
	name             string
	arrives, answers bool
}

var mishaps = []mishap{{"answered", true, true}, {"answer lost", true, false}, {"answered but not stored", false, true}, {"lost", false, false}}

// postman is the backend of a process whose first note with a verb loses its race.
type postman struct {
	posting
	verb   string
	mishap mishap
	kills  bool // The process dies with that note.
	note   []byte
}

func (p *postman) Read(ctx context.Context, name string) (cas.Row, error) {
	if p.kills && p.note != nil {
		return cas.Row{}, errDead
	}
	return p.posting.Read(ctx, name)
}

func (p *postman) WriteOrPost(ctx context.Context, row cas.Row, data []byte, post cas.Post) (string, error) {
	switch {
	case p.note == nil && post.Note == nil: // Such a write is repeated with a note.
		p.touch(row.Name)
	case p.note == nil && verbOf(post.Note) == p.verb:
		if p.note = post.Note; p.mishap.arrives {
			p.deliver()
		}
		if p.touch(row.Name); !p.mishap.answers {
			return "", errReset
		}
		return "", nil
	}
	return p.posting.WriteOrPost(ctx, row, data, post)
}

// verbOf returns the verb of a note with one call, or "enqueue" for the acquisition of a refused waiter.
func verbOf(note []byte) string {
	if bytes.Contains(note, []byte(`"refused"`)) {
		return "enqueue"
	}
	_, rest, _ := strings.Cut(string(note), `"verb":"`)
	verb, _, _ := strings.Cut(rest, `"`)
	return verb
}

func (p *postman) deliver() {
	p.mu.Lock()
	defer p.mu.Unlock()
	r := p.rows["x"]
	r.inbox = slices.Concat(r.inbox, p.note)
	p.rows["x"] = r
}

// story is the life of one owner, watched by a rival in another process.
type story struct {
	*testing.T
	post         *postman
	store, rival *cas.Store
	request      guard.Request
	highest      fence.Token
	steps        int // The note is delivered when this reaches 0.
}

func newStory(t *testing.T, p postman) *story {
	t.Helper()
	s := newServer()
	p.server = s
	st := &story{T: t, post: &p, store: open(t, &p), rival: s.client(t, 0), request: request("x")}
	st.request.Queue, st.request.TTL = true, time.Hour
	st.requireFree()
	return st
}

func (s *story) granted(l guard.Lease) guard.Lease {
	require.Greater(s, l.Token, s.highest)
	s.highest = l.Token
	return l
}

// step lets time pass and the rival write. The record then forgets the owners that have left, as a busy one does.
func (s *story) step() {
	time.Sleep(time.Millisecond)
	write := func() {
		require.NoError(s, s.rival.Release(s.Context(), guard.Lease{Request: request("x")}))
		s.post.mu.Lock()
		defer s.post.mu.Unlock()
		r := s.post.rows["x"]
		r.data = retiredOwners.ReplaceAll(r.data, nil)
		s.post.rows["x"] = r
	}
	write()
	if s.steps--; s.steps == 0 {
		s.post.deliver()
		write()
	}
}

var retiredOwners = regexp.MustCompile(`"retired":\{.*?\}\},`)

func (s *story) requireTaken() {
	s.step()
	_, err := s.rival.Acquire(s.Context(), request("x"))
	require.ErrorIs(s, err, guard.ErrHeld, "a second holder")
}

func (s *story) requireFree() {
	l, err := s.rival.Acquire(s.Context(), request("x"))
	require.NoError(s, err, "the name is taken for nobody")
	s.granted(l)
	s.step()
	holders, queue, err := s.rival.Inspect(s.Context(), "x")
	require.NoError(s, err)
	require.Len(s, holders, 1)
	require.Equal(s, l.Token, holders[0].Token)
	require.Empty(s, queue)
	require.NoError(s, s.rival.Release(s.Context(), l))
	s.step()
}

// again repeats a call whose outcome is unknown, as a Guard does.
func again(call func() error) (repeated bool, err error) {
	if err = call(); errors.Is(err, errReset) {
		return true, call()
	}
	return false, err
}

// hold waits for the name, renews it, saves a value, and ends the lease.
func (s *story) hold(ending string) {
	ctx, blocker := s.Context(), s.granted(acquire(s.T, s.rival, request("x")))
	var l guard.Lease
	ask := func() (err error) { l, err = s.store.Acquire(ctx, s.request); return err }
	_, err := again(ask)
	require.ErrorIs(s, err, guard.ErrHeld)
	s.step()
	require.NoError(s, s.rival.Release(ctx, blocker))
	if ending == "gives up" {
		_ = ask()
		_, err = again(func() error { return s.store.Release(ctx, guard.Lease{Request: s.request}) })
		require.NoError(s, err)
		return
	}
	_, err = again(ask)
	require.NoError(s, err)
	s.granted(l)
	s.requireTaken()

	l.TTL = 2 * time.Hour
	_, err = again(func() error { _, err := s.store.Renew(ctx, l); return err })
	require.NoError(s, err)
	holders, _, err := s.rival.Inspect(ctx, "x")
	require.NoError(s, err)
	require.Equal(s, l.TTL, holders[0].RetryIn)
	s.requireTaken()

	for count, value := range []string{"old", "new"} {
		v := guard.Saved{Value: value, Version: guard.Version{Token: l.Token, Count: int64(count)}, Keep: time.Hour}
		_, err = again(func() error { _, err := s.store.Save(ctx, l, v); return err })
		require.NoError(s, err)
		s.requireTaken()
		stored, err := s.rival.Load(ctx, l)
		require.NoError(s, err)
		require.Equal(s, value, stored.Value)
	}

	end := func() error { return s.store.Release(ctx, l) }
	switch ending {
	case "breaks":
		end = func() error { return s.store.Break(ctx, "x", l.Token) }
	case "leaves a cool-down":
		l.Rest = 100 * time.Millisecond
	}
	if repeated, err := again(end); !repeated || !errors.Is(err, guard.ErrLost) {
		require.NoError(s, err)
	}
	if l.Rest > 0 {
		s.requireTaken()
		time.Sleep(l.Rest)
	}
}

func TestNoMishapOfANoteGivesASecondHolderAFallingTokenOrANameTakenForNobody(t *testing.T) {
	for _, ending := range []string{"releases", "leaves a cool-down", "breaks", "gives up"} {
		verbs := map[string][]string{"breaks": {"break"}, "gives up": {"enqueue", "acquire", "release"}}[ending]
		if verbs == nil {
			verbs = []string{"enqueue", "acquire", "renew", "save", "release"}
		}
		for _, verb := range verbs {
			for _, m := range mishaps {
				t.Run(fmt.Sprint(ending, "/", verb, "/", m.name), func(t *testing.T) {
					for copyAt := range 11 {
						synctest.Test(t, func(t *testing.T) {
							s := newStory(t, postman{verb: verb, mishap: m})
							s.steps = copyAt
							s.hold(ending)
							require.NotNil(t, s.post.note)
							require.NoError(t, s.store.Close())
							for ok := true; ok; ok = s.steps > -2 {
								s.requireFree()
							}
						})
					}
				})
			}
		}
	}
}

func TestALateNoteTakesNoNameHoweverLateItIs(t *testing.T) {
	for late := time.Duration(0); late < 25*time.Second; late += 700 * time.Millisecond {
		synctest.Test(t, func(t *testing.T) {
			s := newStory(t, postman{verb: "acquire"})
			s.hold("releases")
			require.NoError(t, s.store.Close())
			time.Sleep(late)
			s.step()
			s.post.deliver()
			s.requireFree()
		})
	}
}

// A refused caller releases nothing. Its note has been answered, but a proxy may send it again.
func TestARefusalLeavesNoNoteThatCouldGrantTheName(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer()
		rival, r := s.client(t, 0), request("x")
		require.NoError(t, rival.Release(t.Context(), acquire(t, rival, request("x"))))
		var l guard.Lease
		p := &postman{posting: posting{link{server: s}}, verb: "acquire", mishap: mishap{answers: true}}
		r.Places = 2
		store := open(t, beforeRead{p, func() {
			if p.note != nil && l.Token == 0 {
				l = acquire(t, rival, request("x"))
			}
		}})
		_, err := store.Acquire(t.Context(), r)
		require.ErrorIs(t, err, guard.ErrHeld)
		require.NoError(t, rival.Release(t.Context(), l))
		p.deliver()
		acquire(t, rival, request("x"))
	})
}

// beforeRead lets a rival act before each read.
type beforeRead struct {
	*postman
	then func()
}

func (a beforeRead) Read(ctx context.Context, name string) (cas.Row, error) {
	a.then()
	return a.postman.Read(ctx, name)
}

func TestAPosterThatIsKilled(t *testing.T) {
	const noteLife = time.Second
	killed := func(t *testing.T, verb string) *story {
		t.Helper()
		return newStory(t, postman{verb: verb, mishap: mishap{arrives: true}, kills: true})
	}
	for name, test := range map[string]func(*testing.T){
		"while it waits costs a turn": func(t *testing.T) {
			s := newStory(t, postman{verb: "enqueue", kills: true})
			l := acquire(t, s.rival, request("x"))
			_, err := s.store.Acquire(t.Context(), s.request)
			require.ErrorIs(t, err, errReset)
			require.NoError(t, s.rival.Release(t.Context(), l))
			s.post.deliver()
			s.step()
			holders, _, err := s.rival.Inspect(t.Context(), "x")
			require.NoError(t, err)
			require.Empty(t, holders)
			time.Sleep(400 * time.Millisecond)
			s.requireFree()
		},
		"gets no name once its note has expired": func(t *testing.T) {
			s := killed(t, "acquire")
			_, err := s.store.Acquire(t.Context(), s.request)
			require.ErrorIs(t, err, errReset)
			time.Sleep(noteLife)
			s.requireFree()
		},
		"is otherwise like a holder that is killed": func(t *testing.T) {
			s := killed(t, "acquire")
			_, err := s.store.Acquire(t.Context(), s.request)
			require.ErrorIs(t, err, errReset)
			s.requireTaken()
			time.Sleep(s.request.TTL)
			s.requireFree()
		},
		"extends no lease once its note has expired": func(t *testing.T) {
			s := killed(t, "renew")
			l := acquire(t, s.store, s.request)
			time.Sleep(l.TTL / 2)
			_, err := s.store.Renew(t.Context(), l)
			require.ErrorIs(t, err, errReset)
			time.Sleep(noteLife)
			s.requireTaken()
			time.Sleep(l.TTL/2 - noteLife)
			s.requireFree()
		},
		"has released the name": func(t *testing.T) {
			s := killed(t, "release")
			require.ErrorIs(t, s.store.Release(t.Context(), acquire(t, s.store, s.request)), errReset)
			time.Sleep(time.Minute)
			s.requireFree()
		},
		"has released the name to the first waiter": func(t *testing.T) {
			s := killed(t, "release")
			l, began := acquire(t, s.store, s.request), time.Now()
			time.AfterFunc(time.Second, func() { assert.ErrorIs(t, s.store.Release(t.Context(), l), errReset) })
			require.NoError(t, guard.Do(t.Context(), lockOn(t, s.rival), nothing))
			assert.Less(t, time.Since(began), 1200*time.Millisecond)
		},
	} {
		t.Run(name, func(t *testing.T) { synctest.Test(t, test) })
	}
}

// The lease ends between the poster's read and the write that applies its note.
func TestAPostedCallOfAFormerHolderIsNotConfirmed(t *testing.T) {
	for verb, call := range map[string]func(context.Context, *cas.Store, guard.Lease) error{
		"renew": func(ctx context.Context, s *cas.Store, l guard.Lease) error { _, err := s.Renew(ctx, l); return err },
		"release": func(ctx context.Context, s *cas.Store, l guard.Lease) error {
			l.Rest = time.Hour
			return s.Release(ctx, l)
		},
		"save": func(ctx context.Context, s *cas.Store, l guard.Lease) error {
			_, err := s.Save(ctx, l, guard.Saved{Value: "1", Version: guard.Version{Token: l.Token}, Keep: time.Hour})
			return err
		},
	} {
		t.Run(verb, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newServer()
				operator := s.client(t, 0)
				l := acquire(t, operator, request("x"))
				time.Sleep(time.Second)
				store := open(t, posting{link{server: s, beforeWrite: func() { _ = operator.Break(t.Context(), "x", l.Token) }}})
				lost, ok := errors.AsType[*guard.LostError](call(t.Context(), store, l))
				require.True(t, ok)
				assert.Equal(t, guard.LostForced, lost.Reason)
			})
		})
	}
}

// The note gets a receipt like any other, but the lease is not extended.
func TestAnExpiredNoteConfirmsNoRenewal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer()
		other := s.client(t, 0)
		race, store := newRacer(t, s)
		l := acquire(t, other, request("x"))
		l.TTL = time.Hour
		race.losesTo(func() { giveUp(t, other) })
		race.afterwards.Store(new(func() { time.Sleep(2 * time.Second); giveUp(t, other) }))
		l, err := store.Renew(t.Context(), l)
		require.NoError(t, err)
		holders, _, err := other.Inspect(t.Context(), "x")
		require.NoError(t, err)
		assert.GreaterOrEqual(t, holders[0].RetryIn, time.Until(l.Until))
	})
}
