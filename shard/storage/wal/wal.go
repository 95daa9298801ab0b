package wal

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"stockade/internal/platform"
	"stockade/shard/storage/filewatch"
)

// Config configures a WAL.
type Config struct {
	Dir    string
	Shards int // number of logs, which are numbered from 0
	// WithholdVotesIfMissing is true if the replicas have had a log before. If the WAL has to be created now, their
	// votes are lost, so they must not vote until they are rebuilt. See Votes.Withheld.
	WithholdVotesIfMissing bool
	SegmentSize            int
	CachedEntries          int           // number of each log's newest entries to keep in memory
	WriteTimeout           time.Duration // The node stops if one write takes longer per fsync.
	Files                  Files         // defaults to OS
	// Logger receives the errors that do not stop the WAL. It may be nil.
	Logger *slog.Logger
	// Watcher notices if the WAL's files are removed or replaced. It may be nil.
	Watcher *filewatch.Watcher
	// Fatal is called once, when a write fails or times out, or when a read finds damage. It must stop all replicas,
	// and must not block.
	Fatal func(error)
	// OnWrite is called after each write with its total duration and the duration of its fsync. A write of votes counts
	// as one write for each of its fsyncs. OnWrite may be nil.
	OnWrite func(total, fsync time.Duration)
}

// WAL stores the Raft logs and votes of all replicas of a node. All methods are safe for concurrent use.
//
// Until Close, one goroutine writes and one watches for write timeouts. Others create and delete
// segments.
type WAL struct {
	writeMonitor // also holds the Config
	votes        *voteStore
	recentFsyncs recentFsyncs
	logs         []*Log
	closed       chan struct{}
	isClosing    atomic.Bool
	done         sync.WaitGroup
	writer       *writer

	needsSegmentSoon atomic.Bool // See writer.prepareNextSegment.

	// mu guards the logs and the following fields. It is never held during a read, a write or an fsync.
	mu        sync.Mutex
	nextBatch *batch
	segments  map[uint32]*segment // by file number; removed ones stay for concurrent readers
}

// writer writes the frames. After load has initialized its fields, only its own goroutine uses them.
type writer struct {
	wal   *WAL
	wake  chan struct{} // signals that the next batch is not empty
	ended chan struct{} // closed when run has returned

	position       uint64        // WAL position of the next frame
	active         *segment      // the segment to which frames are appended
	sealed         []*segment    // the other live segments, oldest first
	spare          []*segment    // unused segments that can be reused
	pendingSegment chan *segment // delivers the segment that is being created, or nil after a failure; nil if there is none
	compaction     compaction
	lastFileNumber uint32    // highest file number so far
	lastSampleAt   time.Time // when the watcher last learned about a frame
}

// segment is an open segment file.
type segment struct {
	segmentRange
	File
	path      string
	usedBytes int64 // total size of the frames written
	liveBytes int64 // total size of the live entries; guarded by WAL.mu

	lastFrameOffset int64
	lastFrameHeader [frameHeaderLen]byte
}

// addFrame records that a frame follows the segment's earlier frames.
func (s *segment) addFrame(frame []byte) {
	s.lastFrameOffset = s.usedBytes
	copy(s.lastFrameHeader[:], frame)
	s.usedBytes += int64(len(frame))
}

// batch collects the content of the next frame. WAL.mu guards its fields until the writer takes the batch.
type batch struct {
	frame      []byte
	entries    []batchEntry
	bounds     []boundsChange
	freedBytes map[uint32]int64 // by file, the bytes that stop being live once the frame is durable
	isProbe    bool             // The frame must be written even without records. See WAL.ProbeIfIdle.
	done       chan struct{}    // closed once the frame is durable
}

// batchEntry describes a log entry in a batch. Its offset is relative to the start of the frame.
type batchEntry struct {
	log          *Log
	index        uint64
	entry        *raft.Log     // nil if the entry is being copied out of a sparse segment
	copiedFrom   entryLocation // location of the original, if the entry is being copied
	offset, size uint32
}

// boundsChange records the bounds that a log will have on disk once the batch is durable.
type boundsChange struct {
	log *Log
	bounds
}

func newBatch() *batch {
	return &batch{frame: newFrame(nil), freedBytes: make(map[uint32]int64), done: make(chan struct{})}
}

// addFreedBytes records the deletion of entries. It updates the map once for each run of entries in one file, because
// all appends wait meanwhile, and there can be a million entries.
func (b *batch) addFreedBytes(deleted []entryLocation) {
	var runBytes int64
	for i, at := range deleted {
		runBytes += int64(at.size)
		endsRun := i == len(deleted)-1 || deleted[i+1].fileNumber != at.fileNumber
		if endsRun && runBytes > 0 { // An entry that is not written yet has no file and no size.
			b.freedBytes[at.fileNumber] += runBytes
			runBytes = 0
		}
	}
}

