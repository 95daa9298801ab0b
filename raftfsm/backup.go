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

// A backup consists of backupMagic, followed by checksummed frames like those of a snapshot. The frames contain these
// streams:
//
//	the header    as JSON
//	per shard     its compressed snapshot
//
// Each stream is a sequence of blocks. A block is a length (4 bytes, little-endian) followed by that many bytes, and a
// block of length 0 ends the stream. A backup can therefore be written without knowing its size in advance. The end
// frame proves that the backup is complete.
const (
	backupMagic = "STKDBACK"

	hashSecretLen = 16 // The length of a SipHash key.

	// maxBackupHeaderLen is large enough for the transfer vectors of a thousand shards.
	maxBackupHeaderLen = 64 << 20
	// compressionWindow bounds the memory needed to read a backup. It barely affects the compression ratio, because
	// records repeat at short distances.
	compressionWindow = 1 << 20
)

var (
	// ErrNotBackup means that the input does not start like a backup. It may be an intact backup in a compressed file.
	ErrNotBackup = errors.New("the file is not a backup")
	// ErrBackupDamaged means that the input starts like a backup, but is corrupt or truncated.
	ErrBackupDamaged = errors.New("the backup is corrupt")
)

// BackupHeader describes the cluster from which a backup was taken. It is confidential, because it contains
// HashSecret.
type BackupHeader struct {
	Format              format.Version    `json:"format"`
	BackupID            uint64            `json:"number"` // A random number that is never zero.
	ClusterID           string            `json:"cluster_id"`
	ProgramVersion      string            `json:"version"` // The version of the program that took the backup.
	TakenAt             time.Time         `json:"taken"`
	RetentionMS         int64             `json:"retention_ms"`
	HashSecret          []byte            `json:"hash_secret"`        // Keys and reservation IDs are valid only with this secret.
	InitialActiveShards int               `json:"in_use,omitempty"`   // See AnchorShards. Zero means all shards.
	WasSplit            bool              `json:"split,omitempty"`    // The cluster was split.
	SplitTo             int               `json:"split_to,omitempty"` // The number of active shards, if the split was partial.
	Shards              []ShardBackupInfo `json:"shards"`
	// StoppedSince is the start of the stop of all sales during which the backup was taken. It is zero if sales were not
	// stopped, and in backups up to release ab3582da.
	StoppedSince time.Time `json:"stopped_since,omitzero"`
	// ReturnWindowMS is the return window that an operator had set for the cluster. It is zero if the nodes' settings
	// applied, and in backups before format 11.
	ReturnWindowMS int64 `json:"returns_ms,omitempty"`
	// MayBeIncomplete is true if a shard had no leader, and too few of its replicas responded to prove that its state
	// has every acknowledged write. TakenAt is then the time from which writes may be missing.
	MayBeIncomplete bool `json:"may_be_incomplete,omitempty"`
	// Tokens lists the names and limits of the API tokens, in the encoding of the cluster configuration. It is empty if the
	// cluster had no token, and in backups up to release 53c7f3d8.
	Tokens json.RawMessage `json:"tokens,omitempty"`
}

// AnchorShards returns the number of shards that anchor SKUs. They are the shards with the lowest IDs.
func (h *BackupHeader) AnchorShards() int { return cmp.Or(h.InitialActiveShards, len(h.Shards)) }

// ClosedSince returns the time from which the backup has no sales, which is where the stop of its restore begins.
func (h *BackupHeader) ClosedSince() time.Time {
	if !h.StoppedSince.IsZero() && h.StoppedSince.Before(h.TakenAt) {
		return h.StoppedSince
	}
	return h.TakenAt
}

// maxLogTimeLag is a generous limit on how far the time of a shard's next entry can be behind the wall clock.
const maxLogTimeLag = time.Hour

// EarliestLogTime returns the log time from which the backup may lack changes. That is the earliest log time of its
// shards. The log time of an idle shard stands still, so the result is at most maxLogTimeLag before TakenAt.
func (h *BackupHeader) EarliestLogTime() allocator.Millis {
	earliest := h.Shards[0].LogTime
	for _, s := range h.Shards {
		earliest = min(earliest, s.LogTime)
	}
	return max(earliest, allocator.Millis(h.TakenAt.Add(-maxLogTimeLag).UnixMilli()))
}

