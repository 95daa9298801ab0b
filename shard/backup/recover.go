package backup

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"stockade/allocator"
	"stockade/allocator/ledger"
	"stockade/raftfsm"
	"stockade/raftfsm/format"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/shardrpc"
	"stockade/shard/storage/snapshots"
	"stockade/shard/storage/wal"
)

// A shard whose majority of replicas is lost for good elects no leader any more. What the data
// directories of the other nodes still have can be written as a backup, and restored into a new
// cluster. The directories are only read.
//
// A replica may lack the newest entries, and the shards not the same time of them. So that no unit
// is there twice or missing, some shards may have to leave out their last entries as well.

// Recovery is what data directories have of a cluster.
type Recovery struct {
	Cluster *clusterconfig.Cluster `json:"Cluster"` // the newest that one of them knows
	Shards  []RecoveredShard       `json:"Shards"`
	Until   time.Time              `json:"Until"` // what happened later may be missing
}

// RecoveredShard is what there is of one shard.
type RecoveredShard struct {
	Node     shardrpc.NodeID `json:"Node"`     // whose replica has the most
	Replicas int             `json:"Replicas"` // how many were found
	Index    uint64          `json:"Index"`    // the last entry
	LeftOut  uint64          `json:"LeftOut"`  // later entries that don't fit to the other shards
	Time     time.Time       `json:"Time"`     // log time at the last entry
	fsm      *raftfsm.FSM
}

// offlineNode is the data directory of a node that does not run.
type offlineNode struct {
	clusterconfig.Found
	dir           string
	log           *wal.Reader
	newestLogTime time.Time // log time of its newest entry
}

// Majority reports whether the directories have more than half of the replicas of each shard. Then their
// nodes can elect leaders, and nothing need be given up.
func (r *Recovery) Majority() bool {
	for i, s := range r.Shards {
		if 2*s.Replicas <= len(r.Cluster.Hosts[i]) {
			return false
		}
	}
	return true
}

// Recover reads what the data directories of nodes have. It fails if they are not enough.
func Recover(dirs []string) (*Recovery, error) {
	r := new(Recovery)
	var all []*offlineNode
	defer func() {
		for _, s := range all {
			_ = s.log.Close() // it was only read
		}
	}()
	for _, dir := range dirs {
		s, err := openOfflineNode(dir)
		if err != nil {
			return nil, err
		}
		all = append(all, s)
		if first := slices.IndexFunc(all, func(o *offlineNode) bool { return o.Incarnation == s.Incarnation }); first < len(all)-1 {
			return nil, fmt.Errorf("%s and %s both belong to node %s: specify only one of them", all[first].dir, dir, s.NodeID)
		}
		if r.Cluster != nil && r.Cluster.ID != s.Cluster.ID {
			return nil, fmt.Errorf("%s and %s belong to different clusters", all[0].dir, dir)
		}
		if r.Cluster == nil || s.Cluster.Revision > r.Cluster.Revision {
			r.Cluster = s.Cluster
		}
	}
	return r, r.rebuildShards(all)
}

// openOfflineNode opens a data directory to read it.
func openOfflineNode(dir string) (*offlineNode, error) {
	found, ok, err := clusterconfig.Inspect(dir)
	switch {
	case err != nil:
		return nil, err
	case !ok || found.Cluster == nil:
		return nil, fmt.Errorf("%s is not the data directory of a cluster member", dir)
	}
	process, err := clusterconfig.User(dir)
	if err != nil {
		return nil, err
	}
	if process != "" {
		return nil, fmt.Errorf("node %s is still running with data directory %s (process %s): stop it first", found.NodeID, dir, process)
	}
	log, err := wal.OpenReader(filepath.Join(dir, clusterconfig.JournalDir), found.Shards)
	return &offlineNode{Found: found, dir: dir, log: log}, err
}

