package raftfsm

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/maphash"
	"io"
	"time"

	"github.com/klauspost/compress/zstd"

	"stockade/allocator"
	"stockade/allocator/ledger"
	"stockade/raftfsm/format"
)

// A backup is the magic and then frames as a snapshot has them, which carry
//
//	the header    in JSON
//	per shard     its compressed snapshot
//
// each as blocks: length (4 bytes, little-endian), content; a block of length 0 ends it. So it can be
// written without knowing how long it gets, and its end frame proves that nothing is missing.
const (
	backupMagic = "STKDBACK"

	secretLen = 16 // of SipHash

	// maxBackupHeader is enough for the vectors of a thousand shards.
	maxBackupHeader = 64 << 20
	// backupWindow bounds the memory that reading takes, and costs little: records repeat soon.
	backupWindow = 1 << 20
)

// ErrBackupDamaged: the bytes are not a backup, or not what was written, or not all of it.
var ErrBackupDamaged = errors.New("the backup is corrupt")

// BackupHeader says what a backup is of. It is a secret, because of the one that it has.
type BackupHeader struct {
	Format      format.Version `json:"format"`
	Number      uint64         `json:"number"` // random, not 0
	ClusterID   string         `json:"cluster_id"`
	Version     string         `json:"version"` // of the program
	Taken       time.Time      `json:"taken"`
	RetentionMS int64          `json:"retention_ms"`
	HashSecret  []byte         `json:"hash_secret"`      // keys and ids mean the same only with it
	InUse       int            `json:"in_use,omitempty"` // so many shards anchor SKUs, the first ones; 0: all
	Split       bool           `json:"split,omitempty"`  // the cluster was: all sell
	Shards      []BackupOfOne  `json:"shards"`
}

// Used is how many shards anchor SKUs, the first ones.
func (h *BackupHeader) Used() int { return cmp.Or(h.InUse, len(h.Shards)) }

// BackupOfOne is what the header says of one shard.
type BackupOfOne struct {
	Time   allocator.Millis `json:"time"` // log time
	Vector allocator.Vector `json:"vector"`
}

// BackupWriter writes a backup: one call of Shard for each, in their order, then Close.
type BackupWriter struct{ frames *frameWriter }

// NewBackupWriter begins a backup.
func NewBackupWriter(w io.Writer, h BackupHeader) (*BackupWriter, error) {
	header, err := json.Marshal(h)
	if err != nil {
		return nil, fmt.Errorf("encode backup header: %w", err)
	}
	if _, err := io.WriteString(w, backupMagic); err != nil {
		return nil, err
	}
	b := &BackupWriter{newFrameWriter(w)}
	blocks := NewBlockWriter(b.frames)
	if _, err := blocks.Write(header); err != nil {
		return nil, err
	}
	return b, blocks.Close()
}

// Shard adds a compressed snapshot.
func (b *BackupWriter) Shard(snapshot io.Reader) error {
	blocks := NewBlockWriter(b.frames)
	if _, err := io.Copy(blocks, snapshot); err != nil {
		return err
	}
	return blocks.Close()
}

// Close ends the backup. It does not close the writer below.
func (b *BackupWriter) Close() error { return b.frames.finish() }

// IsBackup reports whether a file with this beginning is a backup.
func IsBackup(beginning []byte) bool { return bytes.HasPrefix(beginning, []byte(backupMagic)) }

// BackupReader reads a backup.
type BackupReader struct {
	Header BackupHeader
	frames *frameReader
}

// NewBackupReader reads the header.
func NewBackupReader(r io.Reader) (*BackupReader, error) {
	magic := make([]byte, len(backupMagic))
	if _, err := io.ReadFull(r, magic); err != nil || string(magic) != backupMagic {
		return nil, fmt.Errorf("%w: the file does not start with a backup header", ErrBackupDamaged)
	}
	b := &BackupReader{frames: &frameReader{src: &source{r: r, offset: int64(len(magic))}}}
	header, err := io.ReadAll(io.LimitReader(b.Shard(), maxBackupHeader))
	if err != nil {
		return nil, damagedBackup(err)
	}
	if err := json.Unmarshal(header, &b.Header); err != nil {
		return nil, fmt.Errorf("%w: cannot read the header: %w", ErrBackupDamaged, err)
	}
	return b, b.Header.check()
}

