package redisstore_test

import (
	"bufio"
	"context"
	"fmt"
	"hash/crc32"
	"io"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/redisstore"
	"github.com/holdfast-go/holdfast/internal/testenv/link"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

// scriptProxy passes each command to forward, with the hash tag of its first key if it is a script.
func scriptProxy(t *testing.T, forward func(tag string, args []any) (string, error)) string {
	t.Helper()
	l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { _ = l.Close() })
	serve := func(c net.Conn) {
		defer c.Close()
		for r := bufio.NewReader(c); ; {
			var n int
			if _, err := fmt.Fscanf(r, "*%d\n", &n); err != nil {
				return
			}
			args, tag := make([]any, n), ""
			for i := range args {
				_, _ = fmt.Fscanf(r, "$%d\n", &n)
				b := make([]byte, n+2)
				if _, err := io.ReadFull(r, b); err != nil {
					return
				}
				args[i] = string(b[:n])
			}
			if args[0] == "eval" || args[0] == "evalsha" {
				_, tag, _ = strings.Cut(args[3].(string), "{")
				tag, _, _ = strings.Cut(tag, "}")
			}
			if text, err := forward(tag, args); err != nil {
				fmt.Fprintf(c, "-%v\r\n", err)
			} else {
				fmt.Fprintf(c, "$%d\r\n%s\r\n", len(text), text)
			}
		}
	}
	go func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			go serve(c)
		}
	}()
	return l.Addr().String()
}

func backend(t *testing.T) *redis.Client {
	t.Helper()
	c := redistest.Start(t).Client(t)
	load(t, c)
	return c
}

func eachOf200(f func(name string)) {
	var all sync.WaitGroup
	for i := range 200 {
		all.Go(func() { f(fmt.Sprint([]string{"eu/", "us/"}[i%2], i)) })
	}
	all.Wait()
}

func busyStore(t *testing.T, p *link.Link, opts ...redisstore.Option) *redisstore.Store {
	t.Helper()
	s, err := redisstore.New(redistest.ClientAt(t, p.Addr(), redistest.Unhurried), opts...)
	require.NoError(t, err)
	for range 10 {
		eachOf200(func(name string) {
			if l, err := s.Acquire(t.Context(), request("warm/"+name)); assert.NoError(t, err) {
				assert.NoError(t, s.Release(t.Context(), l))
			}
		})
	}
	return s
}

func assertExcluded(t *testing.T, busy guard.Store, p *link.Link) {
	t.Helper()
	other := newStore(t, redistest.ClientAt(t, p.Addr(), redistest.Unhurried))
	eachOf200(func(name string) {
		_, err := other.Acquire(t.Context(), request(name))
		assert.NoError(t, err)
	})
	var twice atomic.Int32
	eachOf200(func(name string) {
		if _, err := busy.Acquire(t.Context(), request(name)); err == nil {
			twice.Add(1)
		}
	})
	assert.Zero(t, twice.Load(), "names with two holders")
}

func TestProxyThatRoutesByPrefixKeepsExclusion(t *testing.T) {
	t.Parallel()
	rest, eu := backend(t), backend(t)
	p := link.Start(t, scriptProxy(t, func(tag string, args []any) (string, error) {
		if strings.HasPrefix(tag, "eu/") {
			return eu.Do(context.Background(), args...).Text()
		}
		return rest.Do(context.Background(), args...).Text()
	}))
	assertExcluded(t, busyStore(t, p), p)
}

// No lock is held during the switch, and all connections are closed.
func TestProxyThatTakesOverTheAddressKeepsExclusion(t *testing.T) {
	t.Parallel()
	shards := []*redis.Client{backend(t), backend(t)}
	p := link.Start(t, shards[0].Options().Addr)
	busy := busyStore(t, p)
	p.Retarget(scriptProxy(t, func(tag string, args []any) (string, error) {
		if tag == "" {
			return "", fmt.Errorf("ERR unknown command '%s'", args[0])
		}
		return shards[crc32.ChecksumIEEE([]byte(tag))%2].Do(context.Background(), args...).Text()
	}))
	p.Reset()
	assertExcluded(t, busy, p)
}

// The server executes one call that releases, and the proxy reports that it got no answer.
func TestProxyThatLosesTheAnswerToAReleaseLosesNoLock(t *testing.T) {
	t.Parallel()
	server, release := backend(t), sha(t, "release")
	var countdown, failed atomic.Int32
	p := link.Start(t, scriptProxy(t, func(_ string, args []any) (string, error) {
		text, err := server.Do(context.Background(), args...).Text()
		if args[0] == "evalsha" && args[1] == release && countdown.Add(-1) == 0 {
			return "", fmt.Errorf("ERR upstream failure: %w", io.EOF)
		}
		return text, err
	}))
	store := busyStore(t, p, redisstore.OneServer())
	redisstore.ReleaseByScript(store)
	g, err := guard.New(store, guard.TTL(time.Minute))
	require.NoError(t, err)
	for range 3 {
		countdown.Store(6)
		eachOf200(func(name string) {
			if err := guard.Do(t.Context(), g.Name(name), nothing); err != nil && failed.Add(1) == 1 {
				t.Log(err)
			}
		})
	}
	assert.Zero(t, failed.Load(), "calls that failed")
	assert.NoError(t, g.Close(t.Context()))
}
