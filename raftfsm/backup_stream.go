package raftfsm

import (
	"bytes"
	"errors"
	"io"
	"time"
)

// BackupStream passes a backup through unchanged, and verifies its checksums and its end on the way. Unlike
// VerifyBackup, it does not decode the shards. It therefore needs little memory, and accepts backups of newer formats,
// which must keep the layout of the frames.
type BackupStream struct {
	ClusterID string // The ID of the cluster that was backed up.
	// TakenAt and MayBeIncomplete are those of the BackupHeader.
	TakenAt         time.Time
	MayBeIncomplete bool

	frames   *frameReader
	received bytes.Buffer // The bytes that frames has consumed, and that Read has not returned yet.
}

// NewBackupStream reads the header of a backup from r.
func NewBackupStream(r io.Reader) (*BackupStream, error) {
	s := new(BackupStream)
	backup, err := NewBackupReader(io.TeeReader(r, &s.received))
	if backup == nil || errors.Is(err, ErrBackupDamaged) {
		return nil, err
	}
	s.ClusterID = backup.Header.ClusterID
	s.TakenAt = backup.Header.TakenAt
	s.MayBeIncomplete = backup.Header.MayBeIncomplete
	s.frames = backup.frames
	return s, nil
}

// Read implements io.Reader. It returns io.EOF only at the end of a complete backup. If the backup is corrupt or
// truncated, the error wraps ErrBackupDamaged.
func (s *BackupStream) Read(p []byte) (int, error) {
	if s.received.Len() == 0 {
		s.frames.unreadPayload = nil // Skip to the next frame.
	}
	if err := s.frames.fill(); err != nil {
		return 0, wrapBackupError(err)
	}
	return s.received.Read(p)
}

// PeekBackupHeader returns the header of a backup, and a reader for the whole backup. It reads the input only once. The
// header is nil if it is unreadable, which a full verification then reports.
func PeekBackupHeader(input io.Reader) (*BackupHeader, io.Reader) {
	var consumed bytes.Buffer
	backup, err := NewBackupReader(io.TeeReader(input, &consumed))
	whole := io.MultiReader(&consumed, input)
	if err != nil {
		return nil, whole
	}
	return &backup.Header, whole
}
