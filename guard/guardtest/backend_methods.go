package guardtest

import (
	"context"
	"crypto/rand"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard/casstore"
	"github.com/holdfast-go/holdfast/guard/internal/storekit"
	"github.com/holdfast-go/holdfast/internal/timers"
)

// trial is one test of a backend's methods. It has a key that is absent, and three clients.
type trial struct {
	*testing.T
	config  BackendConfig
	keys    *keySpace
	key     string
	clients []client
	a, b    client // the first two of them
	exact   *bool  // It becomes false if the clock is too far off for the bounds of the contract.
}

func backendMethods(t *testing.T, c BackendConfig, keys *keySpace, exact *bool) {
	for _, tc := range []struct {
		name string
		f    func(trial)
	}{
		{"data comes back unchanged", trial.keepsData},
		{"Put needs the current version", trial.compares},
		{"one of several concurrent writers wins", trial.hasOneWinner},
		{"Delete needs the current version", trial.deletes},
		{"Delete is atomic", trial.deletesAtomically},
		{"versions never repeat", trial.neverRepeats},
		{"reads are never stale", trial.readsFresh},
		{"List finds every item", trial.listsAll},
		{"the clock stays within its skew", trial.keepsTime},
		{"a version comes with its own data", trial.readsAtomically},
		{"Watch reports changes", trial.watches},
	} {
		t.Run(tc.name, func(t *testing.T) {
			clients := []client{{t, c.New(t)}, {t, c.New(t)}, {t, c.New(t)}}
			tc.f(trial{t, c, keys, keys.of(rand.Text()), clients, clients[0], clients[1], exact})
		})
	}
}

func (s trial) keepsData() {
	absent := s.a.get(s.key)
	require.Empty(s, absent.Version, "an absent key has no version")
	require.Empty(s, absent.Data, "an absent key has no data")
	for _, size := range []int{0, 255 << 10, 0} {
		data := sample(size)
		got := s.a.replace(s.key, data).Data
		require.Len(s, got, len(data), "Get returns the bytes that were put")
		require.Equal(s, data, got, "Get returns the bytes that were put")
	}
}

func (s trial) compares() {
	absent := s.a.get(s.key)
	first := s.a.replace(s.key, sample(0))
	assert.Empty(s, s.b.put(absent, sample(0)), "Put without a version must not replace an item")
	second := s.a.replace(s.key, sample(0))
	assert.Empty(s, s.b.put(first, sample(0)), "Put must refuse an old version")
	assert.Equal(s, second.Data, s.a.get(s.key).Data, "a refused Put changes nothing")

	second.Version = s.a.put(second, sample(0))
	assert.NotEmpty(s, s.a.put(second, sample(0)), "Put must accept the version that the last Put returned, without a Get between")
}

func (s trial) hasOneWinner() {
	for round := range 10 { // The first one creates the key.
		old, versions := s.a.get(s.key), make([]string, 3*len(s.clients))
		var writers sync.WaitGroup
		for i := range versions {
			writers.Go(func() {
				var err error
				versions[i], err = s.clients[i%len(s.clients)].tryPut(old, sample(0))
				assert.NoError(s, err, "Put; a conflict is no error")
			})
		}
		writers.Wait()
		winners := 0
		for _, v := range versions {
			if v != "" {
				winners++
			}
		}
		require.Equal(s, 1, winners, "the number of writers that replaced one version in round %d", round)
	}
}

func (s trial) deletes() {
	first := s.a.replace(s.key, sample(0))
	second := s.a.replace(s.key, sample(0))
	s.b.delete(first)
	require.Equal(s, second.Version, s.a.get(s.key).Version, "Delete must refuse an old version")
	s.a.delete(second)
	require.Empty(s, s.a.get(s.key).Version, "a deleted key is absent")
	s.b.delete(second)
	assert.Empty(s, s.b.put(second, sample(0)), "Put with a version must not bring a deleted key back")
	assert.Empty(s, s.a.get(s.key).Version, "a refused Put changes nothing")
}

