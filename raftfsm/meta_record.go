package raftfsm

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"

	"stockade/raftfsm/format"
)

// MetaRecord is a small document that a shard replicates alongside its inventory. It contains data on which the
// cluster must agree, such as the list of nodes. This package does not interpret the content.
//
// A log entry replaces the whole record, and only if the entry has the next revision. One of two concurrent changes
// is therefore rejected, and a duplicate entry has no effect.
type MetaRecord struct {
	Revision uint64 // The number of changes. Zero means that there is no record yet.
	Content  string
}

// MaxMetaRecordLen limits the length of the content, which must fit into one snapshot frame.
const MaxMetaRecordLen = maxFramePayload - metaRecordHeaderLen

// metaRecordHeaderLen is the offset of the content in a log entry that changes the meta record. These fields follow
// the entry's header:
//
//	6   revision   8 bytes, of the new record: one more than that of the one it replaces
//	14  content
const metaRecordHeaderLen = 14

// ErrMetaRecordConflict is returned by SetMetaRecord if the record has changed since the caller read it.
var ErrMetaRecordConflict = errors.New("the record was changed concurrently")

// SetMetaRecord replaces the meta record by proposing an entry in the given format to the shard's leader. It
// returns after this node has applied the entry. The revision of r must be one more than the revision from which r
// was derived.
//
// After a Raft error or the end of ctx, the outcome may be unknown, and the caller should read the record again.
func SetMetaRecord(ctx context.Context, leader Appender, f format.Version, r MetaRecord) error {
	if len(r.Content) > MaxMetaRecordLen {
		return fmt.Errorf("a record of %d bytes is too long; the limit is %d", len(r.Content), MaxMetaRecordLen)
	}
	waitUntilApplied := leader.Append(r.encode(f))
	response, err := waitUntilApplied(ctx)
	if err != nil {
		return err
	}
	if current, ok := response.(MetaRecord); !ok || current != r {
		return ErrMetaRecordConflict
	}
	return nil
}

func (r MetaRecord) encode(f format.Version) []byte {
	b := appendEntryHeader(make([]byte, 0, metaRecordHeaderLen+len(r.Content)), kindMetaRecord, f)
	b = binary.LittleEndian.AppendUint64(b, r.Revision)
	return fillEntryChecksum(append(b, r.Content...))
}

// isMetaRecordEntry reports whether a log entry changes the meta record.
func isMetaRecordEntry(entry []byte) bool { return len(entry) > 0 && entry[0] == kindMetaRecord }

// decodeMetaRecord decodes an entry that checkEntry has verified.
func decodeMetaRecord(b []byte) (MetaRecord, error) {
	if len(b) < metaRecordHeaderLen {
		return MetaRecord{}, fmt.Errorf("%w: %d bytes is shorter than the %d-byte header",
			ErrEntryDamaged, len(b), metaRecordHeaderLen)
	}
	return MetaRecord{binary.LittleEndian.Uint64(b[entryHeaderLen:]), string(b[metaRecordHeaderLen:])}, nil
}

// applyMetaRecord replaces the meta record if the entry has the next revision, and returns the current record. The
// caller holds mu.
func (f *FSM) applyMetaRecord(entry []byte) (MetaRecord, error) {
	r, err := decodeMetaRecord(entry)
	if err == nil && r.Revision == f.metaRecord.Revision+1 {
		f.metaRecord = r
		f.syncActiveShards()
	}
	return f.metaRecord, err
}

// syncActiveShards passes the number of active shards in the meta record to the ledger. The caller holds mu.
func (f *FSM) syncActiveShards() {
	if f.metaRecord.Revision > 0 {
		f.state.SetActiveShardCount(f.cfg.ActiveShards(f.metaRecord))
	}
}

// MetaRecord returns the shard's current meta record.
func (f *FSM) MetaRecord() MetaRecord {
	f.mu.RLock()
	defer f.mu.RUnlock()
	return f.metaRecord
}
