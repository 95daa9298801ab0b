package raftfsm

import (
	"bytes"
	"encoding/binary"
	"errors"
	"strings"
	"testing"

	"stockade/allocator"
	"stockade/internal/testutil/fuzzing"
	"stockade/raftfsm/format"
	"stockade/raftfsm/format/formattest"
)

// encodeEntry returns a log entry with the given commands.
func encodeEntry(stamp allocator.Millis, commands ...[]byte) []byte {
	var e EntryEncoder
	e.Begin(format.Newest, stamp)
	for _, c := range commands {
		e.Add(c)
	}
	return e.Finish()
}

// decodeAll decodes an entry with all its commands.
func decodeAll(t *testing.T, b []byte) (allocator.Millis, [][]byte) {
	t.Helper()
	e, err := DecodeEntry(b)
	if err != nil {
		t.Fatal(err)
	}
	var commands [][]byte
	for c, ok := e.Next(); ok; c, ok = e.Next() {
		commands = append(commands, c)
	}
	if len(commands) != e.CommandCount {
		t.Fatalf("the entry declares %d commands, but Next returned %d", e.CommandCount, len(commands))
	}
	return e.Stamp, commands
}

// resealEntry returns a modified copy of an entry with a correct checksum.
func resealEntry(entry []byte, change func([]byte)) []byte {
	b := bytes.Clone(entry)
	change(b)
	binary.LittleEndian.PutUint32(b[entryChecksumOffset:], entryChecksum(b))
	return b
}

func TestEntryRoundTrip(t *testing.T) {
	long := bytes.Repeat([]byte{7}, allocator.MaxCommandLen)
	for _, commands := range [][][]byte{
		{},
		{{1}},
		{{1}, {2, 3}, long, {4}},
	} {
		stamp, got := decodeAll(t, encodeEntry(1234567, commands...))
		if stamp != 1234567 || len(got) != len(commands) {
			t.Fatalf("stamp %d and %d commands were decoded as %d and %d", 1234567, len(commands), stamp, len(got))
		}
		for i := range got {
			if !bytes.Equal(got[i], commands[i]) {
				t.Errorf("decoded command %d differs from the original", i)
			}
		}
	}
}

func TestEntryEncoderDoesNotReuseFinishedEntries(t *testing.T) {
	var e EntryEncoder
	e.Begin(format.Newest, 1)
	e.Add([]byte("first"))
	first := e.Finish()
	saved := bytes.Clone(first)
	e.Begin(format.Newest, 2)
	e.Add([]byte("other"))
	e.Add([]byte("again"))
	e.Finish()
	if !bytes.Equal(first, saved) {
		t.Fatal("a finished entry changed when the next entry was encoded")
	}
}

func TestEntryDecodingDoesNotAllocate(t *testing.T) {
	b := encodeEntry(1, []byte("one"), []byte("two"))
	allocs := testing.AllocsPerRun(100, func() {
		if err := walkEntry(b); err != nil {
			t.Fatal(err)
		}
	})
	if allocs != 0 {
		t.Fatalf("decoding an entry made %v allocations, want 0", allocs)
	}
}

func TestEntryDamageIsDetected(t *testing.T) {
	good := encodeEntry(99, []byte("alpha"), []byte("beta"))
	for i := range good {
		for bit := range 8 {
			bad := bytes.Clone(good)
			bad[i] ^= 1 << bit
			if _, err := DecodeEntry(bad); !errors.Is(err, ErrEntryDamaged) {
				t.Fatalf("bit %d of byte %d flipped: got %v, want ErrEntryDamaged", bit, i, err)
			}
		}
		if _, err := DecodeEntry(good[:i]); !errors.Is(err, ErrEntryDamaged) {
			t.Fatalf("truncated to %d bytes: got %v, want ErrEntryDamaged", i, err)
		}
	}
	if _, err := DecodeEntry(append(bytes.Clone(good), 0)); !errors.Is(err, ErrEntryDamaged) {
		t.Fatalf("with a trailing byte: got %v, want ErrEntryDamaged", err)
	}
}

