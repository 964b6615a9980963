package kubestore

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/holdfast-go/holdfast/guard/casstore"
	"github.com/holdfast-go/holdfast/guard/internal/storekit"
	"github.com/holdfast-go/holdfast/internal/timers"
)

const (
	watchFor = 5 * time.Minute
	pageSize = 64
)

var (
	errNoLease      = errors.New("the answer is no Lease; is this the URL of a Kubernetes API server?")
	errNoAnnotation = errors.New("the server did not store the annotation " + recordAnnotation + "; an admission policy may remove it")
)

// leases is the [casstore.Backend], [casstore.Watcher] and [casstore.Index]. A key is the name of a Lease.
type leases struct {
	api
	seen  sightings
	clock atomic.Pointer[reading] // see verify

	annotate right

	watchForbidden atomic.Pointer[time.Time] // when a watch was last answered with 403
}

// Get starts again if a dry run finds that the Lease has changed.
func (k *leases) Get(ctx context.Context, key string) (casstore.Item, error) {
	for {
		item, err := k.getOnce(ctx, key)
		if status := statusOf(err); !status.conflict() {
			return item, err
		}
	}
}

func (k *leases) getOnce(ctx context.Context, key string) (casstore.Item, error) {
	var l lease
	at, err := k.do(ctx, http.MethodGet, k.path("/"+key), nil, &l)
	switch status := statusOf(err); {
	case status.noSuchLease():
		l.Metadata.Name = key
	case err != nil:
		return casstore.Item{}, err
	case l.Metadata.UID == "":
		return casstore.Item{}, errNoLease
	}
	if at, err = k.verify(ctx, &l, at); err != nil {
		return casstore.Item{}, err
	}
	item, record := l.decode(at.wall())
	if record.Until.IsZero() {
		return item, nil
	}
	age, err := k.age(ctx, &l, record, at)
	return dated(item, record, refine(record, at, age)), err
}

// Now is never needed, since each item has the time of its own request.
func (k *leases) Now(ctx context.Context) (time.Time, error) {
	item, err := k.Get(ctx, leaseName("%clock"))
	return item.Now, err
}

// Put also creates by PUT, which unlike POST works under a Role with resourceNames.
func (k *leases) Put(ctx context.Context, item casstore.Item) (string, error) {
	body, err := encode(item)
	if err != nil {
		return "", err
	}
	var l lease
	at, err := k.do(ctx, writeMethod(item.Version), k.path("/"+item.Key), body, &l)
	switch status := statusOf(err); {
	case status.conflict():
		return "", nil
	case err != nil:
		return "", err
	case l.Metadata.Annotations[recordAnnotation] != string(item.Data):
		return "", k.annotate.refused(item.Key, errNoAnnotation)
	}
	k.annotate.accepted(item.Key)
	k.seen.note(&l, at.answered, true)
	return l.Metadata.ResourceVersion, nil
}

func (k *leases) Delete(ctx context.Context, item casstore.Item) error {
	var l lease
	if err := l.UnmarshalJSON(item.Native); err != nil {
		return err
	}
	body := fmt.Appendf(nil, `{"preconditions": {"uid": %q, "resourceVersion": %q}}`, l.Metadata.UID, item.Version)
	_, err := k.do(ctx, http.MethodDelete, k.path("/"+item.Key), body, nil)
	if status := statusOf(err); status.code == http.StatusConflict || status.noSuchLease() {
		return nil
	}
	return err
}

// list does not confirm ages, since nothing is decided on a list.
func (k *leases) list(ctx context.Context, selector, cursor string) (items []casstore.Item, next string, err error) {
	var page struct {
		Metadata struct{ Continue string }
		Items    []lease
	}
	query := fmt.Sprintf("?limit=%d&labelSelector=%s&continue=%s", pageSize, url.QueryEscape(selector), url.QueryEscape(cursor))
	at, err := k.do(ctx, http.MethodGet, k.path(query), nil, &page)
	if status := statusOf(err); status.code == http.StatusGone && status.Metadata.Continue != "" { // It goes on in a newer snapshot.
		return nil, status.Metadata.Continue, nil
	}
	for i := 0; err == nil && i < len(page.Items); i++ {
		verified, failure := k.verify(ctx, &page.Items[i], at)
		if status := statusOf(failure); !status.conflict() {
			at, err = verified, failure
			break
		}
	}
	for _, l := range page.Items {
		item, record := l.decode(at.wall())
		items = append(items, dated(item, record, l.minAge(record, at.earliest())))
	}
	return items, page.Metadata.Continue, err
}

