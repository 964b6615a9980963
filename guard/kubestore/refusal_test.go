package kubestore_test

import (
	"context"
	"crypto/tls"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/job"
	"github.com/holdfast-go/holdfast/guard/kubestore"
	"github.com/holdfast-go/holdfast/retry"
)

type transport func(*http.Request) (*http.Response, error)

func (f transport) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// reply answers requests with a method, or all if it is empty. It returns nothing for the others.
func reply(method string, code int, body string) transport {
	return func(r *http.Request) (*http.Response, error) {
		if method != "" && r.Method != method {
			return nil, nil
		}
		return (&mock{intercept: func(w http.ResponseWriter, _ *http.Request) bool { return answer(w, code, body) }}).RoundTrip(r)
	}
}

var refusals = map[string]transport{
	"token":      reply("", http.StatusUnauthorized, ""),
	"Role":       reply("", http.StatusForbidden, ""),
	"proxy":      reply("", http.StatusNotFound, ""),
	"update":     reply(http.MethodPut, http.StatusForbidden, ""),
	"webhook":    reply(http.MethodPut, http.StatusBadRequest, ""),
	"policy":     reply(http.MethodPut, http.StatusUnprocessableEntity, ""),
	"annotation": reply(http.MethodPut, http.StatusOK, "{}"),
	"certificate": func(*http.Request) (*http.Response, error) {
		return nil, &tls.CertificateVerificationError{Err: assert.AnError}
	},
	"scheme": func(*http.Request) (*http.Response, error) { return nil, http.ErrSchemeMismatch },
}

// refusing returns a store whose requests go to refusal first while the flag is set.
func (m *mock) refusing(refusal transport) (*kubestore.Store, *atomic.Bool) {
	on := new(atomic.Bool)
	s, err := kubestore.New(&http.Client{Transport: transport(func(r *http.Request) (*http.Response, error) {
		if on.Load() {
			if res, err := refusal(r); res != nil || err != nil {
				return res, err
			}
		}
		return m.RoundTrip(r)
	})}, "https://mock.invalid", "shop")
	require.NoError(m, err)
	m.Cleanup(func() { s.Close() })
	return s, on
}

// campaigns call work once in each term or run.
var campaigns = map[string]func(ctx context.Context, n guard.Name, work func()) error{
	"Lead": func(ctx context.Context, n guard.Name, work func()) error {
		return guard.Lead(ctx, n, func(ctx context.Context) error {
			work()
			<-ctx.Done()
			return nil
		})
	},
	"job.Run": func(ctx context.Context, n guard.Name, work func()) error {
		return job.Run(ctx, n, job.Every(10*time.Second), func(context.Context, time.Time) error {
			work()
			return nil
		})
	},
}

// campaign runs one until the test ends. It returns the number of terms or runs, and the result.
func (m *mock) campaign(s *kubestore.Store, verb string) (*atomic.Int32, <-chan error) {
	locks, err := guard.New(s, guard.TTL(15*time.Second), guard.Backoff(retry.Constant(3*time.Second)))
	require.NoError(m, err)
	worked, ended := new(atomic.Int32), make(chan error, 1)
	go func() { ended <- campaigns[verb](m.Context(), locks.Name("report"), func() { worked.Add(1) }) }()
	m.Cleanup(func() {
		s.Close() // Otherwise the Guard would repeat a refused release.
		time.Sleep(time.Minute)
	})
	synctest.Wait()
	return worked, ended
}

func eachRefusalAndCampaign(t *testing.T, test func(m *mock, refusal transport, verb string)) {
	for name, refusal := range refusals {
		for verb := range campaigns {
			if verb != "Lead" && name != "token" && name != "Role" { // Both verbs ask only whether an error is permanent.
				continue
			}
			t.Run(fmt.Sprint(name, "/", verb), func(t *testing.T) { withMock(t, func(m *mock) { test(m, refusal, verb) }) })
		}
	}
}

