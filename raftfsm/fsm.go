package raftfsm

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"stockade/allocator"
	"stockade/allocator/ledger"
	"stockade/raftfsm/events"
	"stockade/raftfsm/format"
)

// Errors of FSM.Restore and FSM.Snapshot.
var (
	// ErrSnapshotForeign: the snapshot is of another cluster or shard, or of a shard with other
	// settings.
	ErrSnapshotForeign = errors.New("snapshot does not match this shard")
	// ErrFailed: the state machine has stopped after an error, which it reported to Fatal.
	ErrFailed = errors.New("state machine has failed")
)

// errLogForeign: the log does not continue the state.
var errLogForeign = errors.New("log does not follow on from the state")

// FSMConfig configures an FSM. It must not change afterwards.
type FSMConfig struct {
	ClusterID string                // stored in snapshots; those of other clusters are refused
	Allocator ledger.Config         // of the shard; that in a snapshot must fit
	Format    func() format.Version // that the cluster uses now
	Newest    format.Version        // that can be read
	Clock     *LogClock             // observes the stamps that are applied
	Metrics   *Metrics
	// Events is told what each entry has changed. Optional.
	Events *events.Log
	// OnApplied is called after each applied batch and restored snapshot, with the index reached.
	// It runs on Raft's goroutine and must not block. Optional.
	OnApplied func(index uint64)
	// Selling reads in the record how many shards decide reservations (ledger.State.Split). Optional.
	Selling func(Record) int
	// SalesTurn is that of the cluster now, which the leader brings into the log before anything else. Optional.
	SalesTurn func() allocator.SalesTurn
	// ReturnsFor is the time for returns that somebody has set for the cluster; 0: nobody has. Optional.
	ReturnsFor func() allocator.Millis
	// OnRecord is called with the record when it may have changed, like OnApplied. Optional.
	OnRecord func(Record)

	// Fatal is called at most once, when the state can't be used any more: after a bug, with a
	// damaged log, or if the replica differs from its leader. In production it ends the process. If
	// it returns, the FSM applies nothing from then on.
	Fatal func(error)
}

// FSM is a shard's allocator as a raft.BatchingFSM. Raft calls Apply, ApplyBatch, Snapshot and
// Restore from one goroutine; the other methods are safe for concurrent use.
type FSM struct {
	cfg     FSMConfig
	awaited atomic.Int32 // entries of this process whose results somebody waits for
	closed  atomic.Bool  // a backup is being restored into the shard; see restoring

	listing listing

	// mu guards what follows. Readers hold it shared. Lock order: mu, then the
	// clock's lock. Never call out while holding it.
	mu        sync.RWMutex
	state     *ledger.State
	record    Record
	restoring restoring
	index     uint64 // of the last command or configuration entry that is applied
	term      uint64
	terms     Terms // up to that entry
	failed    bool
	scratch   []byte                   // results without a waiting caller
	chunk     [ledger.WarmBatch][]byte // commands of the current entry
	hint      int                      // size of the last kept results

	published published
}

// published is for those who must not wait for a batch to be applied.
type published struct {
	mu       sync.Mutex
	progress Progress
}

var _ raft.BatchingFSM = (*FSM)(nil)

// Progress is what has been applied, and what is to come.
type Progress struct {
	// Index is that of the last command or configuration entry applied, and Term its term. Raft does
	// not pass its other entries (barriers, no-ops) to a state machine.
	Index, Term uint64

	Now allocator.Millis

	Due    allocator.Millis // when the state next has something to do, if HasDue
	HasDue bool

	Commands uint64 // commands applied since the shard began
	Hash     uint64 // rolling hash after them

	Checkpoint     uint64 // commands applied at the last checkpoint, if HasCheckpoint
	CheckpointHash uint64 // rolling hash there
	HasCheckpoint  bool

	ReturnsFor allocator.Millis // how long sold units can be returned; 0: see allocator.KeepReceipts
	Facts      bool             // see allocator.BeginFacts
	Rules      allocator.Rules
	SalesTurn  allocator.SalesTurn
}

