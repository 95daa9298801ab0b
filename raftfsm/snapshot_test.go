package raftfsm

import (
	"bytes"
	"encoding/binary"
	"errors"
	"reflect"
	"strings"
	"testing"
	"testing/iotest"

	"stockade/allocator"
	"stockade/allocator/ledger"
	"stockade/internal/testutil/fuzzing"
	"stockade/raftfsm/format"
	"stockade/raftfsm/format/formattest"
)

// sold is an FSM with a SKU and n reserved units, in entries of one command from
// index 1 on, a second apart.
func sold(t *testing.T, n int) *machine {
	t.Helper()
	m := newMachine(t, nil)
	stamp := millis(testEpoch)
	m.Apply(command(1, 1, stamp, putSKU()))
	for i := range n {
		m.Apply(command(uint64(i)+2, 2, stamp+allocator.Millis(i)*1000, reserve(i)))
	}
	m.healthy(t)
	return m
}

// snapshotOf is the bytes of a machine's snapshot.
func snapshotOf(t testing.TB, m *machine) []byte {
	t.Helper()
	s, err := m.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	defer s.Release()
	sink := &memorySink{}
	if err := s.Persist(sink); err != nil {
		t.Fatal(err)
	}
	if !sink.closed || sink.canceled {
		t.Fatalf("the sink was closed %v and canceled %v", sink.closed, sink.canceled)
	}
	return sink.Bytes()
}

// memorySink is a raft.SnapshotSink.
type memorySink struct {
	bytes.Buffer
	closed, canceled bool
	fail             error // of Write
	failClose        error
}

func (s *memorySink) ID() string { return "memory" }

func (s *memorySink) Write(p []byte) (int, error) {
	if s.fail != nil {
		return 0, s.fail
	}
	return s.Buffer.Write(p)
}

func (s *memorySink) Close() error  { s.closed = true; return s.failClose }
func (s *memorySink) Cancel() error { s.canceled = true; return nil }

// resealHeader changes a snapshot's header and corrects its checksum.
func resealHeader(snapshot []byte, change func([]byte)) []byte {
	b := bytes.Clone(snapshot)
	change(b)
	size := min(max(snapshotFixedLen, int(binary.LittleEndian.Uint16(b[10:]))), len(b))
	binary.LittleEndian.PutUint32(b[snapshotChecksumOffset:], headerChecksum(b[:size]))
	return b
}

func TestSnapshotRoundTrip(t *testing.T) {
	for _, n := range []int{0, 1, 5000} {
		m := sold(t, n)
		b := snapshotOf(t, m)
		header, state, err := ReadSnapshot(iotest.HalfReader(bytes.NewReader(b)))
		if err != nil {
			t.Fatal(err)
		}
		hash, applied := m.hash()
		want := SnapshotHeader{Format: format.Newest, ClusterID: testCluster, Shard: 0, Index: m.Progress().Index, Term: m.Progress().Term, Stamp: state.Now(), Terms: m.Terms()}
		if !reflect.DeepEqual(header, want) {
			t.Errorf("header is %+v, want %+v", header, want)
		}
		if state.Hash() != hash || state.Applied() != applied {
			t.Errorf("after %d commands with hash %x came %d with %x", applied, hash, state.Applied(), state.Hash())
		}
		if err := state.CheckInvariants(); err != nil {
			t.Error(err)
		}
	}
}

func TestSnapshotDamageIsDetected(t *testing.T) {
	good := snapshotOf(t, sold(t, 3))
	for i := range good {
		bad := bytes.Clone(good)
		bad[i] ^= 0xff
		mustBeDamaged(t, bad, "byte %d inverted", i)
		bad[i] = good[i] ^ 1
		mustBeDamaged(t, bad, "lowest bit of byte %d flipped", i)
		mustBeDamaged(t, good[:i], "cut to %d bytes", i)
	}
	mustBeDamaged(t, append(bytes.Clone(good), 0), "%d byte too many", 1)
	mustBeDamaged(t, append(bytes.Clone(good), good...), "%d times the same", 2)
}

// mustBeDamaged expects an error with the position for a damaged snapshot.
func mustBeDamaged(t *testing.T, b []byte, what string, n int) {
	t.Helper()
	_, state, err := ReadSnapshot(bytes.NewReader(b))
	if !errors.Is(err, ErrSnapshotDamaged) || !strings.Contains(err.Error(), "at byte ") {
		t.Fatalf(what+": %v", n, err)
	}
	if state != nil {
		t.Fatalf(what+": a state was handed out", n)
	}
}