func (b *batch) isEmpty() bool { return len(b.frame) == frameHeaderLen && !b.isProbe }

// maxReusedFrameSize is the capacity of the largest frame buffer that is reused. It is more than a frame needs at
// full load.
const maxReusedFrameSize = 4 << 20

// errClosed is returned by writes after Close.
var errClosed = errors.New("the write-ahead log is closed")

// Open opens the WAL in cfg.Dir, or creates one if the directory does not exist. It verifies the whole content. If
// it returns a *DamageError, it has not modified any file.
func Open(cfg Config) (*WAL, error) {
	if cfg.Files == nil {
		cfg.Files = OS{}
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	if cfg.OnWrite == nil {
		cfg.OnWrite = func(time.Duration, time.Duration) {}
	}
	if _, err := os.Stat(cfg.Dir); errors.Is(err, os.ErrNotExist) {
		if err := createEmptyWAL(cfg); err != nil {
			return nil, fmt.Errorf("create write-ahead log %s: %w", cfg.Dir, err)
		}
	}
	wal := newWAL(cfg)
	if err := wal.loadForWriting(); err != nil {
		return nil, errors.Join(fmt.Errorf("open write-ahead log %s: %w", cfg.Dir, err), wal.writer.closeFiles())
	}
	wal.done.Go(wal.writer.run)
	wal.done.Go(func() { wal.watchWrites(cfg.WriteTimeout, wal.closed) })
	return wal, nil
}

// loadForWriting loads a WAL that can be trusted, and makes its last frame durable.
func (wal *WAL) loadForWriting() error {
	if err := wal.checkNotMarked(); err != nil {
		return err
	}
	last, err := wal.writer.load()
	if err != nil {
		return err
	}
	if err := wal.writer.warnOfPossibleTruncation(); err != nil {
		return err
	}
	if err := wal.watchFiles(); err != nil {
		return err
	}
	if err := wal.writer.rewriteLastFrame(last); err != nil {
		return err
	}
	return wal.writer.adoptSpares()
}

func newWAL(cfg Config) *WAL {
	wal := &WAL{
		writeMonitor: writeMonitor{cfg: cfg, failed: make(chan struct{})}, votes: newVoteStore(cfg.Dir, cfg.Watcher),
		closed: make(chan struct{}), nextBatch: newBatch(),
	}
	wal.writer = &writer{wal: wal, wake: make(chan struct{}, 1), ended: make(chan struct{})}
	for shard := range cfg.Shards {
		wal.logs = append(wal.logs, &Log{wal: wal, shard: uint16(shard), snapshotAndCommitIndexes: func() (uint64, uint64) { return 0, 0 }})
	}
	return wal
}

// createEmptyWAL builds an empty WAL in a temporary directory and renames that directory, so that the creation is
// atomic even across a crash.
func createEmptyWAL(cfg Config) error {
	tmpCfg := cfg
	tmpCfg.Dir += ".tmp"
	if err := os.RemoveAll(tmpCfg.Dir); err != nil {
		return err
	}
	if err := os.Mkdir(tmpCfg.Dir, 0o700); err != nil {
		return err
	}
	id, err := createVotesFileWithNewID(tmpCfg)
	if err != nil {
		return err
	}
	first := segmentRange{fileNumber: firstFileNumber}
	path := segmentPath(tmpCfg.Dir, first.fileNumber)
	if err := cfg.Files.Create(path, int64(cfg.SegmentSize), nil); err != nil {
		return err
	}
	f, err := cfg.Files.Open(path)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(sealFrame(appendSegmentList(newFrame(nil), []segmentRange{first}), id, 0), 0)
	if err == nil {
		err = f.Sync()
	}
	if err := errors.Join(err, f.Close(), platform.SyncDir(tmpCfg.Dir)); err != nil {
		return err
	}
	if err := os.Rename(tmpCfg.Dir, cfg.Dir); err != nil {
		return err
	}
	return platform.SyncDir(filepath.Dir(cfg.Dir))
}

// Log returns the log of a shard's replica.
func (wal *WAL) Log(shard int) *Log { return wal.logs[shard] }

// Close writes the pending entries and closes the files. The caller must not write afterwards. If the WAL has
// failed, Close does not wait, because a write may be hung. Later calls return nil immediately, even if the
// first call has not finished.
func (wal *WAL) Close() error {
	if wal.isClosing.Swap(true) { // Waiting for a sync.Once would stop virtual time in tests.
		return nil
	}
	close(wal.closed)
	if wal.Failure() == nil {
		wal.done.Wait()
		return wal.writer.closeFiles()
	}
	go func() {
		wal.done.Wait()
		_ = wal.writer.closeFiles() // The earlier failure is the error that matters.
	}()
	return nil
}

// WaitForWrites returns once a closed WAL has no pending write. It never returns if a write hangs.
func (wal *WAL) WaitForWrites() { wal.done.Wait() }

func (w *writer) closeFiles() error {
	wal := w.wal
	errs := []error{wal.votes.close()}
	for _, s := range slices.Concat(w.sealed, w.spare, []*segment{w.active}) {
		if s != nil {
			errs = append(errs, s.Close())
		}
	}
	w.sealed = nil
	w.spare = nil
	w.active = nil
	return errors.Join(errs...)
}

// run writes batches until the WAL is closed or a write fails.
func (w *writer) run() {
	wal := w.wal
	defer close(w.ended)
	spare := newBatch()
	for closing := false; !closing; {
		select {
		case <-w.wake:
		case <-wal.closed:
			closing = true // Write the remaining batches, then stop.
		}
		// Let a leader send its entry first. A commit waits longer for a follower's fsync than for the leader's.
		runtime.Gosched()
		for b := w.swapBatch(spare); b != nil; b = w.swapBatch(spare) {
			if err := w.write(b); err != nil {
				wal.fail(fmt.Errorf("cannot write to the write-ahead log in %s: %w. %s", wal.cfg.Dir, err, failedWriteAdvice))
				return
			}
			spare = b
		}
	}
	if w.pendingSegment != nil {
		w.spare = append(w.spare, <-w.pendingSegment)
		w.spare = slices.DeleteFunc(w.spare, func(s *segment) bool { return s == nil })
	}
}

func (wal *WAL) wakeWriter() {
	select {
	case wal.writer.wake <- struct{}{}:
	default:
	}
}

// swapBatch returns the next batch to write, and resets spare to collect further appends. It returns nil if there
// is nothing to write.
func (w *writer) swapBatch(spare *batch) *batch {
	wal := w.wal
	wal.mu.Lock()
	defer wal.mu.Unlock()
	b := wal.nextBatch
	if b.isEmpty() {
		return nil
	}
	if cap(spare.frame) > maxReusedFrameSize {
		spare.frame = nil
	}
	clear(spare.entries)
	clear(spare.freedBytes)
	*spare = batch{
		frame:      newFrame(spare.frame),
		entries:    spare.entries[:0],
		bounds:     spare.bounds[:0],
		freedBytes: spare.freedBytes,
		done:       make(chan struct{}),
	}
	wal.nextBatch = spare
	return b
}

// write makes a batch durable and wakes its callers. The write timeout includes the time to switch to a new
// segment.
func (w *writer) write(b *batch) error {
	wal := w.wal
	end := wal.beginWrite(&wal.frameWrite)
	defer end()
	if size := int64(len(b.frame)) + endMarkLen; w.active.usedBytes > 0 && w.active.usedBytes+size > int64(wal.cfg.SegmentSize) {
		if err := w.rotate(); err != nil {
			return err
		}
	}
	at := w.active.usedBytes
	if err := w.writeFrame(b.frame); err != nil {
		return err
	}
	w.recordDurableBatch(b, at)
	close(b.done)
	if wal.isClosing.Load() {
		return nil
	}
	w.prepareNextSegment()
	return w.continueCompaction()
}

// writeFrame appends a frame to the active segment and fsyncs it.
func (w *writer) writeFrame(frame []byte) error {
	wal := w.wal
	frame = sealFrame(frame, wal.votes.walID, w.position)
	began := time.Now()
	if _, err := w.active.WriteAt(frame, w.active.usedBytes); err != nil {
		return err
	}
	written := time.Now()
	if err := w.active.Sync(); err != nil {
		return err
	}
	ended := time.Now()
	wal.recordWrite(ended.Sub(began), ended.Sub(written))
	w.active.addFrame(frame)
	w.position += uint64(len(frame))
	if ended.Sub(w.lastSampleAt) >= sampleInterval {
		w.lastSampleAt = ended
		w.expectLastFrame(w.active)
	}
	return nil
}

// recordDurableBatch records where the batch's entries are on disk, and updates the live sizes of the segments and
// the durable bounds of the logs. The batch was written at offset at of the active segment.
func (w *writer) recordDurableBatch(b *batch, at int64) {
	wal := w.wal
	wal.mu.Lock()
	defer wal.mu.Unlock()
	for file, bytes := range b.freedBytes {
		wal.segments[file].liveBytes -= bytes
	}
	for i := range b.entries {
		e := &b.entries[i]
		if e.log.recordEntryLocation(e, entryLocation{w.active.fileNumber, uint32(at) + e.offset, e.size}) {
			w.active.liveBytes += int64(e.size)
			if e.entry == nil {
				wal.segments[e.copiedFrom.fileNumber].liveBytes -= int64(e.copiedFrom.size)
			}
		}
	}
	for _, c := range b.bounds {
		c.log.durableBounds = c.bounds
	}
}
