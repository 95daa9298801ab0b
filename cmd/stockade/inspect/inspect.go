// Package inspect implements "stockade inspect". It reads a node's data directory, a write-ahead log segment, a
// snapshot or a backup, and checks its integrity without modifying it.
package inspect

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"stockade/allocator"
	"stockade/allocator/ledger"
	"stockade/raftfsm"
	"stockade/router/api"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/storage/snapshots"
	"stockade/shard/storage/wal"
)

// Contents is the result of inspecting a path. Which fields are set depends on the kind of path.
type Contents struct {
	Node       *Node      `json:"node,omitempty"`
	Shards     []Shard    `json:"shards,omitempty"`
	Segments   []Segment  `json:"segments,omitempty"`
	LogEntries []Entry    `json:"entries,omitempty"`
	Snapshots  []Snapshot `json:"snapshots,omitempty"`
	Backup     *Backup    `json:"backup,omitempty"`
	SKUs       []SKU      `json:"skus,omitempty"`
	Damage     []string   `json:"damage,omitempty"` // Each message names the corrupt data and says what to do.
}

// Node describes the node that owns a data directory.
type Node struct {
	ID string `json:"id"`
	// A prefix of the ID that distinguishes this data directory from earlier ones of the same node.
	Incarnation   string         `json:"incarnation"`
	Created       api.Time       `json:"created"`
	LockHolderPID string         `json:"process,omitempty"` // The ID of the process that is using the directory.
	RemovalReason string         `json:"removed,omitempty"` // Why the node is no longer a cluster member.
	Cluster       *clusterOnDisk `json:"cluster"`           // Nil until the cluster has formed.
}

// clusterOnDisk is the cluster configuration that is stored in a data directory.
type clusterOnDisk struct {
	ID               string   `json:"id"`
	Format           int      `json:"format"` // The format version that the nodes write.
	FormedAt         api.Time `json:"formed"`
	Shards           int      `json:"shards"`
	ReplicasPerShard int      `json:"replicas"`
	RetentionSeconds int64    `json:"retention_seconds"`
	Members          []string `json:"members"` // Each member has the form ID=ADDR.
}

// Shard summarizes the Raft state of one shard in the write-ahead log.
type Shard struct {
	Shard int `json:"shard"`
	wal.ShardSummary
	MovedAway bool `json:"moved_away,omitempty"` // The node has deleted its replica, because other nodes host the shard.
}

// Segment describes one segment file of the write-ahead log.
type Segment struct {
	Path   string `json:"path"`
	Unused bool   `json:"spare,omitempty"` // True if the log does not use any data in this file.
	wal.SegmentStats
}

// Entry describes one Raft log entry in a segment.
type Entry struct {
	Shard               int            `json:"shard"`
	Index               uint64         `json:"index"`
	Term                uint64         `json:"term"`
	Type                string         `json:"type"`
	CommandCountsByKind map[string]int `json:"commands,omitempty"` // The number of commands of each kind.
}

// Snapshot describes a snapshot file of one shard.
type Snapshot struct {
	Path         string    `json:"path"`
	Shard        int       `json:"shard"`
	ClusterID    string    `json:"cluster_id"`
	LastLogIndex uint64    `json:"index"` // The index of the last log entry that the snapshot includes.
	Term         uint64    `json:"term"`
	Size         int64     `json:"size"`
	Written      time.Time `json:"written"`
}

// SKU holds the stock levels of one SKU in a snapshot or backup.
type SKU struct {
	SKU         string `json:"sku"`
	Available   int64  `json:"available"`
	Reserved    int64  `json:"reserved"`
	Committed   int64  `json:"committed"`
	InTransit   int64  `json:"in_transit"`
	SafetyStock int64  `json:"safety_stock"`
	Tracked     *bool  `json:"tracked,omitempty"` // As in the API, only an untracked SKU has this field.
}

