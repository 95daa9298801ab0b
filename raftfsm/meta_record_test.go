package raftfsm

import (
	"bytes"
	"errors"
	"testing"

	"github.com/hashicorp/raft"

	"stockade/raftfsm/format"
)

// changeRecord applies an entry that replaces the record, and returns the current record.
func changeRecord(t *testing.T, m *machine, index uint64, r Record) Record {
	t.Helper()
	now, ok := m.Apply(&raft.Log{Index: index, Term: 2, Data: r.encode(format.Newest)}).(Record)
	if !ok {
		t.Fatal("no record came back")
	}
	return now
}

// Of two changes to one revision only the first counts, and a repeated one does nothing.
// The snapshot includes the record, and OnRecord reports each change.
func TestRecord(t *testing.T) {
	m := sold(t, 3)
	var told []Record
	m.FSM.cfg.OnRecord = func(r Record) { told = append(told, r) }
	first, second := Record{1, "a"}, Record{2, "a, b"}
	index := m.Progress().Index
	for i, step := range []struct{ change, want Record }{
		{first, first},
		{Record{1, "z"}, first},
		{Record{3, "z"}, first},
		{second, second},
		{second, second},
	} {
		if got := changeRecord(t, m, index+1+uint64(i), step.change); got != step.want {
			t.Errorf("step %d: the record is %v, want %v", i, got, step.want)
		}
	}
	if last := told[len(told)-1]; last != second || m.Record() != second {
		t.Errorf("told %v, it is %v", last, m.Record())
	}
	snapshot := snapshotOf(t, m)
	header, _, err := ReadSnapshot(bytes.NewReader(snapshot))
	if err != nil || header.Record != second {
		t.Errorf("the snapshot has %v: %v", header.Record, err)
	}
	for i := range snapshot {
		bad := bytes.Clone(snapshot)
		bad[i] ^= 0xff
		mustBeDamaged(t, bad, "byte %d inverted", i)
	}
	m.healthy(t)
}

func TestRecordDamageIsDetected(t *testing.T) {
	good := Record{1, "content"}.encode(format.Newest)
	for i := range good[1:] {
		bad := bytes.Clone(good)
		bad[i+1] ^= 1
		if err := checkEntry(bad, format.Newest); !errors.Is(err, ErrEntryDamaged) {
			t.Errorf("byte %d: %v", i+1, err)
		}
		if err := checkEntry(good[:i+1], format.Newest); !errors.Is(err, ErrEntryDamaged) {
			t.Errorf("%d bytes: %v", i+1, err)
		}
	}
}
