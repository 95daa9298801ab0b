// Package simdisk is a disk for tests that forgets what was not synced when its
// power fails, makes syncs take virtual time, and fails, stalls and fills up when a
// test wants it to.
//
// It lies under the segments of the journal, which is where a node keeps what it
// acknowledged. Files are real ones below a directory, so that whatever else reads
// them sees what a process would see: the page cache. What the disk itself has is
// known by what was written since the last sync: for each such sector the disk
// remembers what was there before.
package simdisk

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"time"

	"stockade/shard/storage/wal"
)

// sectorSize is what a disk writes as a whole.
const sectorSize = 512

// Errors of a disk, as a kernel would say them.
var (
	// ErrIO is what a failing disk, or one without power, answers.
	ErrIO = fmt.Errorf("the simulated disk: %w", syscall.EIO)
	// ErrFull is what a full disk answers.
	ErrFull = fmt.Errorf("the simulated disk: %w", syscall.ENOSPC)
)

// Disk is one disk. It implements wal.Files; its methods are safe for concurrent
// use.
type Disk struct {
	real     wal.Files
	syncTime func() time.Duration

	mu         sync.Mutex // guards what follows, and is held while a file is changed
	rand       *rand.Rand
	unsynced   map[string]*unsyncedFile // by path: what is not on the disk yet
	poweredOff bool
	failSyncs  bool // syncs
	full       bool
	stalled    chan struct{} // closed when syncs go on; nil: they do
}

var _ wal.Files = (*Disk)(nil)

// unsyncedFile is what of a file is not on the disk.
type unsyncedFile struct {
	sectors map[int64]*unsyncedSector
}

// unsyncedSector is a sector whose content on the disk is not the file's.
type unsyncedSector struct {
	onDisk []byte
	dirty  bool // the next sync writes it; not so after a sync failed, as with a kernel
}

// New makes a disk whose syncs take what syncTime says, in the time of the test.
// seed decides what a failing power leaves.
func New(seed uint64, syncTime func() time.Duration) *Disk {
	return &Disk{
		real: wal.OS{}, syncTime: syncTime,
		rand: rand.New(rand.NewPCG(seed, 1)), unsynced: make(map[string]*unsyncedFile),
	}
}

// Fail makes syncs fail, or work again. As with a kernel, what a failed sync should
// have written is never written by a later one, though it can be read.
func (d *Disk) Fail(fail bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.failSyncs = fail
}

// Fill makes writes fail for want of room, or work again.
func (d *Disk) Fill(full bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.full = full
}

// Stall makes syncs take until it is lifted.
func (d *Disk) Stall(stall bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	switch {
	case stall && d.stalled == nil:
		d.stalled = make(chan struct{})
	case !stall && d.stalled != nil:
		close(d.stalled)
		d.stalled = nil
	}
}

// PowerOff makes everything fail from now on. Whoever waits for a sync gets an
// error.
func (d *Disk) PowerOff() {
	d.Stall(false)
	d.mu.Lock()
	defer d.mu.Unlock()
	d.poweredOff = true
}

// Leftover is how a power failure treats what was not synced.
type Leftover int

// What may be left of writes that were not synced.
const (
	Nothing    Leftover = iota // all of them are lost
	Everything                 // all of them made it
	Sectors                    // some sectors did, in any order: torn writes
	numCrashModes
)

// Draw draws one of them.
func (d *Disk) Draw() Leftover {
	d.mu.Lock()
	defer d.mu.Unlock()
	return Leftover(d.rand.IntN(int(numCrashModes)))
}

// Lose makes to, a copy of the disk's directory from, look as after a power failure, and
// returns how many sectors were not synced. The disk must be off.
func (d *Disk) Lose(from, to string, mode Leftover) (lost int, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.poweredOff {
		return 0, errors.New("the disk still has power")
	}
	for _, path := range slices.Sorted(maps.Keys(d.unsynced)) {
		name, err := filepath.Rel(from, path)
		if err != nil {
			return lost, err
		}
		lost += len(d.unsynced[path].sectors)
		if err := d.revertUnsynced(filepath.Join(to, name), d.unsynced[path], mode); err != nil {
			return lost, err
		}
	}
	return lost, nil
}

// revertUnsynced puts back into one file what the disk has of it, but for newer sectors that reached the disk.
func (d *Disk) revertUnsynced(path string, p *unsyncedFile, mode Leftover) error {
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if errors.Is(err, os.ErrNotExist) {
		return nil // somebody removed it, not by way of the disk
	}
	if err != nil {
		return err
	}
	for _, at := range slices.Sorted(maps.Keys(p.sectors)) {
		s := p.sectors[at]
		persisted := s.dirty && (mode == Everything || mode == Sectors && d.rand.IntN(2) == 0)
		if !persisted && err == nil {
			_, err = f.WriteAt(s.onDisk, at)
		}
	}
	return errors.Join(err, f.Close())
}

