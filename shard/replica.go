package shard

import (
	"context"
	"fmt"
	"log/slog"
	"sync/atomic"

	"stockade/allocator"
	"stockade/raftfsm"
	"stockade/raftfsm/events"
	"stockade/raftfsm/format"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/leader"
	"stockade/shard/raftgroup"
	"stockade/shard/shardrpc"
)

// A replica is this node's copy of one shard: its part in the Raft group, the state machine, and
// what follows from leading.
//
// No replica joins its group before every replica of this node has its first log entry on disk. Hence
// three steps: openReplica reads what is there, bootstrap writes the first entry of a new group, start
// joins the group. close undoes all. All methods are safe for concurrent use
// after start.
type replica struct {
	shard allocator.ShardID
	env   *replicaEnv
	log   *slog.Logger

	group      *raftgroup.Group
	fsm        *raftfsm.FSM
	events     *events.Log
	logTime    *logTimeSync
	proposer   *raftfsm.Proposer
	leadership *leadership
	stock      *leader.Stock
	// appliedSignal tells that a batch was applied or a snapshot restored. Take the
	// channel of wake.next before looking at the state.
	appliedSignal broadcast

	tasks           *taskGroup
	shutdownStarted atomic.Bool
	stopped         chan struct{} // closed when Raft and all goroutines have ended
}

// replicaEnv is what the replicas of a node share.
type replicaEnv struct {
	cfg             Config
	cluster         func() *clusterconfig.Cluster // the newest
	group           raftgroup.Config              // what is the same for all shards, as in stock
	stock           leader.Config
	memory          *memoryPressure
	reachability    *reachability
	fetchStatuses   func(ctx context.Context, nodes []shardrpc.NodeID) []shardrpc.Status // see logTimeSync
	onLeaderReady   func(shard allocator.ShardID, term uint64)                           // a replica here is ready to lead
	onConfigApplied func()                                                               // the cluster's record, which shard 0 keeps, may have changed
}

// eventBufferBytes is what a node keeps of events, for all its replicas together: those of half a minute at
// ten thousand changes a second.
const eventBufferBytes = 32 << 20

// shardEventBufferBytes is that of one shard. One that sells nothing needs none before the cluster is split.
func shardEventBufferBytes(c *clusterconfig.Cluster, shard allocator.ShardID) int {
	if int(shard) < c.Used() {
		return eventBufferBytes / c.Used()
	}
	return eventBufferBytes / c.Shards
}

// openReplica opens what this node has of a shard. Nothing is changed when that is damaged.
func openReplica(env *replicaEnv, shard allocator.ShardID, metrics *raftfsm.Metrics) (*replica, error) {
	r := &replica{
		shard: shard, env: env, log: env.cfg.Logger.With("shard", int(shard)), events: events.NewLog(shardEventBufferBytes(env.cluster(), shard)),
		leadership: newLeadership(), tasks: newTaskGroup(), stopped: make(chan struct{}),
	}
	cfg := env.group
	cfg.Shard, cfg.Dir, cfg.Log = shard, clusterconfig.ReplicaDir(env.cfg.DataDir, int(shard)), r.log
	var err error
	if r.group, err = raftgroup.Open(cfg); err == nil {
		r.logTime = &logTimeSync{
			shard: shard, self: env.cfg.NodeID, leader: r.group.Leader,
			clock: raftfsm.NewLogClock(env.cfg.Clock), wall: env.cfg.Clock, fetchStatuses: env.fetchStatuses,
		}
		err = r.createFSM(metrics)
	}
	if err != nil {
		return nil, fmt.Errorf("shard %d: %w", shard, err)
	}
	return r, nil
}

// createFSM makes the state machine, empty.
func (r *replica) createFSM(metrics *raftfsm.Metrics) (err error) {
	cluster := r.env.cluster()
	r.fsm, err = raftfsm.NewFSM(raftfsm.FSMConfig{
		ClusterID:  cluster.ID,
		Allocator:  cluster.Allocator(r.shard),
		Format:     func() format.Version { return r.env.cluster().Format },
		ReturnsFor: func() allocator.Millis { return allocator.Millis(r.env.cluster().ReturnsMS) },
		SalesTurn:  func() allocator.SalesTurn { return r.env.cluster().Sales.Turn },
		Newest:     r.env.cfg.Newest,
		Clock:      r.logTime.clock,
		Metrics:    metrics,
		Events:     r.events,
		OnApplied:  r.onApplied,
		OnRecord:   func(raftfsm.Record) { r.env.onConfigApplied() },
		Selling:    activeShardsInRecord,
		Fatal:      func(err error) { r.env.group.Fatal(&stateMachineError{r.shard, err}) },
	})
	return err
}

// activeShardsInRecord is how many shards decide reservations by a record of shard 0.
func activeShardsInRecord(r raftfsm.Record) int {
	c, err := clusterconfig.Parse([]byte(r.Content), "the cluster configuration in shard 0")
	if err != nil {
		return 0 // who adopts it will say why that can't be
	}
	return c.Selling()
}

// onApplied is called by the state machine when it has gone on.
func (r *replica) onApplied(uint64) {
	r.appliedSignal.wakeAll()
	if r.fsm.Restoring() {
		r.leadership.restartTerm() // it must not work for a stock that is being replaced
	}
}

