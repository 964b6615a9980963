package redisstore

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/internal/storekit"
	"github.com/holdfast-go/holdfast/guard/redisstore/internal/lane"
	"github.com/holdfast-go/holdfast/internal/advice"
)

// settings judges one server by INFO, because managed services deny CONFIG.
func (e *engine) settings(ctx context.Context, rdb redis.UniversalClient, node string) guard.Findings {
	var info string
	err := storekit.Call(lane.Panicked, func() (err error) { // A Cluster client calls this on goroutines of its own.
		info, err = e.info(ctx, rdb)
		return err
	})
	if err != nil {
		return guard.Findings{unreadable(node, err)}
	}
	r := parseReport(info, time.Now())
	found := guard.Findings{version(node, info), e.eviction(node, &r), persistence(info)}
	switch connected, err := strconv.Atoi(field(info, "connected_slaves")); {
	case err != nil:
		found = append(found, guard.Finding{Topic: "replicas", Text: "the server does not report its replicas", Advice: "find out whether a failover can lose writes"})
	case e.findsReplicas && connected > 0:
		found = append(found, e.foundReplicas(ctx, rdb, r, connected))
	default:
		found = append(found, e.replication(node, connected))
	}
	if grace := e.graceSeconds(&guard.Request{}); grace > 0 {
		if err := graceLeft(node, info, grace); err != nil {
			found = append(found, guard.Finding{Topic: "persistence", Text: "the restart grace is not over", Err: err})
		}
	}
	if _, plain := e.rdb.(*redis.Client); plain && r.inCluster {
		found = append(found, guard.Finding{Topic: "connection", Text: "the server is a node of a Cluster", Advice: advice.RedisCluster.Error()})
	}
	return found
}

func version(node, info string) guard.Finding {
	v := field(info, "redis_version")
	f := guard.Finding{Topic: "version", Text: "Redis " + v}
	switch valkey := field(info, "valkey_version"); {
	case valkey != "":
		f.Text = "Valkey " + valkey
	case v == "":
		f.Text = "the server does not report its version"
	case older(v, minVersion):
		f.Err = unavailable(node, fmt.Errorf("%s, want %s or newer", f.Text, minVersion), true)
	}
	return f
}

func (e *engine) eviction(node string, r *report) guard.Finding {
	f := guard.Finding{Topic: "eviction", Text: "maxmemory-policy is " + r.policy}
	switch err := e.evictionRisk(r); {
	case err != nil:
		f.Err = unavailable(node, err, true)
	case r.policy == "":
		f.Text, f.Advice = "the server does not report its maxmemory-policy", "make sure that it evicts no keys"
	case r.evicts():
		f.Advice = "use noeviction, or the server can drop locks and stored values"
	case r.hasEvictionPolicy():
		f.Advice = "use noeviction, or nothing is granted once the server has a maxmemory"
	}
	return f
}

func persistence(info string) guard.Finding {
	if field(info, "aof_enabled") == "1" {
		return guard.Finding{Topic: "persistence", Text: "the append-only file is on"}
	}
	return guard.Finding{Topic: "persistence", Text: "the server reports no append-only file", Advice: "set appendonly to yes, or a restart loses locks, cool-downs and saved values"}
}

// replication judges the option [Replicas].
func (e *engine) replication(node string, connected int) guard.Finding {
	f := guard.Finding{Topic: "replicas", Text: fmt.Sprintf("%d connected, %d must confirm a lock", connected, e.replicas)}
	switch {
	case connected < e.replicas:
		f.Err = unavailable(node, errors.New("too few replicas: "+f.Text), false)
	case connected > e.replicas:
		f.Advice = advice.RedisReplicas.With(connected).Error()
		if e.replicas > 0 { // Replicas(0) promises nothing about a failover.
			f.Err = unavailable(node, errors.New("too many replicas: "+f.Text+"; WAIT counts any replica, so "+advice.Name("Replicas")+" must be the number of all of them"), true)
		}
	}
	return f
}

// foundReplicas says whether the store waits for all connected replicas of the server behind rdb.
func (e *engine) foundReplicas(ctx context.Context, rdb redis.UniversalClient, r report, connected int) guard.Finding {
	s := &e.server
	if node, is := rdb.(*redis.Client); is && rdb != e.rdb {
		s = e.serverAt(node.Options().Addr)
	}
	awaited := e.withReport(*s.known(), r, time.Now()).replicas.awaited

	const risk = ", or a failover can let a second holder in"
	f := guard.Finding{Topic: "replicas"}
	switch {
	case e.hidesCluster(r):
		f.Advice = "give the store the *redis.ClusterClient itself" + risk
	case refusesWait(ctx, rdb):
		awaited, f.Advice = 0, "allow WAIT, which is +wait in an ACL"+risk
	case awaited < connected:
		f.Advice = "repair the replica that is loading or lagging" + risk
	}
	f.Text = fmt.Sprintf("%d connected, %d must confirm a lock", connected, awaited)
	return f
}

// refusesWait asks for no replica, which is answered at once.
func refusesWait(ctx context.Context, rdb redis.UniversalClient) bool {
	return refusesCommand(storekit.Call(lane.Panicked, func() error { return rdb.Do(ctx, "wait", 0, 1).Err() }))
}
