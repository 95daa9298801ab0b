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

// maxLeaderClaims limits the leader claims in a message to one per possible shard.
const maxLeaderClaims = 1024

// maxClaimLen limits the average encoded length of the claims in a message. maxClaimNodeIDLen limits the node ID in
// a claim, each byte of which JSON may escape as six bytes.
const (
	maxClaimLen       = 512
	maxClaimNodeIDLen = 64
)

// delegate implements memberlist's callbacks for a Membership. The callbacks must neither block nor call
// memberlist.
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
	return d.encodedMeta
}

// NotifyMsg implements memberlist.Delegate.
func (d *delegate) NotifyMsg(b []byte) { d.receiveClaims(b) }

// MergeRemoteState implements memberlist.Delegate.
func (d *delegate) MergeRemoteState(b []byte, _ bool) { d.receiveClaims(b) }

// receiveClaims decodes a message with leader claims and merges them into the view. It drops and counts an invalid
// message.
func (d *delegate) receiveClaims(b []byte) {
	if len(b) == 0 {
		return
	}
	var claims []LeaderClaim
	if len(b) > maxLeaderClaims*maxClaimLen || json.Unmarshal(b, &claims) != nil ||
		len(claims) > maxLeaderClaims || slices.ContainsFunc(claims, LeaderClaim.isInvalid) {
		d.metrics.rejected.WithLabelValues(rejectedClaims).Inc()
		return
	}
	(*Membership)(d).mergeClaims(claims)
}

// isInvalid reports whether the shard or the node ID of the claim is out of bounds.
func (c LeaderClaim) isInvalid() bool {
	return c.Shard >= maxLeaderClaims || len(c.Node) > maxClaimNodeIDLen
}

// GetBroadcasts implements memberlist.Delegate.
func (d *delegate) GetBroadcasts(overhead, limit int) [][]byte {
	return d.claimBroadcasts.GetBroadcasts(overhead, limit)
}

// LocalState implements memberlist.Delegate.
func (d *delegate) LocalState(bool) []byte { return encodeClaims((*Membership)(d).View().Leaders) }

func encodeClaims(claims []LeaderClaim) []byte {
	b, _ := json.Marshal(claims) // Claims can always be encoded.
	return b
}

// claimBroadcast is a queued leader claim. It replaces older queued claims for the same shard.
type claimBroadcast struct {
	claim   LeaderClaim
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
func (d *delegate) NotifyJoin(n *memberlist.Node) { d.recordMember(n, Alive) }

// NotifyUpdate implements memberlist.EventDelegate.
func (d *delegate) NotifyUpdate(n *memberlist.Node) { d.recordMember(n, Alive) }

// NotifyLeave implements memberlist.EventDelegate.
func (d *delegate) NotifyLeave(n *memberlist.Node) { d.recordMember(n, Dead) }

// recordMember updates the view with the metadata and state of a memberlist node.
func (d *delegate) recordMember(n *memberlist.Node, state State) {
	memberMeta, err := decodeMeta(n.Meta)
	started, ok := parseStartTime(n.Name)
	if err != nil || !ok {
		return // NotifyAlive has rejected this member.
	}
	if state == Dead && memberMeta.Leaving {
		state = Departed
	}
	(*Membership)(d).updateMember(Member{
		Meta:           memberMeta,
		GossipAddr:     addressOf(n),
		State:          state,
		StateSince:     time.Now(),
		Started:        time.Unix(0, started),
		memberlistName: n.Name,
	})
}

// NotifyAlive implements memberlist.AliveDelegate. It rejects members that do not belong to
// the cluster.
func (d *delegate) NotifyAlive(n *memberlist.Node) error {
	memberMeta, err := decodeMeta(n.Meta)
	if err == nil {
		if _, ok := parseStartTime(n.Name); !ok {
			err = errors.New("invalid member name")
		} else {
			err = d.cfg.checkMember(&memberMeta)
		}
	}
	if err != nil {
		d.metrics.rejected.WithLabelValues(rejectedMember).Inc()
		return fmt.Errorf("rejected member %s at %s: %w", n.Name, addressOf(n), err)
	}
	// If the leave message has overtaken the Leaving flag, memberlist passes the flag to no other callback.
	if memberMeta.Leaving && d.view.Load().isDead(n.Name) {
		d.recordMember(n, Departed)
	}
	return nil
}

// checkMember returns an error if a member with this metadata does not belong to the cluster.
func (c *Config) checkMember(meta *Meta) error {
	switch {
	case meta.Role != Node && meta.Role != Router:
		return fmt.Errorf("unknown role %q", meta.Role)
	case meta.Role == Router:
		return nil
	case meta.ClusterSettings != "" && c.Meta.ClusterSettings != "" && meta.ClusterSettings != c.Meta.ClusterSettings:
		return fmt.Errorf("node %q has %s, but the cluster has %s", meta.ID, meta.ClusterSettings, c.Meta.ClusterSettings)
	case c.NodeIncarnations == nil:
		return nil
	}
	incarnation, known := c.NodeIncarnations()[meta.ID]
	if !known {
		return fmt.Errorf("node %q is not a cluster member", meta.ID)
	}
	if incarnation != meta.Incarnation {
		return fmt.Errorf("node %q is registered with data directory identity %s…, but this process has %s…: the node's data was lost or replaced, or two nodes use the same ID",
			meta.ID, incarnation, meta.Incarnation)
	}
	return nil
}
