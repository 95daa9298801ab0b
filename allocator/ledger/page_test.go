package ledger

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"reflect"
	"testing"

	"stockade/allocator"
	"stockade/allocator/internal/records"
	"stockade/raftfsm/format"
)

// TestStructSizes checks the sizes that determine the memory per reservation. It also checks that the most numerous
// types contain no pointers for the garbage collector to scan.
func TestStructSizes(t *testing.T) {
	for _, c := range []struct {
		of   any
		size uintptr
	}{
		{records.Receipt{}, 56}, {records.LineProgress{}, 32},
		{records.Record{}, 64}, {records.RecordLine{}, 12}, {bucket{}, 624}, {transferFlow{}, 40}, {buyerCounter{}, 40}, {outboxEntry{}, 32},
		{departure{}, 32},
	} {
		typ := reflect.TypeOf(c.of)
		if typ.Size() != c.size {
			t.Errorf("%v has %d bytes, want %d: update the memory estimates too", typ, typ.Size(), c.size)
		}
		if hasPointer(typ) {
			t.Errorf("%v contains pointers, want none", typ)
		}
	}
}

func hasPointer(typ reflect.Type) bool {
	switch typ.Kind() {
	case reflect.Struct:
		for field := range typ.Fields() {
			if hasPointer(field.Type) {
				return true
			}
		}
		return false
	case reflect.Array:
		return hasPointer(typ.Elem())
	}
	return typ.Kind() >= reflect.Chan // The remaining kinds from Chan on all contain pointers.
}

// testShard is a shard for tests that need access to the package's internals.
type testShard struct {
	*State
	t    testing.TB
	keys uint64
}

func newTestShard(t testing.TB) *testShard { return newTestShardInFormat(t, format.Newest) }

func newTestShardInFormat(t testing.TB, v format.Version) *testShard {
	s := newTestStateInFormat(t, Config{Shards: 1, Retention: 100}, v)
	c := &testShard{State: s, t: t}
	c.begin(1000)
	c.mustApply(&allocator.PutSKU{SKU: "a", HasOnHand: true, OnHand: allocator.MaxQuantity})
	c.mustApply(&allocator.PutSKU{SKU: "cart", HasOnHand: true, OnHand: allocator.MaxQuantity})
	return c
}

func (c *testShard) begin(stamp allocator.Millis) {
	c.t.Helper()
	if err := c.BeginBatch(stamp); err != nil {
		c.t.Fatal(err)
	}
}

func (c *testShard) mustApply(cmd allocator.Command) allocator.Result {
	c.t.Helper()
	out, err := c.Apply(cmd.AppendTo(nil), nil)
	if err != nil {
		c.t.Fatal(err)
	}
	var r allocator.Result
	if err := allocator.DecodeResult(out, &r); err != nil || r.Code != allocator.CodeOK {
		c.t.Fatalf("%+v returned %v and the error %v, want success", cmd, r.Code, err)
	}
	return r
}

func (c *testShard) reserve(ttl allocator.Millis) allocator.ReservationID {
	c.t.Helper()
	c.keys++
	r := &allocator.Reserve{TTL: ttl, Lines: []allocator.Line{{SKU: "a", Quantity: 1}, {SKU: "cart", Quantity: 2}}, Reference: fmt.Sprint("order ", c.keys)}
	binary.BigEndian.PutUint64(r.Key[:], c.keys)
	return c.mustApply(r).Reservation.ID
}

func (c *testShard) snapshotBytes(v *View) []byte {
	c.t.Helper()
	var b bytes.Buffer
	if _, err := v.WriteTo(&b); err != nil {
		c.t.Fatal(err)
	}
	return b.Bytes()
}

func (c *testShard) checkInvariants() {
	c.t.Helper()
	if err := c.CheckInvariants(); err != nil {
		c.t.Fatal(err)
	}
}

