package kubestore

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"

	"github.com/holdfast-go/holdfast/guard/casstore"
	"github.com/holdfast-go/holdfast/guard/internal/storekit"
)

const role = `{"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "Role", "metadata": {"name": "holdfast", "namespace": %q}, ` +
	`"rules": [{"apiGroups": ["coordination.k8s.io"], "resources": ["leases"], "verbs": ["get", "list", "watch", "create", "update", "delete"]}]}`

// right is the history of an operation that a Role or an admission policy may refuse. Either may
// refuse one Lease and accept others, so each target has its own [storekit.AccessGrace].
type right struct {
	worked   atomic.Bool                         // for any target
	refusals storekit.Expiring[*storekit.Access] // by target
}

func (r *right) accepted(target string) {
	r.worked.Store(true)
	r.refusals.Delete(target)
}

// refused returns err as an outage, or as permanent if the operation has never worked or the grace is over.
func (r *right) refused(target string, err error) error {
	if !r.worked.Load() {
		return storekit.Permanent(err)
	}
	access, ok := r.refusals.Get(target)
	if !ok {
		access = new(storekit.Access)
		access.Accepted()
	}
	r.refusals.Put(target, access, keepIdle)
	return refused(access, err)
}

// refused leaves an outage unmarked, because the store marks it.
func refused(access *storekit.Access, err error) error {
	if access.Passing() {
		return err
	}
	return access.Refused(err)
}

func (a *api) accepted(k *kind, target string) {
	a.login.Accepted()
	k.accepted(target)
}

// explain decides whether a failure is final. A token is rotated, a Role is applied anew, and an API
// server that is starting refuses valid accounts for a moment. None of that must end a campaign.
func (a *api) explain(k *kind, target string, err error) error {
	status := statusOf(err)
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	switch {
	case status.noSuchLease(), status.conflict():
		a.accepted(k, target)
	case untrusted, errors.Is(err, http.ErrSchemeMismatch), status.code == http.StatusUnauthorized:
		return refused(&a.login, err)
	case status.code == http.StatusForbidden && strings.Contains(status.Message, "exceeded quota: "):
		a.accepted(k, target) // The server checks quotas last.
		return fmt.Errorf("%w: the namespace's quota of Leases is used up; raise it, or allow list and delete so that idle Leases go: %w", casstore.ErrFull, err)
	case status.code == http.StatusForbidden && strings.Contains(status.Message, "status unknown for quota: "): // The quota is new.
		a.accepted(k, target)
	case status.code == http.StatusForbidden:
		err = fmt.Errorf("%w; if a right is missing, bind this Role to the account: "+role, err, a.namespace)
		fallthrough
	case status.code == http.StatusNotFound:
		if !k.worked.Load() {
			return storekit.Unsupported(err)
		}
		fallthrough
	case status.code == http.StatusBadRequest, status.code == http.StatusUnprocessableEntity:
		return k.refused(target, err)
	}
	return err
}
