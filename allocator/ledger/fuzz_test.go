package ledger_test

// These tests feed arbitrary bytes to every decoder. A decoder must not panic or allocate memory out of proportion
// to its input. Accepted input must encode back to the same bytes.

import (
	"bytes"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"

	"stockade/allocator"
	"stockade/allocator/ledger"
	"stockade/internal/testutil/fuzzing"
	"stockade/internal/testutil/suite"
	"stockade/raftfsm/format"
)

// These are the memory limits of the decoders, as bytes per input byte plus a fixed amount. A message of 40 bytes
// becomes a struct of 150 bytes, and the largest measured fixed cost of a command is 6 KiB. A snapshot fills
// fixed-size pages and their indexes, which need up to 123 KiB. Applying a command may allocate some of those
// pages.
const (
	decodePerByte, decodeFixedBytes   = 32, 32 << 10
	restorePerByte, restoreFixedBytes = 64, 1 << 20
	applyPerByte, applyFixedBytes     = 64, 256 << 10
)

// sampleCommands returns commands of every kind, with minimal and with maximal fields.
func sampleCommands() []allocator.Command {
	lines := []allocator.Line{{SKU: "a", Quantity: 1}, {SKU: "b", Quantity: allocator.MaxQuantity}}
	id := allocator.ReservationID{Shard: 3, Seq: 77}
	policy := allocator.Policy{
		Version: 9, SafetyStock: 1, MaxPerReservation: 2, MaxPerBuyer: 3, DefaultTTL: 4, MaxTTL: allocator.MaxTTL,
		SaleStarts: 5, SaleEnds: 6, LateConfirm: allocator.LateConfirmReject, Paused: true, HasOwnMetrics: true, RequirePurchaseToken: true, BuyerRequired: true,
	}
	scope := allocator.TokenScope{SKUs: []allocator.SKU{"b", "a"}, LimitGroup: allocator.NewLimitGroup("tees")}
	longestDraw := allocator.Policy{Version: 9, SaleStarts: allocator.MaxLogTime, DrawLength: allocator.MaxDrawLength, RestockExpectedAt: 1}
	bundle := policy
	bundle.SafetyStock, bundle.BackorderLimit, bundle.IsBundle = 0, 0, true
	many := make([]allocator.Message, allocator.MaxMessagesPerTransfer)
	for i := range many {
		many[i] = allocator.Message{Kind: allocator.MessageUnits, SKU: "a", Quantity: allocator.Quantity(i + 1), Policy: policy}
	}
	return []allocator.Command{
		&allocator.Reserve{Key: allocator.Key{1}, Lines: lines[:1]},
		&allocator.Reserve{Key: allocator.Key{1}, HasPurchaseToken: true, Lines: lines[:1]},
		&allocator.Reserve{Key: allocator.Key{1}, HasAlternatives: true, Lines: lines},
		&allocator.Reserve{Key: allocator.Key{1}, Fingerprint: 1 << 63, KeyTime: 1, TTL: allocator.MaxTTL, Buyer: allocator.BuyerHash{2},
			BuyerID: strings.Repeat("b", allocator.MaxBuyerIDLen), Reference: strings.Repeat("r", allocator.MaxReferenceLen), Lines: lines},
		&allocator.JoinWaitlist{Key: allocator.Key{1}, TTL: 1, Buyer: allocator.BuyerHash{2}, BuyerID: "b", Lines: lines[:1]},
		&allocator.TransferIn{From: 1, FirstSeq: 1, Messages: []allocator.Message{
			{Kind: allocator.MessageWaitlistJoinedOrLeft, SKU: "a", Quantity: 2, ReservationSeqOrTime: 7}, {Kind: allocator.MessageWaitlistOffer, SKU: "a", Quantity: 2, ReservationSeqOrTime: 7, Policy: policy},
		}},
		&allocator.Confirm{ID: id}, &allocator.Confirm{ID: id, Lines: lines},
		&allocator.Cancel{ID: id},
		&allocator.Extend{ID: id, TTL: 1},
		&allocator.Change{Key: allocator.Key{3}, ID: id, Lines: lines[:1]},
		&allocator.Change{Key: allocator.Key{3}, Fingerprint: 4, KeyTime: 1, ID: id, IfMatch: 1, TTL: 1, NewBuyer: allocator.BuyerHash{2}, NewBuyerID: "b",
			HasNewReference: true, HasAlternatives: true, ClusterAvailable: allocator.ClusterAvailable{SKU: "b"}},
		&allocator.Return{ID: id}, &allocator.Return{Key: allocator.Key{3}, Fingerprint: 4, ID: id, Lines: lines},
		&allocator.Return{Key: allocator.Key{3}, ID: id, Lines: lines, AllowPurged: true},
		&allocator.Return{Key: allocator.Key{3}, ID: id, Lines: lines, AllowPurged: true, KeyTime: 1, Buyer: allocator.BuyerHash{2}},
		&allocator.Return{Key: allocator.Key{3}, ID: id, AllowPurged: true, WithoutClientKey: true},
		&allocator.CountBuyerUnits{SKU: "a", Buyer: allocator.BuyerHash{2}}, &allocator.CountBuyerUnits{SKU: "a", Buyer: allocator.BuyerHash{2}, Reset: true},
		&allocator.PutSKU{SKU: "a", Policy: allocator.Policy{DefaultTTL: 1, MaxTTL: 1}},
		&allocator.PutSKU{Key: allocator.Key{3}, Fingerprint: 4, SKU: allocator.SKU(strings.Repeat("s", allocator.MaxSKULen)), Policy: policy,
			HasOnHand: true, OnHand: allocator.MaxQuantity, IfNoneMatch: true, Metadata: bytes.Repeat([]byte("m"), allocator.MaxMetadataLen)},
		&allocator.PutSKU{SKU: "a", Policy: policy, IfMatch: 1 << 62}, &allocator.PutSKU{SKU: "a", Policy: bundle},
		&allocator.SetPaused{SKU: "a", Paused: true}, &allocator.SetPaused{SKU: "a"},
		&allocator.Restock{Key: allocator.Key{3}, SKU: "a", Quantity: 1, Reference: "x"},
		&allocator.Adjust{Key: allocator.Key{3}, SKU: "a", Delta: -allocator.MaxQuantity, Reason: "x"},
		&allocator.Adjust{SKU: "a", Delta: allocator.MaxQuantity},
		&allocator.Adjust{SKU: "a", Delta: -5, ClusterAvailable: allocator.ClusterAvailable{SKU: "a", Units: 4}},
		&allocator.Confirm{ID: id, Lines: lines, ClusterAvailable: allocator.ClusterAvailable{SKU: "b"}},
		&allocator.PutSKU{SKU: "a", Policy: policy, ClusterAvailable: allocator.ClusterAvailable{SKU: "a", Units: allocator.MaxOnHand}},
		&allocator.TransferOut{SKU: "a", To: 1, Quantity: 1, OpenBucket: true},
		&allocator.TransferIn{From: 1, FirstSeq: 1, Messages: many}, &allocator.TransferIn{From: 1, FirstSeq: 1, Messages: many[:1]},
		&allocator.TransferAck{To: 1, ThroughSeq: 1 << 40},
		&allocator.VerifyStateHash{AppliedCommands: 1 << 63, Hash: 1<<64 - 1},
		&allocator.SetReturnWindow{Window: allocator.MaxReturnWindow}, &allocator.EraseBuyer{Buyer: allocator.BuyerHash{2}, BuyerID: "b", Part: 2, Parts: 3},
		&allocator.Return{ID: id, AllowPurged: true, WithoutClientKey: true, From: allocator.FromShipped}, &allocator.Return{ID: id, AllowPurged: true, From: allocator.FromUnshipped, WriteOff: true},
		&allocator.Ship{ID: id}, &allocator.Ship{Key: allocator.Key{3}, Fingerprint: 4, KeyTime: 5, ID: id, Lines: lines},
		&allocator.ShipSoldBefore{SKU: "a", Before: 7}, &allocator.DeleteSKU{SKU: "a"}, &allocator.DeleteSKU{SKU: "a", IfMatch: 7},
		&allocator.DeleteSKU{SKU: "a", IfStockStamp: 11},
		&allocator.ReportStockLevel{SKU: "a"}, &allocator.ReportStockLevel{SKU: "a", Unsold: 9}, &allocator.PutSKU{SKU: "a", Policy: allocator.Policy{BackorderLimit: 3, LowAt: 4}},
		&allocator.TransferIn{From: 1, FirstSeq: 1, Messages: []allocator.Message{{Kind: allocator.MessagePolicy, SKU: "a", Policy: allocator.Policy{Incarnation: 5, Deleted: true}}}},
		&allocator.InventoryCount{SKU: "a", Booked: -3}, &allocator.InventoryCount{Key: allocator.Key{3}, KeyTime: 5, SKU: "a", Counted: 7, Booked: 9, Reason: "night", ReplayOnly: true, ClusterAvailable: allocator.ClusterAvailable{SKU: "a"}},
		&allocator.TransferIn{From: 1, FirstSeq: 1, Messages: []allocator.Message{{Kind: allocator.MessageShipped, SKU: "a", Quantity: -2}}},
		&allocator.MoveStock{Key: allocator.Key{3}, SKU: "a", To: "b", Policy: policy, Quantity: 4, BackAt: 5000, ClusterAvailable: allocator.ClusterAvailable{SKU: "a"}}, &allocator.MoveStock{SKU: "a", To: "b", Policy: policy, Quantity: 1, BackAt: 1000, EndsAllocation: true}, &allocator.MoveStock{SKU: "a", To: "b", Quantity: 1, ReplayOnly: true},
		&allocator.TransferIn{From: 1, FirstSeq: 1, Messages: []allocator.Message{{Kind: allocator.MessageStockMoved, SKU: "a", Quantity: 2, SourceSKU: "b", BackAt: 1000}}},
		&allocator.TransferIn{From: 1, FirstSeq: 1, Messages: []allocator.Message{{Kind: allocator.MessageBackorderUnitsFormat4, SKU: "a", Quantity: 2}}},
		&allocator.AppendBulkEntry{Job: allocator.Key{3}, Entry: []byte("x")},
		&allocator.AppendBulkEntry{Index: 1<<32 - 1, Entry: []byte("entry")},
		&allocator.SealKey{Key: allocator.Key{3}, SKU: "a", FirstSentAt: 1}, &allocator.SetPaused{SKU: "a", IfMatch: 7, Job: 8},
		&allocator.Adjust{SKU: "a", Delta: -5, At: 9000, FirstUndoAttemptAt: 9001},
		&allocator.InventoryCount{SKU: "a", Undo: allocator.CountUndo{IfChain: 1, Restore: allocator.CountState{Correction: -2, TimedAt: 3}}},
		&allocator.EnableFormat5{}, &allocator.SetSalesState{Generation: 7}, &allocator.RaiseRules{To: allocator.Rules6},
		&allocator.Confirm{ID: id, IfMatch: 1}, &allocator.Confirm{ID: id, Lines: lines, IfMatch: 1<<64 - 1, ClusterAvailable: allocator.ClusterAvailable{SKU: "b", Units: 3}},
		&allocator.Return{ID: id, AllowPurged: true, At: 1}, &allocator.Return{Key: allocator.Key{3}, ID: id, AllowPurged: true, From: allocator.FromShipped, WriteOff: true, At: 1 << 50},
		&allocator.Ship{ID: id, At: 1}, &allocator.ShipSoldBefore{SKU: "a", Before: 7, At: 9999}, &allocator.Restock{SKU: "a", Quantity: 1, At: 9000},
		&allocator.Adjust{SKU: "a", Delta: 1, At: 1}, &allocator.Adjust{SKU: "a", Delta: -5, At: 9000, ClusterAvailable: allocator.ClusterAvailable{SKU: "a", Units: 4}},
		&allocator.InventoryCount{SKU: "a", Counted: 7, At: 9000}, &allocator.InventoryCount{SKU: "a", At: 1, ClusterAvailable: allocator.ClusterAvailable{SKU: "a"}},
		&allocator.TransferIn{From: 1, FirstSeq: 1, Messages: []allocator.Message{{Kind: allocator.MessageShippedAt, SKU: "a", Quantity: -2, ReservationSeqOrTime: 9999}}},
		&allocator.Restock{SKU: "a", Quantity: 1, KeyTime: 9}, &allocator.Restock{SKU: "a", Quantity: 1, At: 8, KeyTime: 9},
		&allocator.Adjust{SKU: "a", Delta: 1, KeyTime: 9}, &allocator.Adjust{SKU: "a", Delta: 1, At: 8, KeyTime: 9, ClusterAvailable: allocator.ClusterAvailable{SKU: "a"}},
		&allocator.Restock{SKU: "a", Quantity: 1, FollowsReturn: true},
		&allocator.Restock{SKU: "a", Quantity: 1, At: 8, KeyTime: 9, FollowsReturn: true, MayDiscard: true, ReturnedAfter: 7},
		&allocator.Return{ID: id, AllowPurged: true, ReplayOnly: true},
		&allocator.ShipSoldBefore{SKU: "a", Before: 7, Key: allocator.Key{3}},
		&allocator.ShipSoldBefore{SKU: "a", Before: 7, At: 8, Key: allocator.Key{3}},
		&allocator.Reserve{Key: allocator.Key{3}, Lines: lines, RejectOnly: true},
		&allocator.Reserve{Key: allocator.Key{3}, Lines: lines, HasPurchaseToken: true, Bundles: lines[:1], RejectOnly: true},
		&allocator.Change{Key: allocator.Key{3}, ID: id, Lines: lines, RejectOnly: true},
		&allocator.Exchange{Key: allocator.Key{3}, ID: id, Lines: lines, RejectOnly: true},
		&allocator.Reserve{Key: allocator.Key{3}, Lines: lines, TokenScope: allocator.TokenScope{SKUs: []allocator.SKU{"b"}}},
		&allocator.Reserve{Key: allocator.Key{3}, Lines: lines, Bundles: lines[:1], RejectOnly: true, TokenScope: scope},
		&allocator.JoinWaitlist{Key: allocator.Key{3}, TTL: 1, Buyer: allocator.BuyerHash{2}, Lines: lines[:1], TokenScope: scope},
		&allocator.JoinWaitlist{Key: allocator.Key{3}, TTL: 1, Buyer: allocator.BuyerHash{2}, Lines: lines[:1], EligibleAt: 9,
			TokenScope: allocator.TokenScope{LimitGroup: scope.LimitGroup}},
		&allocator.Exchange{Key: allocator.Key{3}, ID: id, Lines: lines[:1], RemovedLines: lines[1:], WithinLimitGroup: true},
		&allocator.ResetBuyerCounts{Key: allocator.Key{3}, SKU: "a"},
		&allocator.ResetBuyerCounts{Key: allocator.Key{3}, Fingerprint: 4, KeyTime: 5, SKU: "a", LimitGroup: scope.LimitGroup},
		&allocator.ActivateShard{ActiveShards: 2},
		&allocator.RaiseRules{To: allocator.Rules12},
		&allocator.PutSKU{Key: allocator.Key{3}, SKU: "a", PlannedVersion: 1, ClusterAvailable: allocator.ClusterAvailable{SKU: "a"}},
		&allocator.PutSKU{SKU: "a", PlannedAbsent: true, OnlyIfChanged: true},
		&allocator.SetPaused{SKU: "a", PlannedVersion: 1},
		&allocator.SetPaused{SKU: "a", Key: allocator.Key{3}},
		&allocator.SetPaused{SKU: "a", IfMatch: 7, Job: 8, Key: allocator.Key{3}, Fingerprint: 4, KeyTime: 5, PlannedVersion: 1<<64 - 1},
		&allocator.CountBuyerUnits{
			SKU: "a", Buyer: allocator.BuyerHash{2}, Reset: true, LimitGroup: scope.LimitGroup, Key: allocator.Key{3}, Fingerprint: 4, KeyTime: 5,
		},
		&allocator.ReenterOrder{Key: allocator.Key{1}, Lines: []allocator.Line{{SKU: "a", Quantity: 1}}},
		&allocator.ReenterOrder{Key: allocator.Key{1}, Lines: []allocator.Line{{SKU: "a", Quantity: 1}}, FirstID: allocator.ReservationID{Shard: 1, Seq: 7}},
		&allocator.ReenterOrder{
			Key: allocator.Key{2}, Fingerprint: 3, Buyer: allocator.BuyerHash{4}, BuyerID: "ann", Reference: "order-7",
			Lines: []allocator.Line{{SKU: "a", Quantity: 1}, {SKU: "b", Quantity: 2}},
		},
		&allocator.SetPaused{SKU: "a", Paused: true, Job: 8},
		&allocator.SetPaused{SKU: "a", Paused: true, StoppedSince: 5},
		&allocator.SetPaused{SKU: "a", Paused: true, IfMatch: 7, Job: 8, StoppedSince: allocator.MaxLogTime},
		&allocator.PutSKU{SKU: "a", HasOnHand: true, CountedAt: 1},
		&allocator.PutSKU{SKU: "a", HasOnHand: true, OnHand: -3, CountedAt: allocator.MaxLogTime, PlannedAbsent: true},
		&allocator.Restock{Key: allocator.Key{3}, SKU: "a", Quantity: 1, FormerKey: allocator.Key{4}},
		&allocator.Restock{Key: allocator.Key{3}, SKU: "a", Quantity: 1, At: 8, KeyTime: 9, FormerKey: allocator.Key{15: 4}},
		&allocator.Adjust{SKU: "a", Delta: 5, At: 7, FirstUndoAttemptAt: 9, OriginalSentAt: 8},
		&allocator.Adjust{
			SKU: "a", Delta: -5, At: 7, FirstUndoAttemptAt: 9, OriginalSentAt: 8, AllowNegative: true,
			ClusterAvailable: allocator.ClusterAvailable{SKU: "a"},
		},
		&allocator.MoveStock{SKU: "a", To: "b", Quantity: 1, At: 8},
		&allocator.MoveStock{SKU: "a", To: "b", Quantity: 1, At: 8, KeyTime: 9, ClusterAvailable: allocator.ClusterAvailable{SKU: "a"}},
		&allocator.TransferIn{From: 1, FirstSeq: 1, Messages: []allocator.Message{
			{Kind: allocator.MessageStockMovedAt, SKU: "a", Quantity: 2, SourceSKU: "b", ReservationSeqOrTime: 8},
		}},
		&allocator.ClearWaitlist{Key: allocator.Key{3}, SKU: "a"},
		&allocator.ClearWaitlist{Key: allocator.Key{3}, Fingerprint: 4, KeyTime: 5, SKU: "a", CanceledBefore: 6},
		&allocator.MoveStock{SKU: "a", To: "b", Quantity: 1, KeyTime: 9},
		&allocator.MoveStock{SKU: "a", To: "b", Quantity: 1, OnlyAllocated: true},
		&allocator.CancelShipment{Key: allocator.Key{3}, ID: id},
		&allocator.CancelShipment{Key: allocator.Key{3}, Fingerprint: 4, KeyTime: 5, ID: id, Lines: lines, At: 6},
		&allocator.Adjust{SKU: "a", Delta: -5, AllowNegative: true, ClusterAvailable: allocator.ClusterAvailable{SKU: "a"}},
		&allocator.PutSKU{SKU: "a", HasOnHand: true, OnHand: -3},
		&allocator.PutSKU{SKU: "a", Policy: allocator.Policy{Untracked: true}},
		&allocator.Reserve{Key: allocator.Key{3}, Lines: lines, HasPurchaseToken: true, Bundles: lines[:1]},
		&allocator.Change{Key: allocator.Key{3}, ID: id, Lines: lines, Bundles: lines[1:], NoBackorder: allocator.NewLineSet(40)},
		&allocator.Exchange{Key: allocator.Key{3}, ID: id, Lines: lines[:1], RemovedLines: lines[1:], Bundles: lines},
		&allocator.ActivateWaitlistEntry{ID: id}, &allocator.JoinWaitlist{Key: allocator.Key{3}, TTL: 1, Buyer: allocator.BuyerHash{2}, Lines: lines[:1], EligibleAt: 9999},
		&allocator.Reserve{Key: allocator.Key{3}, Lines: lines, HasAlternatives: true, NoBackorder: allocator.NewLineSet(0, 31)}, &allocator.Change{Key: allocator.Key{3}, ID: id, Lines: lines, HasAlternatives: true, NoBackorder: allocator.NewLineSet(0)},
		&allocator.PutSKU{SKU: "a", Policy: allocator.Policy{RestockExpectedAt: 9999}},
		&allocator.PutSKU{SKU: "a", Policy: allocator.Policy{SaleStarts: 1, DrawLength: 1}},
		&allocator.MoveStock{SKU: "a", To: "b", Quantity: 1, Policy: longestDraw},
		&allocator.TransferIn{From: 1, FirstSeq: 1, Messages: []allocator.Message{{Kind: allocator.MessagePolicy, SKU: "a", Policy: longestDraw}}},
		&allocator.PutSKU{SKU: "a", Policy: allocator.Policy{MaxPerBuyer: 3, LimitGroup: allocator.NewLimitGroup("tees"), MaxReservationLifetime: 9}},
		&allocator.Exchange{Key: allocator.Key{3}, ID: id, KeyTime: 1, Lines: lines[:1], RemovedLines: lines[1:], HasAlternatives: true, NoBackorder: allocator.NewLineSet(0)},
		&allocator.TransferIn{From: 1, FirstSeq: 1, Messages: []allocator.Message{
			{Kind: allocator.MessageBackorderUnits, SKU: "a", Quantity: 2}, {Kind: allocator.MessageWaitlistBackorderOffer, SKU: "a", Quantity: 2, ReservationSeqOrTime: 1},
			{Kind: allocator.MessageBackorderReserved, SKU: "a", Quantity: 2, ReservationSeqOrTime: 1}, {Kind: allocator.MessageBackorderSold, SKU: "a", Quantity: 2, ReservationSeqOrTime: 1},
			{Kind: allocator.MessageBackorderFilled, SKU: "a", Quantity: 2, ReservationSeqOrTime: 1}, {Kind: allocator.MessageBackorderTotalChanged, SKU: "a", Quantity: -2},
			{Kind: allocator.MessageReleasedUnits, SKU: "a", Quantity: 2}, {Kind: allocator.MessageReleasedBackorderUnits, SKU: "a", Quantity: 2},
			{Kind: allocator.MessageReturnedUnits, SKU: "a", Quantity: 2, ReservationSeqOrTime: 1},
		}},
	}
}

