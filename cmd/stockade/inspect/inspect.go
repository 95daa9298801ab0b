// Package inspect reads what is on a node's disk or in a backup, and finds out whether it is whole.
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
	"reflect"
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

// Contents is what was found at a path. Each kind of path has some of these parts.
type Contents struct {
	Node      *Node      `json:"node,omitempty"`
	Shards    []Shard    `json:"shards,omitempty"`
	Segments  []Segment  `json:"segments,omitempty"`
	Entries   []Entry    `json:"entries,omitempty"`
	Snapshots []Snapshot `json:"snapshots,omitempty"`
	Backup    *Backup    `json:"backup,omitempty"`
	SKUs      []SKU      `json:"skus,omitempty"`
	Damage    []string   `json:"damage,omitempty"` // what, where, and what to do
}

type Node struct {
	ID          string         `json:"id"`
	Incarnation string         `json:"incarnation"` // its beginning
	Created     api.Time       `json:"created"`
	Process     string         `json:"process,omitempty"` // that uses the directory now
	Removed     string         `json:"removed,omitempty"` // why it is no member of the cluster any more
	Cluster     *clusterOnDisk `json:"cluster"`           // null until it has formed
}

type clusterOnDisk struct {
	ID               string   `json:"id"`
	Format           int      `json:"format"` // that its nodes write
	Formed           api.Time `json:"formed"`
	Shards           int      `json:"shards"`
	Replicas         int      `json:"replicas"`
	RetentionSeconds int64    `json:"retention_seconds"`
	Members          []string `json:"members"` // ID=ADDR
}

type Shard struct {
	Shard int `json:"shard"`
	wal.Held
}

type Segment struct {
	Path  string `json:"path"`
	Spare bool   `json:"spare,omitempty"` // nothing in it counts any more
	wal.Segment
}

type Entry struct {
	Shard    int            `json:"shard"`
	Index    uint64         `json:"index"`
	Term     uint64         `json:"term"`
	Type     string         `json:"type"`
	Commands map[string]int `json:"commands,omitempty"` // by kind
}

type Snapshot struct {
	Path    string    `json:"path"`
	Shard   int       `json:"shard"`
	Cluster string    `json:"cluster_id"`
	Index   uint64    `json:"index"` // of the last entry in it
	Term    uint64    `json:"term"`
	Size    int64     `json:"size"`
	Written time.Time `json:"written"`
}

type SKU struct {
	SKU         string `json:"sku"`
	Available   int64  `json:"available"`
	Reserved    int64  `json:"reserved"`
	Committed   int64  `json:"committed"`
	InTransit   int64  `json:"in_transit"`
	SafetyStock int64  `json:"safety_stock"`
}

// Read reads what is at a path. An error means that it could not; damage is in the answer.
func Read(path string, entries, skus bool) (*Contents, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	x := new(Contents)
	switch {
	case info.IsDir():
		err = x.dataDir(path)
	case filepath.Ext(path) == ".log":
		err = x.segment(path, entries)
	default:
		err = x.file(path, skus)
	}
	return x, err
}

// file reads a backup or a snapshot.
func (x *Contents) file(path string, skus bool) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	b := bufio.NewReader(f)
	if beginning, _ := b.Peek(8); !raftfsm.IsBackup(beginning) { // nor is a shorter file one
		return x.snapshot(path, skus)
	}
	var look func(*ledger.State)
	all := make(units)
	if skus {
		look = func(state *ledger.State) { all.add(state, exchanged) }
	}
	h, totals, err := raftfsm.VerifyBackup(b, look)
	if errors.Is(err, raftfsm.ErrBackupDamaged) {
		x.Damage = append(x.Damage, fmt.Sprintf("%s: %v. Use another copy of this backup, or an older backup", path, err))
		return nil
	}
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	x.Backup, x.SKUs = BackupOf(&h, totals), all.sorted()
	return nil
}

// damaged notes damage, and gives back other errors.
func (x *Contents) damaged(err error) error {
	var damage *wal.DamageError
	if errors.As(err, &damage) {
		x.Damage = append(x.Damage, damage.Error())
		return nil
	}
	return err
}