func TestCampaignOutlastsRefusalsOfLessThanTwoMinutes(t *testing.T) {
	eachRefusalAndCampaign(t, func(m *mock, refusal transport, verb string) {
		s, on := m.refusing(refusal)
		worked, ended := m.campaign(s, verb)
		time.Sleep(21 * time.Second)
		for _, refused := range []time.Duration{20 * time.Second, 119 * time.Second} { // A success starts the two minutes again.
			on.Store(true)
			time.Sleep(refused)
			before := worked.Load()
			on.Store(false)
			time.Sleep(25 * time.Second)
			require.Empty(m, ended)
			assert.Greater(m, worked.Load(), before)
		}
	})
}

func TestCampaignEndsAfterTwoMinutesOfRefusals(t *testing.T) {
	eachRefusalAndCampaign(t, func(m *mock, refusal transport, verb string) {
		s, on := m.refusing(refusal)
		_, ended := m.campaign(s, verb)
		time.Sleep(21 * time.Second)
		on.Store(true)
		time.Sleep(140 * time.Second) // This includes the wait for the first and the last request.
		require.Len(m, ended, 1)
		err := <-ended
		assert.ErrorIs(m, err, guard.ErrUnavailable)
		assert.ErrorContains(m, err, "refused for two minutes")
	})
}

func TestCampaignEndsAtOnceIfItsRequestsNeverWorked(t *testing.T) {
	eachRefusalAndCampaign(t, func(m *mock, refusal transport, verb string) {
		s, on := m.refusing(refusal)
		on.Store(true)
		_, ended := m.campaign(s, verb)
		require.Len(m, ended, 1)
		assert.True(m, permanent(<-ended))
	})
}

func TestReadOfAMissingLeaseShowsThatTheLoginWorks(t *testing.T) {
	withMock(t, func(m *mock) {
		s, on := m.refusing(refusals["token"])
		_, _, err := s.Inspect(m.Context(), "a")
		require.NoError(m, err)
		on.Store(true)
		_, err = m.try(s, "a")
		require.ErrorIs(m, err, guard.ErrUnavailable)
		assert.False(m, permanent(err))
	})
}

func TestMissingRightToCreateIsFinalAlthoughUpdatesWork(t *testing.T) {
	withMock(t, func(m *mock) {
		require.NoError(m, m.store().Release(m.Context(), m.acquire(m.store(), "a")))
		s, on := m.refusing(refusals["update"])
		m.acquire(s, "b")
		m.lease = ""
		on.Store(true)
		_, err := m.try(s, "c")
		assert.ErrorIs(m, err, guard.ErrUnsupported)
	})
}

func TestRefusalOfOneLeaseBecomesFinalAlthoughOthersWork(t *testing.T) {
	withMock(t, func(m *mock) {
		m.intercept = func(w http.ResponseWriter, r *http.Request) bool {
			return strings.HasSuffix(r.URL.Path, "/b") && answer(w, http.StatusForbidden, "")
		}
		s := m.store()
		for halfMinutes := range 5 {
			_, _, err := s.Inspect(m.Context(), "a")
			require.NoError(m, err)
			_, _, err = s.Inspect(m.Context(), "b")
			assert.Equal(m, halfMinutes == 4, permanent(err), err)
			time.Sleep(30 * time.Second)
		}
	})
}

func TestListOutlastsANamespaceThatIsCreatedAnew(t *testing.T) {
	withMock(t, func(m *mock) {
		m.lease = "{}" // The mock answers with it for the namespace too.
		s := m.store()
		require.NoError(m, s.List(m.Context(), nil))
		m.intercept = func(w http.ResponseWriter, r *http.Request) bool {
			return !isCollection(r) && answer(w, http.StatusNotFound, `{"details": {"kind": "namespaces"}}`)
		}
		assert.True(m, permanent(m.store().List(m.Context(), nil)))
		for halfMinutes := range 5 {
			err := s.List(m.Context(), nil)
			require.ErrorIs(m, err, guard.ErrUnavailable)
			assert.Equal(m, halfMinutes == 4, permanent(err))
			time.Sleep(30 * time.Second)
		}
	})
}
