package server

import (
	"fmt"
	"slices"
	"time"

	"stockade/allocator"
	"stockade/router/diagnose"
	"stockade/shard/shardrpc"
)

// This file has the readiness checks of a process's connections to the nodes.

// remoteNode is a member of the directory that runs in another process. *shardrpc.Client implements it.
type remoteNode interface {
	DisconnectedSince() time.Time
	IsUndialable() bool
	HasResponded() bool
}

var _ remoteNode = (*shardrpc.Client)(nil)

// memberConnections divides the nodes that a process knows by whether it is connected to them. A node is connected to
// itself.
type memberConnections struct {
	connected, disconnected []shardrpc.NodeID
}

func (c memberConnections) isMajority() bool { return len(c.connected) > len(c.disconnected) }

// checkConnections returns the current connections to the nodes.
func (h *health) checkConnections() (c memberConnections) {
	for _, id := range h.directory.Members() {
		node, _ := h.directory.Member(id)
		if remote, ok := node.(remoteNode); ok && !remote.DisconnectedSince().IsZero() {
			c.disconnected = append(c.disconnected, id)
		} else {
			c.connected = append(c.connected, id)
		}
	}
	return c
}

// isolationAdvice returns the text to append to the reason of an outage if the process is connected to none of the other
// nodes that it knows. Otherwise, it returns "".
func (h *health) isolationAdvice(c memberConnections) string {
	isOther := func(id shardrpc.NodeID) bool { return id != h.self }
	if len(c.disconnected) == 0 || slices.ContainsFunc(c.connected, isOther) {
		return ""
	}
	ifMembersChanged := "check that the current members can reach this node's peer port"
	if h.localNode == nil {
		ifMembersChanged = "restart this router with a current member in --join or --initial-cluster"
	}
	return fmt.Sprintf("; none of the other known nodes (%s) is reachable, so start them or check the network, "+
		"or, if they have left the cluster, %s", joinNodeIDs(c.disconnected), ifMembersChanged)
}

// leaderDialReason returns a reason unless this process can open connections to the leader of a shard. local is the
// status of the local replica, or nil if there is none.
//
// The reason does not make the shard unusable. Sales continue over the open connection, and the fault may be the
// leader's, which would affect all processes at once.
func (h *health) leaderDialReason(id allocator.ShardID, local *shardrpc.ShardStatus) string {
	var leader shardrpc.NodeID
	if local != nil {
		leader = local.Leader
	} else {
		leader, _, _ = h.directory.Leader(id)
	}
	node, _ := h.directory.Member(leader)
	remote, ok := node.(remoteNode)
	switch {
	case !ok:
		return ""
	case remote.IsUndialable():
		return cannotDialReason(leader)
	case !remote.HasResponded():
		h.directory.SearchLeader(id) // The search requests the leader's status.
		return fmt.Sprintf("the leader, node %s, has not responded on a connection from this process yet; if that lasts, %s",
			leader, dialAdvice)
	}
	return ""
}

const dialAdvice = "allow outgoing connections to the peer ports, and check the addresses, DNS and certificates"

// cannotDialReason returns the reason for a process that cannot open connections to the given running nodes.
func cannotDialReason(nodes ...shardrpc.NodeID) string {
	return fmt.Sprintf("this process cannot open connections to %s; %s", joinNodeIDs(nodes), dialAdvice)
}

func joinNodeIDs(ids []shardrpc.NodeID) string {
	names := make([]string, len(ids))
	for i, id := range ids {
		names[i] = string(id)
	}
	return diagnose.JoinWithAnd(names)
}