// deletesAtomically sends a Put at some moment during a Delete of the same version.
func (s trial) deletesAtomically() {
	random, took := generator(0), time.Duration(0)
	for i, start := 0, time.Now(); i < 20 || i < 500 && time.Since(start) < 2*time.Second; i++ {
		item, delay := s.a.replace(s.key, sample(0)), below(random, took/2+1)
		var version string
		var err error
		var writer sync.WaitGroup
		writer.Go(func() {
			time.Sleep(delay)
			version, err = s.b.tryPut(item, sample(0))
		})
		sent := time.Now()
		s.a.delete(item)
		took = time.Since(sent)
		writer.Wait()
		require.NoError(s, err, "Put; a conflict is no error")
		require.Equal(s, version, s.a.get(s.key).Version, "Delete must compare and remove in one step, or it can remove a lock that was just granted")
	}
}

// neverRepeats writes the same data each time, so that a hash of it fails too.
func (s trial) neverRepeats() {
	const why = "a delayed write could then grant a name that is held"
	data, earlier := sample(0), map[string]casstore.Item{}
	for range 3 {
		var item casstore.Item
		for range 3 {
			item = s.a.replace(s.key, data)
			require.NotContains(s, earlier, item.Version, "a version repeats; "+why)
			for _, old := range earlier {
				require.Empty(s, s.b.put(old, sample(0)), "Put has accepted a version from before a deletion or a write; "+why)
				s.b.delete(old)
			}
			require.Equal(s, item.Version, s.a.get(s.key).Version, "Delete has accepted a version from before a deletion or a write")
			earlier[item.Version] = item
		}
		s.a.delete(item)
	}
}

func (s trial) readsFresh() {
	const stale = "a read is stale: Get must see what was confirmed to another client"
	for i, start := 0, time.Now(); i < 30 || i < 600 && time.Since(start) < 2*time.Second; i++ {
		writer := s.clients[i%len(s.clients)]
		item, want := writer.get(s.key), casstore.Item{Data: sample(0)}
		if i%10 == 9 {
			writer.delete(item)
		} else {
			want.Version = writer.put(item, want.Data)
			require.NotEmpty(s, want.Version, stale)
		}
		for j := range s.clients {
			got := s.clients[(i+1+j)%len(s.clients)].get(s.key)
			require.Equal(s, want.Version, got.Version, stale)
			if want.Version != "" {
				require.Equal(s, want.Data, got.Data, stale)
			}
		}
	}
}

func (s trial) listsAll() {
	items := make([]casstore.Item, 300) // That is several pages of the usual size.
	var writers sync.WaitGroup
	for first, c := range s.clients {
		writers.Go(func() {
			for i := first; i < len(items) && !s.Failed(); i += len(s.clients) {
				item := casstore.Item{Key: s.keys.of(fmt.Sprint(s.key, i)), Data: sample(0)}
				var err error
				item.Version, err = c.tryPut(item, item.Data)
				items[i] = item
				assert.NoError(s, err, "Put")
			}
		})
	}
	if writers.Wait(); s.Failed() {
		return
	}
	listed := s.b.list()
	for _, item := range items {
		require.Equal(s, item.Version, listed[item.Key].Version, "List must return the key and version of each item")
		require.Equal(s, item.Data, listed[item.Key].Data, "List must return the data of each item")
	}
	for _, item := range items {
		s.b.delete(listed[item.Key])
	}
	listed = s.a.list()
	for _, item := range items {
		_, found := listed[item.Key]
		require.False(s, found, "List must leave out an item that was deleted as List had returned it")
	}
}

