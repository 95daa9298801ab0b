package raftfsm

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"strings"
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

// errorOfDamaged returns the expected error for a damaged backup, which is recognizable only by its first bytes.
func errorOfDamaged(file []byte) error {
	if n := min(len(file), len(backupMagic)); n == 0 || string(file[:n]) != backupMagic[:n] {
		return ErrNotBackup
	}
	return ErrBackupDamaged
}

func TestOtherFileIsNotCalledCorrupt(t *testing.T) {
	for content, advice := range map[string]string{
		"":                                 "it is empty: use another file",
		"\n":                               "use another file",
		"sku,on_hand\nmug,5\n":             "use another file",
		"\x1f\x8b\x08\x00\x00\x00\x00\x00": "unpack it first if it is compressed",
	} {
		_, err := NewBackupReader(strings.NewReader(content))
		if !errors.Is(err, ErrNotBackup) || strings.Contains(err.Error(), "corrupt") || !strings.Contains(err.Error(), advice) {
			t.Errorf("reading %q returned %v, want ErrNotBackup with the advice %q", content, err, advice)
		}
	}
	if _, err := NewBackupReader(iotest.ErrReader(fs.ErrPermission)); !errors.Is(err, fs.ErrPermission) {
		t.Errorf("a failed read returned %v, want its own error", err)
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
		if want := errorOfDamaged(file); !errors.Is(err, want) {
			t.Errorf("%s at byte %d: got %v, want %v", change, at, err, want)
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
