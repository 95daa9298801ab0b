package history

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"go.etcd.io/bbolt"

	"stockade/internal/platform"
)

const (
	// DefaultMaxBytes is the default size limit of a store.
	DefaultMaxBytes = 4 << 30
	// MinMaxBytes is the lowest size limit that can be configured.
	MinMaxBytes = 256 << 20

	// A file is rewritten once its size exceeds oversizePercent of the limit. The margin leaves room for the pages
	// that transactions copy.
	oversizePercent = 150
	// minRewriteInterval keeps a failing rewrite from occupying the disk.
	minRewriteInterval = 10 * time.Minute
	// rewriteMarginBytes is the disk space that a rewrite leaves free, because sales stop if the write-ahead log cannot grow.
	rewriteMarginBytes = 128 << 20
)

var errNoRoomForCopy = errors.New("cannot shrink " + FileName + " because the disk has no room for a copy; free up disk space")

// setSizeLimit sets the limit for EnforceRetention.
func (s *Store) setSizeLimit(now time.Time, configuredBytes, spareDiskBytes int64) {
	s.maxBytes = min(configuredBytes, s.growthLimit(now, spareDiskBytes))
	s.isLimitedByDisk = s.maxBytes < configuredBytes
}

// fileUsage returns the size of the file without its holes, and its size without any free pages.
func (s *Store) fileUsage() (size, inUse int64) {
	_ = s.view(func(tx *bbolt.Tx) error { // After an error, the file is empty.
		size = tx.Size()
		inUse = bytesInUse(tx)
		return nil
	})
	if info, err := os.Stat(s.path); err == nil {
		allocated := max(platform.AllocatedBytes(info), inUse) // A file system that compresses reports less than the data.
		size = min(size, allocated)
	}
	return size, inUse
}

// shrinkFileIfOversized replaces the file with a compact copy after the limit has fallen. bbolt reuses the pages of deleted
// data, but never truncates its file. Writes wait until the file is rewritten.
func (s *Store) shrinkFileIfOversized(now time.Time) error {
	size, inUse := s.fileUsage()
	if !s.isRewriteDue(now, size, s.maxBytes) {
		return nil
	}
	s.rewrittenAt = now
	if !s.hasRoomFor(inUse + rewriteMarginBytes) {
		return errNoRoomForCopy
	}
	s.writeMu.Lock()
	defer s.writeMu.Unlock()
	if err := s.writeCompactCopy(); err != nil {
		return errors.Join(err, s.removeCopy())
	}
	s.reopenMu.Lock()
	defer s.reopenMu.Unlock()
	err := s.db.Load().Close() // Windows cannot replace an open file.
	if err == nil {
		err = os.Rename(s.copyPath(), s.path)
	}
	return errors.Join(err, platform.SyncDir(filepath.Dir(s.path)), s.open(), s.removeCopy())
}

func (s *Store) isRewriteDue(now time.Time, size, limit int64) bool {
	return size > limit*oversizePercent/100 && now.Sub(s.rewrittenAt) >= minRewriteInterval
}

// hasRoomFor reports whether the disk has size bytes free. It returns true if the file system does not report its space.
func (s *Store) hasRoomFor(size int64) bool {
	usage, err := s.diskUsage(filepath.Dir(s.path))
	return err != nil || usage.Total == 0 || usage.Free >= uint64(size)
}

func (s *Store) copyPath() string { return s.path + ".tmp" }

func (s *Store) writeCompactCopy() error {
	compact, err := bbolt.Open(s.copyPath(), 0o600, &bbolt.Options{Timeout: lockTimeout})
	if err != nil {
		return err
	}
	err = recoverCorruption(func() error { return bbolt.Compact(compact, s.db.Load(), maxTransactionBytes) })
	return errors.Join(err, compact.Close())
}

// removeCopy deletes the copy of an unfinished rewrite, if there is one.
func (s *Store) removeCopy() error {
	if err := os.Remove(s.copyPath()); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