// Killed is the disk after its process was killed, for to, a copy of its directory from. Everything that
// was written can be read, and what was not synced is still not on the disk. The disk
// must be off; it is of no use any more.
func (d *Disk) Killed(from, to string) (*Disk, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.poweredOff {
		return nil, errors.New("the disk still has power")
	}
	again := New(d.rand.Uint64(), d.syncTime)
	again.failSyncs, again.full = d.failSyncs, d.full
	for path, p := range d.unsynced {
		name, err := filepath.Rel(from, path)
		if err != nil {
			return nil, err
		}
		again.unsynced[filepath.Join(to, name)] = p
	}
	return again, nil
}

// List implements wal.Files.
func (d *Disk) List(dir string) ([]string, error) {
	if d.isPoweredOff() {
		return nil, ErrIO
	}
	return d.real.List(dir)
}

func (d *Disk) isPoweredOff() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.poweredOff
}

// Create implements wal.Files.
func (d *Disk) Create(path string, size int64) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.poweredOff {
		return ErrIO
	}
	if d.full {
		return ErrFull
	}
	return d.real.Create(path, size)
}

// Remove implements wal.Files: it is durable at once.
func (d *Disk) Remove(path string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.poweredOff {
		return ErrIO
	}
	delete(d.unsynced, path)
	return d.real.Remove(path)
}

// Open implements wal.Files.
func (d *Disk) Open(path string) (wal.File, error) {
	if d.isPoweredOff() {
		return nil, ErrIO
	}
	f, err := d.real.Open(path)
	if err != nil {
		return nil, err
	}
	return &file{File: f, disk: d, path: path}, nil
}

// file is an open file.
type file struct {
	wal.File
	disk *Disk
	path string
}

// WriteAt implements io.WriterAt. On a full disk as much is written as fits the
// sector at hand.
func (f *file) WriteAt(b []byte, at int64) (int, error) {
	d := f.disk
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.poweredOff {
		return 0, ErrIO
	}
	room := len(b)
	if d.full {
		room = min(room, int(sectorSize-at%sectorSize))
	}
	if err := f.markDirty(at, room); err != nil {
		return 0, err
	}
	n, err := f.File.WriteAt(b[:room], at)
	if err == nil && room < len(b) {
		err = ErrFull
	}
	return n, err
}

// markDirty remembers what the disk has of the sectors that are about to be written.
func (f *file) markDirty(at int64, length int) error {
	p := f.disk.unsynced[f.path]
	if p == nil {
		p = &unsyncedFile{}
		f.disk.unsynced[f.path] = p
	}
	if p.sectors == nil {
		p.sectors = make(map[int64]*unsyncedSector)
	}
	for s := at / sectorSize * sectorSize; s < at+int64(length); s += sectorSize {
		if p.sectors[s] == nil {
			content, err := f.readSector(s)
			if err != nil {
				return err
			}
			p.sectors[s] = &unsyncedSector{onDisk: content}
		}
		p.sectors[s].dirty = true
	}
	return nil
}

// readSector reads a sector; behind the end of the file there are zeros.
func (f *file) readSector(at int64) ([]byte, error) {
	content := make([]byte, sectorSize)
	if _, err := f.ReadAt(content, at); err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	return content, nil
}

// Sync implements wal.File: when it returns nil, what was written before
// it was called is on the disk.
func (f *file) Sync() error {
	d := f.disk
	d.mu.Lock()
	written, err := f.dirtySectors()
	stalled := d.stalled
	d.mu.Unlock()
	if err != nil {
		return err
	}
	if stalled != nil {
		<-stalled
	}
	<-time.After(d.syncTime())
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.poweredOff {
		return ErrIO
	}
	p := d.unsynced[f.path]
	if p == nil {
		return nil
	}
	if d.failSyncs {
		for at := range written {
			p.sectors[at].dirty = false
		}
		return ErrIO
	}
	return f.markSynced(p, written)
}

// dirtySectors is what a sync that begins now writes.
func (f *file) dirtySectors() (map[int64][]byte, error) {
	p := f.disk.unsynced[f.path]
	if p == nil {
		return nil, nil
	}
	written := make(map[int64][]byte)
	for at, s := range p.sectors {
		if !s.dirty {
			continue
		}
		content, err := f.readSector(at)
		if err != nil {
			return nil, err
		}
		written[at] = content
	}
	return written, nil
}

// markSynced notes what has been written. A sector that was changed meanwhile is still
// to be written.
func (f *file) markSynced(p *unsyncedFile, written map[int64][]byte) error {
	for at, content := range written {
		now, err := f.readSector(at)
		if err != nil {
			return err
		}
		if bytes.Equal(now, content) {
			delete(p.sectors, at)
		} else {
			p.sectors[at].onDisk = content
		}
	}
	return nil
}
