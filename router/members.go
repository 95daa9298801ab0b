package router

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"stockade/allocator"
	"stockade/internal/sleep"
	"stockade/router/api"
	"stockade/router/diagnose"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/shardrpc"
)

// Members reads and changes the cluster configuration, which lists the nodes and the placement of replicas.
type Members interface {
	Cluster() *clusterconfig.Cluster
	Change(ctx context.Context, change clusterconfig.Change) (*clusterconfig.Cluster, error)
}

// changeRetryInterval is the pause before a configuration change without a result is retried.
const changeAgain = 50 * time.Millisecond

// These constants are the kinds of an api.Operation. Each describes a pending step for a node or a replica.
const (
	awaited = "awaited" // The shard has no quorum, and the node is unreachable.
	fills   = "fills"   // The node is receiving a replica, which does not vote yet.
	drops   = "drops"   // The node's replica is being removed.
	leads   = "leads"   // The node is about to become the shard's leader.
	leaves  = "leaves"  // The node is being removed from the cluster.
	missing = "missing" // The node has lost its data, and no replacement has joined.
)

// ChangeCluster applies a change to the cluster configuration. It returns a *clusterconfig.RefusedError if the
// change is not possible. Shard 0 stores the configuration. The change is sent only while that shard has a leader,
// so an *Unavailable guarantees that nothing was applied.
func (r *cluster) ChangeCluster(ctx context.Context, change clusterconfig.Change) error {
	ctx, end, err := r.during(ctx, anyOther)
	if err != nil {
		return err
	}
	defer end()
	for sent := false; ; {
		v := r.look(ctx)
		if v.Shards[0].Leader != nil {
			// Once the change has been sent, it may be in progress, and the check no longer applies.
			if err := spared(r.members.Cluster(), &v, change); err != nil && !sent {
				return err
			}
			sent = true
			_, err := r.members.Change(ctx, change)
			if _, refused := errors.AsType[*clusterconfig.RefusedError](err); err == nil || refused {
				return err
			}
		} else if err := r.lost(&v, 0); err != nil && !sent {
			return err
		}
		if sleep.For(ctx, changeAgain) { // Shard 0 may be electing a leader, and changes are idempotent.
			continue
		}
		if sent {
			return &UnknownOutcome{} // The zero value names shard 0.
		}
		return unavailable(0, shardrpc.ReasonNotLeader, time.Time{})
	}
}

// checkChangeIsSafe rejects draining, removing or replacing a node if the reachable nodes cannot take over its
// work. It also rejects an upgrade while any node does not support the new format.
func spared(c *clusterconfig.Cluster, v *api.Cluster, by clusterconfig.Change) error {
	if waits := diagnose.AwaitsFormat(v); by.Op == clusterconfig.Upgrade && waits != "" {
		return clusterconfig.Refuse("%s", waits)
	}
	by.Key = ""              // Recording a key does not affect any node.
	next, _ := c.Changed(by) // The leader of shard 0 reports why a change is invalid.
	if next == nil || next == c {
		return nil
	}
	node, rest := string(by.Node), *v
	rest.Nodes = slices.DeleteFunc(slices.Clone(v.Nodes), func(n api.Node) bool { return n.ID == node })
	why := "the cluster needs at least three nodes to run without one of them"
	if silent := silentNodes(&rest); len(silent) > 0 {
		why = "start the unreachable nodes first (" + strings.Join(silent, ", ") + ")"
	}
	switch by.Op {
	case clusterconfig.Drain: // A drained node is about to be stopped.
		isVoter := func(s *api.Shard) bool { return slices.Contains(s.Voters, node) }
		losesQuorum := func(s *api.Shard) bool { return isVoter(s) && diagnose.Spare(&rest, s) < 0 }
		if lost := shardsThat(v, losesQuorum); lost != nil {
			return clusterconfig.Refuse("without node %s, %s would lose quorum: %s", node, api.ShardList(lost), why)
		}
		hasNoSuccessor := func(s *api.Shard) bool { return isVoter(s) && heir(next, &rest, s) == "" }
		if lost := shardsThat(v, hasNoSuccessor); lost != nil {
			return clusterconfig.Refuse("no other node can lead %s: the other replicas are on drained or unreachable nodes", api.ShardList(lost))
		}
	case clusterconfig.Remove, clusterconfig.Replace:
		lacksQuorum := func(s *api.Shard) bool {
			return slices.Contains(c.Hosts[s.Shard], node) && diagnose.Spare(v, s) < 0
		}
		if lost := shardsThat(v, lacksQuorum); lost != nil {
			return clusterconfig.Refuse("cannot change the replicas of %s without a quorum: %s", api.ShardList(lost), why)
		}
		for shard, hosts := range next.Hosts {
			for _, h := range hosts {
				if h != node && !slices.Contains(c.Hosts[shard], h) && !answers(v, h) {
					return clusterconfig.Refuse("node %s must receive a replica of shard %d: %s", h, shard, why)
				}
			}
		}
	}
	return nil
}

// shardsWhere returns the numbers of the shards that match a predicate.
func shardsThat(v *api.Cluster, is func(*api.Shard) bool) (shards []int) {
	for i := range v.Shards {
		if is(&v.Shards[i]) {
			shards = append(shards, v.Shards[i].Shard)
		}
	}
	return shards
}

func answers(v *api.Cluster, node string) bool {
	return slices.ContainsFunc(v.Nodes, func(n api.Node) bool { return n.ID == node && n.Alive })
}

