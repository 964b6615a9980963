package network_test

import (
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/holdfast-go/holdfast/internal/testenv/link"
)

const (
	slowly       = 1200 * time.Millisecond // It is more than the second that several clients and checks allow.
	failoverTime = 7 * time.Second
	silentTime   = 13 * time.Second
)

// trouble is a column of the table.
type trouble struct {
	name        string
	heading     string         // its column in the manual's table
	appliesTo   func(row) bool // By default it applies to all rows.
	harmsServer bool           // Its cell needs a server of its own.
	losesHost   bool           // The clients have to turn to another host.

	// begin returns at once, and the network ends the trouble by itself.
	begin func(*network, server)
}

func limitsDial(r row) bool { return r.limitsDial }
func failsOver(r row) bool  { return r.failsOver }

// The leases have 21 s left when a trouble begins.
var troubles = []trouble{
	{name: "reset", heading: "Reset", begin: func(n *network, _ server) { n.each((*link.Link).Reset) }},
	{name: "closed on use", heading: "Reset", begin: func(n *network, _ server) { n.closeOnUse() }},
	{name: "slow login", heading: "Slow login", begin: func(n *network, _ server) {
		n.delayLogins(slowly)
		n.each((*link.Link).Reset)
	}},
	{name: "slow dial", heading: "Slow login", appliesTo: limitsDial, begin: func(n *network, _ server) {
		n.delayDials(slowly)
		n.each((*link.Link).Reset)
	}},
	{name: "dropped", heading: "Drop", begin: func(n *network, _ server) { n.drop() }},
	{name: "dropped with a slow login", heading: "Drop, slow login", begin: func(n *network, _ server) {
		n.delayLogins(slowly)
		n.drop()
	}},

	// A proxy or a floating address has no server behind it for a while.
	{name: "failover with refused dials", heading: "Refused", begin: func(n *network, _ server) {
		n.refuseFor(failoverTime)
		n.drop()
	}},

	// A name in DNS leads to a machine that is off for a while. A dial from that time never gets an answer.
	// A link cannot hold up a dial, so it holds up the login, which most clients count as part of the dial.
	{name: "failover with hanging dials", heading: "Silent", begin: func(n *network, _ server) {
		n.delayLogins(time.Hour)
		n.drop()
		n.after(silentTime, func() { n.delayLogins(0) })
	}},
	{name: "failover with a hanging dialer", heading: "Silent", appliesTo: limitsDial, begin: func(n *network, _ server) {
		n.delayDials(time.Hour)
		n.drop()
		n.after(silentTime, func() { n.delayDials(0) })
	}},

	{
		name: "failover to another host", heading: "Host lost", appliesTo: failsOver, harmsServer: true, losesHost: true,
		begin: func(n *network, s server) { s.failOver(n) },
	},

	{name: "restart", heading: "Restart", harmsServer: true, begin: func(n *network, s server) {
		s.process.Kill()
		if s.independent {
			n = n.firstHosts()
		}
		n.refuseFor(5 * time.Second)
		n.after(0, func() { assert.NoError(n.t, s.process.Restart()) })
	}},
}
