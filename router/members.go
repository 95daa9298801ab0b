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

// Members knows which nodes the cluster has and where its replicas shall be, and changes both.
type Members interface {
	Cluster() *clusterconfig.Cluster
	Change(ctx context.Context, change clusterconfig.Change) (*clusterconfig.Cluster, error)
}

// changeAgain is the pause before a change without a result is repeated.
const changeAgain = 50 * time.Millisecond

// What nodes and replicas wait for, as the kinds of an api.Operation.
const (
	awaited = "awaited" // the shard has no majority, and the node does not answer
	fills   = "fills"   // the node gets a replica of the shard, or has one that does not vote yet
	drops   = "drops"   // its replica is given up
	leads   = "leads"   // it is to lead the shard
	leaves  = "leaves"  // it is being removed
	missing = "missing" // it has lost its data, and no new node has come for it
)

// ChangeCluster changes who belongs to the cluster, and where its replicas are. The error is a
// clusterconfig.RefusedError if that can't work. A change is sent only while shard 0, which decides it, has a
// leader, so that without one nothing was done.
func (r *cluster) ChangeCluster(ctx context.Context, change clusterconfig.Change) error {
	ctx, end, err := r.during(ctx, anyOther)
	if err != nil {
		return err
	}
	defer end()
	for sent := false; ; {
		v := r.look(ctx)
		if v.Shards[0].Leader != nil {
			if err := spared(r.members.Cluster(), &v, change); err != nil && !sent { // else it may be under way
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
		if sleep.For(ctx, changeAgain) { // shard 0 may be changing its leader, and changes can be repeated
			continue
		}
		if sent {
			return &UnknownOutcome{} // of shard 0
		}
		return unavailable(0, shardrpc.ReasonNotLeader, time.Time{})
	}
}

// spared refuses to drain, remove or replace a node when those that answer can't do its part, and an upgrade while one
// does not know the format.
func spared(c *clusterconfig.Cluster, v *api.Cluster, by clusterconfig.Change) error {
	if waits := diagnose.AwaitsFormat(v); by.Op == clusterconfig.Upgrade && waits != "" {
		return clusterconfig.Refuse("%s", waits)
	}
	by.Key = ""              // Recording a key does not affect any node.
	next, _ := c.Changed(by) // if it can't be, the leader of shard 0 says why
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
	case clusterconfig.Drain: // it will be stopped
		has := func(s *api.Shard) bool { return slices.Contains(s.Voters, node) }
		if lost := shardsThat(v, func(s *api.Shard) bool { return has(s) && diagnose.Spare(&rest, s) < 0 }); lost != nil {
			return clusterconfig.Refuse("without node %s, %s would lose quorum: %s", node, api.ShardList(lost), why)
		}
		if lost := shardsThat(v, func(s *api.Shard) bool { return has(s) && heir(next, &rest, s) == "" }); lost != nil {
			return clusterconfig.Refuse("no other node can lead %s: the other replicas are on drained or unreachable nodes", api.ShardList(lost))
		}
	case clusterconfig.Remove, clusterconfig.Replace:
		if lost := shardsThat(v, func(s *api.Shard) bool { return slices.Contains(c.Hosts[s.Shard], node) && diagnose.Spare(v, s) < 0 }); lost != nil {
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

// shardsThat lists the shards for which is holds.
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

// heir is the host that should lead a shard: the first that answers and is not drained; "": none.
func heir(c *clusterconfig.Cluster, v *api.Cluster, s *api.Shard) string {
	for _, h := range c.Hosts[s.Shard] {
		if m, _ := c.Member(shardrpc.NodeID(h)); m.State == clusterconfig.Serving && answers(v, h) {
			return h
		}
	}
	return ""
}

// Majorities returns an *Unavailable if too many nodes don't answer for all shards to have leaders.
func (r *cluster) Majorities(ctx context.Context) error {
	v, err := r.Cluster(ctx)
	for i := 0; err == nil && i < len(v.Shards); i++ {
		err = r.lost(&v, allocator.ShardID(i))
	}
	return err
}

// lost returns an *Unavailable if a shard can't have a leader, because too many nodes don't answer.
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

// Agreed is what the nodes have agreed on, such as their states and the bearer tokens.
func (r *cluster) Agreed() *clusterconfig.Cluster { return r.members.Cluster() }

// Removal lists what the cluster would have to do if a node were removed, and how many nodes could fail after that.
// The error is that of the change.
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

// Operations lists what the cluster was not done with when it was looked at.
func (r *cluster) Operations(v *api.Cluster) api.Operations {
	return operationsOf(r.members.Cluster(), v)
}

// operationsOf compares what is there with what is wanted.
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
		return all // nothing can be done before
	}
	for _, h := range hosts {
		if !slices.Contains(s.Voters, h) {
			all = append(all, api.Operation{Kind: fills, Node: h, Shard: &s.Shard, Percent: percent(s, h)})
		}
	}
	for _, voter := range s.Voters {
		if !slices.Contains(hosts, voter) {
			node, _, _ := strings.Cut(voter, ".") // of one that was replaced, Raft's name is longer
			all = append(all, api.Operation{Kind: drops, Node: node, Shard: &s.Shard})
		}
	}
	if first := heir(c, v, s); len(all) == 0 && first != "" && (s.Leader == nil || *s.Leader != first) {
		all = append(all, api.Operation{Kind: leads, Node: first, Shard: &s.Shard})
	}
	return all
}

// percent is how much of the log a node's replica has.
func percent(s *api.Shard, node string) *int {
	part := 0
	for _, r := range s.Replicas {
		if r.Node == node && s.CommitIndex > 0 {
			part = int(100 * min(r.AppliedIndex, s.CommitIndex) / s.CommitIndex)
		}
	}
	return &part
}