// LatestLogTime returns the latest log time of the backup's shards.
func (h *BackupHeader) LatestLogTime() (latest allocator.Millis) {
	for _, s := range h.Shards {
		latest = max(latest, s.LogTime)
	}
	return latest
}

// ShardBackupInfo describes the state of one shard in a BackupHeader.
type ShardBackupInfo struct {
	LogTime allocator.Millis         `json:"time"` // The shard's log time.
	Vector  allocator.TransferVector `json:"vector"`
}

// BackupWriter writes a backup. Call WriteShard once for each shard in order, and then call Close.
type BackupWriter struct{ frames *frameWriter }

// NewBackupWriter writes the start of a backup, including its header, to w.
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

// WriteShard appends the compressed snapshot of the next shard.
func (b *BackupWriter) WriteShard(snapshot io.Reader) error {
	blocks := NewBlockWriter(b.frames)
	if _, err := io.Copy(blocks, snapshot); err != nil {
		return err
	}
	return blocks.Close()
}

// Close writes the end of the backup. It does not close the underlying writer.
func (b *BackupWriter) Close() error { return b.frames.finish() }

// IsBackup reports whether a file that starts with the given bytes is a backup.
func IsBackup(beginning []byte) bool { return bytes.HasPrefix(beginning, []byte(backupMagic)) }

// BackupReader reads a backup.
type BackupReader struct {
	Header BackupHeader
	frames *frameReader
}

// NewBackupReader reads and validates the header of a backup.
func NewBackupReader(r io.Reader) (*BackupReader, error) {
	if err := readBackupMagic(r); err != nil {
		return nil, err
	}
	b := &BackupReader{frames: &frameReader{src: &offsetReader{r: r, offset: int64(len(backupMagic))}}}
	header, err := io.ReadAll(io.LimitReader(b.NextShard(), maxBackupHeaderLen))
	if err != nil {
		return nil, wrapBackupError(err)
	}
	if err := json.Unmarshal(header, &b.Header); err != nil {
		return nil, fmt.Errorf("%w: cannot read the header: %w", ErrBackupDamaged, err)
	}
	return b, b.Header.validate()
}

// readBackupMagic reads the first bytes of a backup, and returns an error unless they are backupMagic.
func readBackupMagic(r io.Reader) error {
	magic := make([]byte, len(backupMagic))
	n, err := io.ReadFull(r, magic)
	switch {
	case errors.Is(err, io.EOF):
		return fmt.Errorf("%w, because it is empty: use another file, and check the command that wrote this one", ErrNotBackup)
	case string(magic[:n]) != backupMagic[:n]:
		return fmt.Errorf("%w: unpack it first if it is compressed or encrypted, and otherwise use another file", ErrNotBackup)
	}
	return wrapBackupError(err)
}

// validate checks the header values that a reader relies on. Checksums prove only that the bytes are unchanged.
func (h *BackupHeader) validate() error {
	n := len(h.Shards)
	if err := h.Format.CheckReadable(format.Newest); err != nil {
		return fmt.Errorf("cannot read the backup: %w", err)
	}
	bad := n == 0 || n > allocator.MaxShards || h.BackupID == 0 ||
		len(h.HashSecret) != hashSecretLen || h.InitialActiveShards < 0 || h.InitialActiveShards > n ||
		h.SplitTo != 0 && (!h.WasSplit || h.SplitTo < 2 || h.SplitTo >= n) ||
		h.ReturnWindowMS < 0 || h.ReturnWindowMS > int64(allocator.MaxReturnWindow)
	for _, s := range h.Shards {
		bad = bad || len(s.Vector.LastSentSeq) != n || len(s.Vector.LastAckedSeq) != n || len(s.Vector.LastReceivedSeq) != n
	}
	if bad {
		return fmt.Errorf("%w: the header is invalid", ErrBackupDamaged)
	}
	return nil
}

// NextShard returns the next shard's compressed snapshot. The caller must read it to its end.
func (b *BackupReader) NextShard() io.Reader { return NewBlockReader(b.frames) }

