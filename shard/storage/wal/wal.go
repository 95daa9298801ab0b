package wal

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"stockade/internal/platform"
)

// Config configures a journal.
type Config struct {
	Dir    string
	Shards int // number of logs, which are numbered from 0
	// Rebuild: the replicas had a log before. If the journal must be created now, their votes are
	// lost, and they may not vote until they are rebuilt; see Votes.
	Rebuild     bool
	SegmentSize int
	Recent      int           // how many of the newest entries of each log are kept in memory
	Deadline    time.Duration // for one write, after which the node ends
	Files       Files         // nil: OS
	// Fatal is called once, after a write failed or took too long, or damage was read. It must end
	// the process and not block.
	Fatal func(error)
	// Wrote receives the duration of each write, and of the sync in it. Optional.
	Wrote func(all, sync time.Duration)
}

// Journal is the log and the votes of a node. All methods are safe for concurrent use.
//
// Goroutines until Close: one writes, one watches the deadline, and another one creates a new
// segment when needed.
type Journal struct {
	health    // with the configuration
	votes     voteStore
	logs      []*Log
	closed    chan struct{}
	closeOnce sync.Once
	done      sync.WaitGroup
	writer    *writer

	// mu guards the logs and the following fields. It is never held during a read, write or sync.
	mu        sync.Mutex
	nextBatch *batch
	segments  map[uint32]*segment // by file; removed ones stay for concurrent readers
}

// writer writes the frames. Its own fields are used by its goroutine only, and before that by load.
type writer struct {
	wal   *Journal
	wake  chan struct{} // the next frame is not empty
	ended chan struct{} // closed when the writer has ended

	position       uint64
	active         *segment
	sealed         []*segment // the other live ones, oldest first
	spare          []*segment
	pendingSegment chan segmentResult // receives a segment being created; nil if there is none
	lastFile       uint32
}

// segment is a file.
type segment struct {
	segmentRange
	File
	path      string
	usedBytes int64 // bytes written
	liveBytes int64 // bytes of live entries; guarded by Journal.mu
}

// batch is the content of the next frame. Journal.mu guards its fields until the writer takes it.
type batch struct {
	frame      []byte
	entries    []batchEntry
	bounds     []boundsChange
	freedBytes map[uint32]int64 // bytes by file that no replica's log needs once the frame is on disk
	done       chan struct{}    // closed once the frame is on disk
}

// batchEntry is an entry in a batch.
type batchEntry struct {
	log          *Log
	index        uint64
	entry        *raft.Log  // nil for an old entry that is moved, so that its segment can be used again
	copiedFrom   diskExtent // of a copy: place of the original
	offset, size uint32
}

type boundsChange struct {
	log *Log
	bounds
}

func newBatch() *batch {
	return &batch{frame: newFrame(nil), freedBytes: make(map[uint32]int64), done: make(chan struct{})}
}

func (b *batch) isEmpty() bool { return len(b.frame) == frameHeaderLen }

// maxReusedFrameSize is the largest frame buffer that is reused: more than entries need at full load.
const maxReusedFrameSize = 4 << 20

// errClosed is returned by writes after Close.
var errClosed = errors.New("the write-ahead log is closed")

// Open opens the journal in a directory, or creates one if the directory does not exist. It
// verifies all content. If that fails with a *DamageError, nothing was changed.
func Open(cfg Config) (*Journal, error) {
	if cfg.Files == nil {
		cfg.Files = OS{}
	}
	if cfg.Wrote == nil {
		cfg.Wrote = func(time.Duration, time.Duration) {}
	}
	if _, err := os.Stat(cfg.Dir); errors.Is(err, os.ErrNotExist) {
		if err := create(cfg); err != nil {
			return nil, fmt.Errorf("create write-ahead log %s: %w", cfg.Dir, err)
		}
	}
	j := newWAL(cfg)
	last, err := j.writer.load()
	if err == nil {
		err = j.writer.rewriteLastFrame(last)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("open write-ahead log %s: %w", cfg.Dir, err), j.writer.closeFiles())
	}
	j.done.Go(j.writer.run)
	j.done.Go(func() { j.watchWrites(cfg.Deadline, j.closed) })
	return j, nil
}

func newWAL(cfg Config) *Journal {
	j := &Journal{
		health: health{cfg: cfg, failed: make(chan struct{})}, votes: voteStore{dir: cfg.Dir},
		closed: make(chan struct{}), nextBatch: newBatch(),
	}
	j.writer = &writer{wal: j, wake: make(chan struct{}, 1), ended: make(chan struct{})}
	for shard := range cfg.Shards {
		j.logs = append(j.logs, &Log{wal: j, shard: uint16(shard), progress: func() (uint64, uint64) { return 0, 0 }})
	}
	return j
}

