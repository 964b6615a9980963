package network_test

import (
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/holdfast-go/holdfast/internal/testenv/link"
)

const (
	slowly       = 1200 * time.Millisecond // It is more than the second that several clients and checks allow.
	failoverTime = 7 * time.Second
	lastDials    = time.Second // Most clients dial at least once in this time while they are refused.
)

// trouble is a column of the table.
type trouble struct {
	name        string
	heading     string         // its column in the manual's table, if it has one
	appliesTo   func(row) bool // By default it applies to all rows.
	harmsServer bool           // Its cell needs a server of its own.
	losesHost   bool           // The clients have to turn to another host.

	// begin returns at once, and the network ends the trouble by itself.
	begin func(*network, server, limits)
}

// hasFigure reports whether the manual says how long a call can take. Otherwise only holders meet the trouble.
func (t trouble) hasFigure() bool { return t.heading != "" }

func limitsDial(r row) bool { return r.limitsDial }
func failsOver(r row) bool  { return r.failsOver }

var troubles = []trouble{
	{name: "reset", heading: "Reset", begin: func(n *network, _ server, _ limits) { n.each((*link.Link).Reset) }},
	{name: "closed on use", heading: "Reset", begin: func(n *network, _ server, _ limits) { n.closeOnUse() }},
	{name: "slow login", heading: "Slow login", begin: func(n *network, _ server, _ limits) {
		n.delayLogins(slowly)
		n.each((*link.Link).Reset)
	}},
	{name: "slow dial", heading: "Slow login", appliesTo: limitsDial, begin: func(n *network, _ server, _ limits) {
		n.delayDials(slowly)
		n.each((*link.Link).Reset)
	}},
	{name: "dropped", heading: "Drop", begin: func(n *network, _ server, _ limits) { n.drop() }},
	{name: "dropped with a slow login", heading: "Drop, slow login", begin: func(n *network, _ server, _ limits) {
		n.delayLogins(slowly)
		n.drop()
	}},
	{name: "dropped with the slowest login", begin: func(n *network, _ server, l limits) {
		n.delayLogins(l.login)
		n.drop()
	}},

	// A proxy or a floating address has no server behind it for a while.
	{name: "failover with refused dials", heading: "Refused", begin: func(n *network, _ server, _ limits) {
		n.refuseFor(failoverTime)
		n.drop()
	}},

	// A name in DNS leads to a machine that is off for a while. A dial from that time never gets an answer.
	// A link cannot hold up a dial, so it holds up the login, which most clients count as part of the dial.
	{name: "failover with hanging dials", heading: "Silent", begin: func(n *network, _ server, l limits) {
		n.delayLogins(time.Hour)
		n.drop()
		n.after(l.silence, func() { n.delayLogins(l.distantLogin) })
	}},
	{name: "failover with a hanging dialer", heading: "Silent", appliesTo: limitsDial, begin: func(n *network, _ server, l limits) {
		n.delayDials(time.Hour)
		n.drop()
		n.after(l.silence, func() { n.delayDials(l.distantLogin) })
	}},

	// The server refuses dials, and then its machine is turned off. The dials that hang begin as late as they can.
	{name: "longest outage", begin: func(n *network, _ server, l limits) {
		n.delayLogins(time.Hour)
		n.refuseFor(l.outage - lastDials)
		n.each((*link.Link).Reset)
		n.after(l.outage, func() { n.delayLogins(l.distantLogin) })
	}},
	{name: "longest outage with a hanging dialer", appliesTo: limitsDial, begin: func(n *network, _ server, l limits) {
		n.refuseFor(l.outage)
		n.each((*link.Link).Reset)
		n.after(l.outage-lastDials, func() { n.delayDials(time.Hour) })
		n.after(l.outage, func() { n.delayDials(l.distantLogin) })
	}},

	{
		name: "failover to another host", heading: "Host lost", appliesTo: failsOver, harmsServer: true, losesHost: true,
		begin: func(n *network, s server, _ limits) { s.failOver(n) },
	},

	{name: "restart", heading: "Restart", harmsServer: true, begin: func(n *network, s server, _ limits) {
		s.process.Kill()
		if s.independent {
			n = n.firstHosts()
		}
		n.refuseFor(5 * time.Second)
		n.after(0, func() { assert.NoError(n.t, s.process.Restart()) })
	}},
}
