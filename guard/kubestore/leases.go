package kubestore

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"github.com/holdfast-go/holdfast/guard/internal/cas"
	"github.com/holdfast-go/holdfast/guard/internal/storekit"
)

const watchFor = 5 * time.Minute

var (
	errNoLease      = errors.New("the answer is no Lease; is this the URL of a Kubernetes API server?")
	errNoAnnotation = errors.New("the server did not store the annotation " + recordAnnotation + "; an admission policy may remove it")
)

// leases is the [cas.Backend].
type leases struct {
	api
	seen  sightings
	clock atomic.Pointer[reading] // see verify

	annotate right

	watchForbidden atomic.Pointer[time.Time] // when a watch was last answered with 403
}

// Read starts again if a dry run finds that the Lease has changed.
func (k *leases) Read(ctx context.Context, name string) (cas.Row, error) {
	for {
		row, err := k.readOnce(ctx, name)
		if status := statusOf(err); !status.conflict() {
			return row, err
		}
	}
}

func (k *leases) readOnce(ctx context.Context, name string) (cas.Row, error) {
	var l lease
	at, err := k.do(ctx, http.MethodGet, k.path("/"+leaseName(name)), nil, &l)
	switch status := statusOf(err); {
	case status.noSuchLease():
		l.Metadata.Name = leaseName(name)
	case err != nil:
		return cas.Row{}, err
	case l.Metadata.UID == "":
		return cas.Row{}, errNoLease
	}
	if at, err = k.verify(ctx, &l, at); err != nil {
		return cas.Row{}, err
	}
	row, err := l.decode(name, at.wall())
	if err != nil || len(row.Occupants()) == 0 {
		return row, err
	}
	age, err := k.age(ctx, &l, row, at)
	return advance(row, refine(row, at, age)), err
}

// Write also creates by PUT, which unlike POST works under a Role with resourceNames.
func (k *leases) Write(ctx context.Context, row cas.Row, data []byte) (string, error) {
	body, err := encode(row, data)
	if err != nil {
		return "", err
	}
	var l lease
	at, err := k.do(ctx, writeMethod(row.Version), k.path("/"+leaseName(row.Name)), body, &l)
	switch status := statusOf(err); {
	case status.conflict():
		return "", nil
	case err != nil:
		return "", err
	case l.Metadata.Annotations[recordAnnotation] != string(data):
		return "", k.annotate.refused(row.Name, errNoAnnotation)
	}
	k.annotate.accepted(row.Name)
	k.seen.note(&l, at.answered, true)
	return l.Metadata.ResourceVersion, nil
}

type list struct {
	Metadata struct{ Continue string }
	Items    []lease
}

func (k *leases) list(ctx context.Context, selector, cursor string) (page list, at reading, err error) {
	query := fmt.Sprintf("?limit=%d&labelSelector=%s&continue=%s", cas.SweepSize, url.QueryEscape(selector), url.QueryEscape(cursor))
	at, err = k.do(ctx, http.MethodGet, k.path(query), nil, &page)
	if status := statusOf(err); status.code == http.StatusGone && status.Metadata.Continue != "" { // It goes on in a newer snapshot.
		page.Metadata, err = status.Metadata, nil
	}
	for i := 0; err == nil && i < len(page.Items); i++ {
		verified, err := k.verify(ctx, &page.Items[i], at)
		if status := statusOf(err); !status.conflict() {
			return page, verified, err
		}
	}
	return page, at, err
}

func (k *leases) Page(ctx context.Context, cursor string) (rows []cas.Row, next string, err error) {
	return k.page(ctx, discardLabel, cursor)
}

const (
	// jobHorizon separates job records, which are kept for ten years after each write, from the
	// responses of httpguard.Idempotent, which are kept for a year at most.
	jobHorizon = 3 * 365 * 24 * time.Hour

	adopted = discardLabel + "=" + never // The label of these Leases does not show how long their values last.
)