func (x *Contents) dataDir(dir string) error {
	found, ok, err := clusterconfig.Inspect(dir)
	removed := errors.Is(err, clusterconfig.ErrRemoved)
	if err != nil && !removed {
		return err
	}
	if !ok {
		return fmt.Errorf("%s is not a node's data directory: it does not contain node.json", dir)
	}
	x.Node = &Node{ID: string(found.NodeID), Incarnation: found.Incarnation, Created: api.TimeOf(found.Created)}
	if removed {
		x.Node.Removed = err.Error()
	}
	if c := found.Cluster; c != nil {
		x.Node.Cluster = &clusterOnDisk{ID: c.ID, Format: int(c.Format), Formed: api.TimeOf(c.Formed), Shards: c.Shards, Replicas: c.Replicas, RetentionSeconds: int64(c.Retention().Seconds())}
		for _, p := range c.Peers(nil) {
			x.Node.Cluster.Members = append(x.Node.Cluster.Members, p.String())
		}
	}
	if x.Node.Process, err = clusterconfig.User(dir); err != nil {
		return err
	}
	if x.Node.Process == "" {
		if err := x.journal(filepath.Join(dir, clusterconfig.JournalDir), found.Shards); err != nil {
			return err
		}
	}
	for shard := range found.Shards {
		if err := x.replica(clusterconfig.ReplicaDir(dir, shard), shard); err != nil {
			return err
		}
	}
	return nil
}

// journal reads the log of all replicas.
func (x *Contents) journal(dir string, shards int) error {
	if _, err := os.Stat(dir); errors.Is(err, fs.ErrNotExist) {
		return nil // it is made, or made anew, when the node starts
	}
	r, err := wal.OpenReader(dir, shards)
	if err := x.damaged(err); err != nil {
		return err
	}
	if r == nil {
		r = new(wal.Reader)
	} else if err := r.Close(); err != nil {
		return err
	}
	for shard, h := range r.Held {
		if h.Term > 0 {
			x.Shards = append(x.Shards, Shard{shard, h})
		}
	}
	files, err := filepath.Glob(filepath.Join(dir, "*.log"))
	for _, path := range files {
		s, _ := wal.ReadSegment(path, func(int, *raft.Log) {}) // what is damaged of those that count was found above
		x.Segments = append(x.Segments, Segment{path, r.Held != nil && !slices.Contains(r.Segments, path), s})
	}
	return err
}

// replica reads the snapshots of a shard.
func (x *Contents) replica(dir string, shard int) error {
	found, err := snapshots.Find(dir)
	for _, s := range found {
		err := s.Err
		if err == nil {
			err = x.snapshot(s.State, false)
		}
		if errors.Is(err, fs.ErrNotExist) && x.Node.Process != "" {
			continue // the node has removed it meanwhile
		}
		if err := x.damaged(err); err != nil {
			return err
		}
	}
	for _, s := range x.Shards {
		if _, err := os.Stat(dir); s.Shard == shard && err == nil {
			var newest snapshots.Last
			if len(found) > 0 {
				newest = found[0].Last
			}
			_ = x.damaged(snapshots.CheckGap(dir, s.First, s.Last, newest)) // it has no other errors
		}
	}
	return err
}

func (x *Contents) segment(path string, entries bool) error {
	path, err := filepath.Abs(path)
	if err != nil {
		return err
	}
	process, err := clusterconfig.User(filepath.Dir(filepath.Dir(path)))
	if err != nil {
		return err
	}
	if process != "" {
		return fmt.Errorf("cannot read %s while the node is running: stop the node (process %s) first", path, process)
	}
	s, err := wal.ReadSegment(path, func(shard int, l *raft.Log) {
		if entries {
			x.entry(shard, l)
		}
	})
	x.Segments = []Segment{{Path: path, Segment: s}}
	return x.damaged(err)
}

