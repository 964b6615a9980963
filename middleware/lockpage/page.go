package lockpage

import (
	"fmt"
	"hash/maphash"
	"net/http"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/optional"
)

// Page observes the calls of any number of Guards and shows them. All methods may be called
// concurrently.
type Page struct {
	record  *record
	looks   *looks
	jobs    jobScanner
	target  target
	live    chan struct{} // holds a value for each open stream
	servers shutdowns
	allow   func(*http.Request) bool
	hide    bool
	seed    maphash.Seed
}

var _ guard.Observer = (*Page)(nil)

// Option is an option of [New].
type Option func(*Page)

// Store lets the page show holders and waiters of other processes, and whether the store
// answers. It needs a store in which [guard.As] finds a [guard.Inspector]; any other is ignored.
// With a [guard.Saver] the page also shows scheduled jobs and the last runs of [guard.OncePer].
//
// The commands on the page get the store's prefix or schema, and its address if that is enough to connect.
// There are none for a store that the holdfast command cannot reach, such as memstore.
func Store(s guard.Store) Option {
	return func(p *Page) {
		p.looks.store, _ = guard.As[guard.Inspector](s)
		p.looks.saver, _ = guard.As[guard.Saver](s)
		p.looks.poller, _ = guard.As[optional.Poller](s)
		if p.jobs.store = nil; p.looks.saver != nil {
			p.jobs.store = s
		}
		p.target = targetOf(s)
	}
}

// Allow decides who may see the page, in place of the rule for this machine. The names of
// locks, of holders and of trace ids are on it, the error texts of failed jobs, and the tokens with
// which a lock can be taken away.
func Allow(may func(*http.Request) bool) Option {
	if may == nil {
		panic("lockpage: Allow: the function is nil")
	}
	return func(p *Page) { p.allow = may }
}

// HideNames shows a lock as its class and a number that differs after each start, and no
// commands, since they would need the name. Holders in other processes are then known only
// while a call waits for them. Jobs have no error texts, and of [guard.OncePer] it shows only failures
// in this process.
func HideNames() Option {
	return func(p *Page) { p.hide, p.looks.quiet = true, true }
}

// New returns a Page that has seen nothing yet. Hand it to [guard.Observe] and mount it as an
// [http.Handler].
func New(opts ...Option) *Page {
	p := &Page{record: newRecord(), looks: &looks{}, target: targetOf(nil), live: make(chan struct{}, maxStreams), allow: local, seed: maphash.MakeSeed()}
	for _, o := range opts {
		o(p)
	}
	return p
}

// shown returns the name under which a lock is kept.
func (p *Page) shown(name, class string) string {
	if !p.hide {
		return name
	}
	return fmt.Sprintf("%s/%08x", class, uint32(maphash.String(p.seed, name)))
}
