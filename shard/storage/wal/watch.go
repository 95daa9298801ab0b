package wal

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"stockade/internal/atomicfile"
	"stockade/internal/platform"
)

// This file registers the WAL's files with Config.Watcher, and keeps a WAL that has lost a file from being opened again.

const (
	// sampleInterval is the time between two frames that the watcher learns about.
	sampleInterval = time.Second

	// incompleteFile marks a WAL that may lack acknowledged entries or votes, and contains the reason. It is inside the
	// WAL's directory, so that the repair, which moves that directory away, also removes the mark.
	incompleteFile = "incomplete"
)

// watchFiles registers the directory and the votes of a loaded WAL. Loading has registered the segments.
func (wal *WAL) watchFiles() error {
	return errors.Join(wal.cfg.Watcher.Watch(wal.cfg.Dir), wal.cfg.Watcher.WatchContent(wal.votes.path()))
}

// expectLastFrame makes the watcher expect the header of the segment's last frame, which an older copy of the file lacks.
func (w *writer) expectLastFrame(s *segment) {
	w.wal.cfg.Watcher.Expect(s.path, s.lastFrameOffset, s.lastFrameHeader[:])
}

// MarkIncomplete makes Open reject the WAL in dir. It does nothing if the WAL is marked already, or if there is no WAL,
// because the replicas of a new WAL do not vote either (see Config.WithholdVotesIfMissing).
func MarkIncomplete(dir, reason string) error {
	path := filepath.Join(dir, incompleteFile)
	if _, err := os.Stat(path); err == nil {
		return nil
	}
	return ignoreNotExist(atomicfile.WriteFile(path, []byte(reason)))
}

// UnmarkIncomplete durably undoes MarkIncomplete.
func UnmarkIncomplete(dir string) error {
	if err := os.Remove(filepath.Join(dir, incompleteFile)); err != nil {
		return ignoreNotExist(err)
	}
	return platform.SyncDir(dir)
}

// checkNotMarked returns a *DamageError if MarkIncomplete has marked the WAL.
func (wal *WAL) checkNotMarked() error {
	reason, err := atomicfile.ReadFile(filepath.Join(wal.cfg.Dir, incompleteFile))
	if err != nil {
		return ignoreNotExist(err)
	}
	return wal.damageError(wal.cfg.Dir, -1, "%s while the node was running, so acknowledged writes may be missing", reason)
}

func ignoreNotExist(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}
