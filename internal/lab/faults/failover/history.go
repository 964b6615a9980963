package failover

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/holdfast-go/holdfast/fence"
)

// Violation is a kind of broken guarantee.
type Violation string

// The violations.
const (
	TwoHolders      Violation = "two holders"
	FallingToken    Violation = "falling token"
	DoubledOncePer  Violation = "doubled OncePer"
	DoubledJob      Violation = "doubled job"
	DoubledRemember Violation = "doubled Remember"
	LostValue       Violation = "lost value"
)

var violations = []Violation{TwoHolders, FallingToken, DoubledOncePer, DoubledJob, DoubledRemember, LostValue}

// hold is a time during which a client could rely on a lock.
type hold struct {
	limit           int
	token           fence.Token
	asked, from, to time.Time // to is zero if the lease was over on arrival
}

// fact is something that must have only one value, such as the run of a job for one due time.
type fact struct {
	otherwise Violation
	name      string
}

// history collects what the clients saw. Its methods may be called concurrently.
type history struct {
	mu    sync.Mutex
	holds map[string][]hold
	facts map[fact][]int64
}

func newHistory() *history {
	return &history{holds: map[string][]hold{}, facts: map[fact][]int64{}}
}

func (h *history) held(name string, one hold) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.holds[name] = append(h.holds[name], one)
}

func (h *history) saw(f fact, value int64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if !slices.Contains(h.facts[f], value) {
		h.facts[f] = append(h.facts[f], value)
	}
}

func (h *history) judge() (checked int, found map[Violation][]string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	found = map[Violation][]string{}
	for f, values := range h.facts {
		if len(values) > 1 {
			found[f.otherwise] = append(found[f.otherwise], fmt.Sprintf("%s has the values %v", f.name, values))
		}
	}
	for name, holds := range h.holds {
		checked += len(holds)
		for _, one := range holds {
			inside, highest := one.among(holds)
			if inside > one.limit && !one.to.IsZero() {
				found[TwoHolders] = append(found[TwoHolders], fmt.Sprintf("%s had %d holders at %s", name, inside, one.from.Format(time.StampMilli)))
			}
			if one.limit == 1 && one.token <= highest {
				found[FallingToken] = append(found[FallingToken], fmt.Sprintf("%s got token %d after %d", name, one.token, highest))
			}
		}
	}
	return checked + len(h.facts), found
}

// among returns the number of holders when h began, and the highest token from before its call.
func (h hold) among(all []hold) (inside int, highest fence.Token) {
	for _, other := range all {
		if !other.from.After(h.from) && !other.to.Before(h.from) {
			inside++
		}
		if other.from.Before(h.asked) {
			highest = max(highest, other.token)
		}
	}
	return inside, highest
}
