package lane

import (
	"math"
	"time"

	"github.com/redis/go-redis/v9"
)

// clientLimits are the settings of a lane that follow from the options of its client.
type clientLimits struct {
	distantWidth int           // This replaces minWidth for a distant server.
	slots        int           // The lane occupies no more of the pool than this.
	minSilence   time.Duration // Less silence starts no check. It is 0 if the client cannot be checked.
}

func limitsOf(rdb redis.UniversalClient) clientLimits {
	switch c := rdb.(type) {
	case *redis.Client:
		o := c.Options()
		return newLimits(o.PoolSize, o.MaxActiveConns, o.ReadTimeout, o.WriteTimeout)
	case *redis.ClusterClient:
		o := c.Options()
		return newLimits(o.PoolSize, o.MaxActiveConns, o.ReadTimeout, o.WriteTimeout)
	}
	return clientLimits{distantWidth: minWidth, slots: math.MaxInt} // A wrapper hides the options and the pool.
}

// newLimits takes the options as go-redis has normalized them: 0 means no limit, and a negative
// time-out means that the client never sets a deadline.
func newLimits(poolSize, maxActive int, readTimeout, writeTimeout time.Duration) clientLimits {
	limits := clientLimits{
		distantWidth: min(max(poolSize*2/3, minWidth), maxDistant), // Small batches leave a third of the pool to the application.
		slots:        math.MaxInt,
	}
	if maxActive > 0 && maxActive < poolSize { // Such a client fails a command rather than wait for a connection.
		poolSize, limits.distantWidth = maxActive, minWidth
	}
	if readTimeout < 0 || writeTimeout < 0 { // The deadline of a check would stay on the connection.
		return limits
	}
	// A read on a dead connection keeps its slot until it times out, and the check needs a slot too.
	limits.slots = max(poolSize-1, minWidth)
	limits.minSilence = usualSilence
	if readTimeout > 0 { // The check has to end before the client gives the request up.
		limits.minSilence = min(max(readTimeout/4, quickWithin), usualSilence)
	}
	return limits
}

// silence is how long an answer may take without suspicion, on a link with that round trip.
func (c clientLimits) silence(trip time.Duration) time.Duration {
	return min(c.minSilence+2*trip, maxSilence)
}

// answerSpread is how far apart answers may arrive after a stall. They all come at about the same time, and in any order.
func (c clientLimits) answerSpread() time.Duration { return c.minSilence / 4 }

func (c clientLimits) canCheck() bool { return c.minSilence > 0 }

// usesTLS cannot see the TLS of a wrapped client, or of a Dialer whose client has no TLSConfig.
func usesTLS(rdb redis.UniversalClient) bool {
	switch c := rdb.(type) {
	case *redis.Client:
		return c.Options().TLSConfig != nil
	case *redis.ClusterClient:
		return c.Options().TLSConfig != nil
	}
	return false
}
