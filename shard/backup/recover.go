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

// A shard that has permanently lost a quorum of its replicas cannot elect a leader. This file builds a backup from
// the remaining data directories, which can then be restored into a new cluster. The directories are only read.
//
// A surviving replica may lack the newest entries, and different shards may end at different times. Some shards may
// therefore have to omit their last entries too, so that no transferred unit is duplicated or lost.

// Recovery is the cluster state that Recover has reconstructed from data directories.
type Recovery struct {
	Cluster       *clusterconfig.Cluster `json:"Cluster"` // The newest configuration in any directory.
	Shards        []RecoveredShard       `json:"Shards"`
	CompleteUntil time.Time              `json:"Until"` // Writes after this time may be missing.
}

// RecoveredShard describes the reconstructed state of one shard.
type RecoveredShard struct {
	SourceNode        shardrpc.NodeID `json:"Node"`     // The node with the most up-to-date replica.
	ReplicasFound     int             `json:"Replicas"` // The number of replicas that were found.
	LastIncludedIndex uint64          `json:"Index"`    // The index of the last included entry.
	// OmittedEntries is the number of later entries that are inconsistent with the other shards.
	OmittedEntries uint64    `json:"LeftOut"`
	LastEntryTime  time.Time `json:"Time"` // The log time of the last included entry.
	fsm            *raftfsm.FSM
}

// offlineNode is the opened data directory of a stopped node.
type offlineNode struct {
	clusterconfig.DirInfo
	dir           string
	log           *wal.Reader
	newestLogTime time.Time // The latest log time in any replayed replica.
}

// HasQuorum reports whether the directories contain a quorum of the replicas of every shard. If so, restarting
// their nodes recovers the cluster without data loss.
func (r *Recovery) HasQuorum() bool {
	for i, s := range r.Shards {
		if 2*s.ReplicasFound <= len(r.Cluster.Hosts[i]) {
			return false
		}
	}
	return true
}

// Recover reconstructs the cluster state from the data directories of stopped nodes. It fails if a shard has no
// usable replica, or if the shards have no consistent cut.
func Recover(dirs []string) (*Recovery, error) {
	r := new(Recovery)
	var all []*offlineNode
	defer func() {
		for _, s := range all {
			_ = s.log.Close() // The log was only read.
		}
	}()
	for _, dir := range dirs {
		s, err := openOfflineNode(dir)
		if err != nil {
			return nil, err
		}
		all = append(all, s)
		first := slices.IndexFunc(all, func(o *offlineNode) bool { return o.Incarnation == s.Incarnation })
		if first < len(all)-1 {
			return nil, fmt.Errorf("%s and %s both belong to node %s: specify only one of them",
				all[first].dir, dir, s.NodeID)
		}
		if r.Cluster != nil && r.Cluster.ID != s.Cluster.ID {
			return nil, fmt.Errorf("%s and %s belong to different clusters", all[0].dir, dir)
		}
		if r.Cluster == nil || s.Cluster.Revision > r.Cluster.Revision {
			r.Cluster = s.Cluster
		}
	}
	return r, r.replayShards(all)
}

// openOfflineNode opens a data directory for reading. It fails if the node is still running.
func openOfflineNode(dir string) (*offlineNode, error) {
	found, ok, err := clusterconfig.Inspect(dir)
	switch {
	case err != nil:
		return nil, err
	case !ok || found.Cluster == nil:
		return nil, fmt.Errorf("%s is not the data directory of a cluster member", dir)
	}
	process, err := clusterconfig.LockHolder(dir)
	if err != nil {
		return nil, err
	}
	if process != "" {
		return nil, fmt.Errorf("node %s is still running with data directory %s (process %s): stop it first",
			found.NodeID, dir, process)
	}
	log, err := wal.OpenReader(filepath.Join(dir, clusterconfig.WALDir), found.Shards)
	return &offlineNode{DirInfo: found, dir: dir, log: log}, err
}

