package router

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"stockade/allocator"
	"stockade/router/api"
	"stockade/router/diagnose"
	"stockade/shard/shardrpc"
)

const (
	// statusPatience is how long a node may take to answer before it is reported as
	// not alive.
	statusPatience = time.Second

	// nodesFreshFor is how long one read of all nodes answers further requests:
	// after a node's failure many clients ask at once.
	nodesFreshFor = time.Second
)

// cluster are the operations on nodes and replicas.
type cluster struct {
	*core

	mu   sync.Mutex // held while reading for Nodes, so that concurrent requests share the result
	last api.Cluster
	at   time.Time // when last was read
}

// Cluster returns the nodes and shards. It does not fail if nodes do: those that
// don't answer within a second are reported as not alive.
func (r *cluster) Cluster(ctx context.Context) (v api.Cluster, err error) {
	ctx, end, err := r.during(ctx, anyOther)
	if err != nil {
		return v, err
	}
	defer end()
	return r.look(ctx), nil
}

// Nodes is Cluster for clients that search for nodes; the answer may be a second
// old.
func (r *cluster) Nodes(ctx context.Context) (api.Cluster, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if time.Since(r.at) < nodesFreshFor {
		return r.last, nil
	}
	v, err := r.Cluster(context.WithoutCancel(ctx)) // others may use the result
	if err == nil {
		r.last, r.at = v, time.Now()
	}
	return v, err
}

// look merges the reports of all nodes. What it says of a node that is not alive is from its last report.
func (r *cluster) look(ctx context.Context) api.Cluster {
	ctx, cancel := context.WithTimeout(ctx, statusPatience)
	defer cancel()
	all, of := r.dispatch.Directory().Statuses(ctx), r.members.Cluster()
	v := api.Cluster{
		ClusterID: of.ID, RetentionSeconds: int64(of.Retention() / time.Second), Format: int(of.Format),
		Nodes: make([]api.Node, len(all)), Shards: make([]api.Shard, r.shards),
	}
	v.WayBackUntil = api.TimeOf(wayBackUntil(all, r.now()))
	v.SalesVersion = SalesOf(of).Version
	if of.Sales.Turn.Stopped() {
		v.SalesStopped = new(SalesOf(of))
	}
	for i, m := range all {
		member, _ := of.Member(m.Node)
		v.Nodes[i] = api.Node{
			ID: string(m.Node), HTTP: m.Status.HTTP, Ops: m.Status.Ops, Peer: m.Status.Peer, Alive: m.Err == nil,
			MemoryUsed: m.Status.Memory, Version: m.Status.Version, Format: int(m.Status.Newest), Zone: member.Zone, State: cmp.Or(string(member.State), "serving"),
		}
		if m.Err != nil {
			v.Nodes[i].Seen = api.TimeOf(lostSince(all, m.Node))
		}
		if f := faultOf(all, &all[i]); f != nil {
			v.Nodes[i].Fault = &api.Fault{At: api.TimeOf(f.At), Reason: f.Reason, Data: f.Data}
			if f.Shard != nil {
				shard := int(*f.Shard)
				v.Nodes[i].Fault.Shard = &shard
			}
		}
	}
	for i := range v.Shards {
		v.Shards[i] = mergeShard(allocator.ShardID(i), all)
		v.Shards[i].Idle = i >= r.selling()
	}
	markFallbackNodes(&v)
	v.FailureTolerance = tolerance(&v)
	v.ReturnsForSeconds = of.ReturnsMS / 1000
	for shard := 0; shard < r.selling(); shard++ { // some may have been raised by their leaders, or not lowered yet
		if list := claims(allocator.ShardID(shard), all); len(list) > 0 {
			v.ReturnsForSeconds = max(v.ReturnsForSeconds, (int64(list[0].ReturnsFor)+1)/1000) // the longest lacks a millisecond
		}
	}
	return v
}

// faultOf is why a node has ended, as it says itself or said to others when it did.
func faultOf(all []shardrpc.MemberStatus, m *shardrpc.MemberStatus) *shardrpc.Fault {
	for i := range all {
		if f := all[i].Status.Ended[m.Node]; f != nil && all[i].Err == nil && m.Err != nil {
			return f
		}
	}
	return m.Status.Fault
}