// TestViewOutlivesItsPages keeps views of pages that are then modified, purged and reused. The views must not
// change.
func TestViewOutlivesItsPages(t *testing.T) {
	c := newTestShard(t)
	c.mustApply(&allocator.SetReturnWindow{Window: 1}) // Receipts must be purged too before a slot is reused.
	type kept struct {
		view  *View
		image []byte
	}
	var views []kept
	var last []allocator.ReservationID
	slots := uint64(0)
	for round := range 12 {
		for i := range 3 * records.RecordsPerPage {
			id := c.reserve(10 + allocator.Millis(i%7))
			if i%3 == 0 {
				c.mustApply(&allocator.Extend{ID: id, TTL: 40})
			}
			last = append(last, id)
		}
		for slot := range c.records.AllPages() {
			slots = max(slots, uint64(slot)+1)
		}
		v := c.Freeze()
		views = append(views, kept{v, c.snapshotBytes(v)})
		for _, id := range last[len(last)/2:] {
			c.mustApply(&allocator.Confirm{ID: id, Lines: []allocator.Line{{SKU: "cart", Quantity: 1}}})
			c.mustApply(&allocator.Return{ID: id}) // An unshipped order would keep its slot.
		}
		last = nil
		for range 20 * (round % 3) {
			c.begin(c.LogTime() + 10)
		}
		c.checkInvariants()
	}
	if c.records.LastSeq()/records.RecordsPerPage < 2*slots {
		t.Errorf("%d page slots hold %d records, want slots to be reused", slots, c.records.LastSeq())
	}
	for i, k := range views {
		if !bytes.Equal(k.image, c.snapshotBytes(k.view)) {
			t.Errorf("the snapshot of view %d changed, want it unchanged", i)
		}
	}
}

// TestPageClosesWhenTimeOffsetOverflows advances the time until a creation time no longer fits into the page's
// 32-bit offset.
func TestPageClosesWhenTimeOffsetOverflows(t *testing.T) {
	c := newTestShard(t)
	old := c.reserve(allocator.MaxTTL)
	for range 3 {
		c.mustApply(&allocator.Extend{ID: old, TTL: allocator.MaxTTL})
		c.begin(c.LogTime() + allocator.MaxTTL - 1)
	}
	young := c.reserve(1000)
	c.checkInvariants()
	if young.Seq != records.RecordsPerPage+1 {
		t.Errorf("the reservation at time %d has the number %d, want %d", c.LogTime(), young.Seq, records.RecordsPerPage+1)
	}
	if r, ok := c.ReservationFromRecord(young); !ok || r.Created != c.LogTime() {
		t.Errorf("Reservation returned %+v, %v; want a reservation that was created now", r, ok)
	}
	again, err := Restore(bytes.NewReader(c.snapshotBytes(c.Freeze())))
	if err != nil {
		t.Fatal(err)
	}
	c.State = again
	if next := c.reserve(1000); next.Seq != young.Seq+1 {
		t.Errorf("after a restart the next reservation has the number %d, want %d", next.Seq, young.Seq+1)
	}
	c.mustApply(&allocator.Cancel{ID: old})
	c.begin(c.LogTime() + 101)
	if _, ok := c.ReservationFromRecord(old); ok {
		t.Error("the partly filled page still exists after its retention period, want it purged")
	}
	c.checkInvariants()
}

// TestPurgeIsBounded checks that only a limited number of pages is purged at one timestamp, however many batches
// have that timestamp. The other pages must be purged later.
func TestPurgeIsBounded(t *testing.T) {
	c := newTestShard(t)
	const pages = 3 * maxPagePurgesPerTimestamp
	for range pages * records.RecordsPerPage {
		c.mustApply(&allocator.Cancel{ID: c.reserve(1000)})
	}
	at := func(stamp allocator.Millis, want int) {
		t.Helper()
		c.begin(stamp)
		c.begin(stamp)
		if got := c.records.PageCount(); got != want {
			t.Fatalf("at %d there are %d pages, want %d", stamp, got, want)
		}
	}
	at(c.LogTime()+100, pages)
	at(c.LogTime()+1, pages-maxPagePurgesPerTimestamp)
	if due, ok := c.NextDueTime(); !ok || due != c.LogTime()+1 {
		t.Errorf("the next due time is %d, %v at time %d; want the next millisecond", due, ok, c.LogTime())
	}
	at(c.LogTime()+1, pages-2*maxPagePurgesPerTimestamp)
	at(c.LogTime()+1, 0)
	if due, ok := c.NextDueTime(); ok {
		t.Errorf("the next due time is %d, want nothing due", due)
	}
	c.checkInvariants()
}