// replayShards replays each shard up to the newest cut at which all shards are consistent, and stores the results
// in r.
func (r *Recovery) replayShards(all []*offlineNode) error {
	replayed := make([]*replayedReplica, r.Cluster.Shards)
	vectors := make([][]allocator.TransferVector, len(replayed))
	for shard := range replayed {
		best, replicas, err := r.replayBestReplica(all, shard)
		if err != nil {
			return err
		}
		replayed[shard], vectors[shard] = best, best.vectors
		r.Shards = append(r.Shards, RecoveredShard{SourceNode: best.source.NodeID, ReplicasFound: replicas})
	}
	chosen, ok := allocator.NewestConsistentStates(vectors)
	if !ok {
		return errors.New("the replicas are from different points in time, and their stock totals are inconsistent: add the data directories of more nodes, or restore the latest backup")
	}
	for shard, p := range replayed {
		s := &r.Shards[shard]
		if next := chosen[shard] + 1; next < len(p.vectorLogIndexes) {
			older, err := r.replayReplica(p.source, shard, p.vectorLogIndexes[next]-1)
			if err != nil {
				return err
			}
			s.OmittedEntries, p = p.lastIndex-older.lastIndex, older
		}
		s.fsm = p.fsm
		s.LastIncludedIndex = p.lastIndex
		s.LastEntryTime = p.logTime()
		until := p.source.newestLogTime
		if s.OmittedEntries > 0 {
			until = s.LastEntryTime
		}
		if r.CompleteUntil.IsZero() || until.Before(r.CompleteUntil) {
			r.CompleteUntil = until
		}
	}
	return nil
}

