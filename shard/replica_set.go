package shard

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"stockade/allocator"
	"stockade/allocator/ledger"
	"stockade/internal/platform"
	"stockade/raftfsm"
	"stockade/shard/backup"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/leader"
	"stockade/shard/shardrpc"
)

// replicaSet are those of a node. Nobody sees one before it runs, and at the start of the node before
// all of them run.
type replicaSet struct {
	env     *replicaEnv                            // set by start
	metrics map[allocator.ShardID]*raftfsm.Metrics // kept when a replica leaves: they can't be registered twice
	// opened are those that may still run. They are changed by the goroutine that opens the node,
	// and later by that of clusterManager.run.
	opened         []*replica
	published      atomic.Pointer[replicaList] // once all run
	leaderCallback atomic.Pointer[func(allocator.ShardID, uint64)]
}

// replicaList are the replicas at one moment.
type replicaList struct {
	all     []*replica // in the order of their shards
	byShard []*replica // nil entries: no replica here
}

// start opens the replicas that are placed on this node, gives them their first entry in a
// new cluster, and starts them when all have it on disk.
func (s *replicaSet) start(env *replicaEnv, f *clusterconfig.Formation) error {
	s.env, s.metrics = env, make(map[allocator.ShardID]*raftfsm.Metrics)
	cluster := env.cluster()
	for i, hosts := range cluster.Hosts {
		shard := allocator.ShardID(i)
		shouldOpen, err := s.shouldOpen(shard, hosts)
		if err != nil {
			return fmt.Errorf("look for a replica of shard %d: %w", shard, err)
		}
		if !shouldOpen {
			continue
		}
		if _, err := s.openOne(shard, hosts); err != nil {
			return err
		}
	}
	if err := s.bootstrap(cluster, f); err != nil {
		return err
	}
	for _, r := range s.opened {
		if err := r.start(); err != nil {
			return err
		}
	}
	s.publish()
	return nil
}

// shouldOpen reports whether the node has a replica of a shard when it starts: one that it shall have, or one
// that may still be needed by its group. What a deleted one has left is deleted.
func (s *replicaSet) shouldOpen(shard allocator.ShardID, hosts []string) (bool, error) {
	if slices.Contains(hosts, string(s.env.cfg.NodeID)) {
		return true, nil
	}
	dir := clusterconfig.ReplicaDir(s.env.cfg.DataDir, int(shard))
	if err := os.RemoveAll(dir + deletedSuffix); err != nil {
		return false, err
	}
	_, err := os.Stat(dir)
	if !errors.Is(err, fs.ErrNotExist) {
		return err == nil, err
	}
	log := s.env.group.Journal.Log(int(shard))
	if last, err := log.LastIndex(); last == 0 {
		return false, err
	}
	return false, s.env.group.Journal.Try(log.Reset)
}

// openOne opens the replica of a shard.
func (s *replicaSet) openOne(shard allocator.ShardID, hosts []string) (*replica, error) {
	s.env.group.Metrics.NoAlarms(shard, hosts, s.env.cfg.NodeID)
	if s.metrics[shard] == nil {
		s.metrics[shard] = raftfsm.NewMetrics(s.env.cfg.Metrics, shard)
	}
	r, err := openReplica(s.env, shard, s.metrics[shard])
	if err == nil {
		s.opened = append(s.opened, r)
	}
	return r, err
}

// bootstrap gives each replica of a new cluster its first entry, and notes that
// all have it. A crash in between repeats it for those that have none: no
// replica has voted by then.
func (s *replicaSet) bootstrap(cluster *clusterconfig.Cluster, f *clusterconfig.Formation) error {
	if f.Bootstrapped() {
		return nil
	}
	for _, r := range s.opened {
		if err := r.group.Bootstrap(cluster.Servers(r.shard)); err != nil {
			return err
		}
	}
	return f.SetBootstrapped()
}

// add opens a replica that has been placed on this node, for the others to fill.
func (s *replicaSet) add(shard allocator.ShardID, hosts []string) error {
	r, err := s.openOne(shard, hosts)
	if err != nil {
		return err
	}
	if err := r.start(); err != nil {
		return err
	}
	s.publish()
	r.log.Info("opened new replica; waiting for data from the leader")
	return nil
}

const (
	// removeReplicaTimeout bounds the end of one replica.
	removeReplicaTimeout = 10 * time.Second
	// deletedSuffix ends the name of a directory whose replica has moved away.
	deletedSuffix = ".deleted"
)

// remove ends a replica that has left its group, and deletes what it had. Its directory gets another name
// first, so that a crash leaves all of it or nothing.
func (s *replicaSet) remove(ctx context.Context, r *replica) error {
	ctx, cancel := context.WithTimeout(ctx, removeReplicaTimeout)
	defer cancel()
	if err := r.close(ctx); err != nil {
		r.log.Warn("cannot stop relocated replica; will retry", "error", err)
		return nil
	}
	s.opened = slices.DeleteFunc(s.opened, func(o *replica) bool { return o == r })
	s.publish()
	dir := clusterconfig.ReplicaDir(s.env.cfg.DataDir, int(r.shard))
	deletedDir := dir + deletedSuffix
	if err := errors.Join(os.RemoveAll(deletedDir), os.Rename(dir, deletedDir), platform.SyncDir(filepath.Dir(deletedDir)), os.RemoveAll(deletedDir)); err != nil {
		return fmt.Errorf("delete relocated replica: %w", err)
	}
	r.log.Info("deleted local copy of relocated replica")
	return s.env.group.Journal.Try(s.env.group.Journal.Log(int(r.shard)).Reset)
}