// checkCommand checks that both command decoders agree, and returns the decoded command. It returns nil if data is
// invalid.
func checkCommand(t *testing.T, data []byte) allocator.Command {
	t.Helper()
	original := bytes.Clone(data)
	var cmd allocator.Command
	var invalid, undecoded error
	fuzzing.CheckAllocationBound(t, data, decodePerByte, decodeFixedBytes, func() {
		invalid = ledger.ValidateCommand(data)
		cmd, undecoded = allocator.DecodeCommand(data)
	})
	if (invalid == nil) != (undecoded == nil) {
		t.Fatalf("ValidateCommand returned %v and DecodeCommand returned %v, want them to agree", invalid, undecoded)
	}
	if !bytes.Equal(data, original) {
		t.Fatal("a decoder modified its input, want it unchanged")
	}
	if undecoded != nil {
		return nil
	}
	clear(data) // The command must share no memory with its input.
	if again := cmd.AppendTo(nil); !bytes.Equal(again, original) {
		t.Fatalf("the input %x encodes back to %x, want the same bytes: %+v", original, again, cmd)
	}
	return cmd
}

// seedCommands adds every kind of command to the corpus. Long ones would only
// slow the fuzzer down.
func seedCommands(f *testing.F) {
	for _, c := range sampleCommands() {
		if wire := c.AppendTo(nil); len(wire) < 1000 {
			f.Add(wire)
		}
	}
}

