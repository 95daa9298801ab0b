package ledger

import (
	"bytes"
	"testing"

	"stockade/allocator"
	"stockade/allocator/internal/records"
)

// Commands on the hot path allocate memory only for new records.

func TestApplyAllocatesNothing(t *testing.T) {
	c := newTestShard(t)
	c.mustApply(&allocator.PutSKU{SKU: "b", HasOnHand: true, OnHand: allocator.MaxQuantity, Policy: allocator.Policy{MaxPerBuyer: allocator.MaxOnHand}})
	old := c.reserve(50)
	c.mustApply(&allocator.Confirm{ID: old})
	for range records.RecordsPerPage {
		c.reserve(1)
	}
	c.begin(c.LogTime() + 50)
	c.begin(c.LogTime() + 200) // This purges the record of the sale.
	if _, ok := c.ReservationFromRecord(old); ok {
		t.Fatal("the old sale still has a record, want it purged")
	}
	commands := map[string]allocator.Command{
		"reserve one line": &allocator.Reserve{Key: allocator.Key{15: 1}, TTL: 10, Lines: []allocator.Line{{SKU: "a", Quantity: 1}}},
		"reserve a cart": &allocator.Reserve{
			Key: allocator.Key{14: 1}, TTL: 10, Buyer: allocator.BuyerHash{1}, BuyerID: "ann", Reference: "order", Lines: []allocator.Line{{SKU: "a", Quantity: 1}, {SKU: "b", Quantity: 2}},
		},
		"rejected":          &allocator.Reserve{Key: allocator.Key{13: 1}, Lines: []allocator.Line{{SKU: "a", Quantity: allocator.MaxQuantity}, {SKU: "b", Quantity: allocator.MaxQuantity}}},
		"unknown":           &allocator.Cancel{ID: allocator.ReservationID{Shard: 0, Seq: 1 << 40}},
		"late acknowledged": &allocator.TransferAck{},
		"confirm again":     &allocator.Confirm{ID: old},
	}
	for name, command := range commands {
		cmd := command.AppendTo(nil)
		batch := [][]byte{cmd}
		out := make([]byte, 0, 1024)
		n := byte(0)
		got := testing.AllocsPerRun(2000, func() {
			if command.Kind() == allocator.KindReserve {
				n++
				cmd[1], cmd[2] = cmd[1]+1, cmd[2]+n/255
			}
			c.Prefetch(batch)
			var err error
			if out, err = c.Apply(cmd, out[:0]); err != nil {
				t.Fatal(err)
			}
		})
		if got >= 1 {
			t.Errorf("%s: Apply made %v allocations per call, want fewer than 1", name, got)
		}
	}
	c.checkInvariants()
}

// TestPrefetchChangesNothing calls Prefetch with valid and invalid commands of all kinds.
func TestPrefetchChangesNothing(t *testing.T) {
	c := newTestShard(t)
	id := c.reserve(1000)
	before := c.snapshotBytes(c.Freeze())
	var batch [][]byte
	for kind := range 256 {
		for _, length := range []int{1, 5, 16, 17, 40} {
			cmd := bytes.Repeat([]byte{0xff}, length)
			cmd[0] = byte(kind)
			batch = append(batch, cmd)
		}
	}
	batch = append(batch, nil, []byte{}, (&allocator.Confirm{ID: id}).AppendTo(nil), (&allocator.Cancel{ID: allocator.ReservationID{Shard: 0, Seq: 99}}).AppendTo(nil))
	for len(batch) > 0 {
		n := min(len(batch), records.PrefetchBatchSize+1)
		c.Prefetch(batch[:n])
		batch = batch[n:]
	}
	if !bytes.Equal(before, c.snapshotBytes(c.Freeze())) {
		t.Error("the snapshot changed after prefetching, want it unchanged")
	}
}
