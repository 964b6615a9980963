package kubestore

import (
	"sync"
	"time"

	"github.com/holdfast-go/holdfast/guard/internal/storekit"
)

// sighting is what this process knows about the time of one write.
type sighting struct {
	write   [32]byte  // see lease.fingerprint
	before  time.Time // The write took effect before this, by the local clock.
	settled bool      // The server's clock could add nothing.
}

// sightings has the latest write of each Lease. Forgetting one only makes a lease seem longer.
type sightings struct {
	mu      sync.Mutex
	byLease storekit.Expiring[sighting]
}

// note merges what is known about l's last write, and returns the result.
func (ss *sightings) note(l *lease, before time.Time, settled bool) sighting {
	s := sighting{l.fingerprint(), before, settled}
	ss.mu.Lock()
	defer ss.mu.Unlock()
	if old, _ := ss.byLease.Get(l.Metadata.Name); old.write == s.write {
		if s.settled = s.settled || old.settled; old.before.Before(before) {
			s.before = old.before
		}
	}
	ss.byLease.Put(l.Metadata.Name, s, keepIdle)
	return s
}
