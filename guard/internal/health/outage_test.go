package health_test

import (
	"context"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/holdfast-go/holdfast/guard/internal/health"
)

// waitInVain lets a caller wait for d without an answer, and reports whether that shows an outage.
func waitInVain(ctx context.Context, m *health.Monitor, name string, d time.Duration) bool {
	since := time.Now()
	time.Sleep(d)
	return m.Unanswered(ctx, name, since, 250*ms)
}

func TestSilenceIsAnOutageFromItsThresholdOn(t *testing.T) {
	for _, tc := range []struct {
		trip, wait time.Duration
		outage     bool
	}{
		{trip: ms, wait: 249 * ms},
		{trip: ms, wait: 250 * ms, outage: true},
		{trip: 200 * ms, wait: 599 * ms},
		{trip: 200 * ms, wait: 600 * ms, outage: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			m := health.New(nil, nil)
			m.AnsweredIn("a", tc.trip)
			assert.Equal(t, tc.outage, waitInVain(t.Context(), m, "a", tc.wait), tc)
		})
	}
}

func TestOneSlowAnswerHidesNoOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := health.New(nil, nil)
		m.AnsweredIn("a", ms)
		m.AnsweredIn("a", time.Second)
		assert.True(t, waitInVain(t.Context(), m, "a", 250*ms))
	})
}

func TestShortWaitsAddUpUntilTheStoreAnswers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := health.New(nil, nil)
		assert.False(t, waitInVain(t.Context(), m, "a", 200*ms))
		assert.False(t, m.Unanswered(t.Context(), "b", time.Now().Add(-200*ms), 250*ms), "the two waits overlap")
		assert.True(t, waitInVain(t.Context(), m, "c", 50*ms))
		m.Answered("d")
		assert.False(t, waitInVain(t.Context(), m, "a", 200*ms))
	})
}

func TestTimeAfterTheCallersDeadlineIsNoSilence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), ms)
		defer cancel()
		assert.False(t, waitInVain(ctx, health.New(nil, nil), "a", time.Second))
	})
}

func TestASilentShardIsDownForItsOwnNamesOnly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := health.New(shardOf, nil)
		m.Suspect("dead/1")
		m.Answered("live/1")
		assert.True(t, waitInVain(t.Context(), m, "dead/1", 250*ms))
		m.Suspect("dead/2")
		assert.True(t, waitInVain(t.Context(), m, "dead/3", ms))
		assert.False(t, waitInVain(t.Context(), m, "live/1", ms))
		m.Answered("dead/4")
		assert.False(t, m.IsSuspect("dead/1"))
	})
}

func TestWithoutShardsEachNameIsASuspectOfItsOwn(t *testing.T) {
	m := health.New(nil, nil)
	m.Suspect("a/1")
	assert.False(t, m.IsSuspect("a/2"))
	m.Answered("a/2")
	assert.True(t, m.IsSuspect("a/1"))
}

// Every grant, renewal and release reports its answer. The shard is looked up just before the mutex is taken.
func TestAnAnswerOfAHealthyStoreLooksNothingUp(t *testing.T) {
	lookups := 0
	m := health.New(func(string) string { lookups++; return "" }, nil)
	m.Suspect("a")
	m.Answered("a")
	lookups = 0
	m.AnsweredIn("a", ms)
	m.Answered("a")
	assert.Zero(t, lookups)
}

func TestTheNumberOfSuspectsIsBounded(t *testing.T) {
	m := health.New(nil, nil)
	for i := range 2000 {
		m.Suspect(strconv.Itoa(i))
	}
	assert.Equal(t, 1024, m.Suspects())
	m.ForgetSuspects()
	assert.Zero(t, m.Suspects())
}