// check looks at what a program relies on: checksums prove only that it is what was written.
func (h *BackupHeader) check() error {
	n := len(h.Shards)
	if err := h.Format.Check(format.Newest); err != nil {
		return fmt.Errorf("cannot read the backup: %w", err)
	}
	bad := n == 0 || n > allocator.MaxShards || h.Number == 0 || len(h.HashSecret) != secretLen || h.InUse < 0 || h.InUse > n
	for _, s := range h.Shards {
		bad = bad || len(s.Vector.Sent) != n || len(s.Vector.Acked) != n || len(s.Vector.Received) != n
	}
	if bad {
		return fmt.Errorf("%w: the header is invalid", ErrBackupDamaged)
	}
	return nil
}

// Shard gives the next shard's compressed snapshot, which must be read to its end.
func (b *BackupReader) Shard() io.Reader { return NewBlockReader(b.frames) }

// Close checks that the backup is complete.
func (b *BackupReader) Close() error {
	if err := b.frames.expectEnd(); err != nil {
		return damagedBackup(err)
	}
	return nil
}

func damagedBackup(err error) error {
	if errors.Is(err, ErrSnapshotDamaged) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, io.EOF) {
		return fmt.Errorf("%w: %w", ErrBackupDamaged, err)
	}
	return err
}

// BackupTotals is what is in a backup.
type BackupTotals struct {
	SKUs         int   `json:"skus"`
	Units        int64 `json:"units"`        // on hand
	Reservations int   `json:"reservations"` // open
}

// VerifyBackup reads a backup to its end, and checks everything: checksums, the invariants of each
// shard, and that no unit is missing or there twice between any two. One shard at a time is in
// memory; look gets each, unless it is nil.
func VerifyBackup(r io.Reader, look func(*ledger.State)) (h BackupHeader, all BackupTotals, err error) {
	b, err := NewBackupReader(r)
	if err != nil {
		return h, all, err
	}
	vectors := make([]allocator.Vector, len(b.Header.Shards))
	for i, s := range b.Header.Shards {
		vectors[i] = s.Vector
	}
	if behind := allocator.Behind(vectors); len(behind) > 0 {
		return h, all, fmt.Errorf("%w: the shard states are inconsistent (shards %v are stale)", ErrBackupDamaged, behind)
	}
	books := newBooks(vectors)
	for i := range vectors {
		header, state, err := ReadCompressed(b.Shard())
		if err != nil {
			return h, all, damagedBackup(fmt.Errorf("shard %d: %w", i, err))
		}
		c := state.Config()
		if int(header.Shard) != i || int(c.Shard) != i || c.Shards != len(vectors) || c.InUse != b.Header.Used() || int64(c.Retention) != b.Header.RetentionMS {
			return h, all, fmt.Errorf("%w: unexpected data in place of shard %d of %d", ErrBackupDamaged, i, len(vectors))
		}
		books.add(allocator.ShardID(i), state)
		all.add(state)
		if look != nil {
			look(state)
		}
	}
	if err := b.Close(); err != nil {
		return h, all, err
	}
	return b.Header, all, books.close()
}

func (t *BackupTotals) add(s *ledger.State) {
	skus, units := s.Anchored()
	t.SKUs += skus
	t.Units += int64(units)
	t.Reservations += s.Stats().Live
}

// books compare what each shard sent with what the others have taken in, for all SKUs at once: a
// unit counts as the hash of its SKU, so sums are equal only if each SKU's are, but for an accident
// in 2^64. So their size does not depend on the stock.
type books struct {
	vectors []allocator.Vector
	seed    maphash.Seed
	open    map[[2]allocator.ShardID]uint64 // by sender and receiver: sent, less received
}

