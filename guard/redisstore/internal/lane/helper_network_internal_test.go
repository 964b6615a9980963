package lane

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"io"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
)

// network connects a real go-redis client, with its pools, to a model of a server in virtual time.
type network struct {
	trip time.Duration

	mu        sync.Mutex
	dialed    int
	forgotten int            // The connections up to this number drop all that is sent on them.
	seen      map[string]int // It counts the commands that have reached the server.
	behave    behaviour
}

// behaviour returns the server's reply to a command, or "" for the usual one. It may sleep.
type behaviour func(command string) string

// networkLane returns a lane that knows its round trip, and whose client has that many idle connections.
func networkLane(t *testing.T, trip time.Duration, idle int, o redis.Options) (*lane, *network) {
	t.Helper()
	n := &network{trip: trip}
	n.change(func(string) string { return "" })
	o.Addr, o.Dialer, o.Protocol, o.DisableIdentity = "127.0.0.1:0", n.dial, 2, true
	o.PoolSize = cmp.Or(o.PoolSize, 20)
	rdb := redis.NewClient(&o)
	t.Cleanup(func() {
		time.Sleep(time.Minute) // Abandoned reads time out, and the server wakes up.
		assert.NoError(t, rdb.Close())
	})
	var pings sync.WaitGroup
	for range idle {
		pings.Go(func() { assert.NoError(t, rdb.Ping(t.Context()).Err()) })
	}
	pings.Wait()
	l := newLane(rdb, false)
	<-ask(t.Context(), l, releaseScript.fresh())
	n.change(n.behave)
	return l, n
}

// change sets the behaviour of the server and resets its counts.
func (n *network) change(behave behaviour) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.behave, n.seen = behave, map[string]int{}
}

func (n *network) forget() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.forgotten = n.dialed
}

// count returns how often the server has got a command. Each new connection sends one hello.
func (n *network) count(command string) int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.seen[command]
}

func (n *network) dial(context.Context, string, string) (net.Conn, error) {
	time.Sleep(n.trip)
	n.mu.Lock()
	defer n.mu.Unlock()
	n.dialed++
	client, server := net.Pipe()
	go n.serve(server, n.dialed)
	return client, nil
}

func (n *network) serve(conn net.Conn, number int) {
	for r := bufio.NewReader(conn); ; {
		command, err := readCommand(r)
		if err != nil {
			return
		}
		n.mu.Lock()
		behave, alive := n.behave, number > n.forgotten
		if alive {
			n.seen[command]++
		}
		n.mu.Unlock()
		if !alive {
			continue
		}
		reply := cmp.Or(behave(command), usualReplies[command], "-ERR unknown command")
		if endsPipeline := r.Buffered() == 0; endsPipeline {
			time.Sleep(n.trip)
		}
		_ = conn.SetWriteDeadline(time.Now().Add(time.Second)) // go-redis 9.22 leaves a connection open after a failed handshake.
		if _, err := io.WriteString(conn, reply+"\r\n"); err != nil {
			return
		}
	}
}

var usualReplies = map[string]string{"ping": "+PONG", "eval": ":1", "evalsha": "+D", "info": "+well"}

// readCommand returns the name of the next command. No argument may contain a line break.
func readCommand(r *bufio.Reader) (name string, err error) {
	var args int
	if _, err := fmt.Fscanf(r, "*%d\n$%d\n%s\n", &args, new(int), &name); err != nil {
		return "", err
	}
	for range 2 * (args - 1) {
		if _, err := r.ReadString('\n'); err != nil {
			return "", err
		}
	}
	return name, nil
}
