package snapshots

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"hash"
	"hash/crc64"
	"io"
	"os"

	"github.com/hashicorp/raft"

	"stockade/internal/atomicfile"
)

// Open implements raft.SnapshotStore. The content is verified while it is read. Raft's own store first reads the whole
// file, which a leader would repeat for every attempt to reach an absent follower.
func (s *Store) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	if corrupt := s.corruptID.Load(); corrupt != nil && *corrupt == id {
		return nil, nil, fmt.Errorf("%s is corrupt", s.path(id, StateFile))
	}
	encoded, err := atomicfile.ReadFile(s.path(id, metaFile))
	if err != nil {
		return nil, nil, err
	}
	var meta struct { // This layout is defined by hashicorp/raft.
		raft.SnapshotMeta
		CRC []byte
	}
	if err := json.Unmarshal(encoded, &meta); err != nil {
		return nil, nil, fmt.Errorf("%s: %w", s.path(id, metaFile), err)
	}
	file, err := os.Open(s.path(id, StateFile))
	if err != nil {
		return nil, nil, err
	}
	content := &verifyingReader{file: file, bytesLeft: meta.Size, sum: crc64.New(crc64.MakeTable(crc64.ECMA)), wantSum: meta.CRC}
	content.onDamage = func(err error) {
		s.cfg.Logger.Error("a snapshot is corrupt; check the disk", "error", err)
		s.corruptID.Store(&id)
	}
	return &meta.SnapshotMeta, content, nil
}

// verifyingReader reads the content of a snapshot. It withholds the last bytes of a corrupt snapshot, so that a
// follower never receives all of it.
type verifyingReader struct {
	file      *os.File
	bytesLeft int64
	sum       hash.Hash64
	wantSum   []byte
	onDamage  func(error)
}

// Read implements io.Reader.
func (r *verifyingReader) Read(b []byte) (int, error) {
	n, err := r.file.Read(b)
	r.sum.Write(b[:n])
	r.bytesLeft -= int64(n)
	atEnd := r.bytesLeft <= 0 || errors.Is(err, io.EOF)
	if atEnd && !bytes.Equal(r.sum.Sum(nil), r.wantSum) {
		n, err = 0, fmt.Errorf("%s: checksum mismatch", r.file.Name())
	}
	if err != nil && !errors.Is(err, io.EOF) {
		r.onDamage(err)
	}
	return n, err
}

// Close implements io.Closer.
func (r *verifyingReader) Close() error { return r.file.Close() }
