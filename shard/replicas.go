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

// replicas are those of a node. Nobody sees one before it runs, and at the start of the node before
// all of them run.
type replicas struct {
	env     *environment                           // set by start
	metrics map[allocator.ShardID]*raftfsm.Metrics // kept when a replica leaves: they can't be registered twice
	// opened are those that may still run. They are changed by the goroutine that opens the node,
	// and later by that of members.follow.
	opened  []*replica
	running atomic.Pointer[running] // once all run
	onLead  atomic.Pointer[func(allocator.ShardID, uint64)]
}

// running are the replicas at one moment.
type running struct {
	all     []*replica // in the order of their shards
	byShard []*replica // nil entries: no replica here
}

// start opens the replicas that are placed on this node, gives them their first entry in a
// new cluster, and starts them when all have it on disk.
func (s *replicas) start(env *environment, f *clusterconfig.Formation) error {
	s.env, s.metrics = env, make(map[allocator.ShardID]*raftfsm.Metrics)
	cluster := env.cluster()
	for i, hosts := range cluster.Hosts {
		shard := allocator.ShardID(i)
		here, err := s.has(shard, hosts)
		if err != nil {
			return fmt.Errorf("look for a replica of shard %d: %w", shard, err)
		}
		if !here {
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

// has reports whether the node has a replica of a shard when it starts: one that it shall have, or one
// that may still be needed by its group. What a deleted one has left is deleted.
func (s *replicas) has(shard allocator.ShardID, hosts []string) (bool, error) {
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
func (s *replicas) openOne(shard allocator.ShardID, hosts []string) (*replica, error) {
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
func (s *replicas) bootstrap(cluster *clusterconfig.Cluster, f *clusterconfig.Formation) error {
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
func (s *replicas) add(shard allocator.ShardID, hosts []string) error {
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
	// moveTimeout bounds the end of one replica.
	moveTimeout = 10 * time.Second
	// deletedSuffix ends the name of a directory whose replica has moved away.
	deletedSuffix = ".deleted"
)

// remove ends a replica that has left its group, and deletes what it had. Its directory gets another name
// first, so that a crash leaves all of it or nothing.
func (s *replicas) remove(ctx context.Context, r *replica) error {
	ctx, cancel := context.WithTimeout(ctx, moveTimeout)
	defer cancel()
	if err := r.close(ctx); err != nil {
		r.log.Warn("cannot stop relocated replica; will retry", "error", err)
		return nil
	}
	s.opened = slices.DeleteFunc(s.opened, func(o *replica) bool { return o == r })
	s.publish()
	dir := clusterconfig.ReplicaDir(s.env.cfg.DataDir, int(r.shard))
	gone := dir + deletedSuffix
	if err := errors.Join(os.RemoveAll(gone), os.Rename(dir, gone), platform.SyncDir(filepath.Dir(gone)), os.RemoveAll(gone)); err != nil {
		return fmt.Errorf("delete relocated replica: %w", err)
	}
	r.log.Info("deleted local copy of relocated replica")
	return s.env.group.Journal.Try(s.env.group.Journal.Log(int(r.shard)).Reset)
}

// publish shows the replicas that were opened, which all run.
func (s *replicas) publish() {
	now := &running{byShard: make([]*replica, s.env.cluster().Shards)}
	for _, r := range s.opened {
		now.byShard[r.shard] = r
	}
	for _, r := range now.byShard {
		if r != nil {
			now.all = append(now.all, r)
		}
	}
	s.running.Store(now)
}

// open reports whether all replicas that the node had at its start run.
func (s *replicas) open() bool { return s.running.Load() != nil }

// all gives the replicas.
func (s *replicas) all() []*replica {
	if now := s.running.Load(); now != nil {
		return now.all
	}
	return nil
}

// of gives the replica of a shard; nil: there is none here.
func (s *replicas) of(shard allocator.ShardID) *replica {
	if now := s.running.Load(); now != nil && int(shard) < len(now.byShard) {
		return now.byShard[shard]
	}
	return nil
}

// leader gives the replica of a shard if it may answer for that; see replica.serves. Else it is nil, and
// reason and leader say why and who else to ask.
func (s *replicas) leader(ctx context.Context, shard allocator.ShardID, strong bool) (r *replica, reason shardrpc.Reason, leader shardrpc.NodeID) {
	if r = s.of(shard); r == nil {
		return nil, shardrpc.ReasonNoReplica, ""
	}
	if reason, leader = r.serves(ctx, strong); reason != shardrpc.ReasonNone {
		r = nil
	}
	return r, reason, leader
}

// forBackup gives the replica of a shard as package backup needs it; nil: there is none here.
func (s *replicas) forBackup(shard allocator.ShardID) *backup.Replica {
	r := s.of(shard)
	if r == nil {
		return nil
	}
	return &backup.Replica{Group: r.group, FSM: r.fsm, Now: r.time.now, Serves: r.serves}
}

// former implements leader.Former.
func (s *replicas) former(look func(*ledger.State)) (split bool) {
	r := s.of(0)
	if r == nil {
		return false
	}
	r.fsm.Read(func(st *ledger.State) {
		if split = st.IsSplit(); split {
			look(st)
		}
	})
	return split
}

// leaderless is since when the replica of a shard knows no leader;
// zero: it knows one, or there is no replica here.
func (s *replicas) leaderless(shard allocator.ShardID) time.Time {
	if r := s.of(shard); r != nil {
		if leader, since := r.group.Leader(); leader == "" {
			return since
		}
	}
	return time.Time{}
}

// stocks are those of the replicas.
func (s *replicas) stocks() (all []*leader.Stock) {
	for _, r := range s.all() {
		all = append(all, r.stock)
	}
	return all
}

// levelsChanged tells the leaders here, who may have proposals in line.
func (s *replicas) levelsChanged(skus []allocator.SKU) {
	for _, r := range s.all() {
		r.stock.LevelsChanged(skus)
	}
}

// notify has f called with each shard that is led here, and its term: now, and whenever a
// replica is ready to lead.
func (s *replicas) notify(f func(shard allocator.ShardID, term uint64)) {
	s.onLead.Store(&f)
	for _, r := range s.all() {
		if term, ok := r.ServingTerm(); ok {
			f(r.shard, term)
		}
	}
}

// led is called by a replica that is ready to lead.
func (s *replicas) led(shard allocator.ShardID, term uint64) {
	if f := s.onLead.Load(); f != nil {
		(*f)(shard, term)
	}
}

// each runs f for all replicas at once, and joins their errors.
func each(all []*replica, f func(*replica) error) error {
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
func (s *replicas) drain(ctx context.Context, log *slog.Logger) {
	_ = each(s.all(), func(r *replica) error {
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
func (s *replicas) close(ctx context.Context) error {
	return each(s.opened, func(r *replica) error { return r.close(ctx) })
}