func FuzzCommand(f *testing.F) {
	seedCommands(f)
	f.Fuzz(func(t *testing.T, data []byte) { checkCommand(t, data) })
}

// TestCommandRoundTrip checks that every command survives encoding and decoding, and that both decoders agree on
// truncated, extended and altered commands.
func TestCommandRoundTrip(t *testing.T) {
	kinds := map[allocator.Kind]bool{}
	for _, c := range sampleCommands() {
		wire := c.AppendTo(nil)
		kinds[c.Kind()] = true
		got := checkCommand(t, bytes.Clone(wire))
		if !reflect.DeepEqual(got, c) {
			t.Errorf("the decoded command is %+v, want %+v", got, c)
		}
		for n := range min(len(wire), 400) {
			checkCommand(t, bytes.Clone(wire[:n]))
			for _, flip := range []byte{0x01, 0x80, 0xff} {
				other := bytes.Clone(wire)
				other[n] ^= flip
				checkCommand(t, other)
			}
		}
		checkCommand(t, append(bytes.Clone(wire), 0))
	}
	if len(kinds) != int(allocator.KindReenterOrder) {
		t.Errorf("the samples cover %d kinds of commands, want %d", len(kinds), allocator.KindReenterOrder)
	}
}

// TestAppendLeft checks that a leader can append the cluster-wide stock to an encoded command.
func TestAppendLeft(t *testing.T) {
	left := allocator.ClusterAvailable{SKU: "a", Units: 4}
	for _, c := range []struct{ short, final allocator.Command }{
		{&allocator.Confirm{ID: allocator.ReservationID{Seq: 1}, IfMatch: 2}, &allocator.Confirm{ID: allocator.ReservationID{Seq: 1}, IfMatch: 2, ClusterAvailable: left}},
		{&allocator.Adjust{SKU: "a", Delta: -5, At: 3}, &allocator.Adjust{SKU: "a", Delta: -5, At: 3, ClusterAvailable: left}},
		{&allocator.Adjust{SKU: "a", Delta: -5}, &allocator.Adjust{SKU: "a", Delta: -5, ClusterAvailable: left}},
		{&allocator.InventoryCount{SKU: "a", At: 3}, &allocator.InventoryCount{SKU: "a", At: 3, ClusterAvailable: left}},
		{
			&allocator.MoveStock{SKU: "a", To: "b", Quantity: 5, At: 3},
			&allocator.MoveStock{SKU: "a", To: "b", Quantity: 5, At: 3, ClusterAvailable: left},
		},
	} {
		if got, want := left.AppendTo(c.short.AppendTo(nil)), c.final.AppendTo(nil); !bytes.Equal(got, want) {
			t.Errorf("appending the stock to %T gave %x, want %x", c.short, got, want)
		}
	}
}

