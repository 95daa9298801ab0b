package ledger

import (
	"testing"
)

// Counts and deletions are guarded by whether shipments are reported for a SKU. A write-off at another shard is not a
// shipment, although it reaches the anchor in the same kind of message.
func TestWriteOffInOtherShardIsNotAShipment(t *testing.T) {
	sc := &script{t: t, shards: map[int]*State{}}
	sc.run(`cluster shards=2
begin 1000
@1 begin 1000
put a on_hand=2
send a to=1 n=2
deliver to=1
@1 reserve key=k1 a=2
@1 confirm #1
@1 return #1 key=r1 late writeoff a=1
@1 deliver to=0`)
	anchor := sc.shards[0].FullBucketReport("a")
	if anchor.ShippedElsewhere != 1 || anchor.ShipmentsReported {
		t.Errorf("the anchor has %d units shipped elsewhere and Shipping=%v, want 1 and false",
			anchor.ShippedElsewhere, anchor.ShipmentsReported)
	}
}
