package raftfsm

import (
	"bytes"
	"errors"
	"io"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"stockade/allocator"
	"stockade/raftfsm/format"
	"stockade/raftfsm/format/formattest"
	"stockade/raftfsm/outcome"
)

// backupOf is a backup of a cluster with one shard.
func backupOf(t *testing.T, m *machine) []byte {
	t.Helper()
	header, view := m.Freeze()
	var all, snapshot bytes.Buffer
	b, err := NewBackupWriter(&all, BackupHeader{
		Format: header.Format, Number: 7, HashSecret: make([]byte, hashSecretLen), RetentionMS: int64(allocator.DefaultRetention),
		Shards: []BackupOfOne{{header.Stamp, view.Vector()}},
	})
	for _, step := range []func() error{
		func() error { return err },
		func() error { return WriteCompressed(&snapshot, header, view) },
		func() error { return b.Shard(&snapshot) },
		b.Close,
	} {
		if err := step(); err != nil {
			t.Fatal(err)
		}
	}
	return all.Bytes()
}

func TestBackupFixtures(t *testing.T) {
	formattest.Fixtures(t, "backup", func() []byte { return backupOf(t, sold(t, 3)) }, func(t *testing.T, _ format.Version, b []byte) {
		h, totals, err := VerifyBackup(bytes.NewReader(b), nil)
		if want := (BackupTotals{SKUs: 1, Units: testStock, Reservations: 3}); err != nil || totals != want || h.Number != 7 {
			t.Errorf("%+v, %v", totals, err)
		}
	})
}

// Each flipped bit and each missing end is found.
func TestBackupDamageIsFound(t *testing.T) {
	good := backupOf(t, sold(t, 3))
	for i := range good {
		bad := bytes.Clone(good)
		bad[i] ^= 1 << (i % 8)
		if _, _, err := VerifyBackup(bytes.NewReader(bad), nil); !errors.Is(err, ErrBackupDamaged) {
			t.Errorf("byte %d is another: %v", i, err)
		}
		if _, _, err := VerifyBackup(bytes.NewReader(good[:i]), nil); !errors.Is(err, ErrBackupDamaged) {
			t.Errorf("it ends after %d bytes: %v", i, err)
		}
	}
	if _, _, err := VerifyBackup(bytes.NewReader(append(good, 0)), nil); !errors.Is(err, ErrBackupDamaged) {
		t.Errorf("something follows: %v", err)
	}
}

// A shard takes over a state through its log. It is closed from the first step to the last, and a
// restore that did not end may begin anew.
func TestRestore(t *testing.T) {
	old, m := sold(t, 300), newMachine(t, nil)
	log := &fakeRaft{fsm: m.FSM, term: 3, auto: true}
	var snapshot bytes.Buffer
	header, view := old.Freeze()
	if err := WriteCompressed(&snapshot, header, view); err != nil {
		t.Fatal(err)
	}
	reserves := func(command []byte) Completion {
		done := make(chan Completion, 1)
		p, err := NewProposer(ProposerConfig{Raft: log, FSM: m.FSM, Limits: DefaultLimits(), ReturnsFor: testReturns})
		if err != nil {
			t.Fatal(err)
		}
		defer p.Close()
		m.clock.ColdStart(time.Now())
		if err := p.Start(3); err != nil {
			t.Fatal(err)
		}
		p.Submit(&Item{Command: command, Done: func(c Completion) { done <- c }})
		return <-done
	}
	now := millis(time.Now())
	abandoned, restore := Restore{log, format.Newest, 1, now}, Restore{log, format.Newest, 2, now}
	for i, step := range []struct {
		do   func() error
		want error
	}{
		{restore.Open, nil}, // it is open
		{abandoned.Close, nil},
		{func() error { return abandoned.Load(bytes.NewReader(snapshot.Bytes())) }, nil},
		{restore.Close, nil},
		{abandoned.Open, ErrRestoreReplaced},
		{func() error { return restore.Load(bytes.NewReader(snapshot.Bytes()[:snapshot.Len()/2])) }, ErrSnapshotDamaged},
		{restore.Close, nil},
		{func() error { return restore.Load(bytes.NewReader(snapshot.Bytes())) }, nil},
		{restore.Close, nil}, // it stays loaded
	} {
		if err := step.do(); !errors.Is(err, step.want) {
			t.Fatalf("step %d: %v, want %v", i, err, step.want)
		}
		if c := reserves(reserve(1)); i > 0 && (c.Outcome != outcome.NotApplied || c.Reason != outcome.Restoring) {
			t.Fatalf("after step %d, while the shard is closed: %+v", i, c)
		}
	}
	if _, err := m.Snapshot(); err == nil {
		t.Error("a snapshot was taken of a shard that is closed, and it does not say so")
	}
	hash, applied := old.hash()
	if h, a := m.hash(); h != hash || a != applied {
		t.Errorf("the state is another: %d commands with hash %x, want %d with %x", a, h, applied, hash)
	}
	if err := restore.Open(); err != nil {
		t.Fatal(err)
	}
	if r := decodeResult(t, reserves(reserve(1)).Result); !r.Replayed {
		t.Errorf("a reservation of before is made again: %+v", r)
	}
	// Of what is missing nothing is known, and so it is not done again. A snapshot remembers.
	for range 2 {
		for keyTime, want := range map[allocator.Millis]allocator.Code{now - 1: allocator.CodeKeyExpired, now + 1: allocator.CodeOK} {
			c := &allocator.Reserve{Key: key(1000), Body: 1, KeyTime: keyTime, Lines: []allocator.Line{{SKU: testSKU, Quantity: 1}}}
			if want == allocator.CodeOK {
				c.Key = key(1001)
			}
			if r := decodeResult(t, reserves(c.AppendTo(nil)).Result); r.Code != want {
				t.Errorf("a key of %d ms after the restore: %v, want %v", keyTime-now, r.Code, want)
			}
		}
		if err := m.Restore(io.NopCloser(bytes.NewReader(snapshotOf(t, m)))); err != nil {
			t.Fatal(err)
		}
	}
	if err := abandoned.Close(); !errors.Is(err, ErrNotEmpty) {
		t.Errorf("what was restored could be lost: %v", err)
	}
	m.healthy(t)
}

// Damaged entries of a restore end the replica.
func TestRestoreEntryDamageIsFound(t *testing.T) {
	m := newMachine(t, nil)
	log := &fakeRaft{fsm: m.FSM, term: 1, auto: true}
	if err := (Restore{Leader: log, Format: format.Newest, Number: 1}).Close(); err != nil {
		t.Fatal(err)
	}
	good := log.entries[0]
	for i := range good[1:] {
		m := newMachine(t, nil)
		bad := bytes.Clone(good)
		bad[i+1] ^= 1
		if m.Apply(&raft.Log{Index: 1, Term: 1, Data: bad}); len(m.failures()) == 0 || m.Restoring() {
			t.Errorf("byte %d is another, and the entry was applied", i+1)
		}
	}
}
