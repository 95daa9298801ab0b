// Package recovery builds a backup from the data directories that remain after a shard has permanently lost its quorum.
// It only reads the directories.
//
// The shards can end at different times, because a surviving replica may lag, and a healthy shard keeps selling. Their
// newest states then disagree on which transfers have happened. Recovery never edits a ledger to make them agree, because
// messages also carry policies, waitlists and shipments. Instead, it takes these steps:
//
//  1. It replays the newest state of each shard (replica.go). If files are damaged, it combines the readable snapshots and
//     log entries of all directories (log.go).
//  2. It rewinds the shards to the newest consistent cut, which becomes the backup (cut.go). The operator's last backup takes
//     the place of a cut that does not exist or is older (last_backup.go).
//  3. It lists the orders and stock changes by which the newest states differ from the backup (differences.go). The event
//     history adds the changes that follow a hole in the logs (events.go).
package recovery

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"time"

	"stockade/allocator"
	"stockade/allocator/ledger"
	"stockade/raftfsm"
	"stockade/raftfsm/events"
	"stockade/raftfsm/format"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/shardfsm"
	"stockade/shard/shardrpc"
)

// Recovery is the data that Recover has reconstructed.
type Recovery struct {
	Cluster *clusterconfig.Cluster // The newest configuration in any directory or log.
	Shards  []Shard
	// Header describes the backup. It is nil if there is no consistent cut and no last backup.
	Header *raftfsm.BackupHeader
	// CutProblem says why the directories do not provide the backup. It is nil if they do.
	CutProblem error
	// Damage describes the data that could not be read or replayed. It can be newer than the data that could.
	Damage []error

	lastBackupPath string // It is set if the last backup replaces the cut.
}

// Shard describes the surviving data of one shard.
type Shard struct {
	SourceNode    shardrpc.NodeID  // The node with the most up-to-date replica. It is empty if no replica is usable.
	ReplicasFound int              // The number of the shard's hosts that have a replica, and no known damage.
	Newest        raftfsm.Progress // The end of the source node's log.

	replicas []*replica // The most up-to-date replica is first.
	newest   *replay    // It is nil if no replica is usable.
	inBackup shardState // It is zero if there is no backup.

	historyDirs []string // The event histories of all directories.
	// eventsInState has the stock changes and erasures that newestState includes, and eventsAfterState has the later
	// events of stock, orders and erasures. Both are in the order of the log.
	eventsInState, eventsAfterState []events.Event
	// endOfHoles is the index after the last entry whose events no directory has, or 0 if there is no such entry after the backup.
	endOfHoles uint64
}

// shardState is a state of a shard that no longer changes.
type shardState struct {
	header raftfsm.SnapshotHeader
	ledger *ledger.State
}

// OmittedEntries returns the number of surviving log entries that the backup lacks.
func (s *Shard) OmittedEntries() uint64 {
	return s.Newest.Index - min(s.Newest.Index, s.inBackup.header.Index)
}

// Recover reconstructs the cluster's data from the data directories of stopped nodes. lastBackupPath is optional. The
// lack of a consistent cut is not an error, because the result still lists the surviving orders.
func Recover(dirs []string, lastBackupPath string) (*Recovery, error) {
	r := new(Recovery)
	nodes, err := r.identifyNodes(dirs)
	if err != nil {
		return nil, err
	}
	if err := r.Cluster.Format.CheckReadable(format.Newest); err != nil {
		return nil, err
	}
	defer closeLogs(nodes)
	if err := r.openLogs(nodes); err != nil {
		return nil, err
	}
	for shard := range allocator.ShardID(r.Cluster.Shards) {
		if err := r.addShard(nodes, shard); err != nil {
			return nil, err
		}
	}
	r.countReplicas(nodes)
	r.CutProblem = r.rewindToCut()
	if lastBackupPath != "" {
		if err := r.useLastBackupIfBetter(lastBackupPath); err != nil {
			return nil, fmt.Errorf("cannot use the last backup %s: %w", lastBackupPath, err)
		}
	}
	r.readEvents(nodes)
	return r, nil
}

// addShard replays the most up-to-date usable replica of a shard, and appends the result to r.Shards.
func (r *Recovery) addShard(nodes []*node, shard allocator.ShardID) error {
	replicas, err := r.findReplicas(nodes, shard)
	if err != nil {
		return err
	}
	s := Shard{replicas: replicas}
	hasFailed := make(map[*node]bool)
	for _, candidate := range replicas {
		if s.newest, err = candidate.replayToEnd(r.Cluster); err == nil {
			break
		}
		if !hasFailed[candidate.node] { // The node's older replicas usually fail for the same reason.
			r.addDamage(candidate.node, err)
		}
		hasFailed[candidate.node] = true
	}
	if s.newest != nil {
		s.SourceNode = s.newest.replica.node.NodeID
		s.Newest = s.newest.fsm.Progress()
		if err := r.adoptIfNewer(s.newest.fsm.MetaRecord()); err != nil {
			return err
		}
	}
	r.Shards = append(r.Shards, s)
	return nil
}