func (x *Contents) entry(shard int, l *raft.Log) {
	e := Entry{Shard: shard, Index: l.Index, Term: l.Term, Type: strings.ToLower(strings.TrimPrefix(l.Type.String(), "Log"))}
	if l.Type == raft.LogCommand {
		e.Type = raftfsm.EntryKind(l.Data)
	}
	if e.Type == "commands" {
		var err error
		if e.Commands, err = countCommands(l.Data); err != nil {
			x.Damage = append(x.Damage, fmt.Sprintf("entry %d of shard %d: %v", l.Index, shard, err))
		}
	}
	x.Entries = append(x.Entries, e)
}

// countCommands counts the commands in an entry by kind.
func countCommands(data []byte) (map[string]int, error) {
	batch, err := raftfsm.DecodeEntry(data)
	kinds := make(map[string]int)
	for encoded, ok := batch.Next(); ok && err == nil; encoded, ok = batch.Next() {
		var command allocator.Command
		if command, err = allocator.DecodeCommand(encoded); err == nil {
			kinds[reflect.TypeOf(command).Elem().Name()]++
		}
	}
	return kinds, err
}

func (x *Contents) snapshot(path string, skus bool) error {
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
	if skus {
		h, state, err = raftfsm.ReadSnapshot(f)
	} else {
		h, err = raftfsm.VerifySnapshot(f)
	}
	if errors.Is(err, raftfsm.ErrSnapshotDamaged) && filepath.Base(path) != snapshots.StateFile {
		x.Damage = append(x.Damage, path+" is not a backup, or its header is corrupt. Use another copy of this backup, or an older backup")
		return nil
	}
	if errors.Is(err, raftfsm.ErrSnapshotDamaged) {
		return x.damaged(snapshots.Damage(filepath.Dir(filepath.Dir(filepath.Dir(path))), path, err))
	}
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	x.Snapshots = append(x.Snapshots, Snapshot{
		Path: path, Shard: int(h.Shard), Cluster: h.ClusterID, Index: h.Index, Term: h.Term, Size: info.Size(), Written: info.ModTime().UTC(),
	})
	if state != nil {
		all := make(units)
		all.add(state, waiting)
		x.SKUs = all.sorted()
	}
	return nil
}

// units are those of each SKU in some shards.
type units map[string]SKU

// add adds those of a shard. inTransit tells how many are on their way to other shards.
func (u units) add(state *ledger.State, inTransit func(*allocator.BucketReport) allocator.Quantity) {
	for _, sku := range state.SKUs() {
		b, s := state.Bucket(sku), u[string(sku)]
		s.SKU = string(sku)
		s.Available += int64(b.Available)
		s.Reserved += int64(b.Reserved)
		s.Committed += int64(b.Committed)
		s.SafetyStock += int64(b.Safety)
		s.InTransit += int64(inTransit(&b))
		u[s.SKU] = s
	}
}

func (u units) sorted() []SKU {
	return slices.SortedFunc(maps.Values(u), func(a, b SKU) int { return cmp.Compare(a.SKU, b.SKU) })
}

// waiting are the units that one shard has sent, as far as it knows.
func waiting(b *allocator.BucketReport) (sum allocator.Quantity) {
	for _, t := range b.Outbox {
		sum += t.Quantity
	}
	return sum
}

// exchanged adds up to the units in transit when all shards are added.
func exchanged(b *allocator.BucketReport) (sum allocator.Quantity) {
	for _, f := range b.Flows {
		sum += f.Sent - f.Received
	}
	return sum
}

// Backup is what a backup says of itself, without its secret.
type Backup struct {
	ClusterID string    `json:"cluster_id"`
	TakenAt   time.Time `json:"taken_at"`
	Version   string    `json:"version"`
	Shards    int       `json:"shards"`
	Retention string    `json:"retention"`
	raftfsm.BackupTotals
}

func BackupOf(h *raftfsm.BackupHeader, all raftfsm.BackupTotals) *Backup {
	return &Backup{
		ClusterID: h.ClusterID, TakenAt: h.Taken, Version: h.Version, Shards: len(h.Shards),
		Retention: (time.Duration(h.RetentionMS) * time.Millisecond).String(), BackupTotals: all,
	}
}
