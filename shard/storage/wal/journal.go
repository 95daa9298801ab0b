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
	health  // with the configuration
	votes   voteStore
	logs    []*Log
	closed  chan struct{}
	closing sync.Once
	done    sync.WaitGroup
	writer  *writer

	// mu guards the logs and the following fields. It is never held during a read, write or sync.
	mu       sync.Mutex
	next     *batch
	segments map[uint32]*segment // by file; removed ones stay for concurrent readers
}

// writer writes the frames. Its own fields are used by its goroutine only, and before that by load.
type writer struct {
	journal *Journal
	wake    chan struct{} // the next frame is not empty
	ended   chan struct{} // closed when the writer has ended

	position uint64
	newest   *segment
	sealed   []*segment // the other live ones, oldest first
	spare    []*segment
	made     chan madeSegment // receives a segment being created; nil if there is none
	lastFile uint32
}

// segment is a file.
type segment struct {
	span
	File
	path string
	used int64 // bytes written
	live int64 // bytes of live entries; guarded by Journal.mu
}

// batch is the content of the next frame. Journal.mu guards its fields until the writer takes it.
type batch struct {
	frame   []byte
	entries []placed
	bounds  []changed
	freed   map[uint32]int64 // bytes by file that no replica's log needs once the frame is on disk
	done    chan struct{}    // closed once the frame is on disk
}

// placed is an entry in a batch.
type placed struct {
	log          *Log
	index        uint64
	entry        *raft.Log // nil for an old entry that is moved, so that its segment can be used again
	was          place     // of a copy: place of the original
	offset, size uint32
}

type changed struct {
	log *Log
	bounds
}

func newBatch() *batch {
	return &batch{frame: newFrame(nil), freed: make(map[uint32]int64), done: make(chan struct{})}
}

func (b *batch) empty() bool { return len(b.frame) == frameHeader }

// maxKept is the largest frame buffer that is reused: more than entries need at full load.
const maxKept = 4 << 20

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
	j := newJournal(cfg)
	last, err := j.writer.load()
	if err == nil {
		err = j.writer.settleLast(last)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("open write-ahead log %s: %w", cfg.Dir, err), j.writer.release())
	}
	j.done.Go(j.writer.run)
	j.done.Go(func() { j.watch(cfg.Deadline, j.closed) })
	return j, nil
}

func newJournal(cfg Config) *Journal {
	j := &Journal{
		health: health{cfg: cfg, failed: make(chan struct{})}, votes: voteStore{dir: cfg.Dir},
		closed: make(chan struct{}), next: newBatch(),
	}
	j.writer = &writer{journal: j, wake: make(chan struct{}, 1), ended: make(chan struct{})}
	for shard := range cfg.Shards {
		j.logs = append(j.logs, &Log{journal: j, shard: uint16(shard), settled: func() (uint64, uint64) { return 0, 0 }})
	}
	return j
}

// create makes an empty journal in a temporary directory and renames it, so that a crash leaves all
// of it or nothing.
func create(cfg Config) error {
	made := cfg
	made.Dir += ".tmp"
	if err := os.RemoveAll(made.Dir); err != nil {
		return err
	}
	if err := os.Mkdir(made.Dir, 0o700); err != nil {
		return err
	}
	id, err := createVotes(made)
	if err != nil {
		return err
	}
	first := span{file: 1}
	path := segmentPath(made.Dir, first.file)
	if err := cfg.Files.Create(path, int64(cfg.SegmentSize)); err != nil {
		return err
	}
	f, err := cfg.Files.Open(path)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(sealFrame(appendSegments(newFrame(nil), []span{first}), id, 0), 0)
	if err == nil {
		err = f.Sync()
	}
	if err := errors.Join(err, f.Close(), platform.SyncDir(made.Dir)); err != nil {
		return err
	}
	if err := os.Rename(made.Dir, cfg.Dir); err != nil {
		return err
	}
	return platform.SyncDir(filepath.Dir(cfg.Dir))
}

// Log is the log of a shard's replica.
func (j *Journal) Log(shard int) *Log { return j.logs[shard] }

