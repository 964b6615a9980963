package network_test

import (
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/holdfast-go/holdfast/internal/testenv/link"
)

// trouble is a column of the table.
type trouble struct {
	name        string
	needsHosts  int  // It applies only to clients that know so many addresses.
	killsServer bool // Its cell needs a server of its own.

	// begin returns at once, and the network ends the trouble by itself.
	begin func(*network, server)
}

// The leases have 21 s left when a trouble begins.
var troubles = []trouble{
	{name: "dropped", begin: func(n *network, _ server) { n.drop() }},
	{name: "reset", begin: func(n *network, _ server) { n.each((*link.Link).Reset) }},
	{name: "closed on use", begin: func(n *network, _ server) { n.closeOnUse() }},
	{name: "slow login", begin: func(n *network, _ server) {
		n.delayLogins(1200 * time.Millisecond)
		n.each((*link.Link).Reset)
	}},

	// A proxy or a floating address has no server behind it for a while.
	{name: "failover with refused dials", begin: func(n *network, _ server) {
		n.refuseFor(7 * time.Second)
		n.drop()
	}},

	// A name in DNS leads to a machine that is off for a while. A dial from that time never gets an answer.
	{name: "failover with hanging dials", begin: func(n *network, _ server) {
		n.delayLogins(time.Hour)
		n.drop()
		n.after(13*time.Second, func() { n.delayLogins(0) })
	}},

	// The first host stays silent for good, and the others take a while to choose its successor.
	{name: "failover to another host", needsHosts: 2, begin: func(n *network, _ server) {
		for _, hosts := range n.clients {
			hosts[0].Stall()
			for _, other := range hosts[1:] {
				other.Refuse()
				n.after(7*time.Second, other.Pass)
			}
		}
	}},

	{name: "restart", killsServer: true, begin: func(n *network, s server) {
		s.Kill()
		n.refuseFor(5 * time.Second)
		n.after(0, func() { assert.NoError(n.t, s.Restart()) })
	}},
}