// rebuildShards brings the states of all shards to where they fit together.
func (r *Recovery) rebuildShards(all []*offlineNode) error {
	replayed := make([]*replayedReplica, r.Cluster.Shards)
	vectors := make([][]allocator.Vector, len(replayed))
	for shard := range replayed {
		best, replicas, err := r.replayBestReplica(all, shard)
		if err != nil {
			return err
		}
		replayed[shard], vectors[shard] = best, best.vectors
		r.Shards = append(r.Shards, RecoveredShard{Node: best.source.NodeID, Replicas: replicas})
	}
	chosen, ok := allocator.Newest(vectors)
	if !ok {
		return errors.New("the replicas are from different points in time, and their stock totals are inconsistent: add the data directories of more nodes, or restore the latest backup")
	}
	for shard, p := range replayed {
		s := &r.Shards[shard]
		if next := chosen[shard] + 1; next < len(p.vectorIndexes) {
			older, err := r.replayReplica(p.source, shard, p.vectorIndexes[next]-1)
			if err != nil {
				return err
			}
			s.LeftOut, p = p.lastIndex-older.lastIndex, older
		}
		s.fsm, s.Index, s.Time = p.fsm, p.lastIndex, p.logTime()
		until := p.source.newestLogTime
		if s.LeftOut > 0 {
			until = s.Time
		}
		if r.Until.IsZero() || until.Before(r.Until) {
			r.Until = until
		}
	}
	return nil
}

// replayBestReplica replays the replica of a shard that has the most, as an election would choose it, and counts
// the replicas. One that is damaged is passed over if there is another.
func (r *Recovery) replayBestReplica(all []*offlineNode, shard int) (best *replayedReplica, replicas int, err error) {
	type candidate struct {
		*offlineNode
		last snapshots.Last
	}
	var candidates []candidate
	for _, s := range all {
		if last := s.lastEntry(shard); last.Index > 0 {
			candidates = append(candidates, candidate{s, last})
		}
	}
	slices.SortStableFunc(candidates, func(a, b candidate) int {
		return cmp.Or(cmp.Compare(b.last.Term, a.last.Term), cmp.Compare(b.last.Index, a.last.Index))
	})
	errs := []error{fmt.Errorf("none of these directories contains a usable replica of shard %d: add the data directories of more nodes, or restore the latest backup", shard)}
	for i, c := range candidates {
		p, err := r.replayReplica(c.offlineNode, shard, math.MaxUint64)
		if err == nil {
			return p, len(candidates) - i, nil
		}
		errs = append(errs, err)
	}
	return nil, 0, errors.Join(errs...)
}

// lastEntry is the last entry of a shard; the zero value: there is none.
func (s *offlineNode) lastEntry(shard int) snapshots.Last {
	held := s.log.Held[shard]
	last := snapshots.Last{Index: held.Last, Term: held.LastTerm}
	if found, _ := snapshots.Find(clusterconfig.ReplicaDir(s.dir, shard)); len(found) > 0 && found[0].Index > last.Index { // replay has its errors
		last = found[0].Last
	}
	return last
}

// replayedReplica is the state of a replica, made anew from its snapshot and its log.
type replayedReplica struct {
	source        *offlineNode
	fsm           *raftfsm.FSM
	lastIndex     uint64             // the last entry
	vectorIndexes []uint64           // those that changed what was exchanged with other shards, and the first
	vectors       []allocator.Vector // what was exchanged, from each of these on
}

// replayReplica applies what a replica has up to an entry.
func (r *Recovery) replayReplica(from *offlineNode, shard int, until uint64) (*replayedReplica, error) {
	p := &replayedReplica{source: from}
	var failed error
	var err error
	p.fsm, err = raftfsm.NewFSM(raftfsm.FSMConfig{
		ClusterID: r.Cluster.ID, Allocator: r.Cluster.Allocator(allocator.ShardID(shard)),
		Format: func() format.Version { return r.Cluster.Format }, Newest: format.Newest,
		Clock: raftfsm.NewLogClock(raftfsm.SystemClock{}), Metrics: raftfsm.NewMetrics(nil, allocator.ShardID(shard)),
		Fatal: func(err error) { failed = err },
	})
	if err != nil {
		return nil, err
	}
	first, end, err := p.loadSnapshot(shard)
	if err != nil {
		return nil, err
	}
	p.recordVector()
	for index := first; index <= min(end, until); index++ {
		var entry raft.Log
		if err := from.log.Entry(shard, index, &entry); err != nil {
			return nil, fmt.Errorf("%s: entry %d of shard %d: %w", from.dir, index, shard, err)
		}
		if p.fsm.Apply(&entry); failed != nil {
			return nil, fmt.Errorf("%s: %w", from.dir, failed)
		}
		p.lastIndex = index
		p.recordVector()
	}
	if p.fsm.Restoring() {
		return nil, fmt.Errorf("%s: shard %d contains an unfinished restore: restore that backup into a new cluster", from.dir, shard)
	}
	from.newestLogTime = slices.MaxFunc([]time.Time{from.newestLogTime, p.logTime()}, time.Time.Compare)
	return p, nil
}

