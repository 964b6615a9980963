package zkstore

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/go-zookeeper/zk"
)

// lookupLimit lets a resolver give up on its first name server, which takes 5 s by default, and ask the next.
//
// Source: the option timeout, https://man7.org/linux/man-pages/man5/resolv.conf.5.html
const lookupLimit = 7 * time.Second

// FollowDNS returns a provider for zk.WithHostProvider that finds servers again after their addresses have
// changed, as those of pods do. By itself the client looks the names up only once. Each connection needs a
// provider of its own, and [Open] adds one.
//
//	zk.Connect(servers, 10*time.Second, zk.WithHostProvider(zkstore.FollowDNS()))
//
// The dialer gets the names as they were given to zk.Connect. If none of them leads to a session, the provider
// looks them up and offers each of their addresses. That covers a name with several addresses, and a lookup that
// takes longer than a dial may. While DNS fails, it offers the last known addresses.
//
// zk.Connect fails if a server is not written as host:port, or if none of the names can be looked up.
func FollowDNS() zk.HostProvider { return &hosts{lookup: net.DefaultResolver.LookupHost} }

// hosts offers servers in rounds: first all names, and then all their addresses.
type hosts struct {
	lookup func(ctx context.Context, host string) ([]string, error)

	mu       sync.Mutex
	members  []*member // in the order of a round
	untried  []offer   // the rest of the names or of the addresses
	lookedUp bool      // The round has reached the addresses.
	last     offer
}

// member is an entry of the list that was given to zk.Connect.
type member struct {
	host, port string
	addresses  []string // from the last lookup that got an answer
}

// offer is one attempt to connect.
type offer struct {
	server string
	member *member
}

// Init implements zk.HostProvider. The client has shuffled the servers.
func (h *hosts) Init(servers []string) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.members = nil
	for _, server := range servers {
		m, err := parseMember(server)
		if err != nil {
			return err
		}
		h.members = append(h.members, m)
	}
	err := h.lookUpAll()
	if !slices.ContainsFunc(h.members, func(m *member) bool { return len(m.addresses) > 0 }) {
		return fmt.Errorf("zkstore: no server has an address: %w", err)
	}
	h.beginRound()
	return nil
}

func parseMember(server string) (*member, error) {
	host, port, err := net.SplitHostPort(server)
	if err == nil {
		_, err = strconv.ParseUint(port, 10, 16)
	}
	if err != nil {
		return nil, fmt.Errorf("zkstore: the server %q is not one host:port; the client has no chroot, so a path belongs in the root", server)
	}
	return &member{host: host, port: port}, nil
}

// Len implements zk.HostProvider.
func (h *hosts) Len() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return len(h.members)
}

// Next implements zk.HostProvider. If retryStart is set, the client fails its queued requests and pauses for a second.
func (h *hosts) Next() (server string, retryStart bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(h.untried) == 0 && !h.lookedUp {
		h.offerAddresses()
	}
	if len(h.untried) == 0 {
		h.beginRound()
		retryStart = true
	}
	h.last, h.untried = h.untried[0], h.untried[1:]
	return h.last.server, retryStart
}

// Connected implements zk.HostProvider. If that connection breaks, the client tries the other members first. It
// pauses if there is no other, so that a server which drops each session at once is not dialed in a tight loop.
func (h *hosts) Connected() {
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(h.members) == 1 {
		h.untried, h.lookedUp = nil, true
		return
	}
	next := slices.Index(h.members, h.last.member) + 1
	h.members = slices.Concat(h.members[next:], h.members[:next])
	h.beginRound()
}

func (h *hosts) beginRound() {
	h.untried, h.lookedUp = nil, false
	for _, m := range h.members {
		h.untried = append(h.untried, offer{net.JoinHostPort(m.host, m.port), m})
	}
}

func (h *hosts) offerAddresses() {
	_ = h.lookUpAll() // The client has logged the same error for each name that it has dialed.
	h.lookedUp = true
	for _, m := range h.members {
		for _, address := range m.addresses {
			if address != m.host { // A member that is given as an address has just been tried.
				h.untried = append(h.untried, offer{net.JoinHostPort(address, m.port), m})
			}
		}
	}
	rand.Shuffle(len(h.untried), func(i, j int) { h.untried[i], h.untried[j] = h.untried[j], h.untried[i] })
}

// lookUpAll updates the addresses of all members. A name that no longer exists loses its addresses, since they
// may belong to another machine by now.
func (h *hosts) lookUpAll() error {
	ctx, cancel := context.WithTimeout(context.Background(), lookupLimit)
	defer cancel()
	failures := make([]error, len(h.members))
	var lookups sync.WaitGroup
	for i, m := range h.members {
		lookups.Go(func() {
			addresses, err := h.lookup(ctx, m.host)
			failures[i] = err
			if err == nil || isNotFound(err) {
				m.addresses = addresses
			}
		})
	}
	lookups.Wait()
	return errors.Join(failures...)
}

func isNotFound(err error) bool {
	dns, ok := errors.AsType[*net.DNSError](err)
	return ok && dns.IsNotFound
}
