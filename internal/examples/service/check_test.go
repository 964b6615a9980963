package main

import (
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/internal/testenv/proc"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

// The error of such a Redis matches guard.ErrUnavailable, as that of an outage does.
func TestTheServiceExitsBeforeItServesIfRedisCanEvictLocks(t *testing.T) {
	server := redistest.Start(t, "--maxmemory", "100mb", "--maxmemory-policy", "allkeys-lru")
	service := proc.UseChild(t, proc.Command{Env: []string{"REDIS_ADDR=" + server.Addr(), "HTTP_ADDR=no address"}})
	require.Error(t, service.Wait())
	assert.Contains(t, service.Stderr(), "maxmemory-policy")
	assert.NotContains(t, service.Stderr(), "no address")
	assert.Contains(t, service.Stderr(), "set appendonly to yes")
}

func TestTheServiceStartsDuringAnOutage(t *testing.T) {
	server := redistest.Start(t)
	server.Kill()
	_, addr, await := start(t, server)
	require.Eventually(t, func() bool {
		conn, err := net.Dial("tcp", addr)
		return err == nil && conn.Close() == nil
	}, time.Minute, 10*time.Millisecond)
	server.Restart()
	await("account c ended")
}
