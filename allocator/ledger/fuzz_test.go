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
		SaleStarts: 5, SaleEnds: 6, LateConfirm: allocator.LateConfirmReject, Paused: true, Watch: true, RequireToken: true, BuyerRequired: true,
	}
	bundle := policy
	bundle.SafetyStock, bundle.BackorderLimit, bundle.Composed = 0, 0, true
	many := make([]allocator.Message, allocator.MaxMessages)
	for i := range many {
		many[i] = allocator.Message{Kind: allocator.MessageUnits, SKU: "a", Quantity: allocator.Quantity(i + 1), Policy: policy}
	}
	return []allocator.Command{
		&allocator.Reserve{Key: allocator.Key{1}, Lines: lines[:1]},
		&allocator.Reserve{Key: allocator.Key{1}, Token: true, Lines: lines[:1]},
		&allocator.Reserve{Key: allocator.Key{1}, Choice: true, Lines: lines},
		&allocator.Reserve{Key: allocator.Key{1}, Body: 1 << 63, KeyTime: 1, TTL: allocator.MaxTTL, Buyer: allocator.Buyer{2},
			BuyerID: strings.Repeat("b", allocator.MaxBuyerLen), Reference: strings.Repeat("r", allocator.MaxReferenceLen), Lines: lines},
		&allocator.Wait{Key: allocator.Key{1}, TTL: 1, Buyer: allocator.Buyer{2}, BuyerID: "b", Lines: lines[:1]},
		&allocator.TransferIn{From: 1, First: 1, Messages: []allocator.Message{
			{Kind: allocator.MessageWaits, SKU: "a", Quantity: 2, Ticket: 7}, {Kind: allocator.MessageOffer, SKU: "a", Quantity: 2, Ticket: 7, Policy: policy},
		}},
		&allocator.Confirm{ID: id}, &allocator.Confirm{ID: id, Lines: lines},
		&allocator.Cancel{ID: id},
		&allocator.Extend{ID: id, TTL: 1},
		&allocator.Change{Key: allocator.Key{3}, ID: id, Lines: lines[:1]},
		&allocator.Change{Key: allocator.Key{3}, Body: 4, KeyTime: 1, ID: id, IfMatch: 1, TTL: 1, Buyer: allocator.Buyer{2}, BuyerID: "b",
			HasReference: true, Choice: true, Left: allocator.Left{SKU: "b"}},
		&allocator.Return{ID: id}, &allocator.Return{Key: allocator.Key{3}, Body: 4, ID: id, Lines: lines},
		&allocator.Return{Key: allocator.Key{3}, ID: id, Lines: lines, Late: true},
		&allocator.Return{Key: allocator.Key{3}, ID: id, Lines: lines, Late: true, KeyTime: 1, Buyer: allocator.Buyer{2}},
		&allocator.Return{Key: allocator.Key{3}, ID: id, Late: true, Unkeyed: true},
		&allocator.CountBuyer{SKU: "a", Buyer: allocator.Buyer{2}}, &allocator.CountBuyer{SKU: "a", Buyer: allocator.Buyer{2}, Reset: true},
		&allocator.PutSKU{SKU: "a", Policy: allocator.Policy{DefaultTTL: 1, MaxTTL: 1}},
		&allocator.PutSKU{Key: allocator.Key{3}, Body: 4, SKU: allocator.SKU(strings.Repeat("s", allocator.MaxSKULen)), Policy: policy,
			HasOnHand: true, OnHand: allocator.MaxQuantity, IfNoneMatch: true, Metadata: bytes.Repeat([]byte("m"), allocator.MaxMetadataLen)},
		&allocator.PutSKU{SKU: "a", Policy: policy, IfMatch: 1 << 62}, &allocator.PutSKU{SKU: "a", Policy: bundle},
		&allocator.SetPaused{SKU: "a", Paused: true}, &allocator.SetPaused{SKU: "a"},
		&allocator.Restock{Key: allocator.Key{3}, SKU: "a", Quantity: 1, Reference: "x"},
		&allocator.Adjust{Key: allocator.Key{3}, SKU: "a", Delta: -allocator.MaxQuantity, Reason: "x"},
		&allocator.Adjust{SKU: "a", Delta: allocator.MaxQuantity},
		&allocator.Adjust{SKU: "a", Delta: -5, Left: allocator.Left{SKU: "a", Units: 4}},
		&allocator.Confirm{ID: id, Lines: lines, Left: allocator.Left{SKU: "b"}},
		&allocator.PutSKU{SKU: "a", Policy: policy, Left: allocator.Left{SKU: "a", Units: allocator.MaxOnHand}},
		&allocator.TransferOut{SKU: "a", To: 1, Quantity: 1, Open: true},
		&allocator.TransferIn{From: 1, First: 1, Messages: many}, &allocator.TransferIn{From: 1, First: 1, Messages: many[:1]},
		&allocator.TransferAck{To: 1, Through: 1 << 40},
		&allocator.Audit{Applied: 1 << 63, Hash: 1<<64 - 1},
		&allocator.KeepReceipts{For: allocator.MaxReturnsFor}, &allocator.EraseBuyer{Buyer: allocator.Buyer{2}, BuyerID: "b", Part: 2, Parts: 3},
		&allocator.Return{ID: id, Late: true, Unkeyed: true, From: allocator.FromShipped}, &allocator.Return{ID: id, Late: true, From: allocator.FromUnshipped, WriteOff: true},
		&allocator.Ship{ID: id}, &allocator.Ship{Key: allocator.Key{3}, Body: 4, KeyTime: 5, ID: id, Lines: lines},
		&allocator.ShipSold{SKU: "a", Before: 7}, &allocator.DeleteSKU{SKU: "a"}, &allocator.DeleteSKU{SKU: "a", IfMatch: 7},
		&allocator.NoteSupply{SKU: "a"}, &allocator.NoteSupply{SKU: "a", Left: 9}, &allocator.PutSKU{SKU: "a", Policy: allocator.Policy{BackorderLimit: 3, LowAt: 4}},
		&allocator.TransferIn{From: 1, First: 1, Messages: []allocator.Message{{Kind: allocator.MessagePolicy, SKU: "a", Policy: allocator.Policy{Born: 5, Deleted: true}}}},
		&allocator.Count{SKU: "a", Booked: -3}, &allocator.Count{Key: allocator.Key{3}, KeyTime: 5, SKU: "a", Counted: 7, Booked: 9, Reason: "night", Repeat: true, Left: allocator.Left{SKU: "a"}},
		&allocator.TransferIn{From: 1, First: 1, Messages: []allocator.Message{{Kind: allocator.MessageGone, SKU: "a", Quantity: -2}}},
		&allocator.MoveStock{Key: allocator.Key{3}, SKU: "a", To: "b", Policy: policy, Quantity: 4, BackAt: 5000, Left: allocator.Left{SKU: "a"}}, &allocator.MoveStock{SKU: "a", To: "b", Policy: policy, Quantity: 1, BackAt: 1000, Back: true}, &allocator.MoveStock{SKU: "a", To: "b", Quantity: 1, Repeat: true},
		&allocator.TransferIn{From: 1, First: 1, Messages: []allocator.Message{{Kind: allocator.MessageMoved, SKU: "a", Quantity: 2, From: "b", BackAt: 1000}}},
		&allocator.TransferIn{From: 1, First: 1, Messages: []allocator.Message{{Kind: allocator.MessageBackordered, SKU: "a", Quantity: 2}}},
		&allocator.AppendBulkEntry{Job: allocator.Key{3}, Entry: []byte("x")},
		&allocator.AppendBulkEntry{Index: 1<<32 - 1, Entry: []byte("entry")},
		&allocator.SealKey{Key: allocator.Key{3}, SKU: "a", Since: 1}, &allocator.SetPaused{SKU: "a", IfMatch: 7, Job: 8},
		&allocator.Adjust{SKU: "a", Delta: -5, At: 9000, UndoSince: 9001},
		&allocator.BeginFacts{}, &allocator.SetSales{Turn: 7}, &allocator.RaiseRules{To: allocator.Rules6},
		&allocator.Confirm{ID: id, IfMatch: 1}, &allocator.Confirm{ID: id, Lines: lines, IfMatch: 1<<64 - 1, Left: allocator.Left{SKU: "b", Units: 3}},
		&allocator.Return{ID: id, Late: true, At: 1}, &allocator.Return{Key: allocator.Key{3}, ID: id, Late: true, From: allocator.FromShipped, WriteOff: true, At: 1 << 50},
		&allocator.Ship{ID: id, At: 1}, &allocator.ShipSold{SKU: "a", Before: 7, At: 9999}, &allocator.Restock{SKU: "a", Quantity: 1, At: 9000},
		&allocator.Adjust{SKU: "a", Delta: 1, At: 1}, &allocator.Adjust{SKU: "a", Delta: -5, At: 9000, Left: allocator.Left{SKU: "a", Units: 4}},
		&allocator.Count{SKU: "a", Counted: 7, At: 9000}, &allocator.Count{SKU: "a", At: 1, Left: allocator.Left{SKU: "a"}},
		&allocator.TransferIn{From: 1, First: 1, Messages: []allocator.Message{{Kind: allocator.MessageLeft, SKU: "a", Quantity: -2, Ticket: 9999}}},
		&allocator.Restock{SKU: "a", Quantity: 1, KeyTime: 9}, &allocator.Restock{SKU: "a", Quantity: 1, At: 8, KeyTime: 9},
		&allocator.Adjust{SKU: "a", Delta: 1, KeyTime: 9}, &allocator.Adjust{SKU: "a", Delta: 1, At: 8, KeyTime: 9, Left: allocator.Left{SKU: "a"}},
		&allocator.MoveStock{SKU: "a", To: "b", Quantity: 1, KeyTime: 9},
		&allocator.Turn{ID: id}, &allocator.Wait{Key: allocator.Key{3}, TTL: 1, Buyer: allocator.Buyer{2}, Lines: lines[:1], Behind: 9999},
		&allocator.Reserve{Key: allocator.Key{3}, Lines: lines, Choice: true, InStock: 1<<32 - 1}, &allocator.Change{Key: allocator.Key{3}, ID: id, Lines: lines, Choice: true, InStock: 1},
		&allocator.PutSKU{SKU: "a", Policy: allocator.Policy{ExpectedAt: 9999}},
		&allocator.PutSKU{SKU: "a", Policy: allocator.Policy{MaxPerBuyer: 3, Group: allocator.GroupOf("tees"), MaxHold: 9}},
		&allocator.Exchange{Key: allocator.Key{3}, ID: id, KeyTime: 1, Lines: lines[:1], InsteadOf: lines[1:], Choice: true, InStock: 1},
		&allocator.TransferIn{From: 1, First: 1, Messages: []allocator.Message{
			{Kind: allocator.MessageAhead, SKU: "a", Quantity: 2}, {Kind: allocator.MessageOfferAhead, SKU: "a", Quantity: 2, Ticket: 1},
			{Kind: allocator.MessageHeldAhead, SKU: "a", Quantity: 2, Ticket: 1}, {Kind: allocator.MessageSoldAhead, SKU: "a", Quantity: 2, Ticket: 1},
			{Kind: allocator.MessageCame, SKU: "a", Quantity: 2, Ticket: 1}, {Kind: allocator.MessagePromised, SKU: "a", Quantity: -2},
			{Kind: allocator.MessageFreed, SKU: "a", Quantity: 2}, {Kind: allocator.MessageFreedAhead, SKU: "a", Quantity: 2},
			{Kind: allocator.MessageReturned, SKU: "a", Quantity: 2, Ticket: 1},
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
	fuzzing.InProportion(t, data, decodePerByte, decodeFixedBytes, func() {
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
	if len(kinds) != int(allocator.KindSealKey) {
		t.Errorf("the samples cover %d kinds of commands, want %d", len(kinds), allocator.KindSealKey)
	}
}

// TestAppendLeft checks that a leader can append the cluster-wide stock to an encoded command.
func TestAppendLeft(t *testing.T) {
	left := allocator.Left{SKU: "a", Units: 4}
	for _, c := range []struct{ short, final allocator.Command }{
		{&allocator.Confirm{ID: allocator.ReservationID{Seq: 1}, IfMatch: 2}, &allocator.Confirm{ID: allocator.ReservationID{Seq: 1}, IfMatch: 2, Left: left}},
		{&allocator.Adjust{SKU: "a", Delta: -5, At: 3}, &allocator.Adjust{SKU: "a", Delta: -5, At: 3, Left: left}},
		{&allocator.Adjust{SKU: "a", Delta: -5}, &allocator.Adjust{SKU: "a", Delta: -5, Left: left}},
		{&allocator.Count{SKU: "a", At: 3}, &allocator.Count{SKU: "a", At: 3, Left: left}},
	} {
		if got, want := left.AppendTo(c.short.AppendTo(nil)), c.final.AppendTo(nil); !bytes.Equal(got, want) {
			t.Errorf("appending the stock to %T gave %x, want %x", c.short, got, want)
		}
	}
}

func TestValidateCommandAllocatesNothing(t *testing.T) {
	var p ledger.Preview
	for _, c := range sampleCommands() {
		wire := c.AppendTo(nil)
		n := testing.AllocsPerRun(10, func() {
			if _, err := p.Inspect(wire); err != nil {
				t.Errorf("validating %T returned %v, want no error", c, err)
			}
		})
		if n != 0 {
			t.Errorf("validating %T made %v allocations, want 0", c, n)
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
		"long buyer":            reserve(func(c *allocator.Reserve) { c.BuyerID = strings.Repeat("b", allocator.MaxBuyerLen+1) }),
		"long reference":        reserve(func(c *allocator.Reserve) { c.Reference = strings.Repeat("b", allocator.MaxReferenceLen+1) }),
		"long hold":             reserve(func(c *allocator.Reserve) { c.TTL = allocator.MaxTTL + 1 }),
		"negative hold":         reserve(func(c *allocator.Reserve) { c.TTL = -1 }),
		"negative key time":     reserve(func(c *allocator.Reserve) { c.KeyTime = -1 }),
		"no extension":          &allocator.Extend{ID: id},
		"long extension":        &allocator.Extend{ID: id, TTL: allocator.MaxTTL + 1},
		"deposit too large":     put(func(c *allocator.PutSKU) { c.HasOnHand, c.OnHand = true, allocator.MaxQuantity+1 }),
		"negative deposit":      put(func(c *allocator.PutSKU) { c.HasOnHand, c.OnHand = true, -1 }),
		"negative safety":       put(func(c *allocator.PutSKU) { c.Policy.SafetyStock = -1 }),
		"negative limit":        put(func(c *allocator.PutSKU) { c.Policy.MaxPerBuyer = -1 }),
		"long default hold":     put(func(c *allocator.PutSKU) { c.Policy.DefaultTTL = allocator.MaxTTL + 1 }),
		"long metadata":         put(func(c *allocator.PutSKU) { c.Metadata = make([]byte, allocator.MaxMetadataLen+1) }),
		"no time for returns":   &allocator.KeepReceipts{},
		"long time for returns": &allocator.KeepReceipts{For: allocator.MaxReturnsFor + 1},
		"count of no buyer":     &allocator.CountBuyer{SKU: "a"},
		"empty restock":         &allocator.Restock{Key: allocator.Key{1}, SKU: "a"},
		"negative restock":      &allocator.Restock{Key: allocator.Key{1}, SKU: "a", Quantity: -5},
		"empty adjustment":      &allocator.Adjust{SKU: "a"},
		"large adjustment":      &allocator.Adjust{SKU: "a", Delta: -allocator.MaxQuantity - 1},
		"no messages":           &allocator.TransferIn{First: 1},
		"message zero":          &allocator.TransferIn{Messages: transferMessages("a", 1)},
		"message of no units":   &allocator.TransferIn{First: 1, Messages: transferMessages("a", 0)},
		"too many messages":     &allocator.TransferIn{First: 1, Messages: make([]allocator.Message, allocator.MaxMessages+1)},
	} {
		if err := ledger.ValidateCommand(c.AppendTo(nil)); err == nil {
			t.Errorf("%s: ValidateCommand accepted the command, want an error", name)
		}
	}
}

// FuzzApply applies every input that the decoder accepts to a shard with stock.
func FuzzApply(f *testing.F) {
	seedCommands(f)
	images := [][]byte{sampleSnapshot(f), sampleFormat5Snapshot(f)}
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
	begin(t, s, s.Now()+1)
	var answer []byte
	fuzzing.InProportion(t, data, applyPerByte, applyFixedBytes, func() { answer, err = s.Apply(data, nil) })
	if err != nil {
		if cmd, _ := allocator.DecodeCommand(data); cmd.Kind() != allocator.KindAudit {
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
	begin(t, s, s.Now()+1_000_000)
	if err := s.CheckInvariants(); err != nil {
		t.Fatalf("invariant violated after applying %x and advancing the time: %v", data, err)
	}
}

// sampleSnapshot returns a snapshot with some data of every type.
func sampleSnapshot(t testing.TB) []byte {
	s := newFixture(t)
	p := unrestrictedPolicy()
	p.MaxPerBuyer = 10
	a, b := s.createSKU("a", 50, p), s.createSKU("b", 50, unrestrictedPolicy())
	for buyer, status := range []allocator.Status{
		allocator.StatusConfirmed, allocator.StatusCanceled, allocator.StatusExpired,
		allocator.StatusConfirmed, allocator.StatusReserved, allocator.StatusReserved,
	} {
		s.setStatus(s.reserveUnits(a, 1, byte(buyer)), status)
	}
	s.mustApply(&allocator.Reserve{Key: s.nextKey(), Reference: "cart", Lines: []allocator.Line{{SKU: a, Quantity: 2}, {SKU: b, Quantity: 3}}})
	s.mustApply(&allocator.TransferOut{SKU: a, To: 1, Quantity: 5})
	s.mustApply(&allocator.SetPaused{SKU: b, Paused: true})
	s.mustApply(&allocator.TransferIn{From: 1, First: 1, Messages: transferMessages(skuAnchoredAt("c", 1), 9)})
	s.mustApply(&allocator.PutSKU{Key: s.nextKey(), SKU: skuAnchoredAt("d", 0), HasOnHand: true, OnHand: 3, Policy: p, Metadata: []byte(`{"x":1}`)})
	return snapshotBytes(t, s.Freeze())
}

// sampleFormat5Snapshot returns a snapshot with the data that format 5 added: the keys in receipts, movement logs,
// and movements that are not yet sent to the anchor.
func sampleFormat5Snapshot(t testing.TB) []byte {
	s := newFixture(t)
	s.mustApply(&allocator.BeginFacts{})
	p := unrestrictedPolicy()
	p.MaxPerBuyer = 10
	a, c := s.createSKU("a", 50, p), skuAnchoredAt("c", 1)
	s.mustApply(&allocator.TransferIn{From: 1, First: 1, Messages: transferMessages(c, 9)})
	old := s.sell(a, 3, 1)
	s.mustApply(&allocator.Ship{Key: s.nextKey(), ID: old, Lines: []allocator.Line{{SKU: a, Quantity: 1}}, At: 9000})
	s.purgeRecords()
	s.mustApply(&allocator.Restock{Key: s.nextKey(), SKU: a, Quantity: 5, At: 9000})
	s.mustApply(&allocator.Count{Key: s.nextKey(), SKU: a, Counted: 40, At: 10_000})
	away := s.sell(c, 3, 2)
	for at := range allocator.Millis(3) {
		s.mustApply(&allocator.Ship{Key: s.nextKey(), ID: away, Lines: []allocator.Line{{SKU: c, Quantity: 1}}, At: 8000 + 1000*at})
	}
	s.reserveUnits(a, 2, 1)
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
	r := allocator.Result{Shortages: make([]allocator.Shortage, 3), Version: 99, Reservation: allocator.Reservation{Ended: 5}}
	var err error
	fuzzing.InProportion(t, data, decodePerByte, decodeFixedBytes, func() { err = allocator.DecodeResult(data, &r) })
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
		fuzzing.InProportion(t, []byte(text), decodePerByte, decodeFixedBytes, func() { id, err = allocator.IDMark(0).Parse(text) })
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
		if back, err := allocator.IDMark(0).Parse(strings.ToUpper(text)); err != nil || back != id {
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
	if id, err := allocator.IDMark(0).Parse(wrong); err == nil && wrong != text {
		t.Errorf("%q, mistyped as %q, was parsed as %v, want an error", text, wrong, id)
	}
}

// checkRestore restores a snapshot and reports whether that succeeded. A restored state must be valid and usable.
func checkRestore(t *testing.T, data []byte) bool {
	t.Helper()
	var s *ledger.State
	var err error
	fuzzing.InProportion(t, data, restorePerByte, restoreFixedBytes, func() { s, err = ledger.Restore(bytes.NewReader(data)) })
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
	_, _ = s.NextDue()
	_ = s.Stats()
	for _, to := range s.Destinations() {
		s.Outbox(to, 0, 10)
	}
	for _, row := range listAnchoredSKUs(s) {
		s.Bucket(row.SKU)
		c := &allocator.Reserve{Key: allocator.Key{0xab, 1}, Lines: []allocator.Line{{SKU: row.SKU, Quantity: 1}}}
		_, _ = s.Apply(c.AppendTo(nil), nil)
	}
	for seq := range uint64(20) {
		id := allocator.ReservationID{Seq: seq + 1, Shard: s.Config().Shard}
		s.Reservation(id)
		_, _ = s.Apply((&allocator.Confirm{ID: id}).AppendTo(nil), nil)
	}
	for range 5 {
		if due, ok := s.NextDue(); !ok || s.Begin(max(due, s.Now()+1)) != nil {
			break
		}
	}
}

func FuzzRestore(f *testing.F) {
	snapshot := sampleSnapshot(f)
	f.Add(snapshot)
	f.Add(sampleFormat5Snapshot(f))
	f.Add(snapshotBytes(f, newFixture(f).Freeze()))
	f.Add(snapshot[:len(snapshot)/2])
	f.Fuzz(func(t *testing.T, data []byte) { checkRestore(t, data) })
}

// TestRestoreDamage truncates a snapshot at every length and flips bits
// everywhere.
func TestRestoreDamage(t *testing.T) {
	checkCorruptedSnapshots(t, sampleSnapshot(t))
	checkCorruptedSnapshots(t, sampleFormat5Snapshot(t))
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