func newBooks(vectors []allocator.Vector) *books {
	return &books{vectors, maphash.MakeSeed(), make(map[[2]allocator.ShardID]uint64)}
}

func (b *books) add(shard allocator.ShardID, s *ledger.State) {
	taken := make([]uint64, len(b.vectors))
	for peer, v := range b.vectors {
		taken[peer] = v.Received[shard]
	}
	s.Exchanged(taken, func(sku allocator.SKU, peer allocator.ShardID, sent, received allocator.Quantity) {
		unit := maphash.String(b.seed, string(sku))
		b.open[[2]allocator.ShardID{shard, peer}] += unit * uint64(sent)
		b.open[[2]allocator.ShardID{peer, shard}] -= unit * uint64(received)
	})
}

func (b *books) close() error {
	for pair, rest := range b.open {
		if rest != 0 {
			return fmt.Errorf("%w: shard %d has not received all units that shard %d sent", ErrBackupDamaged, pair[1], pair[0])
		}
	}
	return nil
}

// WriteCompressed writes a snapshot as backups have it. It starts no goroutine.
func WriteCompressed(w io.Writer, h SnapshotHeader, view *ledger.View) error {
	z, err := zstd.NewWriter(w, zstd.WithEncoderConcurrency(1), zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithWindowSize(backupWindow))
	if err != nil {
		return err
	}
	h.Record, h.Terms = Record{}, nil // they are not of the stock
	if _, err := WriteSnapshot(z, h, view); err != nil {
		return errors.Join(err, z.Close())
	}
	return z.Close()
}

// ReadCompressed reads what WriteCompressed wrote; see ReadSnapshot.
func ReadCompressed(r io.Reader) (SnapshotHeader, *ledger.State, error) {
	z, err := zstd.NewReader(r, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(backupWindow))
	if err != nil {
		return SnapshotHeader{}, nil, err
	}
	defer z.Close()
	h, s, err := ReadSnapshot(z)
	if err != nil {
		return h, nil, fmt.Errorf("%w: %w", ErrSnapshotDamaged, err)
	}
	return h, s, nil
}

// BlockWriter cuts a stream whose length is not known into blocks, so that something can follow it.
// Close ends it.
type BlockWriter struct{ w io.Writer }

// NewBlockWriter returns a writer of blocks onto w. Each call of Write makes one.
func NewBlockWriter(w io.Writer) BlockWriter { return BlockWriter{w} }

// Write implements io.Writer.
func (b BlockWriter) Write(p []byte) (int, error) {
	if len(p) == 0 {
		return 0, nil // a block of length 0 would be the end
	}
	if err := b.length(len(p)); err != nil {
		return 0, err
	}
	return b.w.Write(p)
}

// Close ends the stream, and leaves the writer below open.
func (b BlockWriter) Close() error { return b.length(0) }

func (b BlockWriter) length(n int) error {
	var length [4]byte
	binary.LittleEndian.PutUint32(length[:], uint32(n))
	_, err := b.w.Write(length[:])
	return err
}

// BlockReader reads what a BlockWriter wrote. It ends with io.EOF only where that was closed.
type BlockReader struct {
	r     io.Reader
	left  uint32 // of the block at hand
	ended bool
}

// NewBlockReader returns a reader that takes nothing from r beyond the end of the stream.
func NewBlockReader(r io.Reader) *BlockReader { return &BlockReader{r: r} }

// Read implements io.Reader.
func (b *BlockReader) Read(p []byte) (int, error) {
	if len(p) == 0 {
		return 0, nil
	}
	if b.left == 0 && !b.ended {
		var length [4]byte
		if _, err := io.ReadFull(b.r, length[:]); err != nil {
			return 0, cut(err)
		}
		b.left = binary.LittleEndian.Uint32(length[:])
		b.ended = b.left == 0
	}
	if b.ended {
		return 0, io.EOF
	}
	n, err := b.r.Read(p[:min(len(p), int(b.left))])
	b.left -= uint32(n)
	return n, cut(err)
}

// cut makes the end of the input an error: the stream has one of its own.
func cut(err error) error {
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}
