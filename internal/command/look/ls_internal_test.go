package look

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
)

// narrowLink is an Inspector whose answers take a round trip, and pass the link one after the other.
type narrowLink struct {
	guard.Inspector

	transfer func(name string) time.Duration

	mu                     sync.Mutex
	freeAt                 time.Time
	inFlight, mostInFlight int
	longest                time.Duration
}

func (l *narrowLink) Inspect(_ context.Context, name string) (holders, queue []guard.State, err error) {
	const roundTrip = 100 * time.Millisecond
	l.mu.Lock()
	backlog := max(0, time.Until(l.freeAt)) + l.transfer(name)
	l.freeAt = time.Now().Add(backlog)
	l.inFlight++
	l.mostInFlight, l.longest = max(l.mostInFlight, l.inFlight), max(l.longest, backlog+roundTrip)
	l.mu.Unlock()
	time.Sleep(backlog + roundTrip)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.inFlight--
	return []guard.State{{Name: name}}, nil, nil
}

func TestLsAdaptsTheNamesAtOnceToTheLink(t *testing.T) {
	names := make([]string, 2000)
	for i := range names {
		names[i] = fmt.Sprintf("%04d", i)
	}
	for name, tc := range map[string]struct {
		sharesRoundTrips bool
		firstLarge       string
		mostInFlight     int // It is 0 if only the time matters.
	}{
		"small answers":                  {sharesRoundTrips: true, firstLarge: "none", mostInFlight: 256},
		"small answers, few connections": {firstLarge: "none", mostInFlight: 16},
		"large answers":                  {sharesRoundTrips: true},
		"large answers after small ones": {sharesRoundTrips: true, firstLarge: "1000"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				link := &narrowLink{transfer: func(name string) time.Duration {
					if name < tc.firstLarge {
						return 0
					}
					return 100 * time.Millisecond
				}}
				c := &command{store: link, sharesRoundTrips: tc.sharesRoundTrips}
				locks, err := c.lookAtAll(t.Context(), names)
				require.NoError(t, err)
				require.Len(t, locks, len(names))
				for i, l := range locks {
					require.Equal(t, names[i], l.name)
				}
				assert.Less(t, link.longest, 10*time.Second, "a store gives a request up after that")
				if tc.mostInFlight > 0 {
					assert.Equal(t, tc.mostInFlight, link.mostInFlight)
				}
			})
		})
	}
}
