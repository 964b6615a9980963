package lottery

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"log"
	randv2 "math/rand/v2"
	"net"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/zkstore"
	"github.com/holdfast-go/holdfast/internal/lab/faults/tb"
	"github.com/holdfast-go/holdfast/internal/lab/faults/world"
	"github.com/holdfast-go/holdfast/internal/testenv/proc"
	"github.com/holdfast-go/holdfast/internal/testenv/zookeeper"
)

const zkSession = 2 * time.Second

var anybody = zk.WorldACL(zk.PermAll)

// ensemble serves all plays of a process, one after the other. Its faults hit the leader.
type ensemble struct {
	members   zookeeper.Ensemble
	addresses []string
	frozen    *proc.Server
}

func startZooKeeper(t *testing.T) *ensemble {
	e := &ensemble{members: zookeeper.UseEnsemble(t)}
	for _, s := range e.members {
		e.addresses = append(e.addresses, s.Addr())
	}
	return e
}

// Restart kills the leader, and starts it again once the others have elected a new one.
func (e *ensemble) Restart() error {
	leader, err := e.members.Leader()
	if err != nil {
		return err
	}
	leader.Kill()
	var others zookeeper.Ensemble
	for _, s := range e.members {
		if s != leader {
			others = append(others, s)
		}
	}
	_, unled := others.Leader()
	if err := errors.Join(unled, leader.Restart()); err != nil {
		return err
	}
	_, err = e.members.Leader()
	return err
}

func (e *ensemble) Freeze() (err error) {
	if e.frozen, err = e.members.Leader(); err != nil {
		return err
	}
	return e.frozen.Freeze()
}

func (e *ensemble) Thaw() error { return e.frozen.Thaw() }

func connectZooKeeper(t testing.TB, addresses ...string) (*zk.Conn, error) {
	conn, _, err := zk.Connect(addresses, zkSession, zk.WithDialer(zkstore.LimitHandshake(net.DialTimeout)), zk.WithLogger(log.New(io.Discard, "", 0)))
	if err == nil {
		t.Cleanup(conn.Close)
	}
	return conn, err
}

// begin gives a play its own root, which no late request of an earlier play can reach.
func (e *ensemble) begin(t *tb.T, _ *Play) ground {
	z := &zooKeeper{tb: t, faults: faultsOf(e), addresses: e.addresses}
	admin, err := connectZooKeeper(t, e.addresses...)
	if err == nil {
		z.root, err = admin.Create("/"+rand.Text(), nil, zk.FlagPersistent, anybody)
	}
	if err != nil {
		t.Fatal(err)
	}
	return z
}

// zooKeeper is the ground of one play.
type zooKeeper struct {
	remote

	addresses []string
	root      string
	conns     []*zk.Conn // of each Guard
}

// open states no skew, since all members have this machine's clock. So no margin can hide a lease that ends early.
func (z *zooKeeper) open(int, Settings) (guard.Store, func(context.Context), error) {
	conn, err := connectZooKeeper(z.tb, z.linkAll(z.addresses...)...)
	if err != nil {
		return nil, nil, err
	}
	store, err := zkstore.New(conn, z.root, anybody, zkstore.Skew(0))
	if err != nil {
		return nil, nil, err
	}
	z.conns = append(z.conns, conn)
	z.tb.Cleanup(func() { _ = store.Close() })
	return z.opened(store)
}

// happen freezes a client as the ensemble sees that: nothing arrives until its session has expired, and
// then everything that it had sent does. Other faults do not wait for this one.
func (z *zooKeeper) happen(ctx context.Context, r *randv2.Rand, f world.Fault, to int) (did string, err error) {
	if f != SessionEnds {
		return z.remote.happen(ctx, r, f, to)
	}
	conn, links := z.conns[to], z.links[to]
	session := conn.SessionID()
	for end := time.Now().Add(2 * zkSession); time.Now().Before(end); time.Sleep(10 * time.Millisecond) {
		for _, l := range links { // The end of another fault opens them.
			l.Stall()
		}
	}
	for _, l := range links {
		l.Pass()
	}
	for end := time.Now().Add(zkSession); conn.SessionID() == session; time.Sleep(10 * time.Millisecond) {
		if time.Now().After(end) { // It is dead or cut off, or an election has renewed all sessions.
			return fmt.Sprintf("guard %d, which has seen no expiry", to), nil
		}
	}
	return fmt.Sprintf("guard %d, whose session has expired", to), nil
}