// Close checks that the backup is complete.
func (b *BackupReader) Close() error {
	if err := b.frames.expectEnd(); err != nil {
		return wrapBackupError(err)
	}
	return nil
}

// wrapBackupError wraps err with ErrBackupDamaged if it indicates corrupt or truncated data. It returns other
// errors unchanged.
func wrapBackupError(err error) error {
	if errors.Is(err, ErrSnapshotDamaged) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, io.EOF) {
		return fmt.Errorf("%w: %w", ErrBackupDamaged, err)
	}
	return err
}

// BackupTotals summarizes the contents of a backup.
type BackupTotals struct {
	SKUs             int   `json:"skus"`
	OnHandUnits      int64 `json:"units"`        // The units on hand.
	OpenReservations int   `json:"reservations"` // The open reservations.
}

// VerifyBackup reads a whole backup and verifies its checksums, the invariants of each shard, and that no transfer
// between two shards has lost or duplicated units. It keeps only one shard in memory at a time. If visit is not
// nil, it is called with the state of each shard.
func VerifyBackup(r io.Reader, visit func(*ledger.State)) (h BackupHeader, totals BackupTotals, err error) {
	b, err := NewBackupReader(r)
	if err != nil {
		return h, totals, err
	}
	vectors := make([]allocator.TransferVector, len(b.Header.Shards))
	for i, s := range b.Header.Shards {
		vectors[i] = s.Vector
	}
	if stale := allocator.StaleShards(vectors); len(stale) > 0 {
		return h, totals, fmt.Errorf("%w: the shard states are inconsistent (shards %v are stale)", ErrBackupDamaged, stale)
	}
	sums := newTransferChecksums(vectors)
	for i := range vectors {
		header, state, err := ReadCompressedSnapshot(b.NextShard())
		if err != nil {
			return h, totals, wrapBackupError(fmt.Errorf("shard %d: %w", i, err))
		}
		c := state.Config()
		isExpectedShard := int(header.Shard) == i && int(c.Shard) == i
		matchesHeader := c.Shards == len(vectors) && c.InUse == b.Header.AnchorShards() && int64(c.Retention) == b.Header.RetentionMS
		if !isExpectedShard || !matchesHeader {
			return h, totals, fmt.Errorf("%w: unexpected data in place of shard %d of %d", ErrBackupDamaged, i, len(vectors))
		}
		sums.addShard(allocator.ShardID(i), state)
		totals.Add(TotalsOf(state))
		if visit != nil {
			visit(state)
		}
	}
	if err := b.Close(); err != nil {
		return h, totals, err
	}
	return b.Header, totals, sums.verify()
}

// VerifyBackupChecksums reads a whole backup and verifies its header and its checksums. Unlike VerifyBackup, it does
// not decode the shards, so it needs little memory.
func VerifyBackupChecksums(r io.Reader) (BackupHeader, error) {
	b, err := NewBackupReader(r)
	if err != nil {
		return BackupHeader{}, err
	}
	_, err = io.Copy(io.Discard, b.frames)
	return b.Header, wrapBackupError(err)
}

// TotalsOf returns the totals of one shard.
func TotalsOf(s *ledger.State) BackupTotals {
	skus, units := s.AnchoredTotals()
	return BackupTotals{SKUs: skus, OnHandUnits: int64(units), OpenReservations: s.Stats().OpenReservations}
}

// Add adds the totals of another shard.
func (t *BackupTotals) Add(shard BackupTotals) {
	t.SKUs += shard.SKUs
	t.OnHandUnits += shard.OnHandUnits
	t.OpenReservations += shard.OpenReservations
}

// transferChecksums compares the units that each shard has sent with the units that the other shards have received, for
// all SKUs at once. Each unit adds the hash of its SKU to a sum. The sums therefore match only if they match for
// every SKU, except for a collision with probability 2^-64. The memory does not depend on the number of SKUs.
type transferChecksums struct {
	vectors           []allocator.TransferVector
	seed              maphash.Seed
	sentMinusReceived map[[2]allocator.ShardID]uint64 // Sent minus received, for each sender and receiver.
}

func newTransferChecksums(vectors []allocator.TransferVector) *transferChecksums {
	return &transferChecksums{vectors, maphash.MakeSeed(), make(map[[2]allocator.ShardID]uint64)}
}

