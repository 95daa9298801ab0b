package raftfsm

import (
	"encoding/binary"
	"errors"
	"fmt"

	"stockade/raftfsm/format"
)

// Record is a small document in a shard's log beside the stock, for data that the cluster must
// agree on, such as its nodes. This package does not interpret it.
//
// It is replaced as a whole, by an entry that names the revision it replaces. So one of two
// concurrent changes is refused, and a repeated entry does nothing.
type Record struct {
	Revision uint64 // number of changes; 0: there is no record yet
	Content  string
}

// MaxRecordLen limits the content, which must fit one frame of a snapshot.
const MaxRecordLen = maxFrame - recordHeaderLen

// An entry that changes the record. After the head:
//
//	6   revision   8 bytes, of the new record: one more than that of the one it replaces
//	14  content
const recordHeaderLen = 14

// ErrRecordChanged is returned by SetRecord if the record was changed since it was read.
var ErrRecordChanged = errors.New("the record was changed concurrently")

// SetRecord replaces the record through the shard's leader, by an entry of the given format, and returns
// when this is applied here. r.Revision must be one more than the revision it was derived from. After
// an error of Raft the outcome may be unknown: read the record again.
func SetRecord(leader Applier, f format.Version, r Record) error {
	if len(r.Content) > MaxRecordLen {
		return fmt.Errorf("a record of %d bytes is too long; the limit is %d", len(r.Content), MaxRecordLen)
	}
	future := leader.Apply(r.encode(f), DefaultLimits().EnqueueTimeout)
	if err := future.Error(); err != nil {
		return err
	}
	if now, ok := future.Response().(Record); !ok || now != r {
		return ErrRecordChanged
	}
	return nil
}

func (r Record) encode(f format.Version) []byte {
	b := appendHead(make([]byte, 0, recordHeaderLen+len(r.Content)), kindRecord, f)
	b = binary.LittleEndian.AppendUint64(b, r.Revision)
	return sealEntry(append(b, r.Content...))
}

// isRecord reports whether an entry is one that changes the record.
func isRecord(entry []byte) bool { return len(entry) > 0 && entry[0] == kindRecord }

// decodeRecord decodes an entry that checkEntry has verified.
func decodeRecord(b []byte) (Record, error) {
	if len(b) < recordHeaderLen {
		return Record{}, fmt.Errorf("%w: %d bytes is shorter than the %d-byte header", ErrEntryDamaged, len(b), recordHeaderLen)
	}
	return Record{binary.LittleEndian.Uint64(b[entryHeadLen:]), string(b[recordHeaderLen:])}, nil
}

// applyRecord replaces the record if its revision is the expected one, and returns the current
// record. The caller holds mu.
func (f *FSM) applyRecord(entry []byte) (Record, error) {
	r, err := decodeRecord(entry)
	if err == nil && r.Revision == f.record.Revision+1 {
		f.record = r
		f.split()
	}
	return f.record, err
}

// split tells the state what the record says of it. The caller holds mu.
func (f *FSM) split() {
	if f.cfg.Selling != nil && f.record.Revision > 0 {
		f.state.Split(f.cfg.Selling(f.record))
	}
}

// Record is the shard's record.
func (f *FSM) Record() Record {
	f.mu.RLock()
	defer f.mu.RUnlock()
	return f.record
}
