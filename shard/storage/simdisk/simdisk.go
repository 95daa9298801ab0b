// Package simdisk simulates a disk for tests. The disk loses unsynced data in a power failure, and its fsyncs take
// virtual time. A test can also make it fail, stall or fill up.
//
// The disk holds the event history and the segments of the write-ahead log, where a node stores everything that it
// acknowledges. The files are real, and play the role of the page cache, so other readers see what a process would
// see. For each sector that was written since the last fsync, the simulation remembers the previous content, which
// is what the disk itself holds.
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

// sectorSize is the number of bytes that a disk writes atomically.
const sectorSize = 512

// These errors wrap the error numbers that a kernel would return.
var (
	// ErrIO is returned by a disk that is failing or has no power.
	ErrIO = fmt.Errorf("the simulated disk: %w", syscall.EIO)
	// ErrFull is returned by a disk that is full.
	ErrFull = fmt.Errorf("the simulated disk: %w", syscall.ENOSPC)
)

// Disk is a simulated disk, and implements wal.Files. Its methods are safe for concurrent use.
type Disk struct {
	real     wal.Files
	syncTime func() time.Duration

	mu         sync.Mutex // guards the following fields, and is held while a file is modified
	rand       *rand.Rand
	unsynced   map[string]*unsyncedFile // by path
	poweredOff bool
	failSyncs  bool
	full       bool
	stallEnded chan struct{} // closed when the stall ends; nil if fsyncs are not stalled
}

var _ wal.Files = (*Disk)(nil)

// unsyncedFile holds the sectors of a file that have not reached the disk, by offset.
type unsyncedFile struct {
	sectors map[int64]*unsyncedSector
}

// unsyncedSector is a sector whose content on the disk differs from its content in the file.
type unsyncedSector struct {
	onDisk []byte
	// awaitsNextSync is true if the next fsync will write the sector. A failed fsync clears it, as a real kernel does.
	awaitsNextSync bool
}

// New returns a disk on which each fsync takes the duration that syncTime returns. The seed determines which writes
// survive a power failure.
func New(seed uint64, syncTime func() time.Duration) *Disk {
	return &Disk{
		real: wal.OS{}, syncTime: syncTime,
		rand: rand.New(rand.NewPCG(seed, 1)), unsynced: make(map[string]*unsyncedFile),
	}
}

// FailSyncs makes fsyncs fail, or succeed again. As with a real kernel, no later fsync writes the data of a failed
// fsync, although that data can still be read.
func (d *Disk) FailSyncs(fail bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.failSyncs = fail
}

// SetFull makes writes fail for lack of space, or succeed again.
func (d *Disk) SetFull(full bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.full = full
}

// StallSyncs makes fsyncs block until it is called with false.
func (d *Disk) StallSyncs(stall bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	switch {
	case stall && d.stallEnded == nil:
		d.stallEnded = make(chan struct{})
	case !stall && d.stallEnded != nil:
		close(d.stallEnded)
		d.stallEnded = nil
	}
}

// PowerOff makes all later operations fail. Any fsync in progress fails too.
func (d *Disk) PowerOff() {
	d.StallSyncs(false)
	d.mu.Lock()
	defer d.mu.Unlock()
	d.poweredOff = true
}

// CrashMode determines which unsynced writes survive a power failure.
type CrashMode int

// These are the crash modes.
const (
	KeepNothing       CrashMode = iota // All unsynced writes are lost.
	KeepEverything                     // All unsynced writes survive.
	KeepRandomSectors                  // Random sectors survive, which results in torn writes.
	numCrashModes
)

// RandomCrashMode returns a crash mode chosen with the disk's random source.
func (d *Disk) RandomCrashMode() CrashMode {
	d.mu.Lock()
	defer d.mu.Unlock()
	return CrashMode(d.rand.IntN(int(numCrashModes)))
}

// ApplyPowerFailure reverts unsynced writes in the directory to, which must be a copy of the disk's directory from.
// It returns the number of unsynced sectors, including those that survive. The disk must be powered off.
func (d *Disk) ApplyPowerFailure(from, to string, mode CrashMode) (unsyncedSectors int, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.poweredOff {
		return 0, errors.New("the disk still has power")
	}
	for _, path := range slices.Sorted(maps.Keys(d.unsynced)) {
		name, err := filepath.Rel(from, path)
		if err != nil {
			return unsyncedSectors, err
		}
		unsyncedSectors += len(d.unsynced[path].sectors)
		if err := d.revertUnsynced(filepath.Join(to, name), d.unsynced[path], mode); err != nil {
			return unsyncedSectors, err
		}
	}
	return unsyncedSectors, nil
}