func (k *leases) List(ctx context.Context, cursor string) (items []casstore.Item, next string, err error) {
	return k.page(ctx, discardLabel, cursor)
}

// ListExpired reads on past foreign Leases, which keep the label from before their takeover.
func (k *leases) ListExpired(ctx context.Context) (expired []casstore.Item, err error) {
	for selector, cursor := fmt.Sprint(discardLabel, "<", time.Now().Unix()), ""; ; {
		items, next, err := k.list(ctx, selector, cursor)
		expired = append(expired, slices.DeleteFunc(items, func(item casstore.Item) bool { return item.Foreign })...)
		if cursor = next; err != nil || next == "" || len(expired) >= pageSize {
			return expired[:min(len(expired), pageSize)], err
		}
	}
}

const (
	// jobHorizon separates job records, which are kept for ten years after each write, from the
	// responses of httpguard.Idempotent, which are kept for a year at most.
	jobHorizon = 3 * 365 * 24 * time.Hour

	adopted = discardLabel + "=" + never // The label of these Leases does not show how long their values last.
)

// ListJobs lists the Leases that last beyond jobHorizon, and then the adopted ones. Its cursor holds
// the selector too, which must stay the same for all pages of a list.
func (k *leases) ListJobs(ctx context.Context, cursor string) (items []casstore.Item, next string, err error) {
	selector, cursor, _ := strings.Cut(cursor, " ")
	if selector == "" {
		selector = fmt.Sprint(discardLabel, ">", time.Now().Add(jobHorizon).Unix())
	}
	switch items, next, err = k.page(ctx, selector, cursor); {
	case next != "":
		next = selector + " " + next
	case selector != adopted:
		next = adopted
	}
	return items, next, err
}

func (k *leases) page(ctx context.Context, selector, cursor string) (items []casstore.Item, next string, err error) {
	items, next, err = k.list(ctx, selector, cursor)
	if err == nil && cursor == "" && selector != adopted && len(items) == 0 { // The list of a misspelled namespace is empty too.
		_, err := k.do(ctx, http.MethodGet, k.namespacePath(), nil, nil)
		if status := statusOf(err); status.code == http.StatusNotFound && status.Details.Kind == "namespaces" {
			if !k.namespaces.worked.Load() {
				err = storekit.Permanent(err)
			}
			return nil, "", err
		}
	}
	return items, next, err
}

func (k *leases) watchPath(key string) string {
	return k.path("?watch=true&fieldSelector=metadata.name%3D" + key)
}

func (k *leases) Watch(ctx context.Context, key string, each func(casstore.Item)) error {
	if at := k.watchForbidden.Load(); at != nil && time.Since(*at) < time.Minute {
		return nil // The caller polls.
	}
	ctx, cancel := context.WithTimeout(ctx, watchFor)
	defer cancel()
	stream, _, err := k.open(ctx, http.MethodGet, k.watchPath(key), nil)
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
		item, record := e.Object.decode(now)
		age := now.Sub(k.seen.note(&e.Object, now, e.Type == "MODIFIED").before)
		timers.Rearm(silence, maxSilence(record, age), cancel)
		each(dated(item, record, age))
	}
}

// maxSilence is when a watch has missed a renewal, so that either the holder or the connection is dead.
// The read that follows finds that out before the lease ends.
func maxSilence(record casstore.Summary, age time.Duration) time.Duration {
	if record.CoolDown {
		return watchFor
	}
	return max((max(record.Until.Sub(record.Updated), 0)-age)/3*2, minPatience)
}
