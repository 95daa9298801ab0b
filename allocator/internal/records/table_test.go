package records

import (
	"bytes"
	"slices"
	"testing"

	"stockade/allocator"
	"stockade/allocator/internal/container"
)

// testLines returns the lines of reservation number seq. Their units identify the reservation.
func testLines(seq uint64, n int) []RecordLine {
	lines := make([]RecordLine, n)
	for i := range lines {
		lines[i] = RecordLine{Bucket: uint32(i), Units: uint32(seq)}
	}
	return lines
}

// addReservation adds an open reservation with n lines from testLines.
func addReservation(table *Table, n int) Handle {
	seq := table.LastSeq() + 1
	key := allocator.Key{1, byte(seq), byte(seq >> 8)}
	_, insertAt, _ := table.FindByKey(&key)
	h, p, r := table.Add(&insertAt, &key, 0, 1)
	r.Kind = allocator.KindReserve
	r.Status = allocator.StatusReserved
	r.LineCount = uint16(n)
	lines := testLines(seq, n)
	r.FirstLine = lines[0]
	for _, line := range lines[1:] {
		table.AddExtraLine(p, line)
	}
	table.OpenReservation(h, p, 1000)
	return h
}

func newTestTable() *Table {
	table := NewTable(1000)
	table.Receipts.ReturnWindow = 1000
	return &table
}

// restore returns a copy of the table that has passed through a snapshot of the given version.
func restore(t *testing.T, table *Table, version uint64) *Table {
	t.Helper()
	var snapshot bytes.Buffer
	w := container.NewSnapshotWriter(&snapshot)
	w.Version = version
	table.WriteSnapshot(w)
	w.Flush()
	r := container.NewSnapshotReader(&snapshot)
	r.Version = version
	restored := newTestTable()
	restored.ReadSnapshot(r, allocator.MaxLines, 0)
	r.ExpectEOF()
	if r.Err != nil {
		t.Fatal(r.Err)
	}
	if err := restored.CheckInvariants(); err != nil {
		t.Fatal(err)
	}
	return restored
}

// TestMemoryOfOffers checks that the estimate includes the times of a page's offers once, until the page is purged.
func TestMemoryOfOffers(t *testing.T) {
	const waitsBytes = RecordsPerPage * waitBytes
	offered, ordinary := newTestTable(), newTestTable()
	for range RecordsPerPage {
		h := addReservation(offered, 1)
		p, r := offered.At(h)
		r.Flags |= FlagWaitlisted
		offered.SetWaitForOffer(p, r, 5)
		offered.EndReservation(h, allocator.StatusCanceled, 10)
		ordinary.EndReservation(addReservation(ordinary, 1), allocator.StatusCanceled, 10)
	}
	expectExtraBytes := func(when string, want int64) {
		t.Helper()
		if got := offered.MemoryBytes() - ordinary.MemoryBytes(); got != want {
			t.Errorf("%s, the offers take %d bytes, want %d", when, got, want)
		}
	}
	expectExtraBytes("at first", waitsBytes)
	offered, ordinary = restore(t, offered, largeCartsVersion), restore(t, ordinary, largeCartsVersion)
	expectExtraBytes("after a restart", waitsBytes)
	for _, table := range []*Table{offered, ordinary} {
		slot, _, _ := table.NextPurge()
		table.PurgePage(slot, KeepUnits, nil)
	}
	expectExtraBytes("after the purge", 0)
}

