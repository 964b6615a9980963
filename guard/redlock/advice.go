package redlock

import (
	"strings"

	"github.com/holdfast-go/holdfast/internal/advice"
)

// forNode replaces advice that is right only for a store by itself. With a Cluster or Sentinel client for each
// node, one server would cast all votes.
func forNode(text string) string {
	text = strings.ReplaceAll(text, advice.RedisCluster.Error(), advice.RedisClusterNode.Error())
	return strings.ReplaceAll(text, advice.RedisSentinel.Error(), advice.RedisSentinelNode.Error())
}

// nodeError is the error of a node, with the advice for a Redlock.
type nodeError struct{ error }

func (e nodeError) Error() string { return forNode(e.error.Error()) }
func (e nodeError) Unwrap() error { return e.error }
