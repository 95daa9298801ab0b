// Package gossip discovers the nodes and routers of a cluster, detects which are alive, and spreads their peer
// addresses and the leader of each shard. It wraps hashicorp/memberlist (SWIM, Das and others 2002, with Lifeguard)
// and publishes an immutable View.
//
// The data is only a hint. Raft decides which node leads, and package clusterconfig decides which nodes belong to
// the cluster. A member that seems dead is still tried, after the others, and a node that is named as a leader
// rejects requests if it does not lead.
//
// # Identity
//
// A member's name in memberlist consists of its role, ID and start time, so its identity does not depend on its
// address. A node that restarts elsewhere gets a new name, and the latest start of an ID wins. A node is rejected
// if the cluster does not know its ID, or if its incarnation or fixed settings differ.
//
// # Changed addresses
//
// Every member keeps resolving its seeds and the configured addresses of missing nodes, and contacts each result at which
// it knows no live member. It also tries the last address of each missing member. Two groups of members therefore merge
// as soon as any one of these addresses leads from one group to the other.
//
// # Handshake
//
// memberlist silently drops messages with another cluster's label or key, which would leave a misconfigured member
// without an explanation. A joining member therefore first sends a handshake to the same port. The response
// contains the cluster ID, which is how a router learns it, and the reason if the member would be rejected. The
// handshake contains no secrets.
package gossip
