package eventstore

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"math"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/klauspost/compress/s2"

	"stockade/allocator"
	"stockade/allocator/ledger"
	"stockade/internal/testutil/fuzzing"
	"stockade/internal/testutil/simtime"
	"stockade/raftfsm/events"
	"stockade/raftfsm/format"
	"stockade/raftfsm/format/formattest"
	"stockade/tests/harness/ledgertest"
)

// sampleMillis is the time at which virtual time starts.
const sampleMillis = 946_684_800_000

// sampleSegment returns a segment for the entries 3 to 9. Entry 4 creates a SKU, and entry 9 reserves two of its units.
func sampleSegment(t testing.TB) []byte {
	state := ledgertest.New(t, ledger.Config{Shards: 1, Retention: allocator.DefaultRetention})
	entry := func(index uint64, command allocator.Command) []byte {
		must(t, state.BeginBatch(sampleMillis))
		_, err := state.Apply(command.AppendTo(nil), nil)
		must(t, err)
		return events.AppendEntry(nil, events.Position{Index: index}, state.EncodedEventsOfBatch())
	}
	created := entry(4, &allocator.PutSKU{
		Key: allocator.Key{1}, SKU: "shoe", HasOnHand: true, OnHand: 10, Policy: allocator.Policy{DefaultTTL: 1000, MaxTTL: 1000},
	})
	reserved := entry(9, &allocator.Reserve{Key: allocator.Key{2}, Lines: []allocator.Line{{SKU: "shoe", Quantity: 2}}})
	data := appendBlock(nil, events.Range{First: 3, Next: 5}, sampleMillis, created)
	data = appendBlock(data, events.Range{First: 5, Next: 8}, sampleMillis, nil)
	return appendBlock(data, events.Range{First: 8, Next: 10}, sampleMillis+1000, reserved)
}

// TestSegmentFixtures checks that the file names, blocks and events of every format can be read.
func TestSegmentFixtures(t *testing.T) {
	write := func() []byte { return sampleSegment(t) }
	formattest.ForEachVersionFixture(t, "segment", write, func(t *testing.T, _ format.Version, data []byte) {
		for _, name := range []string{"1.open", "1_3-10_946684800000-946684801000.seg"} {
			simtime.Test(t, func(t *testing.T) {
				dir := t.TempDir()
				must(t, os.WriteFile(filepath.Join(dir, name), data, 0o600))
				must(t, os.WriteFile(filepath.Join(dir, "3.expired"), nil, 0o600))
				r := startNode(t, newDisk(1), testLimits).open(dir, 10, 0)
				r.expectHoles()
				page, err := r.ReadForBackfill(r.Oldest())
				if err != nil || page.Next.Index != 10 || !page.Time.Equal(time.UnixMilli(sampleMillis+1000)) {
					t.Fatalf("%s has a page before %v from %v (%v), want one before 10", name, page.Next, page.Time, err)
				}
				found := make(map[uint64]events.Event)
				for e, err := range events.Decode(page.Entries, events.Position{}) {
					must(t, err)
					if e.Position.NumberInEntry == 0 {
						found[e.Position.Index] = e
					}
				}
				lines := found[9].Reservation.Lines
				if len(found) != 2 || found[4].Kind == 0 || len(lines) != 1 || lines[0].SKU != "shoe" || lines[0].Quantity != 2 {
					t.Errorf("%s has the events %+v, want a SKU in entry 4 and a reservation of two shoes in entry 9", name, found)
				}
			})
		}
	})
}

func TestEveryFlippedBitLosesOneBlock(t *testing.T) {
	data := sampleSegment(t)
	for bit := range 8 * len(data) {
		corrupt := bytes.Clone(data)
		corrupt[bit/8] ^= 1 << (bit % 8)
		intact := 0
		for b := range parseBlocks(corrupt) {
			if b.isDecodable() {
				intact++
			}
		}
		if intact != 2 {
			t.Fatalf("with bit %d flipped, %d blocks are intact, want 2", bit, intact)
		}
	}
}

// FuzzSegment reads arbitrary files. It repairs the checksums of the first block on request, so that the fuzzer also
// reaches the code behind them.
func FuzzSegment(f *testing.F) {
	sample := sampleSegment(f)
	f.Add(sample, false)
	f.Add(sample, true)
	f.Add(sample[:len(sample)-1], false)
	f.Add(bytes.Repeat([]byte(blockMagic), 100), true)
	falseLength := appendBlock(nil, events.Range{First: 1, Next: 2}, 0, []byte("12345678"))
	binary.PutUvarint(falseLength[blockHeaderLen:], maxBlockEntriesBytes)
	f.Add(falseLength, true)
	f.Fuzz(func(t *testing.T, data []byte, repair bool) {
		if repair && len(data) >= blockHeaderLen {
			data = bytes.Clone(data)
			end := min(uint64(len(data)), blockHeaderLen+uint64(binary.LittleEndian.Uint32(data[4:])))
			binary.LittleEndian.PutUint32(data[32:], crc32.Checksum(data[blockHeaderLen:end], castagnoli))
			binary.LittleEndian.PutUint32(data[36:], crc32.Checksum(data[:36], castagnoli))
		}
		s := &segment{Range: events.Range{Next: math.MaxUint64}, size: int64(len(data))}
		fuzzing.CheckAllocationBound(t, data, 2*maxCompressionRatio, 1<<20, func() { s = s.withContent(data, block.isDecodable) })
		for _, stored := range s.stored {
			for _, index := range []uint64{stored.First, stored.Next - 1} {
				offset, length := s.locate(index)
				page, err := decodePage(data[offset:offset+length], index)
				if err != nil || !(events.Range{First: index, Next: page.Next.Index}).Covers(page.Entries) {
					t.Errorf("the page at the stored entry %d ends at %v (%v), want well-formed entries", index, page.Next, err)
				}
			}
		}
	})
}

func TestExtremelyCompressibleBlock(t *testing.T) {
	entries := events.AppendEntry(nil, events.Position{Index: 1}, make([]byte, 1<<20))
	if size := len(s2.Encode(nil, entries)); size*maxCompressionRatio > len(entries) {
		t.Fatalf("the sample compresses to %d bytes, want more than the maximum ratio", size)
	}
	page, err := decodePage(appendBlock(nil, events.Range{First: 1, Next: 2}, 0, entries), 1)
	if err != nil || !bytes.Equal(page.Entries, entries) {
		t.Errorf("decodePage returned %d bytes (%v), want %d", len(page.Entries), err, len(entries))
	}
}
