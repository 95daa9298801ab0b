package raftfsm

import (
	"bytes"
	"errors"
	"testing"

	"github.com/hashicorp/raft"

	"stockade/raftfsm/format"
)

// changeMetaRecord applies an entry that replaces the meta record, and returns the current record.
func changeMetaRecord(t *testing.T, m *testFSM, index uint64, r MetaRecord) MetaRecord {
	t.Helper()
	now, ok := m.Apply(&raft.Log{Index: index, Term: 2, Data: r.encode(format.Newest)}).(MetaRecord)
	if !ok {
		t.Fatal("the response to a meta record entry is not a MetaRecord")
	}
	return now
}

// TestMetaRecord checks that only the first of two changes to one revision takes effect, and that a duplicate has
// no effect. Snapshots must include the record, and OnMetaRecord must report the changes.
func TestMetaRecord(t *testing.T) {
	m := fsmWithReservations(t, 3)
	var reported []MetaRecord
	m.FSM.cfg.OnMetaRecord = func(r MetaRecord) { reported = append(reported, r) }
	first, second := MetaRecord{1, "a"}, MetaRecord{2, "a, b"}
	index := m.Progress().Index
	for i, step := range []struct{ change, want MetaRecord }{
		{first, first},
		{MetaRecord{1, "z"}, first},
		{MetaRecord{3, "z"}, first},
		{second, second},
		{second, second},
	} {
		if got := changeMetaRecord(t, m, index+1+uint64(i), step.change); got != step.want {
			t.Errorf("step %d: the record is %v, want %v", i, got, step.want)
		}
	}
	if last := reported[len(reported)-1]; last != second || m.MetaRecord() != second {
		t.Errorf("the callback got %v and the FSM has %v, want %v for both", last, m.MetaRecord(), second)
	}
	snapshot := snapshotOf(t, m)
	header, _, err := ReadSnapshot(bytes.NewReader(snapshot))
	if err != nil || header.MetaRecord != second {
		t.Errorf("the snapshot has record %v and error %v, want %v", header.MetaRecord, err, second)
	}
	for i := range snapshot {
		bad := bytes.Clone(snapshot)
		bad[i] ^= 0xff
		requireDamaged(t, bad, "byte %d inverted", i)
	}
	m.requireHealthy(t)
}

func TestMetaRecordDamageIsDetected(t *testing.T) {
	good := MetaRecord{1, "content"}.encode(format.Newest)
	for i := range good[1:] {
		bad := bytes.Clone(good)
		bad[i+1] ^= 1
		if err := checkEntry(bad, format.Newest); !errors.Is(err, ErrEntryDamaged) {
			t.Errorf("byte %d modified: got %v, want ErrEntryDamaged", i+1, err)
		}
		if err := checkEntry(good[:i+1], format.Newest); !errors.Is(err, ErrEntryDamaged) {
			t.Errorf("truncated to %d bytes: got %v, want ErrEntryDamaged", i+1, err)
		}
	}
}
