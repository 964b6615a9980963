package kubestore

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/holdfast-go/holdfast/guard/casstore"
)

// These names are part of the stored format.
const (
	recordAnnotation = "holdfast-record"
	discardLabel     = "holdfast-discard" // the Unix time from which a sweep may delete the Lease, or never
	never            = "never"            // Somebody else has created it.
	hashedPrefix     = "holdfast."
)

const (
	keepIdle  = 10 * time.Minute // how long a process remembers what it has seen of a Lease
	microTime = "2006-01-02T15:04:05.000000Z"

	// Once managedFields are cleared, the server notes no times until a write brings an entry.
	resumeTracking = `[{"manager": "holdfast", "operation": "Update", "apiVersion": "coordination.k8s.io/v1", ` +
		`"fieldsType": "FieldsV1", "fieldsV1": {"f:spec": {"f:renewTime": {}}}}]`
)

var plainName = regexp.MustCompile(`^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$`)

// leaseName keeps a name that Kubernetes accepts, so that client-go's election can use the same Lease.
func leaseName(name string) string {
	if len(name) <= 253 && plainName.MatchString(name) && !strings.HasPrefix(name, hashedPrefix) {
		return name
	}
	return fmt.Sprintf("%s%.20x", hashedPrefix, sha256.Sum256([]byte(name)))
}

// lease is what the store reads of a Lease.
type lease struct {
	Metadata struct {
		Name, UID, ResourceVersion string
		Labels, Annotations        map[string]string
		ManagedFields              []struct {
			Time     time.Time
			FieldsV1 json.RawMessage
		}
	}
	Spec struct {
		HolderIdentity, RenewTime              string
		LeaseDurationSeconds, LeaseTransitions int32
	}
	raw []byte
}

// UnmarshalJSON keeps the text, so that a write preserves the fields of other programs.
func (l *lease) UnmarshalJSON(text []byte) error {
	type fields lease
	l.raw = bytes.Clone(text)
	return json.Unmarshal(text, (*fields)(l))
}

// fingerprint identifies a write by a holder. The resourceVersion also changes with another
// program's labels, which would keep a dead holder's lease alive.
func (l *lease) fingerprint() [32]byte {
	return sha256.Sum256(fmt.Append(nil, l.Metadata.UID, l.Spec, l.Metadata.Annotations[recordAnnotation]))
}

// renewed returns the API server's time of that write, rounded down to a second, or zero.
func (l *lease) renewed() (at time.Time) {
	for _, m := range l.Metadata.ManagedFields {
		if m.Time.After(at) && bytes.Contains(m.FieldsV1, []byte(`"f:renewTime"`)) {
			at = m.Time
		}
	}
	return at
}

// identity is the holderIdentity that belongs to a record.
func identity(record casstore.Summary) string {
	if record.Until.IsZero() {
		return ""
	}
	return fmt.Sprintf("%s_holdfast_%d", record.Holder, record.Token)
}

// decode returns an item without the end of its lease; see [dated]. If another program has written
// the Lease, the summary describes its term, which has no token.
func (l *lease) decode(now time.Time) (item casstore.Item, record casstore.Summary) {
	item = casstore.Item{Key: l.Metadata.Name, Version: l.Metadata.ResourceVersion, Now: now, Native: l.raw}
	if text, ok := l.Metadata.Annotations[recordAnnotation]; ok {
		item.Data = []byte(text)
	}
	record, err := casstore.Describe(item.Data)
	if who := l.Spec.HolderIdentity; err == nil && who != identity(record) { // client-go keeps annotations when it takes over.
		item.Foreign, item.Holder, record = true, who, casstore.Summary{Updated: now}
		if who != "" {
			record.Until = now.Add(time.Duration(l.Spec.LeaseDurationSeconds) * time.Second)
		}
	}
	return item, record // The store refuses a record that it cannot read.
}

// dated completes an item that was written at least age ago. Only the distance of a lease's end from
// its write counts, so the writer's clock does not matter.
func dated(item casstore.Item, record casstore.Summary, age time.Duration) casstore.Item {
	if !record.Until.IsZero() {
		item.Until = item.Now.Add(record.Until.Sub(record.Updated) - age)
	}
	return item
}

// minAge is the least age of l's last write when a server's clock shows serverNow.
func (l *lease) minAge(record casstore.Summary, serverNow time.Time) time.Duration {
	written, margin := l.renewed(), time.Second+serverSkew
	switch {
	case written.IsZero():
		written, margin = record.Updated, clientSkew
	case record.CoolDown: // Nobody is working, and a job must not be late.
		margin = time.Second
	case record.Token == 0:
		// The server notes when a write begins. client-go counts from its end, up to a lease later.
		margin += time.Duration(l.Spec.LeaseDurationSeconds) * time.Second
	}
	return max(serverNow.Sub(written), margin) - margin
}

type object = map[string]any

func child(parent object, key string) object {
	c, ok := parent[key].(object)
	if !ok {
		c = object{}
		parent[key] = c
	}
	return c
}

// edit returns a Lease for a PUT. It keeps the uid, without which a stale PUT would recreate a
// deleted Lease, and always changes renewTime, without which the server would not note the time.
func (l *lease) edit(renewed time.Time, change func(metadata, spec object)) ([]byte, error) {
	o := object{"apiVersion": "coordination.k8s.io/v1", "kind": "Lease"}
	if l.raw != nil {
		if err := json.Unmarshal(l.raw, &o); err != nil {
			return nil, err
		}
	}
	metadata, spec := child(o, "metadata"), child(o, "spec")
	metadata["name"], metadata["resourceVersion"] = l.Metadata.Name, l.Metadata.ResourceVersion
	delete(metadata, "managedFields") // The server then keeps its own.
	if l.raw != nil && len(l.Metadata.ManagedFields) == 0 {
		metadata["managedFields"] = json.RawMessage(resumeTracking)
	}
	if spec["renewTime"] == renewed.Format(microTime) {
		renewed = renewed.Add(time.Microsecond)
	}
	spec["renewTime"] = renewed.Format(microTime)
	change(metadata, spec)
	return json.Marshal(o)
}

// encode returns the Lease for an item.
func encode(item casstore.Item) ([]byte, error) {
	var l lease
	if item.Native != nil {
		if err := l.UnmarshalJSON(item.Native); err != nil {
			return nil, err
		}
	}
	record, err := casstore.Describe(item.Data)
	if err != nil {
		return nil, err
	}
	before, _ := casstore.Describe([]byte(l.Metadata.Annotations[recordAnnotation])) // Without one there was no grant.
	l.Metadata.Name, l.Metadata.ResourceVersion = item.Key, item.Version
	return l.edit(record.Updated, func(metadata, spec object) {
		child(metadata, "annotations")[recordAnnotation] = string(item.Data)
		labels := child(metadata, "labels")
		if old, ours := labels[discardLabel]; item.Version == "" || ours && old != never {
			labels[discardLabel] = strconv.FormatInt(record.Expires.Unix(), 10)
		} else {
			labels[discardLabel] = never
		}
		if record.Token != before.Token { // A release that skips its read has the object from before the grant.
			spec["acquireTime"], spec["leaseTransitions"] = spec["renewTime"], min(l.Spec.LeaseTransitions, math.MaxInt32-1)+1
		}
		// client-go can miss a second write within one second, so it is told of one second more.
		seconds := math.Ceil(max(record.Until.Sub(record.Updated), 0).Seconds()) + 1
		spec["holderIdentity"], spec["leaseDurationSeconds"] = identity(record), int64(min(seconds, math.MaxInt32))
	})
}