// loadSnapshot brings in the newest snapshot, and gives the entries of the log that follow it.
func (p *replayedReplica) loadSnapshot(shard int) (first, end uint64, err error) {
	dir, held := clusterconfig.ReplicaDir(p.source.dir, shard), p.source.log.Held[shard]
	found, err := snapshots.Find(dir)
	if err != nil {
		return 0, 0, err
	}
	var newest snapshots.Found
	if len(found) > 0 {
		newest = found[0]
		if newest.Err != nil {
			return 0, 0, newest.Err
		}
		file, err := os.Open(newest.State)
		if err != nil {
			return 0, 0, err
		}
		err = p.fsm.Restore(file)
		if err = errors.Join(err, file.Close()); err != nil {
			return 0, 0, fmt.Errorf("%s: %w", newest.State, err)
		}
		p.lastIndex = newest.Index
	}
	if err := snapshots.CheckGap(dir, held.First, held.Last, newest.Last); err != nil {
		return 0, 0, err
	}
	if held.First > 0 && held.First <= newest.Index && newest.Index <= held.Last {
		var same raft.Log
		if err := p.source.log.Entry(shard, newest.Index, &same); err != nil || same.Term != newest.Term {
			return 1, 0, err // these entries were never committed
		}
	}
	return max(held.First, newest.Index+1), held.Last, nil
}

// recordVector keeps what was exchanged with other shards, if that has changed.
func (p *replayedReplica) recordVector() {
	var v allocator.Vector
	p.fsm.Read(func(s *ledger.State) { v = s.Vector() })
	if n := len(p.vectors); n == 0 || !v.Equal(&p.vectors[n-1]) {
		p.vectorIndexes, p.vectors = append(p.vectorIndexes, p.lastIndex), append(p.vectors, v)
	}
}

// logTime is the log time of the state.
func (p *replayedReplica) logTime() (now time.Time) {
	p.fsm.Read(func(s *ledger.State) { now = time.UnixMilli(int64(s.Now())).UTC() })
	return now
}

// Backup writes what was found as a backup. version is that of the program.
func (r *Recovery) Backup(w io.Writer, version string) error {
	secret := r.Cluster.Secret()
	h := raftfsm.BackupHeader{
		Format: r.Cluster.Format, Number: rand.Uint64()>>1 + 1, ClusterID: r.Cluster.ID, Version: version, Taken: r.Until,
		RetentionMS: r.Cluster.RetentionMS, HashSecret: secret[:], InUse: r.Cluster.InUse, Split: r.Cluster.Split,
	}
	for _, s := range r.Shards {
		s.fsm.Read(func(state *ledger.State) {
			h.Shards = append(h.Shards, raftfsm.BackupOfOne{Time: state.Now(), Vector: state.Vector()})
		})
	}
	b, err := raftfsm.NewBackupWriter(w, h)
	if err != nil {
		return err
	}
	for _, s := range r.Shards {
		header, view := s.fsm.Freeze()
		reader, writer := io.Pipe()
		go func() { _ = writer.CloseWithError(raftfsm.WriteCompressed(writer, header, view)) }() // until from is closed
		if err := errors.Join(b.Shard(reader), reader.Close()); err != nil {
			return err
		}
	}
	return b.Close()
}