// TestEntryLengthsAreChecked uses invalid data with a valid checksum, as a writer with a bug could produce.
func TestEntryLengthsAreChecked(t *testing.T) {
	good := encodeEntry(99, []byte("alpha"), []byte("beta"))
	second := entryCommandsOffset + commandLengthPrefixLen + len("alpha")
	put := binary.LittleEndian.PutUint32
	for name, change := range map[string]func([]byte){
		"one command fewer than counted": func(b []byte) { put(b[entryCountOffset:], 3) },
		"one command more than counted":  func(b []byte) { put(b[entryCountOffset:], 1) },
		"four billion commands":          func(b []byte) { put(b[entryCountOffset:], 1<<32-1) },
		"an empty command":               func(b []byte) { put(b[second:], 0) },
		"a command beyond the end":       func(b []byte) { put(b[second:], 5) },
		"a command of four billion":      func(b []byte) { put(b[second:], 1<<32-1) },
		"a short last command":           func(b []byte) { put(b[second:], 3) },
	} {
		if _, err := DecodeEntry(resealEntry(good, change)); !errors.Is(err, ErrEntryDamaged) {
			t.Errorf("%s: got %v, want ErrEntryDamaged", name, err)
		}
	}
}

func TestEntryFormat(t *testing.T) {
	good := encodeEntry(1, []byte("x"))
	newer := resealEntry(good, func(b []byte) { b[1] = byte(format.Newest) + 1 })
	_, err := DecodeEntry(newer)
	if !errors.Is(err, format.ErrUnknown) || !strings.Contains(err.Error(), "written by a newer version of Stockade") {
		t.Errorf("a newer format: got %v, want ErrUnknown that mentions a newer version", err)
	}
	_, err = DecodeEntry(resealEntry(good, func(b []byte) { b[1] = 0 }))
	if !errors.Is(err, format.ErrUnknown) || strings.Contains(err.Error(), "newer") {
		t.Errorf("format 0: got %v, want ErrUnknown that does not mention a newer version", err)
	}
}