// NewFSM returns an FSM with an empty state.
func NewFSM(cfg FSMConfig) (*FSM, error) {
	if cfg.Clock == nil || cfg.Metrics == nil || cfg.Fatal == nil || cfg.Format == nil {
		return nil, errors.New("new state machine: Format, Clock, Metrics and Fatal are required")
	}
	if cfg.ClusterID == "" || len(cfg.ClusterID) > MaxClusterIDLen {
		return nil, fmt.Errorf("new state machine: cluster ID has %d bytes, must have 1 to %d", len(cfg.ClusterID), MaxClusterIDLen)
	}
	state, err := ledger.New(cfg.Allocator)
	if err != nil {
		return nil, fmt.Errorf("new state machine: %w", err)
	}
	return &FSM{cfg: cfg, state: state}, nil
}

// AppliedEntry is the response to an entry, with the results of its commands. Its methods are safe
// for concurrent use.
type AppliedEntry struct {
	Index uint64           // of the entry
	Stamp allocator.Millis // log time after the entry's stamp

	began   time.Time
	results []byte
	ends    []uint32 // where each result ends
}

// Len is the number of results: the number of commands in the entry.
func (a *AppliedEntry) Len() int { return len(a.ends) }

// Result is the encoded allocator.Result of command i. It must not be changed, and keeps the
// results of the whole entry in memory.
func (a *AppliedEntry) Result(i int) []byte {
	start := uint32(0)
	if i > 0 {
		start = a.ends[i-1]
	}
	return a.results[start:a.ends[i]:a.ends[i]]
}

// Apply implements raft.FSM. Raft uses ApplyBatch instead, but for recovery.
func (f *FSM) Apply(log *raft.Log) any {
	return f.ApplyBatch([]*raft.Log{log})[0]
}

// ApplyBatch implements raft.BatchingFSM. The response to an entry is an *AppliedEntry; errClosed if
// its commands were not applied; the Record now in force if it was to change that; a stepAnswer if it is
// part of the restore of a backup; or nil when it is no command or nobody in this process waits.
func (f *FSM) ApplyBatch(logs []*raft.Log) []any {
	responses := make([]any, len(logs))
	if f.stopped() {
		return responses
	}
	start := time.Now()
	recorded := false
	for i, log := range logs {
		response, err := f.applyEntry(log)
		if err != nil {
			f.fail(fmt.Errorf("shard %d: apply log entry %d of term %d: %w", f.cfg.Allocator.Shard, log.Index, log.Term, err))
			return responses
		}
		responses[i] = response
		recorded = recorded || isRecord(log.Data)
	}
	f.cfg.Metrics.apply.Observe(time.Since(start).Seconds())
	f.publish()
	if recorded {
		f.tellRecord()
	}
	return responses
}

func (f *FSM) tellRecord() {
	if f.cfg.OnRecord != nil {
		f.cfg.OnRecord(f.Record())
	}
}

// applyEntry applies one entry of any type. It locks per entry and not per batch, so that a replica
// can be read while it catches up.
func (f *FSM) applyEntry(log *raft.Log) (response any, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	skip, err := f.position(log)
	if skip || err != nil {
		return nil, err
	}
	// Configuration entries count: the index says how far the log was followed.
	if log.Type == raft.LogCommand {
		if response, err = f.applyCommand(log); err != nil {
			return nil, err
		}
	}
	f.index, f.term, f.terms = log.Index, log.Term, f.terms.add(log.Index, log.Term)
	f.cfg.Events.Add(log.Index, nil)
	return response, nil
}

// applyCommand applies the content of an entry. The caller holds mu.
func (f *FSM) applyCommand(log *raft.Log) (response any, err error) {
	if err := checkEntry(log.Data, f.cfg.Newest); err != nil {
		return nil, err
	}
	switch {
	case log.Data[0] == kindRecord:
		return f.applyRecord(log.Data)
	case log.Data[0] == kindRestore:
		f.cfg.Events.Reset(log.Index) // the state is replaced
		return f.applyRestore(log.Data)
	case f.restoring.number != 0:
		return errClosed, nil
	}
	return f.applyCommands(log)
}

