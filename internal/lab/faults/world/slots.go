package world

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"
)

// slotCount is the number of hash slots of a Cluster.
const slotCount = 1 << 14

// master is what one node knows of a master that owns slots.
type master struct {
	id     string
	server int    // index in World.Servers
	epoch  string // its configuration epoch, which decides between two claims to a slot
	ranges [][2]int
}

func (m master) owns(slot int) bool {
	return slices.ContainsFunc(m.ranges, func(r [2]int) bool { return r[0] <= slot && slot <= r[1] })
}

func (m master) equal(other master) bool {
	return m.id == other.id && m.epoch == other.epoch && slices.Equal(m.ranges, other.ranges)
}

// slotMap is one node's view of the slots, in the order of the servers.
type slotMap []master

// owner returns the position of the master that owns slot, or -1.
func (s slotMap) owner(slot int) int {
	return slices.IndexFunc(s, func(m master) bool { return m.owns(slot) })
}

// unowned returns the slots that have no master.
func (s slotMap) unowned() (slots []int) {
	for slot := range slotCount {
		if s.owner(slot) < 0 {
			slots = append(slots, slot)
		}
	}
	return slots
}

// agree waits until all nodes of the Cluster are up and have the same slot map, and returns it.
//
// Nodes learn of a migration or a failover by gossip, so no single node's view can be trusted, and
// a change that is made while the views differ can leave a slot that no master claims. Redis never
// repairs that, and nodes that remember an earlier owner report no trouble. So agree gives such a
// slot to a master, as an operator would.
func (w *World) agree() (slotMap, error) {
	var lastLost []int
	for end := time.Now().Add(settle); ; time.Sleep(10 * time.Millisecond) {
		views, err := w.slotMaps()
		masters := claims(views)
		var lost []int
		if err == nil {
			lost = masters.unowned()
			err = w.disorder(views, lost)
		}
		if err == nil {
			return masters, nil
		}
		if time.Now().After(end) {
			return nil, fmt.Errorf("world: the Cluster is not in order within %v: %w", settle, err)
		}
		// The nodes are asked one after another, so a single reading can miss a slot that is changing hands.
		if slices.Equal(lost, lastLost) {
			for _, slot := range lost {
				if err := w.adopt(slot, masters); err != nil {
					return nil, fmt.Errorf("world: assigning slot %d: %w", slot, err)
				}
			}
		}
		lastLost = lost
	}
}

// disorder returns an error if slots are lost, the views differ, or a node says that the Cluster is down.
func (w *World) disorder(views []slotMap, lost []int) error {
	if len(lost) > 0 {
		return fmt.Errorf("no master claims %d slots, such as %d", len(lost), lost[0])
	}
	for i, view := range views {
		if !slices.EqualFunc(view, views[0], master.equal) {
			return fmt.Errorf("server 0 has the slots as %v, and server %d as %v", views[0], i, view)
		}
	}
	for i := range views {
		if info := w.says(i, "CLUSTER", "INFO"); !strings.Contains(info, "cluster_state:ok") {
			return fmt.Errorf("server %d says %.300q", i, info)
		}
	}
	return nil
}

// claims returns the slots that each node believes to be its own.
func claims(views []slotMap) (masters slotMap) {
	for i, view := range views {
		for _, m := range view {
			if m.server == i {
				masters = append(masters, m)
			}
		}
	}
	return masters
}

// adopt gives a slot to the master that has its keys, or to the first master if there are none.
func (w *World) adopt(slot int, masters slotMap) error {
	heir := masters[0]
	for _, m := range masters {
		if w.says(m.server, "CLUSTER", "COUNTKEYSINSLOT", slot) != "0" {
			heir = m
		}
	}
	if err := w.do(heir.server, "CLUSTER", "SETSLOT", slot, "NODE", heir.id); err != nil {
		return err
	}
	// Before Redis 7.0.13, a node keeps the owner that it knows unless the claim has a higher epoch.
	return w.do(heir.server, "CLUSTER", "BUMPEPOCH")
}

// slotMaps asks every node for its view.
func (w *World) slotMaps() ([]slotMap, error) {
	views := make([]slotMap, len(w.Servers))
	for i := range views {
		err := w.admin(i, func(ctx context.Context, c *redis.Client) error {
			nodes, err := c.ClusterNodes(ctx).Result()
			if err == nil {
				views[i], err = w.parseNodes(nodes)
			}
			return err
		})
		if err != nil {
			return nil, fmt.Errorf("server %d: %w", i, err)
		}
	}
	return views, nil
}

// parseNodes reads the reply to CLUSTER NODES.
//
// Source: https://redis.io/docs/latest/commands/cluster-nodes/
func (w *World) parseNodes(nodes string) (view slotMap, err error) {
	const idField, addressField, epochField, firstSlotField = 0, 1, 6, 8
	for i, s := range w.Servers {
		for line := range strings.Lines(nodes) {
			fields := strings.Fields(line)
			if len(fields) <= firstSlotField || !strings.HasPrefix(fields[addressField], s.Addr()+"@") {
				continue
			}
			m := master{id: fields[idField], server: i, epoch: fields[epochField]}
			for _, field := range fields[firstSlotField:] {
				if strings.HasPrefix(field, "[") { // A slot that is being migrated still has its old owner.
					continue
				}
				r, err := parseRange(field)
				if err != nil {
					return nil, err
				}
				m.ranges = append(m.ranges, r)
			}
			view = append(view, m)
		}
	}
	return view, nil
}

// parseRange reads "7" or "7-9".
func parseRange(field string) (r [2]int, err error) {
	first, last, isRange := strings.Cut(field, "-")
	if !isRange {
		last = first
	}
	for i, text := range []string{first, last} {
		if r[i], err = strconv.Atoi(text); err != nil {
			return r, fmt.Errorf("%q is no range of slots", field)
		}
	}
	return r, nil
}