// TestEntryFixtures decodes an entry of each format. Entries before format 5 contain only the first two commands,
// and entries of format 5 contain the first five.
func TestEntryFixtures(t *testing.T) {
	const stamp = 1_767_225_600_123
	tees := allocator.NewLimitGroup("tees")
	draw := allocator.Policy{Version: 1, SaleStarts: stamp, DrawLength: 60_000, MaxPerBuyer: 1, LimitGroup: tees}
	all := [][]byte{
		(&allocator.VerifyStateHash{AppliedCommands: 3, Hash: 4}).AppendTo(nil),
		(&allocator.SetPaused{SKU: "tee-black-m", Paused: true}).AppendTo(nil),
		(&allocator.EnableFormat5{}).AppendTo(nil),
		(&allocator.InventoryCount{Key: testKey(1), Fingerprint: 1, SKU: "tee-black-m", Counted: 5, At: stamp - 1000, Reason: "shelf 3"}).AppendTo(nil),
		(&allocator.Restock{Key: testKey(2), Fingerprint: 1, SKU: "tee-black-m", Quantity: 5, Reference: "truck", At: stamp - 2000}).AppendTo(nil),
		(&allocator.RaiseRules{To: allocator.Rules6}).AppendTo(nil),
		(&allocator.AppendBulkEntry{Job: testKey(3), Index: 1, Entry: []byte("entry")}).AppendTo(nil),
		(&allocator.SealKey{Key: testKey(4), SKU: "tee-black-m", FirstSentAt: stamp}).AppendTo(nil),
		(&allocator.SetPaused{SKU: "tee-black-m", IfMatch: 2, Job: 7}).AppendTo(nil),
		(&allocator.Adjust{Key: testKey(5), SKU: "tee-black-m", Delta: -1, At: stamp - 3, KeyTime: stamp - 2, FirstUndoAttemptAt: stamp - 1}).AppendTo(nil),
		(&allocator.TransferIn{From: 1, FirstSeq: 1, Messages: []allocator.Message{
			{Kind: allocator.MessageReleasedUnits, SKU: "tee-black-m", Quantity: 1},
			{Kind: allocator.MessageReturnedUnits, SKU: "tee-black-m", Quantity: 1, ReservationSeqOrTime: stamp},
		}}).AppendTo(nil),
		(&allocator.Reserve{
			Key: testKey(6), Lines: cartLines(40), HasAlternatives: true, NoBackorder: allocator.NewLineSet(1, 39),
			Bundles: []allocator.Line{{SKU: "gift-set", Quantity: 2}},
		}).AppendTo(nil),
		(&allocator.PutSKU{SKU: "postage", Policy: allocator.Policy{Untracked: true}}).AppendTo(nil),
		(&allocator.PutSKU{SKU: "tee-white-m", HasOnHand: true, OnHand: -3}).AppendTo(nil),
		(&allocator.Adjust{Key: testKey(7), SKU: "tee-black-m", Delta: -1, AllowNegative: true}).AppendTo(nil),
		(&allocator.CancelShipment{Key: testKey(8), ID: allocator.ReservationID{Seq: 1}, At: stamp}).AppendTo(nil),
		(&allocator.InventoryCount{SKU: "tee-black-m", Undo: allocator.CountUndo{
			IfChain: 9, Restore: allocator.CountState{Chain: 7, Correction: -2, TimedAt: 3, UntimedAt: 4, PreviousTimedAt: 1},
		}}).AppendTo(nil),
		(&allocator.Reserve{Key: testKey(9), Lines: cartLines(2), TokenScope: allocator.TokenScope{SKUs: []allocator.SKU{"tee-black-m"}}}).AppendTo(nil),
		(&allocator.JoinWaitlist{
			Key: testKey(10), TTL: 1, Buyer: allocator.BuyerHash{1}, Lines: cartLines(1), EligibleAt: stamp,
			TokenScope: allocator.TokenScope{LimitGroup: tees},
		}).AppendTo(nil),
		(&allocator.Exchange{Key: testKey(11), ID: allocator.ReservationID{Seq: 1}, RemovedLines: cartLines(1), WithinLimitGroup: true}).AppendTo(nil),
		(&allocator.ResetBuyerCounts{Key: testKey(12), Fingerprint: 1, KeyTime: stamp, SKU: "tee-black-m", LimitGroup: tees}).AppendTo(nil),
		(&allocator.ClearWaitlist{Key: testKey(13), Fingerprint: 1, KeyTime: stamp, SKU: "tee-black-m", CanceledBefore: 512}).AppendTo(nil),
		(&allocator.ActivateShard{ActiveShards: 2}).AppendTo(nil),
		(&allocator.PutSKU{SKU: "tee-red-m", Policy: allocator.Policy{SaleStarts: stamp, DrawLength: 60_000}}).AppendTo(nil),
		(&allocator.MoveStock{Key: testKey(14), SKU: "tee-black-m", To: "tee-blue-m", Policy: draw, Quantity: 1}).AppendTo(nil),
		(&allocator.TransferIn{From: 1, FirstSeq: 3, Messages: []allocator.Message{
			{Kind: allocator.MessageUnits, SKU: "tee-blue-m", Quantity: 1, Policy: draw},
		}}).AppendTo(nil),
		(&allocator.ReenterOrder{
			Key: testKey(15), Fingerprint: 1, Buyer: allocator.BuyerHash{1}, BuyerID: "ann", Reference: "order-7", Lines: cartLines(2),
		}).AppendTo(nil),
		(&allocator.RaiseRules{To: allocator.Rules12}).AppendTo(nil),
		(&allocator.PutSKU{Key: testKey(16), Fingerprint: 1, SKU: "tee-red-m", PlannedVersion: 2}).AppendTo(nil),
		(&allocator.SetPaused{SKU: "tee-red-m", Key: testKey(17), Fingerprint: 1, KeyTime: stamp, PlannedVersion: 3}).AppendTo(nil),
		(&allocator.CountBuyerUnits{
			SKU: "tee-red-m", Buyer: allocator.BuyerHash{1}, Reset: true, LimitGroup: tees, Key: testKey(18), Fingerprint: 1, KeyTime: stamp,
		}).AppendTo(nil),
		(&allocator.ReenterOrder{Key: testKey(19), Lines: cartLines(1), FirstID: allocator.ReservationID{Shard: 1, Seq: 7}}).AppendTo(nil),
		(&allocator.SetPaused{SKU: "tee-red-m", Paused: true, Job: 7, StoppedSince: stamp}).AppendTo(nil),
		(&allocator.PutSKU{Key: testKey(20), Fingerprint: 1, SKU: "tee-red-m", PlannedAbsent: true}).AppendTo(nil),
		(&allocator.PutSKU{Key: testKey(21), Fingerprint: 1, SKU: "tee-red-m", PlannedVersion: 4, OnlyIfChanged: true}).AppendTo(nil),
		(&allocator.PutSKU{Key: testKey(22), SKU: "tee-red-m", HasOnHand: true, OnHand: 3, CountedAt: stamp - 1}).AppendTo(nil),
		(&allocator.Restock{Key: testKey(23), FormerKey: testKey(24), SKU: "tee-red-m", Quantity: 5, At: stamp - 2, KeyTime: stamp}).AppendTo(nil),
		(&allocator.Adjust{
			Key: testKey(25), SKU: "tee-red-m", Delta: -5, At: stamp - 2, FirstUndoAttemptAt: stamp, OriginalSentAt: stamp - 1, AllowNegative: true,
		}).AppendTo(nil),
		(&allocator.MoveStock{Key: testKey(26), SKU: "tee-red-m", To: "tee-blue-m", Quantity: 1, KeyTime: stamp, At: stamp - 3}).AppendTo(nil),
		(&allocator.TransferIn{From: 1, FirstSeq: 4, Messages: []allocator.Message{
			{Kind: allocator.MessageStockMovedAt, SKU: "tee-blue-m", Quantity: 1, SourceSKU: "tee-red-m", ReservationSeqOrTime: stamp - 3},
		}}).AppendTo(nil),
	}
	formattest.ForEachVersionFixture(t, "entry", func() []byte { return encodeEntry(stamp, all...) }, func(t *testing.T, written format.Version, b []byte) {
		commands := all
		switch {
		case written < format.Version5:
			commands = all[:2]
		case written < format.Version6:
			commands = all[:5]
		case written < format.Version7:
			commands = all[:17]
		case written < format.Version10:
			commands = all[:22]
		case written < format.Version11:
			commands = all[:26]
		case written < format.Version12:
			commands = all[:27]
		case written < format.RecordedPauses:
			commands = all[:32]
		}
		got, decoded := decodeAll(t, b)
		if got != stamp || len(decoded) != len(commands) {
			t.Fatalf("decoded stamp %d and %d commands, want %d and %d", got, len(decoded), int64(stamp), len(commands))
		}
		for i := range commands {
			if !bytes.Equal(decoded[i], commands[i]) {
				t.Errorf("command %d is %x, want %x", i, decoded[i], commands[i])
			}
			if _, err := allocator.DecodeCommand(decoded[i]); err != nil {
				t.Errorf("command %d is invalid: %v", i, err)
			}
		}
	})
}