func TestCommandDecoderAllocatesNothing(t *testing.T) {
	var decoder allocator.CommandDecoder
	for _, c := range sampleCommands() {
		wire := c.AppendTo(nil)
		n := testing.AllocsPerRun(10, func() {
			if _, err := decoder.Decode(wire); err != nil {
				t.Errorf("decoding %T returned %v, want no error", c, err)
			}
		})
		if n != 0 {
			t.Errorf("decoding %T made %v allocations, want 0", c, n)
		}
	}
}

// TestInvalidCommandsAreRejected checks that validation keeps commands with out-of-range fields out of the log.
func TestInvalidCommandsAreRejected(t *testing.T) {
	line := func(sku allocator.SKU, q allocator.Quantity) allocator.Line {
		return allocator.Line{SKU: sku, Quantity: q}
	}
	reserve := func(change func(*allocator.Reserve)) allocator.Command {
		c := &allocator.Reserve{Key: allocator.Key{1}, Lines: []allocator.Line{line("a", 1)}}
		change(c)
		return c
	}
	put := func(change func(*allocator.PutSKU)) allocator.Command {
		c := &allocator.PutSKU{SKU: "a", Policy: allocator.Policy{DefaultTTL: 1, MaxTTL: 1}}
		change(c)
		return c
	}
	crowd := make([]allocator.Line, allocator.MaxLines+1)
	for i := range crowd {
		crowd[i] = line(allocator.SKU("a"+string(rune('A'+i/26))+string(rune('A'+i%26))), 1)
	}
	id := allocator.ReservationID{Seq: 1}
	for name, c := range map[string]allocator.Command{
		"no key":                reserve(func(c *allocator.Reserve) { c.Key = allocator.Key{} }),
		"no lines":              reserve(func(c *allocator.Reserve) { c.Lines = nil }),
		"too many lines":        reserve(func(c *allocator.Reserve) { c.Lines = crowd }),
		"zero units":            reserve(func(c *allocator.Reserve) { c.Lines[0].Quantity = 0 }),
		"negative units":        reserve(func(c *allocator.Reserve) { c.Lines[0].Quantity = -1 }),
		"too many units":        reserve(func(c *allocator.Reserve) { c.Lines[0].Quantity = allocator.MaxQuantity + 1 }),
		"the same SKU twice":    reserve(func(c *allocator.Reserve) { c.Lines = []allocator.Line{line("a", 1), line("a", 1)} }),
		"unsorted":              reserve(func(c *allocator.Reserve) { c.Lines = []allocator.Line{line("b", 1), line("a", 1)} }),
		"empty SKU":             reserve(func(c *allocator.Reserve) { c.Lines[0].SKU = "" }),
		"bad SKU":               reserve(func(c *allocator.Reserve) { c.Lines[0].SKU = "a " }),
		"long SKU":              reserve(func(c *allocator.Reserve) { c.Lines[0].SKU = allocator.SKU(strings.Repeat("a", allocator.MaxSKULen+1)) }),
		"long buyer":            reserve(func(c *allocator.Reserve) { c.BuyerID = strings.Repeat("b", allocator.MaxBuyerIDLen+1) }),
		"long reference":        reserve(func(c *allocator.Reserve) { c.Reference = strings.Repeat("b", allocator.MaxReferenceLen+1) }),
		"long hold":             reserve(func(c *allocator.Reserve) { c.TTL = allocator.MaxTTL + 1 }),
		"negative hold":         reserve(func(c *allocator.Reserve) { c.TTL = -1 }),
		"negative key time":     reserve(func(c *allocator.Reserve) { c.KeyTime = -1 }),
		"two tokens":            reserve(func(c *allocator.Reserve) { c.HasPurchaseToken, c.TokenScope.SKUs = true, []allocator.SKU{"a"} }),
		"bad SKU in a token":    reserve(func(c *allocator.Reserve) { c.TokenScope.SKUs = []allocator.SKU{""} }),
		"reset without a key":   &allocator.ResetBuyerCounts{SKU: "a"},
		"clear without a key":   &allocator.ClearWaitlist{SKU: "a"},
		"no extension":          &allocator.Extend{ID: id},
		"long extension":        &allocator.Extend{ID: id, TTL: allocator.MaxTTL + 1},
		"deposit too large":     put(func(c *allocator.PutSKU) { c.HasOnHand, c.OnHand = true, allocator.MaxQuantity+1 }),
		"too large a shortfall": put(func(c *allocator.PutSKU) { c.HasOnHand, c.OnHand = true, -allocator.MaxQuantity-1 }),
		"negative safety":       put(func(c *allocator.PutSKU) { c.Policy.SafetyStock = -1 }),
		"negative limit":        put(func(c *allocator.PutSKU) { c.Policy.MaxPerBuyer = -1 }),
		"long default hold":     put(func(c *allocator.PutSKU) { c.Policy.DefaultTTL = allocator.MaxTTL + 1 }),
		"long metadata":         put(func(c *allocator.PutSKU) { c.Metadata = make([]byte, allocator.MaxMetadataLen+1) }),
		"no time for returns":   &allocator.SetReturnWindow{},
		"long time for returns": &allocator.SetReturnWindow{Window: allocator.MaxReturnWindow + 1},
		"count of no buyer":     &allocator.CountBuyerUnits{SKU: "a"},
		"read with a key":       &allocator.CountBuyerUnits{SKU: "a", Buyer: allocator.BuyerHash{2}, Key: allocator.Key{3}},
		"empty restock":         &allocator.Restock{Key: allocator.Key{1}, SKU: "a"},
		"negative restock":      &allocator.Restock{Key: allocator.Key{1}, SKU: "a", Quantity: -5},
		"empty adjustment":      &allocator.Adjust{SKU: "a"},
		"large adjustment":      &allocator.Adjust{SKU: "a", Delta: -allocator.MaxQuantity - 1},
		"count without units":   put(func(c *allocator.PutSKU) { c.CountedAt = 1 }),
		"dated allocation":      &allocator.MoveStock{SKU: "a", To: "b", Quantity: 1, At: 1, BackAt: 1000},
		"original without undo": &allocator.Adjust{SKU: "a", Delta: 1, At: 1, KeyTime: 1, OriginalSentAt: 1},
		"no messages":           &allocator.TransferIn{FirstSeq: 1},
		"message zero":          &allocator.TransferIn{Messages: transferMessages("a", 1)},
		"message of no units":   &allocator.TransferIn{FirstSeq: 1, Messages: transferMessages("a", 0)},
		"too many messages":     &allocator.TransferIn{FirstSeq: 1, Messages: make([]allocator.Message, allocator.MaxMessagesPerTransfer+1)},
	} {
		if err := ledger.ValidateCommand(c.AppendTo(nil)); err == nil {
			t.Errorf("%s: ValidateCommand accepted the command, want an error", name)
		}
	}
}

