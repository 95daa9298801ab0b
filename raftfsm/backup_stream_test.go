package raftfsm

import (
	"bytes"
	"errors"
	"io"
	"testing"
	"testing/iotest"

	"stockade/raftfsm/format"
)

// newerBackup returns a backup of an unknown format, whose only shard has the given size.
func newerBackup(t *testing.T, shardBytes int) []byte {
	t.Helper()
	var file bytes.Buffer
	w, err := NewBackupWriter(&file, BackupHeader{Format: format.Newest + 1})
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(w.WriteShard(bytes.NewReader(make([]byte, shardBytes))), w.Close()); err != nil {
		t.Fatal(err)
	}
	return file.Bytes()
}

func TestBackupStreamPassesBackupsUnchanged(t *testing.T) {
	for name, file := range map[string][]byte{
		"current format":            backupOf(t, fsmWithReservations(t, 3)),
		"newer format, many frames": newerBackup(t, 2*dataFramePayloadSize),
	} {
		stream, err := NewBackupStream(bytes.NewReader(file))
		if err == nil {
			err = iotest.TestReader(stream, file)
		}
		if err != nil {
			t.Errorf("%s: %.200v", name, err)
		}
	}
}

func TestBackupStreamFindsDamage(t *testing.T) {
	good := newerBackup(t, 2*dataFramePayloadSize)
	wantDamage := func(change string, at int, file []byte) {
		t.Helper()
		stream, err := NewBackupStream(bytes.NewReader(file))
		if err == nil {
			_, err = io.Copy(io.Discard, stream)
		}
		if !errors.Is(err, ErrBackupDamaged) {
			t.Errorf("%s at byte %d: got %v, want ErrBackupDamaged", change, at, err)
		}
	}
	secondFrame := len(backupMagic) + frameHeaderLen + dataFramePayloadSize
	endFrame := len(good) - frameHeaderLen - endFramePayloadLen
	for _, at := range []int{0, len(backupMagic), secondFrame, secondFrame + 100, endFrame - 1, endFrame, len(good) - 1} {
		wantDamage("truncated", at, good[:at])
		modified := bytes.Clone(good)
		modified[at] ^= 1
		wantDamage("modified", at, modified)
	}
	wantDamage("extended", len(good), append(good, 0))
}
