package kubestore

import (
	"context"
	"net/http"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/internal/probe"
	"github.com/holdfast-go/holdfast/guard/internal/storekit"
)

// Check implements [guard.Checker]. It makes several writes, so do not call it every few seconds.
func (s *Store) Check(ctx context.Context) error { return s.locks.Check(ctx) }

// Diagnose implements [guard.Checker]. It also tries the rights that locks can do without.
func (s *Store) Diagnose(ctx context.Context) guard.Findings {
	found, k := probe.Run(ctx, s, probe.Options{}), s.leases
	if found.Err() != nil {
		return found
	}
	ctx, cancel := context.WithTimeout(ctx, storekit.CallLimit)
	defer cancel()
	for _, right := range []struct{ method, path, without string }{
		{http.MethodGet, k.path("?limit=1"), "locks and jobs cannot be listed"},
		{http.MethodGet, k.watchPath(leaseName("%check")), "waiters poll, since they cannot watch"},
		{http.MethodDelete, k.path("/" + leaseName("%check") + "?dryRun=All"), "idle Leases cannot be deleted"},
	} {
		err := storekit.Call("panic", func() error {
			stream, _, err := k.open(ctx, right.method, right.path, nil)
			if err == nil {
				_ = stream.Close()
			}
			return err
		})
		if status := statusOf(err); err != nil && !status.noSuchLease() {
			found = append(found, guard.Finding{Topic: "rights", Text: right.without, Advice: err.Error()})
		}
	}
	var version struct{ GitVersion string }
	err := storekit.Call("panic", func() error {
		_, err := k.do(ctx, http.MethodGet, "/version", nil, &version)
		return err
	})
	if err != nil {
		version.GitVersion = "of an unknown version"
	}
	return append(found, guard.Finding{Topic: "version", Text: "Kubernetes " + version.GitVersion})
}