func TestSnapshotFormat(t *testing.T) {
	good := snapshotOf(t, sold(t, 1))
	newer := resealHeader(good, func(b []byte) { b[8] = byte(format.Newest) + 1 })
	_, _, err := ReadSnapshot(bytes.NewReader(newer))
	if !errors.Is(err, format.ErrUnknown) || !strings.Contains(err.Error(), "written by a newer version of Stockade") {
		t.Errorf("a newer format: %v", err)
	}
	// An unknown layout of the header is another format, not damage.
	longer := append(bytes.Clone(good[:snapshotFixedLen]), make([]byte, maxSnapshotHeaderLen-snapshotFixedLen)...)
	longer = resealHeader(longer, func(b []byte) {
		b[8] = byte(format.Newest) + 1
		binary.LittleEndian.PutUint16(b[10:], maxSnapshotHeaderLen)
	})
	if _, _, err := ReadSnapshot(bytes.NewReader(longer)); !errors.Is(err, format.ErrUnknown) {
		t.Errorf("a newer format with a longer header: %v", err)
	}
}

// What a writer with a bug could make, under a checksum that is right.
func TestSnapshotHeaderIsChecked(t *testing.T) {
	good := snapshotOf(t, sold(t, 1))
	for name, change := range map[string]func([]byte){
		"shorter than its fixed part":   func(b []byte) { binary.LittleEndian.PutUint16(b[10:], snapshotFixedLen-1) },
		"without its fields":            func(b []byte) { binary.LittleEndian.PutUint16(b[10:], snapshotFixedLen) },
		"longer than any":               func(b []byte) { binary.LittleEndian.PutUint16(b[10:], maxSnapshotHeaderLen+1) },
		"a cluster id that is too long": func(b []byte) { b[snapshotClusterIDOffset]++ },
		"a cluster id that is shorter":  func(b []byte) { b[snapshotClusterIDOffset]-- },
		"another stamp than the state":  func(b []byte) { b[34]++ },
	} {
		_, _, err := ReadSnapshot(bytes.NewReader(resealHeader(good, change)))
		if !errors.Is(err, ErrSnapshotDamaged) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestSnapshotNeedsAClusterID(t *testing.T) {
	_, view := sold(t, 0).Freeze()
	for _, id := range []string{"", strings.Repeat("x", MaxClusterIDLen+1)} {
		if _, err := WriteSnapshot(&bytes.Buffer{}, SnapshotHeader{Format: format.Newest, ClusterID: id}, view); err == nil {
			t.Errorf("a cluster id of %d bytes was written", len(id))
		}
	}
}

func TestSnapshotDataBehindTheState(t *testing.T) {
	m := sold(t, 1)
	good := snapshotOf(t, m)
	size := int(binary.LittleEndian.Uint16(good[10:]))
	state, err := unframed(bytes.NewReader(good[size:]))
	if err != nil {
		t.Fatal(err)
	}
	b := append(bytes.Clone(good[:size]), framed(t, append(state, 0))...)
	mustBeDamaged(t, b, "%d byte behind the state", 1)
}

// Snapshots of each format after 8 commands. The first has no record, and the second no moment of a
// restore.
func TestSnapshotFixtures(t *testing.T) {
	const commands = 8
	m := sold(t, commands-1)
	m.metaRecord = Record{1, "a record"}
	m.state.Restored(millis(testEpoch))
	formattest.Fixtures(t, "snapshot", func() []byte { return snapshotOf(t, m) }, func(t *testing.T, written format.Version, b []byte) {
		header, state, err := ReadSnapshot(bytes.NewReader(b))
		if err != nil {
			t.Fatal(err)
		}
		want := SnapshotHeader{Format: written, ClusterID: testCluster, Shard: 0, Index: commands, Term: 2, Stamp: millis(testEpoch) + (commands-2)*1000}
		if written > 1 {
			want.Record = m.metaRecord
		}
		if written >= firstFormatWithTerms {
			want.Terms = m.Terms()
		}
		if !reflect.DeepEqual(header, want) {
			t.Errorf("header is %+v, want %+v", header, want)
		}
		if state.Applied() != commands {
			t.Errorf("%d commands applied, want %d", state.Applied(), commands)
		}
		if got := state.Bucket(testSKU); got.Reserved != commands-1 || got.Available != testStock-(commands-1) {
			t.Errorf("reserved %d, available %d", got.Reserved, got.Available)
		}
	})
}

// TestReceiptFixtures: what a snapshot has of a sale whose record was dropped, which there is since format 4. Since format.Facts
// it also has what was told of the SKU, so that nothing of it counts again. Since format.Rules it has a rules version and a bulk job.
func TestReceiptFixtures(t *testing.T) {
	sale := allocator.ReservationID{Seq: 1}
	first, dropped := millis(testEpoch), millis(testEpoch)+allocator.DefaultRetention+1
	restock := (&allocator.Restock{Key: key(1), Body: 1, SKU: testSKU, Quantity: 5, At: first - 1000}).AppendTo(nil)
	count := (&allocator.Count{Key: key(2), Body: 1, SKU: testSKU, Counted: testStock, At: dropped - 2000}).AppendTo(nil)
	write := func() []byte {
		m := newMachine(t, nil)
		m.Apply(command(1, 1, first, (&allocator.KeepReceipts{For: allocator.MaxReturnsFor}).AppendTo(nil), (&allocator.BeginFacts{}).AppendTo(nil),
			(&allocator.PutSKU{SKU: testSKU, HasOnHand: true, OnHand: testStock}).AppendTo(nil), reserve(0), (&allocator.Confirm{ID: sale}).AppendTo(nil), restock))
		m.state.SkipUsedIDs() // the page of records is not full
		m.Apply(command(2, 1, dropped, count, (&allocator.AppendBulkEntry{Job: key(3), Entry: []byte("entry")}).AppendTo(nil)))
		m.healthy(t)
		return snapshotOf(t, m)
	}
	formattest.Fixtures(t, "receipts", write, func(t *testing.T, written format.Version, b []byte) {
		_, state, err := ReadSnapshot(bytes.NewReader(b))
		if err != nil {
			t.Fatal(err)
		}
		apply := func(command []byte) allocator.Result {
			t.Helper()
			out, err := state.Apply(command, nil)
			if err != nil {
				t.Fatal(err)
			}
			return decodeResult(t, out)
		}
		if job := state.BulkJob(key(3), 0); written >= format.Rules && (state.Rules() < allocator.Rules6 || len(job.Entries) != 1) {
			t.Errorf("expected the rules of format 6 and a bulk job with one entry, got rules %d and %+v", state.Rules(), job)
		}
		if written >= format.Facts {
			for i, again := range [][]byte{reserve(0), restock, count} {
				if r := apply(again); r.Code != allocator.CodeOK || !r.Replayed {
					t.Errorf("command %d again: %+v", i, r)
				}
			}
		}
		r := apply((&allocator.Return{ID: sale, Late: true}).AppendTo(nil))
		if state.Stats().Receipts != 1 || state.Bucket(testSKU).Available != testStock {
			t.Errorf("%+v after a return: %+v", state.Bucket(testSKU), r)
		}
	})
}

// Memory limits for reading a snapshot: those of ledger.Restore, and the
// largest length that a frame may claim, which is read before its checksum is
// verified.
const readPerByte, readAlways = 64, 1<<20 + maxFramePayload + writtenFramePayload

// Arbitrary input must not make the reader panic or use unlimited memory, even
// with valid checksums.
func FuzzReadSnapshot(f *testing.F) {
	good, header := fuzzSeed(f)
	f.Add(good, uint8(0))
	f.Add(good[len(header):], uint8(1))
	f.Add([]byte("anything"), uint8(2))
	f.Fuzz(func(t *testing.T, b []byte, wrap uint8) {
		switch wrap % 3 {
		case 1: // frames after a valid header
			b = append(bytes.Clone(header), b...)
		case 2: // a state in valid frames after a valid header
			b = append(bytes.Clone(header), framed(t, b)...)
		}
		var state *ledger.State
		var err error
		fuzzing.InProportion(t, b, readPerByte, readAlways, func() { _, state, err = ReadSnapshot(bytes.NewReader(b)) })
		if err != nil {
			if !errors.Is(err, ErrSnapshotDamaged) && !errors.Is(err, format.ErrUnknown) {
				t.Fatalf("neither damage nor format: %v", err)
			}
			return
		}
		if err := state.CheckInvariants(); err != nil {
			t.Fatalf("a broken state was handed out: %v", err)
		}
	})
}

// fuzzSeed is a small snapshot and its header.
func fuzzSeed(f *testing.F) (snapshot, header []byte) {
	state, err := ledger.New(testConfig)
	if err != nil {
		f.Fatal(err)
	}
	var out bytes.Buffer
	if _, err := WriteSnapshot(&out, SnapshotHeader{Format: format.Newest, ClusterID: testCluster}, state.Freeze()); err != nil {
		f.Fatal(err)
	}
	return out.Bytes(), out.Bytes()[:binary.LittleEndian.Uint16(out.Bytes()[10:])]
}