// FuzzApply applies every input that the decoder accepts to a shard with stock.
func FuzzApply(f *testing.F) {
	seedCommands(f)
	images := [][]byte{
		sampleSnapshot(f, format.Newest), sampleSnapshot(f, format.OldestReleased), sampleFormat5Snapshot(f), sampleResetSnapshot(f),
		sampleDatedStockSnapshot(f),
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		if ledger.ValidateCommand(data) != nil {
			return
		}
		for _, image := range images {
			checkApply(t, image, data)
		}
	})
}

func checkApply(t *testing.T, image, data []byte) {
	s, err := ledger.Restore(bytes.NewReader(image))
	if err != nil {
		t.Fatal(err)
	}
	begin(t, s, s.LogTime()+1)
	var answer []byte
	fuzzing.CheckAllocationBound(t, data, applyPerByte, applyFixedBytes, func() { answer, err = s.Apply(data, nil) })
	if err != nil {
		if cmd, _ := allocator.DecodeCommand(data); cmd.Kind() != allocator.KindVerifyStateHash {
			t.Fatalf("%T%+v passed ValidateCommand but stopped the replica with %v, want no error", cmd, cmd, err)
		}
		return
	}
	var r allocator.Result
	if err := allocator.DecodeResult(answer, &r); err != nil {
		t.Fatalf("cannot decode the result: %v", err)
	}
	if err := s.CheckInvariants(); err != nil {
		t.Fatalf("invariant violated after applying %x: %v", data, err)
	}
	begin(t, s, s.LogTime()+1_000_000)
	if err := s.CheckInvariants(); err != nil {
		t.Fatalf("invariant violated after applying %x and advancing the time: %v", data, err)
	}
}

