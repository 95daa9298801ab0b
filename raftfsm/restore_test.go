package raftfsm

import (
	"bytes"
	"context"
	"errors"
	"io"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"stockade/allocator"
	"stockade/allocator/ledger"
	"stockade/raftfsm/events"
	"stockade/raftfsm/format"
	"stockade/raftfsm/format/formattest"
	"stockade/raftfsm/outcome"
)

// backupOf returns the backup of a cluster whose only shard is m.
func backupOf(t *testing.T, m *testFSM) []byte {
	t.Helper()
	header, view, _ := m.Freeze(t.Context())
	var all, snapshot bytes.Buffer
	b, err := NewBackupWriter(&all, BackupHeader{
		Format: header.Format, BackupID: 7, HashSecret: make([]byte, hashSecretLen), RetentionMS: int64(allocator.DefaultRetention),
		Shards: []ShardBackupInfo{{header.Stamp, view.TransferVector()}},
	})
	for _, step := range []func() error{
		func() error { return err },
		func() error { return WriteCompressedSnapshot(&snapshot, header, view) },
		func() error { return b.WriteShard(&snapshot) },
		b.Close,
	} {
		if err := step(); err != nil {
			t.Fatal(err)
		}
	}
	return all.Bytes()
}

func TestBackupFixtures(t *testing.T) {
	write := func() []byte {
		m := fsmWithReservations(t, 3)
		addDrawAndOffer(t, m)
		return backupOf(t, m)
	}
	formattest.ForEachVersionFixture(t, "backup", write, func(t *testing.T, written format.Version, b []byte) {
		want := BackupTotals{SKUs: 1, OnHandUnits: testStock, OpenReservations: 3}
		var checkShard func(*ledger.State)
		if written >= format.Version10 {
			want.Add(BackupTotals{SKUs: 1, OnHandUnits: 1, OpenReservations: 1})
			checkShard = func(state *ledger.State) { checkDrawAndOffer(t, state) }
		}
		h, totals, err := VerifyBackup(bytes.NewReader(b), checkShard)
		if err != nil || totals != want || h.BackupID != 7 {
			t.Errorf("got totals %+v, backup ID %d and error %v, want %+v and ID 7", totals, h.BackupID, err, want)
		}
	})
}

// TestBackupDamageIsFound checks that a flipped bit in any byte, any truncation, and trailing data are detected.
func TestBackupDamageIsFound(t *testing.T) {
	good := backupOf(t, fsmWithReservations(t, 3))
	for i := range good {
		bad := bytes.Clone(good)
		bad[i] ^= 1 << (i % 8)
		if _, _, err := VerifyBackup(bytes.NewReader(bad), nil); !errors.Is(err, errorOfDamaged(bad)) {
			t.Errorf("byte %d modified: got %v, want %v", i, err, errorOfDamaged(bad))
		}
		if _, _, err := VerifyBackup(bytes.NewReader(good[:i]), nil); !errors.Is(err, errorOfDamaged(good[:i])) {
			t.Errorf("truncated to %d bytes: got %v, want %v", i, err, errorOfDamaged(good[:i]))
		}
	}
	if _, _, err := VerifyBackup(bytes.NewReader(append(good, 0)), nil); !errors.Is(err, ErrBackupDamaged) {
		t.Errorf("with a trailing byte: got %v, want ErrBackupDamaged", err)
	}
}