// expectLines checks the lines and the weight of a record or receipt.
func expectLines(t *testing.T, table *Table, seq uint64, n int) {
	t.Helper()
	var got []RecordLine
	if h, ok := table.FindBySeq(seq); ok {
		p, r := table.At(h)
		for i := range int(r.LineCount) {
			got = append(got, *p.Line(r, i))
		}
	} else if page, at, ok := table.Receipts.Find(seq); ok {
		p := table.Receipts.Pages[page]
		for _, line := range p.LinesOf(&p.Receipts[at]) {
			got = append(got, RecordLine{Bucket: line.Bucket, Units: line.Units})
		}
	}
	if !slices.Equal(got, testLines(seq, n)) {
		t.Fatalf("reservation %d has %d lines that differ from its original %d lines", seq, len(got), n)
	}
	if got, want := table.CartWeight(seq), allocator.CartWeight(n); got != want {
		t.Fatalf("reservation %d has the weight %d, want %d", seq, got, want)
	}
}

// TestLargeCartsSurviveSnapshotsAndPurging fills a page with more lines than 16 bits can address.
func TestLargeCartsSurviveSnapshotsAndPurging(t *testing.T) {
	sizes := []int{1, 33, 127, 128, 256, allocator.MaxLines}
	sizeOf := func(seq uint64) int { return sizes[(seq-1)%uint64(len(sizes))] }
	table := newTestTable()
	for seq := uint64(1); seq <= RecordsPerPage; seq++ {
		h := addReservation(table, sizeOf(seq))
		table.EndReservation(h, allocator.StatusConfirmed, 2)
		progress := table.Edit(h.Slot).Progress.Edit(uint8(h.RecordIndex), sizeOf(seq)-1)
		progress.Flags = OrderFlagShipmentCanceled
		progress.CountsAsSoldAt = allocator.Millis(seq)
	}
	table = restore(t, table, largeCartsVersion)
	for seq := uint64(1); seq <= RecordsPerPage; seq++ {
		expectLines(t, table, seq, sizeOf(seq))
	}

	slot, _, _ := table.NextPurge()
	table.PurgePage(slot, KeepKeys, func(uint32) allocator.Millis { return 0 })
	table.Receipts.ReplaceLines(1, testLines(1, allocator.MaxLines))
	expectLines(t, table, RecordsPerPage, sizeOf(RecordsPerPage))
	table = restore(t, table, largeCartsVersion)
	expectLines(t, table, 1, allocator.MaxLines)
	for seq := uint64(2); seq <= RecordsPerPage; seq++ {
		expectLines(t, table, seq, sizeOf(seq))
		progress := table.Receipts.Pages[0].Progress.Get(uint8(seq-1), sizeOf(seq)-1)
		if progress.CountsAsSoldAt != allocator.Millis(seq) {
			t.Fatalf("the last line of receipt %d has the progress %+v, want that of its record", seq, progress)
		}
	}
}

// TestGrowingCartsAreCompacted checks that a page stays small enough for a snapshot of each version while its carts
// grow again and again.
func TestGrowingCartsAreCompacted(t *testing.T) {
	for _, c := range []struct {
		version            uint64
		carts, step, lines int
	}{
		{largeCartsVersion - 1, RecordsPerPage, 1, allocator.MaxLinesFormat5},
		{largeCartsVersion, 40, 100, allocator.MaxLines},
	} {
		table := newTestTable()
		var handles []Handle
		for range c.carts {
			handles = append(handles, addReservation(table, 1))
		}
		for n := c.step; n <= c.lines; n += c.step {
			for i, h := range handles {
				p, r := table.At(h)
				table.ReplaceLines(p, r, testLines(uint64(i+1), n), 2)
				if limit := max(minLinesToCompact, 2*c.carts*n) + n; len(p.extraLines) > limit {
					t.Fatalf("the page has %d lines, want at most %d", len(p.extraLines), limit)
				}
			}
		}
		table = restore(t, table, c.version)
		for i := range handles {
			expectLines(t, table, uint64(i+1), c.lines)
		}
	}
}

func TestPageOfOneLineReservationsHasNoLineOffsets(t *testing.T) {
	table := newTestTable()
	addReservation(table, 1)
	if p, _ := table.At(addReservation(table, 1)); p.extraLinesOffsets != nil {
		t.Error("the page has allocated offsets of extra lines, want none")
	}
}