func (b *transferChecksums) addShard(shard allocator.ShardID, s *ledger.State) {
	accepted := make([]uint64, len(b.vectors))
	for peer, v := range b.vectors {
		accepted[peer] = v.LastReceivedSeq[shard]
	}
	s.VisitTransferTotals(accepted, func(sku allocator.SKU, peer allocator.ShardID, sent, received allocator.Quantity) {
		unit := maphash.String(b.seed, string(sku))
		b.sentMinusReceived[[2]allocator.ShardID{shard, peer}] += unit * uint64(sent)
		b.sentMinusReceived[[2]allocator.ShardID{peer, shard}] -= unit * uint64(received)
	})
}

func (b *transferChecksums) verify() error {
	for pair, rest := range b.sentMinusReceived {
		if rest != 0 {
			return fmt.Errorf("%w: shard %d has not received all units that shard %d sent", ErrBackupDamaged, pair[1], pair[0])
		}
	}
	return nil
}

// WriteCompressedSnapshot writes a snapshot in the compressed form that backups contain. It starts no goroutine.
func WriteCompressedSnapshot(w io.Writer, h SnapshotHeader, view *ledger.View) error {
	z, err := zstd.NewWriter(w,
		zstd.WithEncoderConcurrency(1), zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithWindowSize(compressionWindow))
	if err != nil {
		return err
	}
	// The meta record and the terms describe the source cluster and its log, not the inventory.
	h.MetaRecord = MetaRecord{}
	h.Terms = nil
	if _, err := WriteSnapshot(z, h, view); err != nil {
		return errors.Join(err, z.Close())
	}
	return z.Close()
}

// ReadCompressedSnapshot reads the output of WriteCompressedSnapshot. See ReadSnapshot.
func ReadCompressedSnapshot(r io.Reader) (SnapshotHeader, *ledger.State, error) {
	z, err := zstd.NewReader(r, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(compressionWindow))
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

// BlockWriter splits a stream of unknown length into length-prefixed blocks, so that other data can follow the
// stream. Close marks the end of the stream.
type BlockWriter struct{ w io.Writer }

// NewBlockWriter returns a BlockWriter that writes to w. Each call of Write produces one block.
func NewBlockWriter(w io.Writer) BlockWriter { return BlockWriter{w} }

// Write implements io.Writer.
func (b BlockWriter) Write(p []byte) (int, error) {
	if len(p) == 0 {
		return 0, nil // A block of length 0 would end the stream.
	}
	if err := b.writeLength(len(p)); err != nil {
		return 0, err
	}
	return b.w.Write(p)
}

// Close ends the stream. It does not close the underlying writer.
func (b BlockWriter) Close() error { return b.writeLength(0) }

func (b BlockWriter) writeLength(n int) error {
	var length [4]byte
	binary.LittleEndian.PutUint32(length[:], uint32(n))
	_, err := b.w.Write(length[:])
	return err
}

// BlockReader reads a stream from a BlockWriter. It returns io.EOF only at the end marker that BlockWriter.Close
// wrote.
type BlockReader struct {
	r         io.Reader
	remaining uint32 // The unread bytes of the current block.
	ended     bool
}

// NewBlockReader returns a BlockReader that never reads from r beyond the end of the stream.
func NewBlockReader(r io.Reader) *BlockReader { return &BlockReader{r: r} }

// Read implements io.Reader.
func (b *BlockReader) Read(p []byte) (int, error) {
	if len(p) == 0 {
		return 0, nil
	}
	if b.remaining == 0 && !b.ended {
		var length [4]byte
		if _, err := io.ReadFull(b.r, length[:]); err != nil {
			return 0, eofAsUnexpected(err)
		}
		b.remaining = binary.LittleEndian.Uint32(length[:])
		b.ended = b.remaining == 0
	}
	if b.ended {
		return 0, io.EOF
	}
	n, err := b.r.Read(p[:min(len(p), int(b.remaining))])
	b.remaining -= uint32(n)
	return n, eofAsUnexpected(err)
}

// eofAsUnexpected converts io.EOF to io.ErrUnexpectedEOF, because a complete stream ends with its own marker.
func eofAsUnexpected(err error) error {
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}