// sampleSnapshot returns a snapshot with some data of every type.
func sampleSnapshot(t testing.TB, v format.Version) []byte {
	s := newFixtureInFormat(t, v)
	p := unrestrictedPolicy()
	p.MaxPerBuyer = 10
	a, b := s.createSKU("a", 50, p), s.createSKU("b", 50, unrestrictedPolicy())
	for buyer, status := range []allocator.Status{
		allocator.StatusConfirmed, allocator.StatusCanceled, allocator.StatusExpired,
		allocator.StatusConfirmed, allocator.StatusReserved, allocator.StatusReserved,
	} {
		s.setStatus(s.reserveUnits(a, 1, byte(1+buyer)), status)
	}
	s.reserveUnits(b, 1, 0)
	s.mustApply(&allocator.Reserve{
		Key: s.nextKey(), Buyer: allocator.BuyerHash{1}, Reference: "cart", Lines: []allocator.Line{{SKU: a, Quantity: 2}, {SKU: b, Quantity: 3}},
	})
	s.mustApply(&allocator.TransferOut{SKU: a, To: 1, Quantity: 5})
	s.mustApply(&allocator.SetPaused{SKU: b, Paused: true})
	s.mustApply(&allocator.TransferIn{From: 1, FirstSeq: 1, Messages: transferMessages(skuAnchoredAt("c", 1), 9)})
	s.mustApply(&allocator.PutSKU{Key: s.nextKey(), SKU: skuAnchoredAt("d", 0), HasOnHand: true, OnHand: 3, Policy: p, Metadata: []byte(`{"x":1}`)})
	return snapshotBytes(t, s.Freeze())
}

