package stores

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/holdfast-go/holdfast/guard/redisstore"
	"github.com/holdfast-go/holdfast/internal/advice"
	"github.com/holdfast-go/holdfast/internal/command/cli"
)

// silenceRedis turns off the log of go-redis. What matters is returned, and reported by the verbs.
var silenceRedis = sync.OnceFunc(func() { redis.SetLogger(silent{}) })

type silent struct{}

func (silent) Printf(context.Context, string, ...any) {}

func openRedis(c Config, addresses []Address) (*Store, error) {
	silenceRedis()
	if len(addresses) > 1 {
		return openRedlock(c, addresses)
	}
	r, err := newRedis(addresses[0], redisstore.Prefix(c.Prefix))
	if err != nil {
		return nil, err
	}
	return r.discover(), nil
}

// redisServer is one logical Redis.
type redisServer struct {
	address Address
	client  redis.UniversalClient
	options []redisstore.Option
	maxTTL  time.Duration // zero unless the address sets it
	store   *redisstore.Store
}

func newRedis(a Address, options ...redisstore.Option) (*redisServer, error) {
	more, maxTTL, err := takeStoreOptions(a.Query)
	if err != nil {
		return nil, err
	}
	if err := checkRedis(a); err != nil {
		return nil, err
	}
	hidden(a.Password) // This may be that of the Sentinels.
	r := &redisServer{address: a, options: append(more, options...), maxTTL: maxTTL}
	if r.client, err = redisClient(a); err != nil {
		return nil, errors.New("the Redis client refuses this URL; a socket cannot be a Sentinel or a Cluster")
	}
	if r.store, err = redisstore.New(r.client, r.options...); err != nil {
		_ = r.client.Close()
		return nil, err
	}
	return r, nil
}

// takeStoreOptions removes the parameters that are for redisstore and not for the client.
func takeStoreOptions(q url.Values) (options []redisstore.Option, maxTTL time.Duration, err error) {
	if q.Has("replicas") {
		n, err := strconv.Atoi(q.Get("replicas"))
		if err != nil {
			return nil, 0, errors.New("the parameter replicas: want a whole number")
		}
		options = append(options, redisstore.Replicas(n))
	}
	if q.Has("replica_timeout") {
		if !q.Has("replicas") {
			return nil, 0, errors.New("the parameter replica_timeout needs the parameter replicas")
		}
		d, err := cli.ParseDuration(q.Get("replica_timeout"))
		if err != nil {
			return nil, 0, fmt.Errorf("the parameter replica_timeout: %w", err)
		}
		options = append(options, redisstore.ReplicaTimeout(d))
	}
	if q.Has("max_ttl") {
		if maxTTL, err = cli.ParseDuration(q.Get("max_ttl")); err != nil {
			return nil, 0, fmt.Errorf("the parameter max_ttl: %w", err)
		}
		options = append(options, redisstore.RestartGrace(), redisstore.MaxTTL(maxTTL))
	}
	if q.Has("allow_eviction") {
		allow, err := strconv.ParseBool(q.Get("allow_eviction"))
		if err != nil {
			return nil, 0, errors.New("the parameter allow_eviction: want true or false")
		}
		if allow {
			options = append(options, redisstore.AllowEviction())
		}
	}
	q.Del("allow_eviction")
	q.Del("replicas")
	q.Del("replica_timeout")
	q.Del("max_ttl")
	return options, maxTTL, nil
}

// checkRedis finds what go-redis would refuse or ignore. It tries one parameter at a time, since
// the errors of go-redis quote the URL.
func checkRedis(a Address) error {
	sentinel := a.Query.Has("master_name")
	cluster := a.Query.Has("addr") && !sentinel
	switch db, err := strconv.ParseUint(cmp.Or(strings.Trim(a.Path, "/"), "0"), 10, 31); {
	case err != nil && a.scheme != "unix":
		return errors.New("the path of a Redis URL must be a database number, as in /0")
	case sentinel && a.Query.Get("master_name") == "":
		return errors.New("the parameter master_name is empty; is a variable unset?")
	case cluster && db != 0:
		cli.Warn("the database number is ignored: on a Cluster, locks are in database 0")
	}
	if skip, _ := strconv.ParseBool(a.Query.Get("skip_verify")); skip && a.files.CA != "" {
		cli.Warn("the CA is ignored, since the URL has skip_verify")
	}
	if a.User != "" && a.Password == "" {
		cli.Warn(`the user in the URL is ignored without a password; a password alone needs a colon before it`)
	}
	for _, key := range a.keys {
		var err error
		switch one := redisURL(a, url.Values{key: a.Query[key]}); {
		case sentinel:
			_, err = redis.ParseFailoverURL(one)
		case cluster:
			_, err = redis.ParseClusterURL(one)
		default:
			_, err = redis.ParseURL(one)
		}
		if err != nil {
			return fmt.Errorf("%s is unknown for this kind of Redis, or its value is invalid%s", a.parameter(key), advice.Spelling(key, a.Query))
		}
	}
	return nil
}

func redisURL(a Address, query url.Values) string {
	u := url.URL{Scheme: "redis", User: url.UserPassword(a.User, a.Password), Host: strings.Join(a.Hosts, ""), Path: a.Path, RawQuery: query.Encode()}
	if a.scheme == "unix" {
		u.Scheme = "unix"
	} else if a.TLS != nil {
		u.Scheme = "rediss"
	}
	return u.String()
}