// start joins the group.
func (r *replica) start() (err error) {
	notifications := make(chan bool, 1)
	r.tasks.run(func(ctx context.Context) { r.leadership.watchNotifications(ctx, notifications) })
	if err = r.group.Start(r.fsm, notifications); err == nil {
		r.proposer, err = raftfsm.NewProposer(raftfsm.ProposerConfig{
			Raft: r.group.Raft, FSM: r.fsm, Limits: raftfsm.DefaultLimits(), ReturnsFor: allocator.Millis(r.env.cfg.ReturnsFor.Milliseconds()),
		})
	}
	if err != nil {
		return fmt.Errorf("start shard %d: %w", r.shard, err)
	}
	cfg := r.env.stock
	cfg.Shard, cfg.Replica, cfg.Log = r.shard, r, r.log
	r.stock = leader.New(cfg)
	r.tasks.run(func(ctx context.Context) { r.leadership.forEachTerm(ctx, r.leadTerm) })
	r.tasks.run(r.group.Run)
	r.tasks.run(r.logTime.learnFromLeader)
	return nil
}

// ServingTerm is the term in which this replica leads and has applied everything that was
// committed before; false: it does not, as far as it knows.
func (r *replica) ServingTerm() (term uint64, ok bool) {
	term = r.group.Raft.CurrentTerm()
	return term, r.leadership.readyTerm.Load() == term && r.group.Leading() && !r.fsm.Restoring()
}

// isReadyLeader reports whether this replica leads and has applied everything before its term.
func (r *replica) isReadyLeader() bool {
	_, ok := r.ServingTerm()
	return ok
}

// checkServing is why this replica may not answer for its shard, and who else to ask; ReasonNone: it may. A strong answer
// must include everything that was answered before, and waits for a barrier.
func (r *replica) checkServing(ctx context.Context, strong bool) (reason shardrpc.Reason, leader shardrpc.NodeID) {
	reason, leader = r.checkLeader()
	if reason != shardrpc.ReasonNone || !strong || r.group.Barrier(ctx) == nil {
		return reason, leader
	}
	if reason, leader = r.checkLeader(); reason == shardrpc.ReasonNone {
		reason = shardrpc.ReasonLeadershipLost
		if ctx.Err() != nil {
			reason = shardrpc.ReasonDeadline
		}
	}
	return reason, leader
}

// checkLeader is why this replica does not lead and serve, and who does; ReasonNone: it does.
func (r *replica) checkLeader() (shardrpc.Reason, shardrpc.NodeID) {
	switch leader, _ := r.group.Leader(); {
	case r.isReadyLeader():
		return shardrpc.ReasonNone, ""
	case r.group.Leading():
		return r.notReadyReason(), ""
	case leader == r.env.cfg.NodeID: // it was, until just now
		return shardrpc.ReasonNotLeader, ""
	default:
		return shardrpc.ReasonNotLeader, leader
	}
}

// Voters are the nodes whose replicas vote. One that was replaced or has left is named by its server: what its
// successor says must not be counted for it.
func (r *replica) Voters() (nodes []shardrpc.NodeID) {
	cluster := r.env.cluster()
	servers, _ := r.group.Servers()
	for _, s := range servers {
		if !s.Voter {
			continue
		}
		node := clusterconfig.NodeOf(s.Name)
		if m, ok := cluster.Member(node); !ok || m.Server() != s.Name {
			node = shardrpc.NodeID(s.Name)
		}
		nodes = append(nodes, node)
	}
	return nodes
}

// status is what the replica tells about itself.
func (r *replica) status() shardrpc.ShardStatus {
	leader, since := r.group.Leader()
	progress := r.fsm.Progress()
	status := shardrpc.ShardStatus{
		Shard:        r.shard,
		Leader:       leader,
		LeaderSince:  since,
		Ready:        r.isReadyLeader(),
		Term:         r.group.Raft.CurrentTerm(),
		CommitIndex:  r.group.Committed(),
		AppliedIndex: r.group.Raft.AppliedIndex(),
		Voters:       r.Voters(),
		LogTime:      r.logTime.now(),
		Rebuilding:   r.group.Rebuilding(),
		Restoring:    r.fsm.Restoring(),
		Commands:     progress.Commands,
		StateHash:    progress.Hash,
		ReturnsFor:   progress.ReturnsFor,
		Had:          r.group.Had(),
	}
	if servers, index := r.group.Servers(); status.Ready && status.CommitIndex >= index {
		status.Configuration = index
		for _, s := range servers {
			status.Servers = append(status.Servers, s.Name)
		}
	}
	return status
}

// close ends the replica. When ctx ends it waits no longer.
func (r *replica) close(ctx context.Context) error {
	r.tasks.stop()
	if r.proposer != nil {
		r.proposer.Close()
	}
	r.group.Stop(ctx)
	if r.shutdownStarted.CompareAndSwap(false, true) { // a caller whose ctx ended may close again
		go func() {
			r.group.Shutdown()
			r.tasks.running.Wait()
			close(r.stopped)
		}()
	}
	select {
	case <-r.stopped:
		return nil
	case <-ctx.Done():
		err := fmt.Errorf("shard %d did not shut down: %w", r.shard, context.Cause(ctx))
		if hung := r.env.group.Journal.Slow(); hung != nil {
			err = fmt.Errorf("%w: %w", err, hung)
		}
		return err
	}
}