// keepsTime compares each reading with this machine's steady clock. It goes on for more than a second, to
// find a clock that counts whole seconds.
func (s trial) keepsTime() {
	start := time.Now()
	origin := s.a.now()
	require.False(s, origin.IsZero(), "Now returns no time")
	// Some reading was at least ahead from the origin, and some reading at most behind.
	ahead, behind, earliest, latest := -time.Since(start), time.Duration(0), "Now", "Now"
	check := func(what string, read func() time.Time) {
		sent := time.Since(start)
		at := read()
		if offset := at.Sub(origin) - time.Since(start); !at.IsZero() && offset > ahead {
			ahead, latest = offset, what
		}
		if offset := at.Sub(origin) - sent; !at.IsZero() && offset < behind {
			behind, earliest = offset, what
		}
	}
	dated := !s.a.replace(s.key, sample(0)).Written.IsZero()
	for i := 0; i < 3*len(s.clients) || time.Since(start) < 2200*time.Millisecond; i++ {
		c := s.clients[i%len(s.clients)]
		check("Now", c.now)
		check("Item.Now", func() time.Time { return c.get(s.key).Now })
		check("Item.Written", func() time.Time {
			written := c.replace(s.key, sample(0)).Written
			require.Equal(s, dated, !written.IsZero(), "Item.Written is set for all items or for none")
			return written
		})
		time.Sleep(10 * time.Millisecond)
	}
	spread, rounding := ahead-behind, 2*time.Millisecond+time.Since(start)/1000
	require.LessOrEqual(s, spread, s.config.Skew+rounding,
		"the clock is outside its stated skew of %v: a reading of %s was %v behind one of %s",
		s.config.Skew, earliest, spread.Round(time.Millisecond), latest)
	*s.exact = spread < clockSlack/4 && origin.Sub(start).Abs() < 2*time.Second
}

// readsAtomically reads in every way while another client writes.
func (s trial) readsAtomically() {
	reads := map[string]func() casstore.Item{
		"Get":  func() casstore.Item { return s.a.get(s.key) },
		"List": func() casstore.Item { return s.a.list()[s.key] },
	}
	if peeker, ok := s.a.backend.(casstore.Peeker); ok {
		reads["Peek"] = func() casstore.Item {
			item, err := limited(s.T, func(ctx context.Context) (casstore.Item, error) { return peeker.Peek(ctx, s.key) })
			require.NoError(s, err, "Peek")
			return item
		}
	}
	item := s.b.replace(s.key, sample(0))
	written, seen := map[string]string{"": "", item.Version: string(item.Data)}, map[string][]casstore.Item{}
	ctx, stop := context.WithCancel(s.Context())
	var writer sync.WaitGroup
	finish := func() { stop(); writer.Wait() }
	defer finish()
	writer.Go(func() {
		for ctx.Err() == nil {
			data := sample(0)
			version, err := s.b.tryPut(item, data)
			if !assert.NoError(s, err, "Put") || !assert.NotEmpty(s, version, "Put must accept the version that the last Put returned") {
				return
			}
			item.Version, written[version] = version, string(data)
		}
	})
	for i, start := 0, time.Now(); i < 5 || i < 2000 && time.Since(start) < time.Second; i++ {
		for method, read := range reads {
			seen[method] = append(seen[method], read())
		}
	}
	finish()
	for method, items := range seen {
		for _, got := range items {
			require.Equal(s, written[got.Version], string(got.Data), "%s must return a version and its data from one read", method)
		}
	}
}

func (s trial) watches() {
	watcher, ok := s.a.backend.(casstore.Watcher)
	if !ok {
		s.Skip("the backend is no casstore.Watcher")
	}
	want := s.b.replace(s.key, sample(0))
	ctx, stop := context.WithCancel(s.Context())
	defer stop()
	reports, ended := make(chan casstore.Item), make(chan error, 1)
	go func() {
		ended <- storekit.Call("Watch panicked", func() error {
			return watcher.Watch(ctx, s.key, func(item casstore.Item) {
				select {
				case reports <- item:
				case <-ctx.Done():
				}
			})
		})
	}()
	for step := 0; step < 4; {
		select {
		case got := <-reports:
			if got.Version == want.Version {
				require.Equal(s, want.Data, got.Data, "Watch reports the data of an item")
				want, step = s.b.replace(s.key, sample(0)), step+1
			}
		case err := <-ended:
			require.Fail(s, "Watch must go on until its context ends", "it returned %v", err)
		case <-timers.After(5*time.Second + s.config.Late):
			require.Fail(s, "Watch must report the present item and each change", "report %d did not come", step+1)
		}
	}
	stop()
	select {
	case err := <-ended:
		assert.False(s, storekit.IsPanic(err), "%v", err)
	case <-timers.After(5*time.Second + s.config.Late):
		assert.Fail(s, "Watch must return when its context ends")
	}
}