// Read inspects the data directory, log segment, snapshot or backup at path. With listEntries, the result lists the
// entries of a segment. With listSKUs, it lists the SKUs of a snapshot or backup. Read reports corrupt data in
// Contents.Damage, and returns an error only if it cannot inspect the path.
func Read(path string, listEntries, listSKUs bool) (*Contents, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	x := new(Contents)
	switch {
	case info.IsDir():
		err = x.readDataDir(path)
	case filepath.Ext(path) == ".log":
		err = x.readSegment(path, listEntries)
	default:
		err = x.readBackupOrSnapshot(path, listSKUs)
	}
	return x, err
}

// readBackupOrSnapshot inspects a file as a backup if it starts like one, and otherwise as a snapshot.
func (c *Contents) readBackupOrSnapshot(path string, listSKUs bool) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	b := bufio.NewReader(f)
	if magic, _ := b.Peek(8); !raftfsm.IsBackup(magic) { // A file that is too short for Peek is not a backup.
		return c.readSnapshot(path, listSKUs)
	}
	var visitShard func(*ledger.State)
	all := make(stockBySKU)
	if listSKUs {
		visitShard = func(state *ledger.State) { all.addShard(state, netUnitsSent) }
	}
	h, totals, err := raftfsm.VerifyBackup(b, visitShard)
	if errors.Is(err, raftfsm.ErrBackupDamaged) {
		c.Damage = append(c.Damage, fmt.Sprintf("%s: %v. Use another copy of this backup, or an older backup", path, err))
		return nil
	}
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	c.Backup, c.SKUs = SummarizeBackup(&h, totals), all.sorted()
	return nil
}

// recordDamage adds err to c.Damage and returns nil if err reports corrupt data. It returns other errors unchanged.
func (c *Contents) recordDamage(err error) error {
	if damage, ok := errors.AsType[*wal.DamageError](err); ok {
		c.Damage = append(c.Damage, damage.Error())
		return nil
	}
	return err
}

func (c *Contents) readDataDir(dir string) error {
	found, ok, err := clusterconfig.Inspect(dir)
	removed := errors.Is(err, clusterconfig.ErrRemoved)
	if err != nil && !removed {
		return err
	}
	if !ok {
		return fmt.Errorf("%s is not a node's data directory: it does not contain node.json", dir)
	}
	c.Node = &Node{ID: string(found.NodeID), Incarnation: found.Incarnation, Created: api.TimeOf(found.Created)}
	if removed {
		c.Node.RemovalReason = err.Error()
	}
	if cluster := found.Cluster; cluster != nil {
		c.Node.Cluster = &clusterOnDisk{
			ID:               cluster.ID,
			Format:           int(cluster.Format),
			FormedAt:         api.TimeOf(cluster.FormedAt),
			Shards:           cluster.Shards,
			ReplicasPerShard: cluster.Replicas,
			RetentionSeconds: int64(cluster.Retention().Seconds()),
		}
		for _, p := range cluster.Peers(nil) {
			c.Node.Cluster.Members = append(c.Node.Cluster.Members, p.String())
		}
	}
	c.Node.LockHolderPID, err = clusterconfig.LockHolder(dir)
	if err != nil {
		return err
	}
	if c.Node.LockHolderPID == "" {
		if err := c.readWAL(filepath.Join(dir, clusterconfig.WALDir), found.Shards); err != nil {
			return err
		}
	}
	c.markMovedReplicas(found.Cluster)
	for shard := range found.Shards {
		if err := c.readReplicaSnapshots(clusterconfig.ReplicaDir(dir, shard), shard); err != nil {
			return err
		}
	}
	return nil
}

// markMovedReplicas sets Shard.MovedAway. In the write-ahead log, a deleted replica looks like one that is about to be
// rebuilt, so only the placement distinguishes them. cluster may be nil.
func (c *Contents) markMovedReplicas(cluster *clusterconfig.Cluster) {
	for i := range c.Shards {
		s := &c.Shards[i]
		isHostedElsewhere := cluster != nil && !slices.Contains(cluster.Hosts[s.Shard], c.Node.ID)
		s.MovedAway = s.VotesWithheld && (isHostedElsewhere || c.Node.RemovalReason != "")
	}
}

