package lane

import (
	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/maintnotifications"

	"github.com/holdfast-go/holdfast/internal/untraced"
)

// Subscription returns a subscription that is not connected yet. On a Cluster it stays with the node that has channel now.
func (l *Lanes) Subscription(channel string) *redis.PubSub {
	switch c := l.rdb.(type) {
	case *redis.Client:
		return subscriptionOf(c)
	case *redis.ClusterClient:
		if node := knownNode(c, channel); node != nil {
			return subscriptionOf(node)
		}
	}
	return l.rdb.Subscribe(untraced.Background)
}

// subscriptionOf turns maintenance notifications off for its result. go-redis never forgets a subscription's connection that
// has them, and each has 64 KiB of buffers.
//
// Source: TrackMaintNotificationsConn in https://github.com/redis/go-redis/blob/v9.24.1/redis.go
func subscriptionOf(node *redis.Client) *redis.PubSub {
	o := node.Options()
	c := node.WithTimeout(o.ReadTimeout) // This copies the options, as in [privateCopy].
	c.Options().WriteTimeout = o.WriteTimeout
	c.Options().MaintNotificationsConfig = &maintnotifications.Config{Mode: maintnotifications.ModeDisabled}
	return c.Subscribe(untraced.Background)
}