// Close writes what was appended and closes the files. There must be no more writes. After a
// failure it does not wait, because a write may hang.
func (j *Journal) Close() (err error) {
	j.closing.Do(func() {
		close(j.closed)
		if j.Failure() == nil {
			j.done.Wait()
			err = j.writer.release()
			return
		}
		go func() {
			j.done.Wait()
			_ = j.writer.release() // the failure matters more
		}()
	})
	return err
}

func (w *writer) release() error {
	j := w.journal
	errs := []error{j.votes.close()}
	for _, s := range slices.Concat(w.sealed, w.spare, []*segment{w.newest}) {
		if s != nil {
			errs = append(errs, s.Close())
		}
	}
	w.sealed, w.spare, w.newest = nil, nil, nil
	return errors.Join(errs...)
}

func (w *writer) run() {
	j := w.journal
	defer close(w.ended)
	spare := newBatch()
	for over := false; !over; {
		select {
		case <-w.wake:
		case <-j.closed:
			over = true // stop after one more write
		}
		for b := w.take(spare); b != nil; b = w.take(spare) {
			if err := w.write(b); err != nil {
				j.fail(fmt.Errorf("cannot write to the write-ahead log in %s: %w. %s", j.cfg.Dir, err, neverAgain))
				return
			}
			spare = b
		}
	}
	if w.made != nil {
		w.spare = append(w.spare, (<-w.made).segment)
		w.spare = slices.DeleteFunc(w.spare, func(s *segment) bool { return s == nil })
	}
}

func (j *Journal) signal() {
	select {
	case j.writer.wake <- struct{}{}:
	default:
	}
}

// take returns the batch to write, if it has anything, and replaces it by spare.
func (w *writer) take(spare *batch) *batch {
	j := w.journal
	j.mu.Lock()
	defer j.mu.Unlock()
	b := j.next
	if b.empty() {
		return nil
	}
	if cap(spare.frame) > maxKept {
		spare.frame = nil
	}
	clear(spare.entries)
	clear(spare.freed)
	*spare = batch{frame: newFrame(spare.frame), entries: spare.entries[:0], bounds: spare.bounds[:0], freed: spare.freed, done: make(chan struct{})}
	j.next = spare
	return b
}

// write makes a batch durable and wakes its callers. The deadline includes the time for a new
// segment.
func (w *writer) write(b *batch) error {
	j := w.journal
	end := j.begin(&j.writing)
	defer end()
	if size := int64(len(b.frame)); w.newest.used > 0 && w.newest.used+size > int64(j.cfg.SegmentSize) {
		if err := w.rotate(); err != nil {
			return err
		}
	}
	at := w.newest.used
	if err := w.writeFrame(b.frame); err != nil {
		return err
	}
	w.publish(b, at)
	close(b.done)
	return nil
}

// writeFrame appends a frame to the newest segment.
func (w *writer) writeFrame(frame []byte) error {
	j := w.journal
	frame = sealFrame(frame, j.votes.id, w.position)
	began := time.Now()
	if _, err := w.newest.WriteAt(frame, w.newest.used); err != nil {
		return err
	}
	written := time.Now()
	if err := w.newest.Sync(); err != nil {
		return err
	}
	ended := time.Now()
	j.cfg.Wrote(ended.Sub(began), ended.Sub(written))
	w.newest.used += int64(len(frame))
	w.position += uint64(len(frame))
	return nil
}

// publish makes the entries readable from disk.
func (w *writer) publish(b *batch, at int64) {
	j := w.journal
	j.mu.Lock()
	defer j.mu.Unlock()
	for file, bytes := range b.freed {
		j.segments[file].live -= bytes
	}
	for i := range b.entries {
		e := &b.entries[i]
		if e.log.settle(e, place{w.newest.file, uint32(at) + e.offset, e.size}) {
			w.newest.live += int64(e.size)
			if e.entry == nil {
				j.segments[e.was.file].live -= int64(e.was.size)
			}
		}
	}
	for _, c := range b.bounds {
		c.log.durable = c.bounds
	}
}