// TestRestore restores a state through a shard's log. The shard must be closed from the first step to the last, and
// an unfinished restore can be started again.
func TestRestore(t *testing.T) {
	old, m := fsmWithReservations(t, 300), newTestFSM(t, nil)
	log := &fakeRaft{fsm: m.FSM, term: 3, autoCommit: true}
	var snapshot bytes.Buffer
	header, view, _ := old.Freeze(t.Context())
	if err := WriteCompressedSnapshot(&snapshot, header, view); err != nil {
		t.Fatal(err)
	}
	propose := func(command []byte) Completion {
		done := make(chan Completion, 1)
		p, err := NewProposer(ProposerConfig{Raft: log, FSM: m.FSM, Limits: DefaultLimits(), ReturnWindow: testReturnWindow})
		if err != nil {
			t.Fatal(err)
		}
		defer p.Close()
		m.clock.JumpForwardOnColdStart(time.Now())
		if err := p.StartLeading(3); err != nil {
			t.Fatal(err)
		}
		p.Submit(&Item{Command: command, Done: func(c Completion) { done <- c }})
		return <-done
	}
	now := millis(time.Now())
	abandoned, restore := ShardRestore{log, format.Newest, 1, now, 0}, ShardRestore{log, format.Newest, 2, now, 0}
	for i, step := range []struct {
		do   func(context.Context) error
		want error
	}{
		{restore.OpenShard, nil}, // The shard is already open.
		{abandoned.CloseShard, nil},
		{func(ctx context.Context) error { return abandoned.Load(ctx, bytes.NewReader(snapshot.Bytes())) }, nil},
		{restore.CloseShard, nil},
		{abandoned.OpenShard, ErrRestoreSuperseded},
		{func(ctx context.Context) error {
			return restore.Load(ctx, bytes.NewReader(snapshot.Bytes()[:snapshot.Len()/2]))
		}, ErrSnapshotDamaged},
		{restore.CloseShard, nil},
		{func(ctx context.Context) error { return restore.Load(ctx, bytes.NewReader(snapshot.Bytes())) }, nil},
		{restore.CloseShard, nil}, // The loaded state is kept.
	} {
		if err := step.do(t.Context()); !errors.Is(err, step.want) {
			t.Fatalf("step %d returned %v, want %v", i, err, step.want)
		}
		if c := propose(reserveCommand(1)); i > 0 && (c.Outcome != outcome.NotApplied || c.Reason != outcome.Restoring) {
			t.Fatalf("after step %d a command completed as %+v, want NotApplied because of the restore", i, c)
		}
	}
	if _, err := m.Snapshot(); err == nil {
		t.Error("Snapshot succeeded during a restore, want an error")
	}
	hash, applied := old.hash()
	if h, a := m.hash(); h != hash || a != applied {
		t.Errorf("the restored state has %d commands with hash %x, want %d with %x", a, h, applied, hash)
	}
	if err := restore.OpenShard(t.Context()); err != nil {
		t.Fatal(err)
	}
	if r := decodeResult(t, propose(reserveCommand(1)).Result); !r.Replayed {
		t.Errorf("a retry of a reservation in the backup returned %+v, want a replay", r)
	}
	// A key from before the restore may have been used in the lost part of the log, so it must be rejected. The
	// second round checks that a snapshot preserves this.
	for range 2 {
		for keyTime, want := range map[allocator.Millis]allocator.Code{now - 1: allocator.CodeKeyExpired, now + 1: allocator.CodeOK} {
			c := &allocator.Reserve{Key: testKey(1000), Fingerprint: 1, KeyTime: keyTime, Lines: []allocator.Line{{SKU: testSKU, Quantity: 1}}}
			if want == allocator.CodeOK {
				c.Key = testKey(1001)
			}
			if r := decodeResult(t, propose(c.AppendTo(nil)).Result); r.Code != want {
				t.Errorf("a key created %d ms after the restore returned %v, want %v", keyTime-now, r.Code, want)
			}
		}
		if err := m.Restore(io.NopCloser(bytes.NewReader(snapshotOf(t, m)))); err != nil {
			t.Fatal(err)
		}
	}
	if err := abandoned.CloseShard(t.Context()); !errors.Is(err, ErrShardNotEmpty) {
		t.Errorf("closing the restored shard returned %v, want ErrShardNotEmpty", err)
	}
	m.requireHealthy(t)
}

// TestRestoreEntryDamageIsFound checks that a corrupt restore entry stops the replica.
func TestRestoreEntryDamageIsFound(t *testing.T) {
	m := newTestFSM(t, nil)
	log := &fakeRaft{fsm: m.FSM, term: 1, autoCommit: true}
	if err := (ShardRestore{Leader: log, Format: format.Newest, BackupID: 1}).CloseShard(t.Context()); err != nil {
		t.Fatal(err)
	}
	good := log.entries[0]
	for i := range good[1:] {
		m := newTestFSM(t, nil)
		bad := bytes.Clone(good)
		bad[i+1] ^= 1
		m.Apply(&raft.Log{Index: 1, Term: 1, Data: bad})
		if len(m.failures()) == 0 || m.IsRestoring() {
			t.Errorf("the entry was applied although byte %d is corrupt", i+1)
		}
	}
}

// TestOnlyLoadedBackupDiscardsEvents checks that a rejected restore keeps the events, and that a restore which loads a
// backup invalidates earlier positions.
func TestOnlyLoadedBackupDiscardsEvents(t *testing.T) {
	var snapshot bytes.Buffer
	header, view, _ := fsmWithReservations(t, 3).Freeze(t.Context())
	if err := WriteCompressedSnapshot(&snapshot, header, view); err != nil {
		t.Fatal(err)
	}
	buffer := events.NewLog(1 << 20)
	m := newTestFSM(t, func(cfg *FSMConfig) { cfg.Events = buffer })
	restore := ShardRestore{&fakeRaft{fsm: m.FSM, term: 3, autoCommit: true}, format.Newest, 1, millis(time.Now()), 0}
	if err := errors.Join(restore.CloseShard(t.Context()), restore.Load(t.Context(), &snapshot)); err != nil {
		t.Fatal(err)
	}
	want := m.Progress().Index + 1
	if err := restore.OpenShard(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := restore.CloseShard(t.Context()); !errors.Is(err, ErrShardNotEmpty) {
		t.Fatalf("the second restore returned %v, want ErrShardNotEmpty", err)
	}
	if start, first := buffer.StartIndex(), buffer.Retained().First; start != want || first != want {
		t.Errorf("the events start at %d and are retained from %d, want %d for both", start, first, want)
	}
}

// TestRestoreStopsSalesBeforeFirstEntry checks that a restored shard knows of a stop before log time advances.
func TestRestoreStopsSalesBeforeFirstEntry(t *testing.T) {
	const stopped allocator.SalesGeneration = 3
	var snapshot bytes.Buffer
	header, view, _ := fsmWithReservations(t, 3).Freeze(t.Context())
	if err := WriteCompressedSnapshot(&snapshot, header, view); err != nil {
		t.Fatal(err)
	}
	m := newTestFSM(t, nil)
	restore := ShardRestore{&fakeRaft{fsm: m.FSM, term: 3, autoCommit: true}, format.Newest, 1, millis(time.Now()), stopped}
	if err := errors.Join(restore.CloseShard(t.Context()), restore.Load(t.Context(), &snapshot), restore.OpenShard(t.Context())); err != nil {
		t.Fatal(err)
	}
	if got := m.Progress().SalesGeneration; got != stopped {
		t.Errorf("the opened shard has the sales generation %d, want %d", got, stopped)
	}
}
