package kubestore_test

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/kubestore"
	"github.com/holdfast-go/holdfast/internal/testenv/clienttest"
)

// faultyTransport has the further steps "Watch", "Sweep", "List" and "Version", for those requests.
type faultyTransport struct {
	next   http.RoundTripper
	faults *clienttest.Faults
}

func (f faultyTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	switch query := r.URL.Query(); {
	case query.Has("watch"):
		_ = f.faults.At("Watch")
	case strings.Contains(query.Get("labelSelector"), "<"):
		_ = f.faults.At("Sweep")
	case isCollection(r):
		_ = f.faults.At("List")
	case r.URL.Path == "/version":
		_ = f.faults.At("Version")
	}
	if err := f.faults.At(clienttest.Send); err != nil {
		return nil, err
	}
	res, err := f.next.RoundTrip(r)
	if err := f.faults.At(clienttest.Answer); err != nil {
		return nil, err
	}
	return res, err
}

func withFaultyTransport(t *testing.T, test func(*testing.T, clienttest.Pair)) {
	withMock(t, func(m *mock) {
		f := new(clienttest.Faults)
		faulty, err := kubestore.New(&http.Client{Transport: faultyTransport{m, f}}, "https://mock.invalid", "shop")
		require.NoError(m, err)
		defer faulty.Close()
		test(m.T, clienttest.Pair{Faulty: faulty, Faults: f, Healthy: m.store()})
	})
}

func TestAPanicOfTheTransportCostsAnError(t *testing.T) {
	withFaultyTransport(t, func(t *testing.T, p clienttest.Pair) { p.PanicsCostAnError(t, clienttest.Send) })
}

func TestAWaiterOutlivesAPanicOfItsWatch(t *testing.T) {
	withFaultyTransport(t, func(t *testing.T, p clienttest.Pair) { p.WaiterOutlivesPanic(t, "Watch", true) })
}

func TestAPanicOfASweepCostsNothing(t *testing.T) {
	withFaultyTransport(t, func(t *testing.T, p clienttest.Pair) {
		p.Faults.PanicAt("Sweep")
		l, err := p.Faulty.Acquire(t.Context(), clienttest.Request())
		require.NoError(t, err)
		p.Faults.AwaitPanic(t)
		require.NoError(t, p.Faulty.Release(t.Context(), l))
	})
}

func TestAPanicInTheOwnRequestsOfDiagnoseIsAFinding(t *testing.T) {
	for step, want := range map[string]string{"List": clienttest.PanicText, "Watch": clienttest.PanicText, "Version": "unknown version"} {
		withFaultyTransport(t, func(t *testing.T, p clienttest.Pair) {
			p.Faults.PanicAt(step)
			var found guard.Findings
			require.NotPanics(t, func() { found = p.Faulty.Diagnose(t.Context()) }, step)
			assert.True(t, slices.ContainsFunc(found, func(f guard.Finding) bool { return strings.Contains(f.Text+f.Advice, want) }), "%s: %v", step, found)
		})
	}
}

func TestAGrantBeforeAPanicIsReleased(t *testing.T) {
	withFaultyTransport(t, func(t *testing.T, p clienttest.Pair) { p.GrantBeforePanicIsReleased(t) })
}

func TestAGrantWithALostAnswerIsReleased(t *testing.T) {
	withFaultyTransport(t, func(t *testing.T, p clienttest.Pair) { p.GrantWithLostAnswerIsReleased(t) })
}

func TestARequestThatWasNeverSentLeavesNothingToRelease(t *testing.T) {
	s, err := kubestore.New(&http.Client{Transport: &http.Transport{}}, "http://"+clienttest.ClosedAddress(t), "shop")
	require.NoError(t, err)
	defer s.Close()
	clienttest.NothingToRelease(t, s)
}

func TestARepeatedReleaseTellsAnOverlapFromASuccessor(t *testing.T) {
	withFaultyTransport(t, func(t *testing.T, p clienttest.Pair) { p.RepeatedReleaseAcceptsASuccessor(t) })
	withFaultyTransport(t, func(t *testing.T, p clienttest.Pair) { p.RepeatedReleaseReportsAnOverlap(t, 3200*time.Millisecond) })
}