// TestRecordOutlivesItsKey retries a key with a creation time at every millisecond. The record must replay its
// result until the key is rejected as too old, without a gap.
func TestRecordOutlivesItsKey(t *testing.T) {
	c := newTestShardInFormat(t, format.Version4) // Later formats accept an old key if its reservation sold nothing.
	made := c.LogTime()
	cmd := &allocator.Reserve{KeyTime: made, Lines: []allocator.Line{{SKU: "a", Quantity: 1}}}
	for i := range byte(records.RecordsPerPage - 1) {
		cmd.Key = allocator.Key{1, i}
		c.mustApply(&allocator.Cancel{ID: c.mustApply(cmd).Reservation.ID})
	}
	c.mustApply(&allocator.Cancel{ID: c.reserve(1)})
	for now := made; now < made+3*c.cfg.Retention; now++ {
		c.begin(now)
		out, err := c.Apply(cmd.AppendTo(nil), nil)
		if err != nil {
			t.Fatal(err)
		}
		var r allocator.Result
		if err := allocator.DecodeResult(out, &r); err != nil {
			t.Fatal(err)
		}
		if !r.Replayed && r.Code != allocator.CodeKeyExpired {
			t.Fatalf("%d ms after its creation, the key returned a new result %v; want a replay or an expired key", now-made, r.Code)
		}
	}
	if left, _ := c.records.Count(); left != 0 {
		t.Errorf("%d records are left, want 0", left)
	}
}

func TestOutboxFreesChunks(t *testing.T) {
	var o, frozen outbox
	for round := range uint64(2000) {
		for i := range round % 7 {
			o.push(outboxEntry{bucket: uint32(round), quantity: allocator.Quantity(i)})
		}
		if round == 1000 {
			frozen = o
		}
		for range round % 5 {
			if o.len() > 0 {
				want := o.at(o.lastAckedSeq + 1)
				if got := o.pop(); got != want {
					t.Fatalf("popped %v, want %v", got, want)
				}
			}
		}
	}
	if most := o.len()/outboxChunkSize + 2; len(o.chunks) > most {
		t.Errorf("the outbox has %d chunks for %d messages, want at most %d", len(o.chunks), o.len(), most)
	}
	for seq := frozen.lastAckedSeq + 1; seq <= frozen.lastQueuedSeq; seq++ {
		if l := frozen.at(seq); l.bucket > 1000 {
			t.Fatalf("message %d of the frozen outbox is from round %d, want at most round 1000", seq, l.bucket)
		}
	}
}

func TestBuyerCountersAreReused(t *testing.T) {
	p := newBuyerCounters()
	p.copyOnWriteEpoch = 1
	slots := map[uint32]allocator.Quantity{}
	for i := range byte(200) {
		buyer := allocator.BuyerHash{i}
		slots[p.add(p.find(&buyer, 7), &buyer, 7, 5)] = 5
	}
	for slot := range slots {
		if slot%2 == 0 {
			p.subtract(slot, 5)
			delete(slots, slot)
		}
	}
	for i := range byte(200) {
		buyer := allocator.BuyerHash{i, 1}
		slot := p.add(p.find(&buyer, 8), &buyer, 8, 3)
		if _, taken := slots[slot]; taken {
			t.Fatalf("counter %d was returned twice, want each counter used once", slot)
		}
		slots[slot] = 3
	}
	if p.entries.Len() != 300 || p.byBuyer.len() != 300 {
		t.Errorf("%d entries, %d in use, want 300", p.entries.Len(), p.byBuyer.len())
	}
	for slot, units := range slots {
		e := p.entries.At(slot - 1)
		if e.units != units || p.find(&e.buyer, e.bucket) != slot {
			t.Errorf("counter %d: %+v, want %d units", slot, e, units)
		}
	}
}