// wayBackUntil is when the cluster changes by itself to a newer format that all nodes know, to the minute; zero: it does
// not.
func wayBackUntil(all []shardrpc.MemberStatus, now time.Time) (until time.Time) {
	for i := range all {
		left := time.Duration(all[i].Status.WayBack) * time.Millisecond
		if at := now.Add(left); all[i].Err == nil && left > 0 && (until.IsZero() || at.Before(until)) {
			until = at
		}
	}
	return until.Round(time.Minute)
}

// lostSince is when a node that does not answer was lost: when the first of the others noticed, so that all
// tell the same. Without that it is the time of its last report; zero: there is none.
func lostSince(all []shardrpc.MemberStatus, id shardrpc.NodeID) (since time.Time) {
	for i := range all {
		if at := all[i].Status.Lost[id]; all[i].Err == nil && !at.IsZero() && (since.IsZero() || at.Before(since)) {
			since = at
		}
	}
	if i := slices.IndexFunc(all, func(m shardrpc.MemberStatus) bool { return m.Node == id }); i >= 0 && since.IsZero() {
		return all[i].Status.WallClock
	}
	return since
}

// tolerance is how many nodes may fail without stopping a shard.
func tolerance(v *api.Cluster) int {
	least := len(v.Nodes)
	for i := range v.Shards {
		least = min(least, diagnose.Spare(v, &v.Shards[i]))
	}
	return max(least, 0)
}

// claim is one node's report on one shard.
type claim struct {
	from shardrpc.NodeID
	*shardrpc.ShardStatus
}

// claims lists the live nodes' reports on a shard, the most reliable first: those
// with a leader, because an isolated replica may be alone in a higher term; then
// the highest term, and within it the leader's own.
func claims(shard allocator.ShardID, all []shardrpc.MemberStatus) (list []claim) {
	for i := range all {
		for j := range all[i].Status.Shards {
			if s := &all[i].Status.Shards[j]; s.Shard == shard && all[i].Err == nil {
				list = append(list, claim{all[i].Node, s})
			}
		}
	}
	slices.SortStableFunc(list, func(a, b claim) int {
		if (a.Leader == "") != (b.Leader == "") {
			return cmp.Compare(b.Leader, a.Leader)
		}
		return cmp.Or(cmp.Compare(b.Term, a.Term), cmp.Compare(b.AppliedIndex, a.AppliedIndex))
	})
	return list
}

// mergeShard merges the nodes' reports on a shard.
func mergeShard(shard allocator.ShardID, all []shardrpc.MemberStatus) api.Shard {
	v := api.Shard{Shard: int(shard), Voters: []string{}, Replicas: []api.Replica{}}
	list := claims(shard, all)
	if len(list) == 0 {
		return v
	}
	best := list[0]
	v.LeaderSince, v.Term, v.AppliedIndex = api.TimeOf(best.LeaderSince), best.Term, best.AppliedIndex
	for _, id := range best.Voters {
		v.Voters = append(v.Voters, string(id))
	}
	slices.Sort(v.Voters)
	slowest := best.AppliedIndex
	for _, c := range list {
		v.CommitIndex, slowest = max(v.CommitIndex, c.CommitIndex), min(slowest, c.AppliedIndex)
		v.Replicas = append(v.Replicas, api.Replica{
			Node: string(c.from), AppliedIndex: c.AppliedIndex, Rebuilding: c.Rebuilding, Applied: c.Commands, Hash: fmt.Sprintf("%016x", c.StateHash),
		})
		if c.from == best.Leader {
			v.AppliedIndex = c.AppliedIndex
		}
	}
	// When the leader's node does not answer, the other replicas have not noticed yet.
	if i := slices.IndexFunc(all, func(m shardrpc.MemberStatus) bool { return m.Node == best.Leader }); i >= 0 && all[i].Err == nil {
		leader := string(best.Leader)
		v.Leader = &leader
	} else if best.Leader != "" {
		v.LeaderSince = api.TimeOf(lostSince(all, best.Leader))
	}
	slices.SortFunc(v.Replicas, func(a, b api.Replica) int { return cmp.Compare(a.Node, b.Node) })
	v.Lag = diagnose.Lag(v.CommitIndex, slowest)
	return v
}