func silentNodes(v *api.Cluster) (silent []string) {
	for i := range v.Nodes {
		if !v.Nodes[i].Alive {
			silent = append(silent, v.Nodes[i].ID)
		}
	}
	return silent
}

// preferredLeader returns the node that should lead a shard, which is its first host that is alive and serving. It
// returns "" if there is none.
func heir(c *clusterconfig.Cluster, v *api.Cluster, s *api.Shard) string {
	for _, h := range c.Hosts[s.Shard] {
		if m, _ := c.Member(shardrpc.NodeID(h)); m.State == clusterconfig.Serving && answers(v, h) {
			return h
		}
	}
	return ""
}

// CheckQuorums returns an *Unavailable if any shard lacks a quorum because nodes are unreachable.
func (r *cluster) Majorities(ctx context.Context) error {
	v, err := r.Cluster(ctx)
	for i := 0; err == nil && i < len(v.Shards); i++ {
		err = r.lost(&v, allocator.ShardID(i))
	}
	return err
}

// checkQuorum returns an *Unavailable if the shard lacks a quorum because nodes are unreachable. It also records
// the outage in the directory.
func (r *cluster) lost(v *api.Cluster, shard allocator.ShardID) error {
	silent := silentNodes(v)
	if len(silent) == 0 || diagnose.Spare(v, &v.Shards[shard]) >= 0 {
		return nil
	}
	r.dispatch.Directory().Failed(shard, shardrpc.ReasonNotLeader, time.Time{})
	_, since := r.dispatch.Directory().Trouble(shard)
	gone := unavailable(shard, shardrpc.ReasonNotLeader, since)
	gone.Silent = silent
	return gone
}

// ClusterConfig returns the replicated cluster configuration, which includes the nodes' states and the API tokens.
func (r *cluster) Agreed() *clusterconfig.Cluster { return r.members.Cluster() }

// PreviewRemoval returns the operations that removing a node would cause, and the failure tolerance afterward. If
// the removal is not possible, it returns the error that the change would get.
func (r *cluster) Removal(ctx context.Context, node shardrpc.NodeID) (left api.Operations, err error) {
	v, err := r.Cluster(ctx)
	if err != nil {
		return left, err
	}
	return removal(r.members.Cluster(), v, node)
}

func removal(c *clusterconfig.Cluster, v api.Cluster, node shardrpc.NodeID) (left api.Operations, err error) {
	change := clusterconfig.Change{Op: clusterconfig.Remove, Node: node}
	next, err := c.Changed(change)
	if err == nil {
		err = spared(c, &v, change)
	}
	if err != nil {
		return left, err
	}
	left = operationsOf(next, &v)
	for i := range v.Shards {
		v.Shards[i].Voters = next.Hosts[i]
	}
	may := tolerance(&v)
	left.FailureTolerance = &may
	return left, nil
}

// PendingOperations returns the steps that the cluster, in the given status, still has to take to match its
// configuration.
func (r *cluster) Operations(v *api.Cluster) api.Operations {
	return operationsOf(r.members.Cluster(), v)
}

// pendingOperations compares the cluster's status with its configuration, and returns the steps that remain.
func operationsOf(c *clusterconfig.Cluster, v *api.Cluster) api.Operations {
	all := []api.Operation{}
	for _, m := range c.Members {
		switch m.State {
		case clusterconfig.Leaving:
			all = append(all, api.Operation{Kind: leaves, Node: string(m.ID)})
		case clusterconfig.Lost:
			all = append(all, api.Operation{Kind: missing, Node: string(m.ID)})
		case clusterconfig.Serving, clusterconfig.Drained:
		}
	}
	for i := range v.Shards {
		all = append(all, shardOperations(c, v, &v.Shards[i])...)
	}
	return api.Operations{Operations: all}
}

func shardOperations(c *clusterconfig.Cluster, v *api.Cluster, s *api.Shard) (all []api.Operation) {
	hosts := c.Hosts[s.Shard]
	if diagnose.Spare(v, s) < 0 {
		for _, h := range hosts {
			if !answers(v, h) {
				all = append(all, api.Operation{Kind: awaited, Node: h, Shard: &s.Shard})
			}
		}
	}
	if len(all) > 0 || len(s.Voters) == 0 {
		return all // No other step is possible until the shard has a quorum.
	}
	for _, h := range hosts {
		if !slices.Contains(s.Voters, h) {
			all = append(all, api.Operation{Kind: fills, Node: h, Shard: &s.Shard, Percent: percent(s, h)})
		}
	}
	for _, voter := range s.Voters {
		if !slices.Contains(hosts, voter) {
			node, _, _ := strings.Cut(voter, ".") // The Raft ID of a replaced node has a suffix.
			all = append(all, api.Operation{Kind: drops, Node: node, Shard: &s.Shard})
		}
	}
	if first := heir(c, v, s); len(all) == 0 && first != "" && (s.Leader == nil || *s.Leader != first) {
		all = append(all, api.Operation{Kind: leads, Node: first, Shard: &s.Shard})
	}
	return all
}

// catchUpPercent returns the percentage of the committed log that a node's replica has applied.
func percent(s *api.Shard, node string) *int {
	part := 0
	for _, r := range s.Replicas {
		if r.Node == node && s.CommitIndex > 0 {
			part = int(100 * min(r.AppliedIndex, s.CommitIndex) / s.CommitIndex)
		}
	}
	return &part
}