// walkEntry decodes an entry and iterates over its commands.
func walkEntry(b []byte) error {
	e, err := DecodeEntry(b)
	for _, ok := e.Next(); ok; _, ok = e.Next() {
	}
	return err
}

// FuzzDecodeEntry checks that every accepted entry encodes to the same bytes again.
func FuzzDecodeEntry(f *testing.F) {
	f.Add([]byte{}, false)
	f.Add(encodeEntry(1), false)
	f.Add(encodeEntry(1<<40, []byte("alpha"), []byte("beta")), true)
	f.Fuzz(func(t *testing.T, b []byte, reseal bool) {
		if reseal && len(b) >= entryCommandsOffset {
			b = resealEntry(b, func(b []byte) { b[0], b[1] = kindCommands, byte(format.Newest) })
		}
		var err error
		// Commands point into the entry, so only errors allocate.
		fuzzing.CheckAllocationBound(t, b, 0, 32<<10, func() { err = walkEntry(b) })
		if err != nil {
			if !errors.Is(err, ErrEntryDamaged) && !errors.Is(err, format.ErrUnknown) {
				t.Fatalf("got %v, want ErrEntryDamaged or format.ErrUnknown", err)
			}
			return
		}
		stamp, commands := decodeAll(t, b)
		if again := encodeEntry(stamp, commands...); !bytes.Equal(again, b) {
			t.Fatalf("entry %x was re-encoded as %x, want the same bytes", b, again)
		}
	})
}