// sampleFormat5Snapshot returns a snapshot with the data that format 5 added: the keys in receipts, movement logs,
// and movements that are not yet sent to the anchor.
func sampleFormat5Snapshot(t testing.TB) []byte {
	s := newFixtureInFormat(t, format.Version5)
	p := unrestrictedPolicy()
	p.MaxPerBuyer = 10
	a, c := s.createSKU("a", 50, p), skuAnchoredAt("c", 1)
	s.mustApply(&allocator.TransferIn{From: 1, FirstSeq: 1, Messages: transferMessages(c, 9)})
	old := s.sell(a, 3, 1)
	s.mustApply(&allocator.Ship{Key: s.nextKey(), ID: old, Lines: []allocator.Line{{SKU: a, Quantity: 1}}, At: 9000})
	s.purgeRecords()
	s.mustApply(&allocator.Restock{Key: s.nextKey(), SKU: a, Quantity: 5, At: 9000})
	s.mustApply(&allocator.InventoryCount{Key: s.nextKey(), SKU: a, Counted: 40, At: 10_000})
	away := s.sell(c, 3, 2)
	for at := range allocator.Millis(3) {
		s.mustApply(&allocator.Ship{Key: s.nextKey(), ID: away, Lines: []allocator.Line{{SKU: c, Quantity: 1}}, At: 8000 + 1000*at})
	}
	s.reserveUnits(a, 2, 1)
	return snapshotBytes(t, s.Freeze())
}

// sampleResetSnapshot returns a snapshot with both kinds of reset, an outdated counter and a grown line.
func sampleResetSnapshot(t testing.TB) []byte {
	s := newFixture(t)
	p := unrestrictedPolicy()
	p.MaxPerBuyer = 10
	a := s.createSKU("a", 50, p)
	old := s.sell(a, 3, 1)
	s.mustApply(&allocator.CountBuyerUnits{SKU: a, Buyer: allocator.BuyerHash{2}, Reset: true})
	s.sell(a, 1, 2)
	s.mustApply(&allocator.ResetBuyerCounts{Key: s.nextKey(), SKU: a})
	s.mustApply(&allocator.Exchange{Key: s.nextKey(), ID: old, Lines: []allocator.Line{{SKU: a, Quantity: 1}}})
	return snapshotBytes(t, s.Freeze())
}

// sampleDatedStockSnapshot returns a snapshot with a SKU that was created with a count, a departure, and a dated move in transit.
func sampleDatedStockSnapshot(t testing.TB) []byte {
	s := newFixture(t)
	a := skuAnchoredAt("a", 0)
	s.mustApply(&allocator.PutSKU{SKU: a, HasOnHand: true, OnHand: 50, CountedAt: 1, Policy: unrestrictedPolicy()})
	order := s.sell(a, 3, 1)
	s.begin(s.LogTime() + 1)
	s.mustApply(&allocator.Ship{ID: order})
	s.mustApply(&allocator.MoveStock{Key: s.nextKey(), SKU: a, To: skuAnchoredAt("b", 1), Quantity: 2, At: 2})
	return snapshotBytes(t, s.Freeze())
}

// sampleResults returns encoded results of real commands.
func sampleResults(t testing.TB) [][]byte {
	var all [][]byte
	for _, b := range generateLog(t, 5, 40) {
		all = append(all, b.results...)
	}
	return all
}

func FuzzResult(f *testing.F) {
	for _, a := range sampleResults(f) {
		f.Add(a)
	}
	f.Fuzz(func(t *testing.T, data []byte) { checkResult(t, data) })
}

func checkResult(t *testing.T, data []byte) {
	t.Helper()
	original := bytes.Clone(data)
	r := allocator.Result{Shortages: make([]allocator.Shortage, 3), PolicyVersion: 99, Reservation: allocator.Reservation{Ended: 5}}
	var err error
	fuzzing.CheckAllocationBound(t, data, decodePerByte, decodeFixedBytes, func() { err = allocator.DecodeResult(data, &r) })
	if err != nil {
		return
	}
	if allocator.ResultCode(original) != r.Code || allocator.ResultHasShortages(original) != (len(r.Shortages) > 0) {
		t.Errorf("ResultCode returned %v and ResultHasShortages %v, want them to match %+v",
			allocator.ResultCode(original), allocator.ResultHasShortages(original), r)
	}
	clear(data) // The result must share no memory with its input.
	if again := r.AppendTo(nil); !bytes.Equal(again, original) {
		t.Fatalf("the input %x encodes back to %x, want the same bytes: %+v", original, again, r)
	}
}

func TestResultDamage(t *testing.T) {
	for i, a := range sampleResults(t) {
		checkResult(t, bytes.Clone(a))
		if i%10 != 0 {
			continue
		}
		for n := range a {
			checkResult(t, bytes.Clone(a[:n]))
			other := bytes.Clone(a)
			other[n] ^= 1 << (n % 8)
			checkResult(t, other)
		}
	}
}