// revertUnsynced restores the on-disk content of a file's unsynced sectors, except those that survive according to
// mode.
func (d *Disk) revertUnsynced(path string, p *unsyncedFile, mode CrashMode) error {
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if errors.Is(err, os.ErrNotExist) {
		return nil // The file was removed directly, and not through the Disk.
	}
	if err != nil {
		return err
	}
	for _, at := range slices.Sorted(maps.Keys(p.sectors)) {
		s := p.sectors[at]
		persisted := s.awaitsNextSync && (mode == KeepEverything || mode == KeepRandomSectors && d.rand.IntN(2) == 0)
		if !persisted && err == nil {
			_, err = f.WriteAt(s.onDisk, at)
		}
	}
	return errors.Join(err, f.Close())
}

// SuccessorAfterKill returns a new Disk that represents this one after its process was killed. The new Disk uses the
// directory to, which must be a copy of the directory from. All written data is readable, but unsynced data is
// still not durable. The receiver must be powered off, so that late calls of the killed process fail.
func (d *Disk) SuccessorAfterKill(from, to string) (*Disk, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.poweredOff {
		return nil, errors.New("the disk still has power")
	}
	restarted := New(d.rand.Uint64(), d.syncTime)
	restarted.failSyncs, restarted.full = d.failSyncs, d.full
	for path, p := range d.unsynced {
		name, err := filepath.Rel(from, path)
		if err != nil {
			return nil, err
		}
		restarted.unsynced[filepath.Join(to, name)] = p
	}
	clear(d.unsynced) // The successor's mutex now guards these files.
	return restarted, nil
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
func (d *Disk) Create(path string, size int64, hasTime func() bool) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.poweredOff {
		return ErrIO
	}
	if d.full {
		return ErrFull
	}
	return d.real.Create(path, size, hasTime)
}

// Remove implements wal.Files. The removal is durable immediately.
func (d *Disk) Remove(path string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.poweredOff {
		return ErrIO
	}
	delete(d.unsynced, path)
	return d.real.Remove(path)
}

// SyncDir implements wal.Files.
func (d *Disk) SyncDir(dir string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.poweredOff {
		return ErrIO
	}
	return d.real.SyncDir(dir)
}

// Rename implements wal.Files. The new name is durable immediately, but unsynced content is not.
func (d *Disk) Rename(from, to string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.poweredOff {
		return ErrIO
	}
	if err := d.real.Rename(from, to); err != nil {
		return err
	}
	delete(d.unsynced, to)
	if p := d.unsynced[from]; p != nil {
		d.unsynced[to] = p
		delete(d.unsynced, from)
	}
	return nil
}

// Space implements wal.Files. It always reports an empty disk, so that tests do not depend on the real one. SetFull
// therefore simulates a disk that fills up without warning.
func (d *Disk) Space(string) (free, total uint64, err error) {
	const size = 1 << 40
	return size, size, nil
}

// NoteExternalSyncs implements wal.Files. It takes the time of that many fsyncs, but never stalls or fails.
func (d *Disk) NoteExternalSyncs(count int) {
	for range count {
		<-time.After(d.syncTime())
	}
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

// file is an open file on a simulated disk.
type file struct {
	wal.File
	disk *Disk
	path string
}

// WriteAt implements io.WriterAt. On a full disk, it writes only up to the end of the first sector.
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

// Truncate implements wal.File. The new size is durable immediately.
func (f *file) Truncate(size int64) error {
	d := f.disk
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.poweredOff {
		return ErrIO
	}
	if p := d.unsynced[f.path]; p != nil {
		maps.DeleteFunc(p.sectors, func(at int64, _ *unsyncedSector) bool { return at >= size })
	}
	return f.File.Truncate(size)
}

// markDirty saves the on-disk content of the sectors that are about to be written, and marks them as dirty.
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
		p.sectors[s].awaitsNextSync = true
	}
	return nil
}

// readSector reads the sector at the given offset. Bytes past the end of the file are zero.
func (f *file) readSector(at int64) ([]byte, error) {
	content := make([]byte, sectorSize)
	if _, err := f.ReadAt(content, at); err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	return content, nil
}

// Sync implements wal.File. If it returns nil, everything that was written before the call is on the disk.
func (f *file) Sync() error {
	d := f.disk
	d.mu.Lock()
	written, err := f.dirtySectors()
	stalled := d.stallEnded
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
			p.sectors[at].awaitsNextSync = false
		}
		return ErrIO
	}
	return f.markSynced(p, written)
}

// dirtySectors returns the current content of the dirty sectors by offset, which is what an fsync that starts now
// writes.
func (f *file) dirtySectors() (map[int64][]byte, error) {
	p := f.disk.unsynced[f.path]
	if p == nil {
		return nil, nil
	}
	written := make(map[int64][]byte)
	for at, s := range p.sectors {
		if !s.awaitsNextSync {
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

// markSynced records that an fsync has written the given sectors. A sector that was modified during the fsync stays
// dirty.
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
