// Replica is a process that takes locks as a test tells it to, see package protocol. It exits
// when its standard input is closed.
//
//	replica redis|redlock|postgres|etcd|mysql ADDRESS LABEL
package main

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"log"
	"os"
	"sync"
	"time"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/lab/compat/protocol"
)

// ttl is long enough that a busy machine loses no lease.
const ttl = time.Minute

func main() {
	if len(os.Args) != 4 {
		log.Fatal("usage: replica redis|redlock|postgres|etcd|mysql ADDRESS LABEL")
	}
	r, err := open(os.Args[1], os.Args[2], os.Args[3])
	if err != nil {
		log.Fatal(err)
	}
	calls := map[int]call{}
	for in := json.NewDecoder(os.Stdin); ; {
		c := call{leave: make(chan struct{})}
		switch err := in.Decode(&c.Request); {
		case errors.Is(err, io.EOF):
			return
		case err != nil:
			log.Fatal(err)
		case c.Op == protocol.Leave:
			close(calls[c.ID].leave)
		default:
			calls[c.ID] = c
			go func() {
				result, err := r.handle(context.Background(), c)
				if err != nil {
					result.Error = err.Error()
				}
				c.report(result)
			}()
		}
	}
}

type call struct {
	protocol.Request
	leave chan struct{}
}

// work is the function that runs under the lock.
func (c call) work(ctx context.Context) error {
	entered := protocol.Event{Entered: true, Token: int64(fence.From(ctx))}
	if grant, err := fence.Require(ctx); err == nil { // A shared holder has no grant.
		text, err := grant.MarshalText()
		if err != nil {
			return err
		}
		entered.Grant = string(text)
	}
	c.report(entered)
	select {
	case <-c.leave:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// try calls guard.Try until the store has answered. Try gives up after one second, and a busy
// machine can take longer than that.
func (c call) try(ctx context.Context, name guard.Name) error {
	for {
		start := time.Now()
		ran, err := guard.Try(ctx, name, c.work)
		if ran || !errors.Is(err, guard.ErrUnavailable) || time.Since(start) < time.Second {
			return err
		}
	}
}

var stdout sync.Mutex

func (c call) report(e protocol.Event) {
	e.ID = c.ID
	stdout.Lock()
	defer stdout.Unlock()
	if err := json.NewEncoder(os.Stdout).Encode(e); err != nil {
		panic(err)
	}
}