// readWAL inspects the write-ahead log that all replicas of a node share.
func (c *Contents) readWAL(dir string, shards int) error {
	if _, err := os.Stat(dir); errors.Is(err, fs.ErrNotExist) {
		return nil // The node creates a missing log when it starts.
	}
	r, err := wal.OpenReader(dir, shards)
	if err := c.recordDamage(err); err != nil {
		return err
	}
	if r == nil {
		r = new(wal.Reader)
	} else if err := r.Close(); err != nil {
		return err
	}
	for shard, h := range r.Shards {
		if h.Term > 0 {
			c.Shards = append(c.Shards, Shard{Shard: shard, ShardSummary: h})
		}
	}
	files, err := filepath.Glob(filepath.Join(dir, "*.log"))
	for _, path := range files {
		// OpenReader has already reported any corruption in the segments that are in use.
		s, _ := wal.ReadSegment(path, func(int, *raft.Log) {})
		c.Segments = append(c.Segments, Segment{path, r.Shards != nil && !slices.Contains(r.LiveSegmentPaths, path), s})
	}
	return err
}

// readReplicaSnapshots verifies the snapshots of one shard's replica, and checks that the log continues where the
// newest snapshot ends.
func (c *Contents) readReplicaSnapshots(dir string, shard int) error {
	found, err := snapshots.Find(dir)
	for _, s := range found {
		err := s.Err
		if err == nil {
			err = c.readSnapshot(s.StatePath, false)
		}
		if errors.Is(err, fs.ErrNotExist) && c.Node.LockHolderPID != "" {
			continue // The running node has deleted the snapshot in the meantime.
		}
		if err := c.recordDamage(err); err != nil {
			return err
		}
	}
	for _, s := range c.Shards {
		if _, err := os.Stat(dir); s.Shard == shard && err == nil {
			var newest snapshots.LastEntry
			if len(found) > 0 {
				newest = found[0].LastEntry
			}
			_ = c.recordDamage(snapshots.CheckNoGapBeforeLog(dir, s.FirstIndex, s.LastIndex, newest)) // CheckNoGapBeforeLog reports only corruption.
		}
	}
	return err
}

func (c *Contents) readSegment(path string, listEntries bool) error {
	path, err := filepath.Abs(path)
	if err != nil {
		return err
	}
	process, err := clusterconfig.LockHolder(filepath.Dir(filepath.Dir(path)))
	if err != nil {
		return err
	}
	if process != "" {
		return fmt.Errorf("cannot read %s while the node is running: stop the node (process %s) first", path, process)
	}
	s, err := wal.ReadSegment(path, func(shard int, l *raft.Log) {
		if listEntries {
			c.addEntry(shard, l)
		}
	})
	c.Segments = []Segment{{Path: path, SegmentStats: s}}
	return c.recordDamage(err)
}

func (c *Contents) addEntry(shard int, l *raft.Log) {
	e := Entry{Shard: shard, Index: l.Index, Term: l.Term, Type: strings.ToLower(strings.TrimPrefix(l.Type.String(), "Log"))}
	if l.Type == raft.LogCommand {
		e.Type = raftfsm.EntryKind(l.Data)
	}
	if e.Type == "commands" {
		var err error
		e.CommandCountsByKind, err = countCommands(l.Data)
		if err != nil {
			c.Damage = append(c.Damage, fmt.Sprintf("entry %d of shard %d: %v", l.Index, shard, err))
		}
	}
	c.LogEntries = append(c.LogEntries, e)
}

// countCommands counts the commands in an entry by kind.
func countCommands(data []byte) (map[string]int, error) {
	batch, err := raftfsm.DecodeEntry(data)
	kinds := make(map[string]int)
	for encoded, ok := batch.Next(); ok && err == nil; encoded, ok = batch.Next() {
		var command allocator.Command
		if command, err = allocator.DecodeCommand(encoded); err == nil {
			kinds[command.Kind().Name()]++
		}
	}
	return kinds, err
}

