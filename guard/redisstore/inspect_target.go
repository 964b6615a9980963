package redisstore

import (
	"net"
	"net/url"
	"strconv"
	"strings"

	"github.com/redis/go-redis/v9"
)

// CommandTarget tells package lockpage how the holdfast command reaches these locks: the kind of store,
// the values of --store, and other flags. It returns no URL if the client uses credentials, TLS or Sentinel.
func (s *Store) CommandTarget() (kind string, urls, flags []string) {
	var address string
	switch c := s.rdb.(type) {
	case *redis.Client:
		address = publicServerURL(c.Options())
	case *redis.ClusterClient:
		address = publicClusterURL(c.Options())
	}
	if address != "" && s.allowEviction {
		address += "?allow_eviction=true"
	}
	if address != "" {
		urls = []string{address}
	}
	if s.prefix != "" {
		flags = []string{"--prefix=" + s.prefix}
	}
	return "Redis", urls, flags
}

// publicServerURL returns "" unless an address is all that it takes to connect.
func publicServerURL(o *redis.Options) string {
	if o.Username != "" || o.Password != "" || o.TLSConfig != nil ||
		o.CredentialsProvider != nil || o.CredentialsProviderContext != nil || o.StreamingCredentialsProvider != nil {
		return ""
	}
	// Sentinel's client has a placeholder without a port. A URL in place of an address could contain a password.
	host, port, err := net.SplitHostPort(o.Addr)
	if err != nil || host == "" || strings.ContainsAny(host, "@/") || strings.Trim(port, "0123456789") != "" {
		return ""
	}
	u := url.URL{Scheme: "redis", Host: o.Addr}
	if o.DB != 0 {
		u.Path = strconv.Itoa(o.DB)
	}
	return u.String()
}

// publicClusterURL names one node, from which the command finds the others.
func publicClusterURL(o *redis.ClusterOptions) string {
	if len(o.Addrs) == 0 || o.ClusterSlots != nil {
		return ""
	}
	return publicServerURL(&redis.Options{
		Addr: o.Addrs[0], Username: o.Username, Password: o.Password, TLSConfig: o.TLSConfig,
		CredentialsProvider: o.CredentialsProvider, CredentialsProviderContext: o.CredentialsProviderContext,
		StreamingCredentialsProvider: o.StreamingCredentialsProvider,
	})
}
