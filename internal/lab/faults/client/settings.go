package client

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"strings"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/holdfast-go/holdfast/internal/lab/faults/draw"
)

// Settings are what users choose for their Redis client. The zero Settings have
// short time-outs and are otherwise go-redis's own.
type Settings struct {
	RESP2     bool
	Pool      int           // connections; 0: as many as go-redis likes
	Read      time.Duration // for an answer; negative: no limit, 0: one second
	NoRetries bool
	Hook      Hook
	Shared    bool // the work sends commands of its own
}

// Hook is what a hook of the client does.
type Hook string

// Hooks.
const (
	Slow   Hook = "slow"
	Fails  Hook = "failing"
	Panics Hook = "panicking"
)

const short = 100 * time.Millisecond

// Choose draws settings that a lock has to do with.
func Choose(r *rand.Rand) Settings {
	return Settings{
		RESP2:     draw.Chance(r, 3),
		Pool:      draw.Pick(r, 0, 0, 1, 2),
		Read:      draw.Pick(r, 0, 0, short, 5*time.Second, -1),
		NoRetries: draw.Chance(r, 3),
		Shared:    draw.Chance(r, 3),
	}
}

// Odd reports whether a client with s may fail when nothing else is wrong, or the
// machine is busy.
func (s Settings) Odd() bool {
	return s.Hook == Fails || s.Hook == Panics || s.Shared && s.Pool > 0 || s.Read == short
}

func (s Settings) String() string {
	var words []string
	add := func(is bool, format string, args ...any) {
		if is {
			words = append(words, fmt.Sprintf(format, args...))
		}
	}
	add(s.RESP2, "RESP2")
	add(s.Pool > 0, "a pool of %d", s.Pool)
	add(s.Read > 0, "ReadTimeout %v", s.Read)
	add(s.Read < 0, "no ReadTimeout")
	add(s.NoRetries, "no retries")
	add(s.Hook != "", "a %s hook", s.Hook)
	add(s.Shared, "client shared with the work")
	return strings.Join(words, ", ")
}

func (s Settings) apply(o *redis.Options) {
	o.Protocol = 3
	if s.RESP2 {
		o.Protocol = 2
	}
	o.PoolSize = s.Pool
	if s.Read != 0 {
		o.ReadTimeout = s.Read
	}
	if s.NoRetries {
		o.MaxRetries = -1
	}
}

func (s Settings) hook(c redis.UniversalClient) {
	if s.Hook != "" {
		c.AddHook(hook{s.Hook, new(atomic.Int64)})
	}
}

// ErrHook is what a hook that fails or panics says.
var ErrHook = errors.New("a bug in a hook")

// hook misbehaves with one command of seven, if it panics only once.
type hook struct {
	does Hook
	n    *atomic.Int64
}

func (h hook) mishap() error {
	n := h.n.Add(1)
	switch {
	case h.does == Slow:
		time.Sleep(20 * time.Millisecond)
	case h.does == Fails && n%7 == 0:
		return ErrHook
	case h.does == Panics && n == 7:
		panic(ErrHook)
	}
	return nil
}

// DialHook lets connections pass.
func (h hook) DialHook(next redis.DialHook) redis.DialHook {
	return func(ctx context.Context, network, addr string) (net.Conn, error) { return next(ctx, network, addr) }
}

// ProcessHook is for one command.
func (h hook) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, cmd redis.Cmder) error {
		if err := h.mishap(); err != nil {
			cmd.SetErr(err)
			return err
		}
		return next(ctx, cmd)
	}
}

// ProcessPipelineHook is for several.
func (h hook) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return func(ctx context.Context, cmds []redis.Cmder) error {
		if err := h.mishap(); err != nil {
			for _, cmd := range cmds {
				cmd.SetErr(err)
			}
			return err
		}
		return next(ctx, cmds)
	}
}