// publish shows the replicas that were opened, which all run.
func (s *replicaSet) publish() {
	list := &replicaList{byShard: make([]*replica, s.env.cluster().Shards)}
	for _, r := range s.opened {
		list.byShard[r.shard] = r
	}
	for _, r := range list.byShard {
		if r != nil {
			list.all = append(list.all, r)
		}
	}
	s.published.Store(list)
}

// isStarted reports whether all replicas that the node had at its start run.
func (s *replicaSet) isStarted() bool { return s.published.Load() != nil }

// all gives the replicas.
func (s *replicaSet) all() []*replica {
	if list := s.published.Load(); list != nil {
		return list.all
	}
	return nil
}

// get gives the replica of a shard; nil: there is none here.
func (s *replicaSet) get(shard allocator.ShardID) *replica {
	if list := s.published.Load(); list != nil && int(shard) < len(list.byShard) {
		return list.byShard[shard]
	}
	return nil
}

// servingReplica gives the replica of a shard if it may answer for that; see replica.checkServing. Else it is nil, and
// reason and leader say why and who else to ask.
func (s *replicaSet) servingReplica(ctx context.Context, shard allocator.ShardID, strong bool) (r *replica, reason shardrpc.Reason, leader shardrpc.NodeID) {
	if r = s.get(shard); r == nil {
		return nil, shardrpc.ReasonNoReplica, ""
	}
	if reason, leader = r.checkServing(ctx, strong); reason != shardrpc.ReasonNone {
		r = nil
	}
	return r, reason, leader
}

// forBackup gives the replica of a shard as package backup needs it; nil: there is none here.
func (s *replicaSet) forBackup(shard allocator.ShardID) *backup.Replica {
	r := s.get(shard)
	if r == nil {
		return nil
	}
	return &backup.Replica{Group: r.group, FSM: r.fsm, Now: r.logTime.now, Serves: r.checkServing}
}

// readPreSplitState implements leader.Former.
func (s *replicaSet) readPreSplitState(read func(*ledger.State)) (split bool) {
	r := s.get(0)
	if r == nil {
		return false
	}
	r.fsm.Read(func(st *ledger.State) {
		if split = st.IsSplit(); split {
			read(st)
		}
	})
	return split
}

// leaderlessSince is since when the replica of a shard knows no leader;
// zero: it knows one, or there is no replica here.
func (s *replicaSet) leaderlessSince(shard allocator.ShardID) time.Time {
	if r := s.get(shard); r != nil {
		if leader, since := r.group.Leader(); leader == "" {
			return since
		}
	}
	return time.Time{}
}

// stocks are those of the replicas.
func (s *replicaSet) stocks() (all []*leader.Stock) {
	for _, r := range s.all() {
		all = append(all, r.stock)
	}
	return all
}

// levelsChanged tells the leaders here, who may have proposals in line.
func (s *replicaSet) levelsChanged(skus []allocator.SKU) {
	for _, r := range s.all() {
		r.stock.LevelsChanged(skus)
	}
}

// setLeaderCallback has f called with each shard that is led here, and its term: now, and whenever a
// replica is ready to lead.
func (s *replicaSet) setLeaderCallback(f func(shard allocator.ShardID, term uint64)) {
	s.leaderCallback.Store(&f)
	for _, r := range s.all() {
		if term, ok := r.ServingTerm(); ok {
			f(r.shard, term)
		}
	}
}

// notifyLeaderReady is called by a replica that is ready to lead.
func (s *replicaSet) notifyLeaderReady(shard allocator.ShardID, term uint64) {
	if f := s.leaderCallback.Load(); f != nil {
		(*f)(shard, term)
	}
}

// forEachConcurrently runs f for all replicas at once, and joins their errors.
func forEachConcurrently(all []*replica, f func(*replica) error) error {
	errs := make([]error, len(all))
	var running sync.WaitGroup
	for i, r := range all {
		running.Go(func() { errs[i] = f(r) })
	}
	running.Wait()
	return errors.Join(errs...)
}

// drain finishes the proposals under way, and hands the leaderships over. What is not done when
// ctx ends is only logged: the caller said how long to wait.
func (s *replicaSet) drain(ctx context.Context, log *slog.Logger) {
	_ = forEachConcurrently(s.all(), func(r *replica) error {
		if err := r.proposer.Drain(ctx); err != nil {
			log.Warn("some in-flight proposals were aborted", "shard", int(r.shard), "error", err)
		}
		if err := r.group.HandOver(ctx, ""); err != nil {
			log.Info("leadership transfer failed; the remaining replicas will elect a leader", "shard", int(r.shard), "error", err)
		}
		return nil
	})
}

// close closes all that were opened. When ctx ends it waits no longer.
func (s *replicaSet) close(ctx context.Context) error {
	return forEachConcurrently(s.opened, func(r *replica) error { return r.close(ctx) })
}