// create makes an empty journal in a temporary directory and renames it, so that a crash leaves all
// of it or nothing.
func create(cfg Config) error {
	tmpCfg := cfg
	tmpCfg.Dir += ".tmp"
	if err := os.RemoveAll(tmpCfg.Dir); err != nil {
		return err
	}
	if err := os.Mkdir(tmpCfg.Dir, 0o700); err != nil {
		return err
	}
	id, err := createVotes(tmpCfg)
	if err != nil {
		return err
	}
	first := segmentRange{file: 1}
	path := segmentPath(tmpCfg.Dir, first.file)
	if err := cfg.Files.Create(path, int64(cfg.SegmentSize)); err != nil {
		return err
	}
	f, err := cfg.Files.Open(path)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(sealFrame(appendSegments(newFrame(nil), []segmentRange{first}), id, 0), 0)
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

// Log is the log of a shard's replica.
func (j *Journal) Log(shard int) *Log { return j.logs[shard] }

// Close writes what was appended and closes the files. There must be no more writes. After a
// failure it does not wait, because a write may hang.
func (j *Journal) Close() (err error) {
	j.closeOnce.Do(func() {
		close(j.closed)
		if j.Failure() == nil {
			j.done.Wait()
			err = j.writer.closeFiles()
			return
		}
		go func() {
			j.done.Wait()
			_ = j.writer.closeFiles() // the failure matters more
		}()
	})
	return err
}

func (w *writer) closeFiles() error {
	j := w.wal
	errs := []error{j.votes.close()}
	for _, s := range slices.Concat(w.sealed, w.spare, []*segment{w.active}) {
		if s != nil {
			errs = append(errs, s.Close())
		}
	}
	w.sealed, w.spare, w.active = nil, nil, nil
	return errors.Join(errs...)
}

func (w *writer) run() {
	j := w.wal
	defer close(w.ended)
	spare := newBatch()
	for closing := false; !closing; {
		select {
		case <-w.wake:
		case <-j.closed:
			closing = true // stop after one more write
		}
		for b := w.swapBatch(spare); b != nil; b = w.swapBatch(spare) {
			if err := w.write(b); err != nil {
				j.fail(fmt.Errorf("cannot write to the write-ahead log in %s: %w. %s", j.cfg.Dir, err, failedWriteAdvice))
				return
			}
			spare = b
		}
	}
	if w.pendingSegment != nil {
		w.spare = append(w.spare, (<-w.pendingSegment).segment)
		w.spare = slices.DeleteFunc(w.spare, func(s *segment) bool { return s == nil })
	}
}

func (j *Journal) wakeWriter() {
	select {
	case j.writer.wake <- struct{}{}:
	default:
	}
}

// swapBatch returns the batch to write, if it has anything, and replaces it by spare.
func (w *writer) swapBatch(spare *batch) *batch {
	j := w.wal
	j.mu.Lock()
	defer j.mu.Unlock()
	b := j.nextBatch
	if b.isEmpty() {
		return nil
	}
	if cap(spare.frame) > maxReusedFrameSize {
		spare.frame = nil
	}
	clear(spare.entries)
	clear(spare.freedBytes)
	*spare = batch{frame: newFrame(spare.frame), entries: spare.entries[:0], bounds: spare.bounds[:0], freedBytes: spare.freedBytes, done: make(chan struct{})}
	j.nextBatch = spare
	return b
}

// write makes a batch durable and wakes its callers. The deadline includes the time for a new
// segment.
func (w *writer) write(b *batch) error {
	j := w.wal
	end := j.beginWrite(&j.frameWrite)
	defer end()
	if size := int64(len(b.frame)); w.active.usedBytes > 0 && w.active.usedBytes+size > int64(j.cfg.SegmentSize) {
		if err := w.rotate(); err != nil {
			return err
		}
	}
	at := w.active.usedBytes
	if err := w.writeFrame(b.frame); err != nil {
		return err
	}
	w.publish(b, at)
	close(b.done)
	return nil
}

// writeFrame appends a frame to the newest segment.
func (w *writer) writeFrame(frame []byte) error {
	j := w.wal
	frame = sealFrame(frame, j.votes.walID, w.position)
	began := time.Now()
	if _, err := w.active.WriteAt(frame, w.active.usedBytes); err != nil {
		return err
	}
	written := time.Now()
	if err := w.active.Sync(); err != nil {
		return err
	}
	ended := time.Now()
	j.cfg.Wrote(ended.Sub(began), ended.Sub(written))
	w.active.usedBytes += int64(len(frame))
	w.position += uint64(len(frame))
	return nil
}

// publish makes the entries readable from disk.
func (w *writer) publish(b *batch, at int64) {
	j := w.wal
	j.mu.Lock()
	defer j.mu.Unlock()
	for file, bytes := range b.freedBytes {
		j.segments[file].liveBytes -= bytes
	}
	for i := range b.entries {
		e := &b.entries[i]
		if e.log.recordExtent(e, diskExtent{w.active.file, uint32(at) + e.offset, e.size}) {
			w.active.liveBytes += int64(e.size)
			if e.entry == nil {
				j.segments[e.copiedFrom.file].liveBytes -= int64(e.copiedFrom.size)
			}
		}
	}
	for _, c := range b.bounds {
		c.log.durable = c.bounds
	}
}