// countReplicas sets ReplicasFound. It needs the damage of all shards, because any damage keeps a node from starting.
func (r *Recovery) countReplicas(nodes []*node) {
	for shard := range r.Shards {
		s := &r.Shards[shard]
		for _, n := range nodes {
			if n.canServe(r.Cluster, shard) && slices.ContainsFunc(s.replicas, func(found *replica) bool { return found.node == n }) {
				s.ReplicasFound++
			}
		}
	}
}

// adoptIfNewer adopts the configuration in the log of shard 0, which can be ahead of every cluster.json.
func (r *Recovery) adoptIfNewer(record raftfsm.MetaRecord) error {
	if record.Revision <= r.Cluster.Revision {
		return nil
	}
	cluster, err := shardfsm.ParseRecord(record)
	if err == nil {
		r.adoptCluster(cluster)
	}
	return err
}

// adoptCluster keeps the newest revision of the configuration, with the newest format of any revision. A node raises an old
// format without a new revision, and its data then has the raised format.
func (r *Recovery) adoptCluster(found *clusterconfig.Cluster) {
	if r.Cluster == nil {
		r.Cluster = found
		return
	}
	newest := *r.Cluster
	if found.Revision > newest.Revision {
		newest = *found
	}
	newest.Format = max(r.Cluster.Format, found.Format)
	r.Cluster = &newest
}

// ActiveShards returns the part of r.Shards that processes reservations.
func (r *Recovery) ActiveShards() []Shard { return r.Shards[:r.Cluster.ActiveShards()] }

// HasQuorum reports whether the directories contain a quorum of every active shard. If so, restarting their nodes
// recovers the cluster without data loss.
func (r *Recovery) HasQuorum() bool {
	for i, s := range r.ActiveShards() {
		if 2*s.ReplicasFound <= len(r.Cluster.Hosts[i]) {
			return false
		}
	}
	return true
}

// describeCut returns the header of a backup with the chosen states. The backup time is the earliest end of an active
// shard, because a lost disk can have any later write.
func (r *Recovery) describeCut() *raftfsm.BackupHeader {
	earliestEnd := r.Shards[0].inBackup.ledger.LogTime()
	for _, s := range r.ActiveShards() {
		earliestEnd = min(earliestEnd, s.inBackup.ledger.LogTime())
	}
	secret := r.Cluster.HashSecretKey()
	h := &raftfsm.BackupHeader{
		Format:              r.Cluster.Format,
		BackupID:            rand.Uint64()>>1 + 1,
		ClusterID:           r.Cluster.ID,
		TakenAt:             time.UnixMilli(int64(earliestEnd)).UTC(),
		RetentionMS:         r.Cluster.RetentionMS,
		HashSecret:          secret[:],
		InitialActiveShards: r.Cluster.ConfiguredAnchorShards,
		WasSplit:            r.Cluster.WasSplit,
		SplitTo:             r.Cluster.SplitTo,
		StoppedSince:        r.Cluster.Sales.StoppedSince(),
		ReturnWindowMS:      r.Cluster.ReturnWindowMS,
		Tokens:              r.Cluster.EncodeTokensForBackup(),
	}
	for _, s := range r.Shards {
		state := s.inBackup.ledger
		h.Shards = append(h.Shards, raftfsm.ShardBackupInfo{LogTime: state.LogTime(), Vector: state.TransferVector()})
	}
	return h
}

// WriteBackup writes the backup to w. version is the Stockade version for the header. It returns r.CutProblem if there is
// no backup.
func (r *Recovery) WriteBackup(w io.Writer, version string) error {
	if r.lastBackupPath != "" {
		return r.copyLastBackup(w)
	}
	if r.Header == nil {
		return r.CutProblem
	}
	header := *r.Header
	header.ProgramVersion = version
	backup, err := raftfsm.NewBackupWriter(w, header)
	if err != nil {
		return err
	}
	for _, s := range r.Shards {
		snapshot, view := s.inBackup.header, s.inBackup.ledger.Freeze()
		snapshot.Format = header.Format
		reader, writer := io.Pipe()
		// The goroutine exits at the latest when reader is closed.
		go func() { _ = writer.CloseWithError(raftfsm.WriteCompressedSnapshot(writer, snapshot, view)) }()
		if err := errors.Join(backup.WriteShard(reader), reader.Close()); err != nil {
			return err
		}
	}
	return backup.Close()
}
