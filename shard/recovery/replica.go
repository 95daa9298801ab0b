package recovery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"slices"

	"github.com/hashicorp/raft"

	"stockade/allocator"
	"stockade/allocator/ledger"
	"stockade/raftfsm"
	"stockade/raftfsm/events"
	"stockade/raftfsm/format"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/shardfsm"
	"stockade/shard/storage/snapshots"
	"stockade/shard/storage/wal"
)

// replica is the stored data of one shard on one node.
type replica struct {
	node  *node
	shard allocator.ShardID
	// bases lists the states from which a replay can start, newest first. They are the snapshots, followed by the zero
	// value for the empty state.
	bases []snapshots.Info
	log   wal.ShardSummary    // It is zero if the log does not belong to the newest snapshot.
	last  snapshots.LastEntry // The last entry of the log or of the newest snapshot.
}

// findReplicas returns the replicas of a shard. It orders them by the rule of a Raft election, most up-to-date first.
func findReplicas(nodes []*node, shard allocator.ShardID) (found []*replica) {
	for _, n := range nodes {
		if r := openReplica(n, shard); r.last.Index > 0 {
			found = append(found, r)
		}
	}
	slices.SortStableFunc(found, func(a, b *replica) int {
		return cmp.Or(cmp.Compare(b.last.Term, a.last.Term), cmp.Compare(b.last.Index, a.last.Index))
	})
	return found
}

func openReplica(n *node, shard allocator.ShardID) *replica {
	r := &replica{node: n, shard: shard, log: n.log.Shards[shard]}
	stored, err := snapshots.Find(r.dir())
	r.bases = slices.Concat(stored, []snapshots.Info{{Err: err}})
	r.last = snapshots.LastEntry{Index: r.log.LastIndex, Term: r.log.LastTerm}
	if newest := r.bases[0].LastEntry; r.isLogReplacedBy(newest) {
		r.log = wal.ShardSummary{}
		r.last = newest
	}
	return r
}

// isLogReplacedBy reports whether the log ends before a snapshot or conflicts with it. Such a log can have entries
// that were never committed.
func (r *replica) isLogReplacedBy(snapshot snapshots.LastEntry) bool {
	if r.log.LastIndex == 0 || r.log.LastIndex < snapshot.Index {
		return true
	}
	if r.log.FirstIndex > snapshot.Index {
		return false
	}
	var entry raft.Log
	err := r.node.log.Entry(int(r.shard), snapshot.Index, &entry)
	return err == nil && entry.Term != snapshot.Term
}

func (r *replica) dir() string { return clusterconfig.ReplicaDir(r.node.dir, int(r.shard)) }

// isAssignedIn reports whether a configuration places the shard on the replica's node.
func (r *replica) isAssignedIn(cluster *clusterconfig.Cluster) bool {
	member, ok := cluster.Member(r.node.NodeID)
	return ok && member.ShortIncarnation() == r.node.Incarnation && slices.Contains(cluster.Hosts[r.shard], string(member.ID))
}

// logContinues reports whether the log has the entry that follows a base.
func (r *replica) logContinues(base snapshots.Info) bool {
	return r.log.FirstIndex <= base.Index+1 && base.Index < r.log.LastIndex
}

// replayToEnd returns the newest state of the replica. If the newest snapshot is corrupt, it tries the older bases.
func (r *replica) replayToEnd(cluster *clusterconfig.Cluster) (*replay, error) {
	var firstErr error
	for _, base := range r.bases {
		if base.Index < r.last.Index && !r.logContinues(base) {
			break
		}
		p, err := r.replay(cluster, base, r.last.Index)
		if err == nil {
			return p, nil
		}
		firstErr = cmp.Or(firstErr, err)
	}
	gap := fmt.Errorf("the log starts at entry %d, but the latest snapshot ends at entry %d", r.log.FirstIndex, r.bases[0].Index)
	return nil, fmt.Errorf("cannot replay shard %d from %s: %w", r.shard, r.node.dir, cmp.Or(firstErr, r.bases[0].Err, gap))
}

// replay is a state of a replica, rebuilt from a base and the log.
type replay struct {
	replica *replica
	base    snapshots.Info
	fsm     *raftfsm.FSM
	events  *events.Log // It has all events since the base.
	points  []cutPoint  // The last point is the replayed state.
}

// replay loads a base, and applies the log entries that follow it, at most up to lastIndex.
func (r *replica) replay(cluster *clusterconfig.Cluster, base snapshots.Info, lastIndex uint64) (p *replay, err error) {
	p = &replay{replica: r, base: base, events: events.NewLog(math.MaxInt)}
	var applyErr error
	p.fsm, err = shardfsm.New(func() *clusterconfig.Cluster { return cluster }, r.shard, raftfsm.FSMConfig{
		NewestFormat: format.Newest,
		Clock:        raftfsm.NewLogClock(raftfsm.NewSystemClock()),
		Metrics:      raftfsm.NewMetrics(nil, r.shard),
		Events:       p.events,
		Fatal:        func(err error) { applyErr = err },
	})
	if err != nil {
		return nil, err
	}
	if err := p.loadBase(); err != nil {
		return nil, err
	}
	p.recordPoint(base.Index)
	if !r.logContinues(base) {
		return p, nil
	}
	for index := base.Index + 1; index <= min(lastIndex, r.log.LastIndex); index++ {
		var entry raft.Log
		if err := r.node.log.Entry(int(r.shard), index, &entry); err != nil {
			return nil, fmt.Errorf("entry %d: %w", index, err)
		}
		if entry.Type != raft.LogCommand && entry.Type != raft.LogConfiguration {
			continue // Raft passes no barriers or no-ops to a live state machine either.
		}
		p.fsm.Apply(&entry)
		if applyErr != nil {
			return nil, applyErr
		}
		p.recordPoint(index)
	}
	if p.fsm.IsRestoring() {
		return nil, errors.New("the shard contains an unfinished restore: restore that backup into a new cluster")
	}
	return p, nil
}

func (p *replay) loadBase() error {
	if p.base.Err != nil || p.base.Index == 0 {
		return p.base.Err
	}
	file, err := os.Open(p.base.StatePath)
	if err != nil {
		return err
	}
	if err := errors.Join(p.fsm.Restore(file), file.Close()); err != nil {
		return fmt.Errorf("%s: %w", p.base.StatePath, err)
	}
	return nil
}

// recordPoint adds the current state to p.points. Of consecutive states with the same vector, it keeps only the newest.
func (p *replay) recordPoint(index uint64) {
	if p.fsm.IsRestoring() {
		p.points = nil // The states before a restore lack the restored data.
		return
	}
	point := cutPoint{replica: p.replica, base: p.base, index: index}
	p.fsm.Read(func(s *ledger.State) { point.vector = s.TransferVector() })
	if last := len(p.points) - 1; last >= 0 && point.vector.Equal(&p.points[last].vector) {
		p.points = p.points[:last]
	}
	p.points = append(p.points, point)
}

// state returns the replayed state. The ledger can be used without the state machine's lock, because no entry follows.
func (p *replay) state() (s shardState) {
	s.header, _, _ = p.fsm.Freeze(context.Background()) // It fails only when its context ends.
	p.fsm.Read(func(state *ledger.State) { s.ledger = state })
	return s
}
