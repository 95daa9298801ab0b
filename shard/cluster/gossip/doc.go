// Package gossip finds the nodes and routers of a cluster, detects which are alive, and
// spreads facts about them: addresses, zone, version, whether one is draining, and which
// node leads which shard. It wraps hashicorp/memberlist (SWIM, Das and others 2002, with
// Lifeguard) and offers an immutable View.
//
// Its data are only hints. Raft and package formation decide who leads and who belongs to
// the cluster: a member that seems dead is only tried last, and a leader named here is
// asked whether it leads.
//
// # Identity
//
// A member's name in memberlist is its ID with its start time. So identity does not depend
// on addresses: a node that restarts elsewhere has a new name, and the latest start of an
// ID counts. A node is rejected if its ID is unknown to the cluster, or its data directory
// or its fixed settings differ.
//
// # The greeting
//
// memberlist silently drops messages with another cluster's label or key. So a joining
// member first sends a greeting on the same port. The answer has the cluster's ID, from
// which a router learns it, and the reason if the member would be refused. None of this is
// secret.
package gossip