// position reports whether the state already has the entry, since a snapshot may be newer than the
// start of the log. An entry with an old index and a later term belongs to a different history:
// skipping it would lose acknowledged commands.
func (f *FSM) position(log *raft.Log) (skip bool, err error) {
	old := log.Index <= f.index
	if old && log.Term > f.term || !old && log.Term < f.term {
		return false, fmt.Errorf("%w: the state is at entry %d of term %d", errLogForeign, f.index, f.term)
	}
	return old, nil
}

// applyCommands applies the commands of an entry. The response is an *AppliedEntry if somebody may
// wait for it, else nil. The caller holds mu.
func (f *FSM) applyCommands(log *raft.Log) (response any, err error) {
	began := time.Now()
	entry, err := decodeCommands(log.Data)
	if err != nil {
		return nil, err
	}
	if err := f.state.Begin(entry.Stamp); err != nil {
		return nil, fmt.Errorf("begin timestamp %d: %w", entry.Stamp, err)
	}
	if log.Data[0] == kindOpening {
		f.state.SkipUsedIDs()
	}
	// Raft drops the responses to entries that this process did not propose. While nobody waits,
	// results go to scratch.
	wanted := f.awaited.Load() > 0
	results, ends := f.scratch[:0], []uint32(nil)
	if wanted {
		results, ends = make([]byte, 0, f.hint), make([]uint32, 0, entry.Count)
	}
	for commands := entry.chunk(f.chunk[:0]); len(commands) > 0; commands = entry.chunk(f.chunk[:0]) {
		f.state.Warm(commands)
		for _, command := range commands {
			if results, err = f.state.Apply(command, results); err != nil {
				return nil, fmt.Errorf("command: %w", err)
			}
			if wanted {
				ends = append(ends, uint32(len(results)))
			} else {
				results = results[:0]
			}
		}
	}
	f.cfg.Events.Add(log.Index, f.state.Events())
	// Not live: the entry may be applied hours after it was stamped.
	f.cfg.Clock.Observe(entry.Stamp, false)
	if !wanted {
		f.scratch = results
		return nil, nil
	}
	f.hint = len(results)
	return &AppliedEntry{Index: log.Index, Stamp: f.state.Now(), began: began, results: results, ends: ends}, nil
}

// publish updates the progress and calls OnApplied.
func (f *FSM) publish() {
	f.mu.RLock()
	p := Progress{Index: f.index, Term: f.term, Now: f.state.Now()}
	p.Commands, p.Hash = f.state.Applied(), f.state.Hash()
	p.Due, p.HasDue = f.state.NextDue()
	p.Checkpoint, p.CheckpointHash, p.HasCheckpoint = f.state.Checkpoint()
	p.ReturnsFor, p.Facts, p.SalesTurn = f.state.ReturnsFor(), f.state.Facts(), f.state.SalesTurn()
	p.Rules = f.state.Rules()
	f.mu.RUnlock()

	f.published.mu.Lock()
	f.published.progress = p
	f.published.mu.Unlock()
	if f.cfg.OnApplied != nil {
		f.cfg.OnApplied(p.Index)
	}
}

// fail stops the FSM for good and reports err.
func (f *FSM) fail(err error) {
	f.mu.Lock()
	f.failed = true
	f.mu.Unlock()
	f.cfg.Fatal(err)
}

func (f *FSM) stopped() bool {
	f.mu.RLock()
	defer f.mu.RUnlock()
	return f.failed
}

// Read calls read with the state while nothing is applied. Several readers may run concurrently.
// read must neither change the state nor keep references into it, and should be quick, because
// commands wait.
func (f *FSM) Read(read func(*ledger.State)) {
	f.mu.RLock()
	defer f.mu.RUnlock()
	read(f.state)
}

// Progress returns what was applied up to the last batch. It never waits for a batch. The state
// seen by a later Read is at least as recent.
func (f *FSM) Progress() Progress {
	f.published.mu.Lock()
	defer f.published.mu.Unlock()
	return f.published.progress
}

// Terms gives the terms of what was applied.
func (f *FSM) Terms() Terms {
	f.mu.RLock()
	defer f.mu.RUnlock()
	return slices.Clone(f.terms)
}