// JobPage lists the Leases that last beyond jobHorizon, and then the adopted ones. Its cursor holds
// the selector too, which must stay the same for all pages of a list.
func (k *leases) JobPage(ctx context.Context, cursor string) (rows []cas.Row, next string, err error) {
	selector, cursor, _ := strings.Cut(cursor, " ")
	if selector == "" {
		selector = fmt.Sprint(discardLabel, ">", time.Now().Add(jobHorizon).Unix())
	}
	switch rows, next, err = k.page(ctx, selector, cursor); {
	case next != "":
		next = selector + " " + next
	case selector != adopted:
		next = adopted
	}
	return rows, next, err
}

// page does not confirm ages, since nothing is decided on a list.
func (k *leases) page(ctx context.Context, selector, cursor string) (rows []cas.Row, next string, err error) {
	page, at, err := k.list(ctx, selector, cursor)
	if err == nil && cursor == "" && selector != adopted && len(page.Items) == 0 { // The list of a misspelled namespace is empty too.
		_, err := k.do(ctx, http.MethodGet, k.namespacePath(), nil, nil)
		if status := statusOf(err); status.code == http.StatusNotFound && status.Details.Kind == "namespaces" {
			if !k.namespaces.worked.Load() {
				err = storekit.Permanent(err)
			}
			return nil, "", err
		}
	}
	for _, l := range page.Items {
		row, err := l.decode(l.Metadata.Name, at.wall())
		if err == nil {
			row = advance(row, l.minAge(row, at.earliest()))
		}
		rows = append(rows, row)
	}
	return rows, page.Metadata.Continue, err
}

// Sweep reads each candidate again, because the label is stale if client-go has taken over.
func (k *leases) Sweep(ctx context.Context) error {
	page, at, err := k.list(ctx, fmt.Sprint(discardLabel, "<", time.Now().Unix()), "")
	if err != nil {
		return err
	}
	for _, l := range page.Items {
		row, err := l.decode(l.Metadata.Name, at.wall())
		if err == nil && len(row.Occupants()) > 0 {
			row, err = k.Read(ctx, row.Name)
		}
		if err != nil || row.Version != l.Metadata.ResourceVersion || row.Now.Sub(row.IdleFrom()) < keepIdle {
			continue
		}
		body := fmt.Appendf(nil, `{"preconditions": {"uid": %q, "resourceVersion": %q}}`, l.Metadata.UID, row.Version)
		_, err = k.do(ctx, http.MethodDelete, k.path("/"+l.Metadata.Name), body, nil)
		if status := statusOf(err); err != nil && status.code != http.StatusConflict && !status.noSuchLease() {
			return err
		}
	}
	return nil
}

func (k *leases) watchPath(name string) string {
	return k.path("?watch=true&fieldSelector=metadata.name%3D" + leaseName(name))
}

func (k *leases) Watch(ctx context.Context, name string, each func(cas.Row)) error {
	if at := k.watchForbidden.Load(); at != nil && time.Since(*at) < time.Minute {
		return nil // The caller polls.
	}
	ctx, cancel := context.WithTimeout(ctx, watchFor)
	defer cancel()
	stream, _, err := k.open(ctx, http.MethodGet, k.watchPath(name), nil)
	if statusOf(err).code == http.StatusForbidden {
		k.watchForbidden.Store(new(time.Now()))
	}
	if err != nil {
		return err
	}
	defer stream.Close()
	silence := time.AfterFunc(watchFor, cancel)
	defer silence.Stop()
	for events := json.NewDecoder(stream); ; {
		var e struct {
			Type   string
			Object lease
		}
		if err := events.Decode(&e); err != nil || e.Type != "ADDED" && e.Type != "MODIFIED" {
			return err // The caller reads the Lease, and watches again.
		}
		now := time.Now() // Waiters use only durations, so any clock will do.
		row, err := e.Object.decode(name, now)
		if err != nil {
			return err
		}
		s := k.seen.note(&e.Object, now, e.Type == "MODIFIED")
		row = advance(row, now.Sub(s.before))
		silence.Reset(maxSilence(row))
		each(row)
	}
}

// maxSilence is when a watch has missed a renewal, so that either the holder or the connection is dead.
// The read that follows finds that out before the lease ends.
func maxSilence(row cas.Row) time.Duration {
	if b := row.Blocker(row.Now); !b.Rests {
		return max(b.RetryIn/3*2, minPatience)
	}
	return watchFor
}
