package compat_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/redisstore"
	"github.com/holdfast-go/holdfast/internal/testenv/proc"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

// Over TLS, a frozen Sentinel hangs in the handshake, which the default dialer of go-redis does not cancel.
func TestTheManualsClientLeavesAFrozenSentinelOverTLS(t *testing.T) {
	t.Parallel()
	ca := newAuthority(t)
	pem, err := os.ReadFile(ca.file)
	require.NoError(t, err)
	config := &tls.Config{RootCAs: x509.NewCertPool(), MinVersion: tls.VersionTLS12}
	require.True(t, config.RootCAs.AppendCertsFromPEM(pem))
	admin := func(s *proc.Server) *redis.Client {
		return redistest.ClientAt(t, s.Addr(), func(o *redis.Options) { o.TLSConfig = config })
	}

	primary := ca.redis(t, "127.0.0.1", "")
	settings := fmt.Sprintf("sentinel monitor main 127.0.0.1 %d 2\ntls-replication yes", primary.Port)
	sentinels := []*proc.Server{ca.redis(t, "127.0.0.1", settings), ca.redis(t, "127.0.0.1", settings)}
	o := &redis.FailoverOptions{MasterName: "main", SentinelAddrs: []string{sentinels[0].Addr(), sentinels[1].Addr()}, TLSConfig: config}
	rdb := redis.NewFailoverClient(o)
	defer rdb.Close()
	store, err := redisstore.New(rdb)
	require.NoError(t, err)
	locks, err := guard.New(store)
	require.NoError(t, err)
	defer locks.Close(t.Context())
	lock := func() error {
		return guard.Do(t.Context(), locks.Name("x").Wait(20*time.Second), func(context.Context) error { return nil })
	}
	require.NoError(t, lock())

	poll(t, "the Sentinel in use", func() bool {
		for _, s := range sentinels {
			if strings.Contains(admin(s).ClientList(t.Context()).Val(), " sub=2 ") {
				require.NoError(t, s.Freeze())
				return true
			}
		}
		return false
	})
	require.NoError(t, admin(primary).ClientKillByFilter(t.Context(), "TYPE", "normal").Err())
	require.NoError(t, lock())
}