// Freeze returns a view of the state for long reads, and the header of its snapshot. It waits for the
// batch being applied, then takes microseconds.
func (f *FSM) Freeze() (SnapshotHeader, *ledger.View) {
	used := f.cfg.Format()
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.header(used), f.state.Freeze()
}

// header is that of a snapshot taken now. The caller holds mu.
func (f *FSM) header(used format.Version) SnapshotHeader {
	return SnapshotHeader{
		Format:    used,
		ClusterID: f.cfg.ClusterID,
		Shard:     f.cfg.Allocator.Shard,
		Index:     f.index,
		Term:      f.term,
		Stamp:     f.state.Now(),
		Record:    f.record,
		Terms:     slices.Clone(f.terms),
	}
}

// Snapshot implements raft.FSM. It takes microseconds; Persist does the work. While a backup is
// being restored into the shard there is none: the log has the restore from its beginning.
func (f *FSM) Snapshot() (raft.FSMSnapshot, error) {
	start, used := time.Now(), f.cfg.Format()
	f.mu.Lock()
	defer f.mu.Unlock()
	switch {
	case f.failed:
		return nil, fmt.Errorf("take snapshot: %w", ErrFailed)
	case f.restoring.number != 0:
		return nil, fmt.Errorf("take snapshot: %w", errClosed)
	}
	s := &fsmSnapshot{metrics: f.cfg.Metrics, view: f.state.Freeze(), header: f.header(used)}
	f.cfg.Metrics.freeze.Observe(time.Since(start).Seconds())
	return s, nil
}

// Restore implements raft.FSM. The new state is built and verified beside the
// old one, which stays when anything is wrong. Raft closes r.
func (f *FSM) Restore(r io.ReadCloser) error {
	err := f.restore(r)
	if err != nil {
		err = fmt.Errorf("shard %d: %w", f.cfg.Allocator.Shard, err)
	}
	return err
}

func (f *FSM) restore(r io.Reader) error {
	header, state, err := readSnapshot(r, f.cfg.Newest)
	if err != nil {
		return err
	}
	if err := f.swap(header, state); err != nil {
		return err
	}
	f.cfg.Clock.Observe(header.Stamp, false)
	f.publish()
	f.tellRecord()
	return nil
}

func (f *FSM) swap(h SnapshotHeader, state *ledger.State) error {
	if h.ClusterID != f.cfg.ClusterID {
		return fmt.Errorf("%w: it belongs to cluster %q, but this node belongs to %q", ErrSnapshotForeign, h.ClusterID, f.cfg.ClusterID)
	}
	if h.Shard != f.cfg.Allocator.Shard {
		return fmt.Errorf("%w: it belongs to shard %d", ErrSnapshotForeign, h.Shard)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.failed {
		return fmt.Errorf("restore snapshot: %w", ErrFailed)
	}
	if want, got := f.state.Config(), state.Config(); !got.Fits(want) {
		return fmt.Errorf("%w: its settings are %+v, but this shard's are %+v", ErrSnapshotForeign, got, want)
	}
	f.state, f.record, f.index, f.term = state, h.Record, h.Index, h.Term
	f.terms = h.Terms
	if len(f.terms) == 0 && h.Index > 0 {
		f.terms = Terms{{h.Term, h.Index, h.Index}} // it was written before format 4
	}
	f.split()
	f.restoring = restoring{}
	f.closed.Store(false)
	f.cfg.Events.Reset(h.Index + 1)
	return nil
}

// fsmSnapshot is a frozen state to be written. Raft uses it on one goroutine while entries are
// applied.
type fsmSnapshot struct {
	metrics *Metrics
	view    *ledger.View
	header  SnapshotHeader
}

// Persist implements raft.FSMSnapshot.
func (s *fsmSnapshot) Persist(sink raft.SnapshotSink) error {
	start := time.Now()
	if _, err := WriteSnapshot(sink, s.header, s.view); err != nil {
		return errors.Join(err, sink.Cancel())
	}
	if err := sink.Close(); err != nil {
		return fmt.Errorf("close snapshot: %w", err)
	}
	s.metrics.snapshot.Observe(time.Since(start).Seconds())
	return nil
}

func (s *fsmSnapshot) Release() { s.view = nil }