func (c *Contents) readSnapshot(path string, listSKUs bool) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	var state *ledger.State
	var h raftfsm.SnapshotHeader
	if listSKUs {
		h, state, err = raftfsm.ReadSnapshot(f)
	} else {
		h, err = raftfsm.VerifySnapshotChecksums(f)
	}
	if errors.Is(err, raftfsm.ErrSnapshotDamaged) && filepath.Base(path) != snapshots.StateFile {
		return fmt.Errorf("%s is not a backup or an intact snapshot: unpack it first if it is compressed or encrypted, "+
			"and otherwise use another file", path)
	}
	if errors.Is(err, raftfsm.ErrSnapshotDamaged) {
		return c.recordDamage(snapshots.NewDamageError(filepath.Dir(filepath.Dir(filepath.Dir(path))), path, err))
	}
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	c.Snapshots = append(c.Snapshots, Snapshot{
		Path:         path,
		Shard:        int(h.Shard),
		ClusterID:    h.ClusterID,
		LastLogIndex: h.Index,
		Term:         h.Term,
		Size:         info.Size(),
		Written:      info.ModTime().UTC(),
	})
	if state != nil {
		all := make(stockBySKU)
		all.addShard(state, unitsInOutbox)
		c.SKUs = all.sorted()
	}
	return nil
}

// stockBySKU holds the stock levels of each SKU, summed over one or more shards.
type stockBySKU map[string]SKU

// addShard adds the stock levels of one shard to the totals. inTransit returns a bucket's contribution to the units
// that are being transferred between shards.
func (u stockBySKU) addShard(state *ledger.State, inTransit func(*allocator.BucketReport) allocator.Quantity) {
	for _, sku := range state.SKUs() {
		b, s := state.FullBucketReport(sku), u[string(sku)]
		s.SKU = string(sku)
		s.Available += int64(b.Available)
		s.Reserved += int64(b.Reserved)
		s.Committed += int64(b.Committed)
		s.SafetyStock += int64(b.SafetyStock)
		s.InTransit += int64(inTransit(&b))
		if b.Policy.Untracked {
			s.Tracked = new(false)
		}
		u[s.SKU] = s
	}
}

func (u stockBySKU) sorted() []SKU {
	return slices.SortedFunc(maps.Values(u), func(a, b SKU) int { return cmp.Compare(a.SKU, b.SKU) })
}

// unitsInOutbox returns the units that a bucket has sent to other shards without an acknowledgment so far.
func unitsInOutbox(b *allocator.BucketReport) (sum allocator.Quantity) {
	for _, t := range b.Outbox {
		sum += t.Quantity
	}
	return sum
}

// netUnitsSent returns the units that a bucket has sent minus those that it has received. The sum over all shards
// is the number of units in transit.
func netUnitsSent(b *allocator.BucketReport) (sum allocator.Quantity) {
	for _, f := range b.Flows {
		sum += f.Sent - f.Received
	}
	return sum
}

// Backup summarizes a backup. It omits the cluster's hash secret, which the backup contains.
type Backup struct {
	ClusterID       string    `json:"cluster_id"`
	TakenAt         time.Time `json:"taken_at"`
	StockadeVersion string    `json:"version"`
	Shards          int       `json:"shards"`
	Retention       string    `json:"retention"`
	raftfsm.BackupTotals
}

// SummarizeBackup builds the summary of a backup from its header and the totals of its verification.
func SummarizeBackup(h *raftfsm.BackupHeader, all raftfsm.BackupTotals) *Backup {
	return &Backup{
		ClusterID: h.ClusterID, TakenAt: h.TakenAt, StockadeVersion: h.ProgramVersion, Shards: len(h.Shards),
		Retention: (time.Duration(h.RetentionMS) * time.Millisecond).String(), BackupTotals: all,
	}
}
