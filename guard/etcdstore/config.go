package etcdstore

import (
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// validateConfig refuses the mistakes that the client would ignore or take for an outage. Its errors quote no
// endpoint, since that may contain a password.
//
// Source: translateEndpoint, https://github.com/etcd-io/etcd/blob/main/client/v3/internal/endpoint/endpoint.go
func validateConfig(config clientv3.Config) error {
	if (config.Username == "") != (config.Password == "") {
		return errors.New("set both Username and Password, or neither")
	}
	if min(config.DialKeepAliveTime, config.DialKeepAliveTimeout, config.DialTimeout) < 0 {
		return errors.New("DialKeepAliveTime, DialKeepAliveTimeout and DialTimeout must not be negative")
	}
	for i, endpoint := range config.Endpoints {
		usesTLS := config.TLS != nil || demandsTLS(config.Endpoints[0]) // The first endpoint decides for all.
		switch {
		case !isAddress(endpoint):
			return fmt.Errorf("the endpoint at index %d is not of the form https://host:2379, http://host:2379 or unix://path", i)
		case usesTLS && strings.HasPrefix(endpoint, "http://"):
			return fmt.Errorf("the endpoint at index %d begins with http://, but the config or the first endpoint asks for TLS", i)
		case !usesTLS && demandsTLS(endpoint):
			return fmt.Errorf("the endpoint at index %d asks for TLS, but the first endpoint turns that off for all", i)
		}
	}
	return nil
}

func demandsTLS(endpoint string) bool {
	return strings.HasPrefix(endpoint, "https://") || strings.HasPrefix(endpoint, "unixs:")
}

// isAddress reports whether the client can dial the endpoint, and ignores no part of it.
func isAddress(endpoint string) bool {
	switch scheme, rest, _ := strings.Cut(endpoint, ":"); scheme {
	case "unix", "unixs":
		return rest != ""
	case "http", "https":
		endpoint = strings.TrimSuffix(strings.TrimPrefix(rest, "//"), "/")
	}
	host, port, err := net.SplitHostPort(endpoint)
	if err != nil {
		return false
	}
	_, err = strconv.ParseUint(port, 10, 16)
	return err == nil && !strings.ContainsAny(host, " \t\n,/@")
}
