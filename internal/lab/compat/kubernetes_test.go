//go:build unix

package compat_test

import (
	"io"
	"log"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/internal/lab/compat/protocol"
	"github.com/holdfast-go/holdfast/internal/testenv/kubeserver"
)

func TestKubernetesIsSharedWithReleases(t *testing.T) {
	server := kubeserver.Use(t)
	target, err := url.Parse(server.URL)
	require.NoError(t, err)
	proxy := httputil.NewSingleHostReverseProxy(target)
	proxy.Transport, proxy.FlushInterval, proxy.ErrorLog = server.Admin.Transport, -1, log.New(io.Discard, "", 0)
	front := httptest.NewServer(proxy)
	t.Cleanup(front.Close)
	s := store{"kubernetes", front.URL}
	// The other scenarios need a queue.
	scenarios := slices.Concat(exclusion, jobs, []scenario{{"remembered value expires", expires(protocol.Remember)}})
	eachRelease(t, func(t *testing.T, old version) {
		mix(t, s, old, scenarios)
		t.Run("freezes and kills", func(t *testing.T) { countUnderFaults(t, s, old, current) })
	})
}
