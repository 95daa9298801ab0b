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

// replica is a history of a shard that ends on one node's disk, either with a run of the log or with a snapshot. A disk has
// several of them, so that an older one remains if the newest is damaged.
type replica struct {
	node  *node
	shard allocator.ShardID
	log   joinedLog
	last  snapshots.LastEntry
	// bases lists the states from which a replay can start. They are the node's snapshots, newest first, then those of the
	// other nodes, and then the zero value for the empty state.
	bases []base
}

// base is a snapshot on a node's disk. Its content may be corrupt.
type base struct {
	snapshots.Info
	node *node
}

// findReplicas returns the replicas of a shard. It orders them by the rule of a Raft election, most up-to-date first.
func (r *Recovery) findReplicas(nodes []*node, shard allocator.ShardID) (found []*replica, err error) {
	var bases []base
	var runs []*wal.Run
	for _, n := range nodes {
		stored, err := r.findSnapshots(n, shard)
		if err != nil {
			return nil, err
		}
		bases = append(bases, stored...)
		runs = append(runs, n.log.Runs[shard]...)
	}
	for _, n := range nodes {
		own := slices.DeleteFunc(slices.Clone(bases), func(b base) bool { return b.node != n })
		others := slices.DeleteFunc(slices.Clone(bases), func(b base) bool { return b.node == n })
		slices.SortStableFunc(others, func(a, b base) int { return cmp.Compare(b.Index, a.Index) })
		for _, run := range n.log.Runs[shard] {
			log := joinRuns(run, runs)
			if len(own) > 0 && log.conflictsWith(own[0].LastEntry) {
				continue // The node has received a snapshot instead of these entries, which were never committed.
			}
			if last, ok := lastValidEntry(run, runs, bases); ok {
				found = append(found, &replica{node: n, shard: shard, log: log, last: last, bases: slices.Concat(own, others, []base{{}})})
			}
		}
		for _, b := range own {
			found = append(found, &replica{node: n, shard: shard, last: b.LastEntry, bases: []base{b}})
		}
	}
	slices.SortStableFunc(found, func(a, b *replica) int {
		return cmp.Or(cmp.Compare(b.last.Term, a.last.Term), cmp.Compare(b.last.Index, a.last.Index))
	})
	return found, nil
}

// findSnapshots returns a node's snapshots of a shard, newest first, and records their damage.
func (r *Recovery) findSnapshots(n *node, shard allocator.ShardID) (usable []base, err error) {
	stored, err := snapshots.Find(clusterconfig.ReplicaDir(n.dir, int(shard)))
	if wal.IsAccessError(err) {
		return nil, err
	}
	if err != nil {
		r.addDamage(n, err)
	}
	for i, snapshot := range stored {
		if i == 0 || snapshot.Err != nil { // A node checks the same files when it starts.
			err := snapshot.Verify()
			if wal.IsAccessError(err) {
				return nil, err
			}
			if err != nil {
				r.addDamage(n, err)
			}
		}
		// The content has checksums of its own, so a replay can use it even if the metadata is damaged.
		if _, err := os.Stat(snapshot.StatePath); err == nil {
			usable = append(usable, base{snapshot, n})
		}
	}
	return usable, nil
}

// canStartAt reports whether the replica's history includes a base, and has all entries after it.
func (r *replica) canStartAt(b base) bool {
	// An intact log starts directly after its own snapshot, whatever the terms are.
	isOwnStart := b.node == r.node && r.node.log.Damage == nil && len(r.log) > 0 && r.log[0].First == b.Index+1
	return b.LastEntry == r.last || isOwnStart || r.log.follows(b.LastEntry)
}

// replayToEnd returns the newest state of the replica. If a snapshot is corrupt, it tries the other bases.
func (r *replica) replayToEnd(cluster *clusterconfig.Cluster) (*replay, error) {
	var firstErr error
	for _, b := range r.bases {
		if !r.canStartAt(b) {
			continue
		}
		p, err := r.replay(cluster, b, r.last.Index)
		if err == nil {
			return p, nil
		}
		firstErr = cmp.Or(firstErr, err)
	}
	if firstErr == nil {
		firstErr = fmt.Errorf("no directory has the entry or the snapshot before entry %d", r.log.first())
	}
	return nil, fmt.Errorf("cannot replay shard %d from %s up to entry %d: %w", r.shard, r.node.dir, r.last.Index, firstErr)
}

// replay is a state of a replica, rebuilt from a base and the log.
type replay struct {
	replica *replica
	base    base
	fsm     *raftfsm.FSM
	events  *events.Log // It has all events since the base.
	points  []cutPoint  // The last point is the replayed state.
}

// replay loads a base, and applies the log entries that follow it, at most up to lastIndex.
func (r *replica) replay(cluster *clusterconfig.Cluster, base base, lastIndex uint64) (p *replay, err error) {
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
	for index := base.Index + 1; index <= min(lastIndex, r.last.Index); index++ {
		var entry raft.Log
		if err := r.log.entry(index, &entry); err != nil {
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
	if p.base.Index == 0 {
		return nil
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