func FuzzReservationID(f *testing.F) {
	f.Add(allocator.ReservationID{Shard: 1, Seq: 2}.String())
	f.Add(allocator.ReservationID{Shard: allocator.MaxShards - 1, Seq: allocator.MaxSeq}.String())
	f.Add("r-0000000000000000")
	f.Fuzz(func(t *testing.T, text string) {
		var id allocator.ReservationID
		var err error
		fuzzing.CheckAllocationBound(t, []byte(text), decodePerByte, decodeFixedBytes, func() { id, err = allocator.IDSalt(0).Parse(text) })
		if err != nil {
			return
		}
		if id.String() != strings.ToLower(text) {
			t.Errorf("%q was parsed as %v, want the same ID", text, id)
		}
		if id.Seq == 0 || int(id.Shard) >= allocator.MaxShards {
			t.Errorf("%q was parsed as the impossible ID %+v, want an error", text, id)
		}
	})
}

// TestReservationIDTypingErrors checks that parsing rejects an ID with one wrong character or two swapped
// characters.
func TestReservationIDTypingErrors(t *testing.T) {
	rnd := rand.New(rand.NewPCG(1, 2))
	for range 50 {
		id := allocator.ReservationID{Shard: allocator.ShardID(rnd.IntN(allocator.MaxShards)), Seq: 1 + rnd.Uint64N(allocator.MaxSeq)}
		text := id.String()
		if back, err := allocator.IDSalt(0).Parse(strings.ToUpper(text)); err != nil || back != id {
			t.Fatalf("parsing %q in upper case returned %v and %v, want %v", text, back, err, id)
		}
		for i := 2; i < len(text); i++ {
			for _, c := range "0123456789abcdefghijklmnopqrstuvwxyz-" {
				wrong := text[:i] + string(c) + text[i+1:]
				mustNotParse(t, wrong, text)
			}
			if i > 2 {
				mustNotParse(t, text[:i-1]+text[i:i+1]+text[i-1:i]+text[i+1:], text)
			}
		}
	}
}

func mustNotParse(t *testing.T, wrong, text string) {
	t.Helper()
	if id, err := allocator.IDSalt(0).Parse(wrong); err == nil && wrong != text {
		t.Errorf("%q, mistyped as %q, was parsed as %v, want an error", text, wrong, id)
	}
}

// checkRestore restores a snapshot and reports whether that succeeded. A restored state must be valid and usable.
func checkRestore(t *testing.T, data []byte) bool {
	t.Helper()
	var s *ledger.State
	var err error
	fuzzing.CheckAllocationBound(t, data, restorePerByte, restoreFixedBytes, func() { s, err = ledger.Restore(bytes.NewReader(data)) })
	if err != nil {
		return false
	}
	if err := s.CheckInvariants(); err != nil {
		t.Fatalf("Restore accepted a state that violates an invariant: %v", err)
	}
	written := snapshotBytes(t, s.Freeze())
	if back, err := ledger.Restore(bytes.NewReader(written)); err != nil || !bytes.Equal(written, snapshotBytes(t, back.Freeze())) {
		t.Fatalf("a restored state cannot be saved and restored: %v", err)
	}
	exerciseState(t, s)
	return true
}

// exerciseState uses a state that was restored from corrupted bytes. The state may return errors, but must not
// panic.
func exerciseState(t *testing.T, s *ledger.State) {
	t.Helper()
	_, _ = s.NextDueTime()
	_ = s.Stats()
	for _, to := range s.ShardsWithPendingMessages() {
		s.OutboxMessages(to, 0, 10)
	}
	for _, row := range listAnchoredSKUs(s) {
		s.FullBucketReport(row.SKU)
		c := &allocator.Reserve{Key: allocator.Key{0xab, 1}, Lines: []allocator.Line{{SKU: row.SKU, Quantity: 1}}}
		_, _ = s.Apply(c.AppendTo(nil), nil)
	}
	for seq := range uint64(20) {
		id := allocator.ReservationID{Seq: seq + 1, Shard: s.Config().Shard}
		s.ReservationFromRecord(id)
		_, _ = s.Apply((&allocator.Confirm{ID: id}).AppendTo(nil), nil)
	}
	for range 5 {
		if due, ok := s.NextDueTime(); !ok || s.BeginBatch(max(due, s.LogTime()+1)) != nil {
			break
		}
	}
}

func FuzzRestore(f *testing.F) {
	snapshot := sampleSnapshot(f, format.Newest)
	f.Add(snapshot)
	f.Add(sampleSnapshot(f, format.OldestReleased))
	f.Add(sampleFormat5Snapshot(f))
	f.Add(sampleResetSnapshot(f))
	f.Add(sampleDatedStockSnapshot(f))
	f.Add(snapshotBytes(f, newFixture(f).Freeze()))
	f.Add(snapshot[:len(snapshot)/2])
	f.Fuzz(func(t *testing.T, data []byte) { checkRestore(t, data) })
}

// TestRestoreDamage truncates a snapshot at every length and flips bits
// everywhere.
func TestRestoreDamage(t *testing.T) {
	suite.Require(t, suite.Slow)
	checkCorruptedSnapshots(t, sampleSnapshot(t, format.OldestReleased))
	checkCorruptedSnapshots(t, sampleFormat5Snapshot(t))
	checkCorruptedSnapshots(t, sampleResetSnapshot(t))
	checkCorruptedSnapshots(t, sampleDatedStockSnapshot(t))
}

func checkCorruptedSnapshots(t *testing.T, snapshot []byte) {
	t.Helper()
	if !checkRestore(t, snapshot) {
		t.Fatal("Restore rejected a valid snapshot, want success")
	}
	step := 1 + len(snapshot)/200
	for n := 0; n < len(snapshot); n += step {
		if checkRestore(t, snapshot[:n]) {
			t.Errorf("Restore accepted the first %d of %d bytes, want an error", n, len(snapshot))
		}
		for _, flip := range []byte{0x01, 0x80, 0xff, 1 << (n % 8)} {
			other := bytes.Clone(snapshot)
			other[n] ^= flip
			checkRestore(t, other)
		}
	}
	if checkRestore(t, append(bytes.Clone(snapshot), 0)) {
		t.Error("Restore accepted a snapshot with a trailing byte, want an error")
	}
}
