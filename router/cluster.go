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
	// statusTimeout is how long a node may take to respond before it is reported as down.
	statusPatience = time.Second

	// nodesCacheTTL is how long Nodes reuses one read of all nodes. After a node fails, many clients request the
	// list at once.
	nodesFreshFor = time.Second
)

// clusterOps implements the operations on nodes, replicas and cluster-wide settings.
type cluster struct {
	*core

	// Nodes holds it while reading, so that concurrent requests share the result.
	mu   sync.Mutex
	last api.Cluster
	at   time.Time
}

// Cluster returns the status of all nodes and shards. A node that does not respond within a second is reported as
// down, and does not cause an error.
func (r *cluster) Cluster(ctx context.Context) (v api.Cluster, err error) {
	ctx, end, err := r.during(ctx, anyOther)
	if err != nil {
		return v, err
	}
	defer end()
	return r.look(ctx), nil
}

// Nodes is Cluster for clients that discover nodes. The result may be up to a second old.
func (r *cluster) Nodes(ctx context.Context) (api.Cluster, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if time.Since(r.at) < nodesFreshFor {
		return r.last, nil
	}
	v, err := r.Cluster(context.WithoutCancel(ctx)) // Other requests share the result.
	if err == nil {
		r.last, r.at = v, time.Now()
	}
	return v, err
}

// readStatus requests the status of all nodes and merges the responses. The data of a node that is down comes from
// its last report.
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
			ID:         string(m.Node),
			HTTP:       m.Status.HTTP,
			Ops:        m.Status.Ops,
			Peer:       m.Status.Peer,
			Alive:      m.Err == nil,
			MemoryUsed: m.Status.Memory,
			Version:    m.Status.Version,
			Format:     int(m.Status.Newest),
			Zone:       member.Zone,
			State:      cmp.Or(string(member.State), "serving"),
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
	// A shard's return window can be longer than the configured one, if its leader has raised it or not lowered it yet.
	for shard := 0; shard < r.selling(); shard++ {
		if list := claims(allocator.ShardID(shard), all); len(list) > 0 {
			// Shards store the maximum window as one millisecond less.
			v.ReturnsForSeconds = max(v.ReturnsForSeconds, (int64(list[0].ReturnsFor)+1)/1000)
		}
	}
	return v
}

// faultOf returns the fault that made a node exit, as the node reports it or as it reported it to its peers. It
// returns nil if there is none.
func faultOf(all []shardrpc.MemberStatus, m *shardrpc.MemberStatus) *shardrpc.Fault {
	for i := range all {
		if f := all[i].Status.Ended[m.Node]; f != nil && all[i].Err == nil && m.Err != nil {
			return f
		}
	}
	return m.Status.Fault
}

// rollbackWindowEnd returns when the cluster will switch automatically to a newer format that all nodes support,
// rounded to the minute. It returns the zero time if no switch is scheduled.
func wayBackUntil(all []shardrpc.MemberStatus, now time.Time) (until time.Time) {
	for i := range all {
		left := time.Duration(all[i].Status.WayBack) * time.Millisecond
		if at := now.Add(left); all[i].Err == nil && left > 0 && (until.IsZero() || at.Before(until)) {
			until = at
		}
	}
	return until.Round(time.Minute)
}

// unreachableSince returns the earliest time at which a live node lost contact with the given node, so that all
// routers report the same time. If no node has noticed, it returns the time of the node's last report, or the zero
// time without one.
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

// failureTolerance returns how many more nodes can fail before a shard loses its quorum.
func tolerance(v *api.Cluster) int {
	least := len(v.Nodes)
	for i := range v.Shards {
		least = min(least, diagnose.Spare(v, &v.Shards[i]))
	}
	return max(least, 0)
}

// shardReport is one node's report on one shard.
type claim struct {
	from shardrpc.NodeID
	*shardrpc.ShardStatus
}

// shardReports returns the live nodes' reports on a shard, the most reliable first. Reports that name a leader come
// first, because an isolated replica may be alone in a higher term. They are then ordered by the highest term and
// the highest applied index.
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

// mergeShardReports combines the nodes' reports on a shard into the shard's status.
func mergeShard(shard allocator.ShardID, all []shardrpc.MemberStatus) api.Shard {
	v := api.Shard{Shard: int(shard), Voters: []string{}, Replicas: []api.Replica{}}
	list := claims(shard, all)
	if len(list) == 0 {
		return v
	}
	best := list[0]
	v.LeaderSince = api.TimeOf(best.LeaderSince)
	v.Term = best.Term
	v.AppliedIndex = best.AppliedIndex
	for _, id := range best.Voters {
		v.Voters = append(v.Voters, string(id))
	}
	slices.Sort(v.Voters)
	slowest := best.AppliedIndex
	for _, c := range list {
		v.CommitIndex, slowest = max(v.CommitIndex, c.CommitIndex), min(slowest, c.AppliedIndex)
		v.Replicas = append(v.Replicas, api.Replica{
			Node:         string(c.from),
			AppliedIndex: c.AppliedIndex,
			Rebuilding:   c.Rebuilding,
			Applied:      c.Commands,
			Hash:         fmt.Sprintf("%016x", c.StateHash),
		})
		if c.from == best.Leader {
			v.AppliedIndex = c.AppliedIndex
		}
	}
	// A leader that does not respond counts as missing, even if the other replicas have not noticed yet.
	leaderIndex := slices.IndexFunc(all, func(m shardrpc.MemberStatus) bool { return m.Node == best.Leader })
	if leaderIndex >= 0 && all[leaderIndex].Err == nil {
		leader := string(best.Leader)
		v.Leader = &leader
	} else if best.Leader != "" {
		v.LeaderSince = api.TimeOf(lostSince(all, best.Leader))
	}
	slices.SortFunc(v.Replicas, func(a, b api.Replica) int { return cmp.Compare(a.Node, b.Node) })
	v.Lag = diagnose.Lag(v.CommitIndex, slowest)
	return v
}
