package gossip

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/hashicorp/memberlist"
)

// maxClaims limits the claims in a message: one per possible shard.
const maxClaims = 1024

// maxClaimLen limits their average length, and maxClaimNode a node's ID, of which JSON may
// write each byte as six.
const (
	maxClaimLen  = 512
	maxClaimNode = 64
)

// delegate has the callbacks of memberlist. They must neither block nor call memberlist.
type delegate Membership

var (
	_ memberlist.Delegate      = (*delegate)(nil)
	_ memberlist.EventDelegate = (*delegate)(nil)
	_ memberlist.AliveDelegate = (*delegate)(nil)
)

// NodeMeta implements memberlist.Delegate.
func (d *delegate) NodeMeta(int) []byte {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.meta
}

// NotifyMsg implements memberlist.Delegate.
func (d *delegate) NotifyMsg(b []byte) { d.take(b) }

// MergeRemoteState implements memberlist.Delegate.
func (d *delegate) MergeRemoteState(b []byte, _ bool) { d.take(b) }

func (d *delegate) take(b []byte) {
	if len(b) == 0 {
		return
	}
	var claims []Claim
	if len(b) > maxClaims*maxClaimLen || json.Unmarshal(b, &claims) != nil || len(claims) > maxClaims || slices.ContainsFunc(claims, Claim.odd) {
		d.metrics.refused.WithLabelValues(refusedClaims).Inc()
		return
	}
	(*Membership)(d).learn(claims)
}

// odd reports whether no member would make this claim.
func (c Claim) odd() bool { return c.Shard >= maxClaims || len(c.Node) > maxClaimNode }

// GetBroadcasts implements memberlist.Delegate.
func (d *delegate) GetBroadcasts(overhead, limit int) [][]byte {
	return d.queue.GetBroadcasts(overhead, limit)
}

// LocalState implements memberlist.Delegate.
func (d *delegate) LocalState(bool) []byte { return encodeClaims((*Membership)(d).View().Leaders) }

func encodeClaims(claims []Claim) []byte {
	b, _ := json.Marshal(claims) // claims can always be encoded
	return b
}

// claimBroadcast sends a claim, and replaces older ones for the same shard.
type claimBroadcast struct {
	claim   Claim
	encoded []byte
}

// Name implements memberlist.NamedBroadcast.
func (b claimBroadcast) Name() string { return strconv.Itoa(int(b.claim.Shard)) }

// Invalidates implements memberlist.Broadcast.
func (b claimBroadcast) Invalidates(other memberlist.Broadcast) bool {
	o, ok := other.(claimBroadcast)
	return ok && o.claim.Shard == b.claim.Shard
}

// Message implements memberlist.Broadcast.
func (b claimBroadcast) Message() []byte { return b.encoded }

// Finished implements memberlist.Broadcast.
func (b claimBroadcast) Finished() {}

// NotifyJoin implements memberlist.EventDelegate.
func (d *delegate) NotifyJoin(n *memberlist.Node) { d.hear(n, Alive) }

// NotifyUpdate implements memberlist.EventDelegate.
func (d *delegate) NotifyUpdate(n *memberlist.Node) { d.hear(n, Alive) }

// NotifyLeave implements memberlist.EventDelegate.
func (d *delegate) NotifyLeave(n *memberlist.Node) { d.hear(n, Dead) }

func (d *delegate) hear(n *memberlist.Node, state State) {
	facts, err := decodeFacts(n.Meta)
	started, ok := startOf(n.Name)
	if err != nil || !ok {
		return // refused by NotifyAlive
	}
	if state == Dead && facts.Leaving {
		state = Departed
	}
	(*Membership)(d).note(Member{
		Facts: facts, Gossip: addressOf(n), State: state, Since: time.Now(), Started: time.Unix(0, started), name: n.Name,
	})
}

// NotifyAlive implements memberlist.AliveDelegate. It rejects members that do not belong to
// the cluster.
func (d *delegate) NotifyAlive(n *memberlist.Node) error {
	facts, err := decodeFacts(n.Meta)
	if err == nil {
		if _, ok := startOf(n.Name); !ok {
			err = errors.New("invalid member name")
		} else {
			err = d.cfg.admits(&facts)
		}
	}
	if err != nil {
		d.metrics.refused.WithLabelValues(refusedMember).Inc()
		return fmt.Errorf("rejected member %s at %s: %w", n.Name, addressOf(n), err)
	}
	return nil
}

// admits returns an error if a member with these facts does not belong to the cluster.
func (c *Config) admits(f *Facts) error {
	switch {
	case f.Role != Node && f.Role != Router:
		return fmt.Errorf("unknown role %q", f.Role)
	case f.Role == Router:
		return nil
	case f.Fingerprint != "" && c.Facts.Fingerprint != "" && f.Fingerprint != c.Facts.Fingerprint:
		return fmt.Errorf("node %q has %s, but the cluster has %s", f.ID, f.Fingerprint, c.Facts.Fingerprint)
	case c.Nodes == nil:
		return nil
	}
	incarnation, known := c.Nodes()[f.ID]
	if !known {
		return fmt.Errorf("node %q is not a cluster member", f.ID)
	}
	if incarnation != f.Incarnation {
		return fmt.Errorf("node %q is registered with data directory identity %s…, but this process has %s…: the node's data was lost or replaced, or two nodes use the same ID", f.ID, incarnation, f.Incarnation)
	}
	return nil
}