// replayBestReplica replays the most up-to-date replica of a shard, by the same rule as a Raft election. If that
// replica is corrupt, it tries the next one. It also returns the number of replicas, without those that it found to
// be corrupt.
func (r *Recovery) replayBestReplica(all []*offlineNode, shard int) (best *replayedReplica, replicas int, err error) {
	type candidate struct {
		*offlineNode
		last snapshots.LastEntry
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

// lastEntry returns the index and term of a shard's last entry in the log or the latest snapshot. It returns the
// zero value if the node has no entry.
func (s *offlineNode) lastEntry(shard int) snapshots.LastEntry {
	logRange := s.log.Shards[shard]
	last := snapshots.LastEntry{Index: logRange.LastIndex, Term: logRange.LastTerm}
	found, _ := snapshots.Find(clusterconfig.ReplicaDir(s.dir, shard)) // loadSnapshot reports the error.
	if len(found) > 0 && found[0].Index > last.Index {
		last = found[0].LastEntry
	}
	return last
}

// replayedReplica is the state of a replica, rebuilt from its snapshot and log.
type replayedReplica struct {
	source    *offlineNode
	fsm       *raftfsm.FSM
	lastIndex uint64 // The index of the last applied entry.
	// The starting index, and each index at which the transfer vector changed.
	vectorLogIndexes []uint64
	vectors          []allocator.TransferVector // The transfer vector at each of those indexes.
}

// replayReplica loads the latest snapshot of a replica, and applies its log entries up to the index until.
func (r *Recovery) replayReplica(from *offlineNode, shard int, until uint64) (*replayedReplica, error) {
	p := &replayedReplica{source: from}
	var failed error
	var err error
	p.fsm, err = raftfsm.NewFSM(raftfsm.FSMConfig{
		ClusterID: r.Cluster.ID, Ledger: r.Cluster.LedgerConfig(allocator.ShardID(shard)),
		Format: func() format.Version { return r.Cluster.Format }, NewestFormat: format.Newest,
		Clock: raftfsm.NewLogClock(raftfsm.NewSystemClock()), Metrics: raftfsm.NewMetrics(nil, allocator.ShardID(shard)),
		Fatal: func(err error) { failed = err },
	})
	if err != nil {
		return nil, err
	}
	first, end, err := p.loadSnapshot(shard)
	if err != nil {
		return nil, err
	}
	p.recordTransferVector()
	for index := first; index <= min(end, until); index++ {
		var entry raft.Log
		if err := from.log.Entry(shard, index, &entry); err != nil {
			return nil, fmt.Errorf("%s: entry %d of shard %d: %w", from.dir, index, shard, err)
		}
		p.fsm.Apply(&entry)
		if failed != nil {
			return nil, fmt.Errorf("%s: %w", from.dir, failed)
		}
		p.lastIndex = index
		p.recordTransferVector()
	}
	if p.fsm.IsRestoring() {
		return nil, fmt.Errorf("%s: shard %d contains an unfinished restore: restore that backup into a new cluster", from.dir, shard)
	}
	from.newestLogTime = slices.MaxFunc([]time.Time{from.newestLogTime, p.logTime()}, time.Time.Compare)
	return p, nil
}

// loadSnapshot restores the latest snapshot, if there is one. It returns the inclusive range of the log entries to
// apply after it.
func (p *replayedReplica) loadSnapshot(shard int) (first, end uint64, err error) {
	dir, logRange := clusterconfig.ReplicaDir(p.source.dir, shard), p.source.log.Shards[shard]
	found, err := snapshots.Find(dir)
	if err != nil {
		return 0, 0, err
	}
	var newest snapshots.Info
	if len(found) > 0 {
		newest = found[0]
		if newest.Err != nil {
			return 0, 0, newest.Err
		}
		file, err := os.Open(newest.StatePath)
		if err != nil {
			return 0, 0, err
		}
		err = p.fsm.Restore(file)
		if err = errors.Join(err, file.Close()); err != nil {
			return 0, 0, fmt.Errorf("%s: %w", newest.StatePath, err)
		}
		p.lastIndex = newest.Index
	}
	if err := snapshots.CheckNoGapBeforeLog(dir, logRange.FirstIndex, logRange.LastIndex, newest.LastEntry); err != nil {
		return 0, 0, err
	}
	if logRange.FirstIndex > 0 && logRange.FirstIndex <= newest.Index && newest.Index <= logRange.LastIndex {
		var same raft.Log
		if err := p.source.log.Entry(shard, newest.Index, &same); err != nil || same.Term != newest.Term {
			return 1, 0, err // The log conflicts with the snapshot, so it was never committed.
		}
	}
	return max(logRange.FirstIndex, newest.Index+1), logRange.LastIndex, nil
}

// recordTransferVector appends the current transfer vector to p.vectors if it has changed.
func (p *replayedReplica) recordTransferVector() {
	var v allocator.TransferVector
	p.fsm.Read(func(s *ledger.State) { v = s.TransferVector() })
	if n := len(p.vectors); n == 0 || !v.Equal(&p.vectors[n-1]) {
		p.vectorLogIndexes = append(p.vectorLogIndexes, p.lastIndex)
		p.vectors = append(p.vectors, v)
	}
}

// logTime returns the log time of the replayed state.
func (p *replayedReplica) logTime() (now time.Time) {
	p.fsm.Read(func(s *ledger.State) { now = time.UnixMilli(int64(s.LogTime())).UTC() })
	return now
}

// WriteBackup writes the recovered state to w as a backup. version is the Stockade version for the header.
func (r *Recovery) WriteBackup(w io.Writer, version string) error {
	secret := r.Cluster.HashSecretKey()
	h := raftfsm.BackupHeader{
		Format:              r.Cluster.Format,
		BackupID:            rand.Uint64()>>1 + 1,
		ClusterID:           r.Cluster.ID,
		ProgramVersion:      version,
		TakenAt:             r.CompleteUntil,
		RetentionMS:         r.Cluster.RetentionMS,
		HashSecret:          secret[:],
		InitialActiveShards: r.Cluster.ConfiguredAnchorShards,
		WasSplit:            r.Cluster.WasSplit,
		SplitTo:             r.Cluster.SplitTo,
		SalesStopped:        r.Cluster.Sales.Generation.Stopped(),
	}
	for _, s := range r.Shards {
		s.fsm.Read(func(state *ledger.State) {
			h.Shards = append(h.Shards, raftfsm.ShardBackupInfo{LogTime: state.LogTime(), Vector: state.TransferVector()})
		})
	}
	b, err := raftfsm.NewBackupWriter(w, h)
	if err != nil {
		return err
	}
	for _, s := range r.Shards {
		header, view := s.fsm.Freeze()
		reader, writer := io.Pipe()
		// The goroutine exits at the latest when reader is closed.
		go func() { _ = writer.CloseWithError(raftfsm.WriteCompressedSnapshot(writer, header, view)) }()
		if err := errors.Join(b.WriteShard(reader), reader.Close()); err != nil {
			return err
		}
	}
	return b.Close()
}
