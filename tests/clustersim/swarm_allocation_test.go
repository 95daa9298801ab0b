package clustersim

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"stockade/allocator"
	"stockade/shard/shardrpc"
)

const (
	lendingSKU   = "depot"
	borrowingSKU = "stall"

	lendingStock   = 100
	allocatedUnits = 30
	soldFromStall  = 4
	// longestAllocation lets most allocations end during the faults, before or after an upgrade.
	longestAllocation = 90 * time.Second
)

// storeAllocation writes a temporary allocation to the log, because only stored data can still have one. It sells some of the
// units, and returns the check that the others go back.
func (s *swarm) storeAllocation() (check func()) {
	s.createSKU(lendingSKU, jsonObject{"on_hand": lendingStock})
	s.createSKU(borrowingSKU, jsonObject{"on_hand": 0})
	backAt := time.Now().Add(longestAllocation/4 + time.Duration(s.rand.Int64N(int64(longestAllocation*3/4)))).Truncate(time.Second)
	s.eventually("the allocation is stored", recoveryTimeout, func() error { return s.proposeAllocation(backAt) })

	var order struct{ ID string }
	sale := jsonObject{"sku": borrowingSKU, "quantity": soldFromStall, "wait_ms": 2000}
	s.mustSend(httpRequest{method: http.MethodPost, path: "/v1/reservations", key: "stall", body: sale}, &order)
	s.mustSend(httpRequest{method: http.MethodPost, path: "/v1/reservations/" + order.ID + "/confirm"}, nil)

	return func() {
		s.eventually("the unsold units of the allocation go back", longestAllocation+recoveryTimeout, func() error {
			time.Sleep(time.Second)
			lender, borrower := s.readReconciliation(lendingSKU), s.readReconciliation(borrowingSKU)
			wantLender := reconciliation{Available: lendingStock - soldFromStall, Balanced: true}
			if lender != wantLender || borrower != (reconciliation{Committed: soldFromStall, Balanced: true}) {
				return fmt.Errorf("the source has %+v, and the target %+v", lender, borrower)
			}
			return nil
		})
	}
}

// proposeAllocation can be repeated, because the command has a key.
func (s *swarm) proposeAllocation(backAt time.Time) error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	node := s.hosts[0].runningNode()
	anchors := node.Cluster().AnchorShards()
	target, err := node.Dispatcher().ReadBucket(ctx, allocator.AnchorShard(borrowingSKU, anchors), borrowingSKU, true)
	if err != nil {
		return err
	}
	move := allocator.MoveStock{
		Key: allocator.Key{1}, SKU: lendingSKU, To: borrowingSKU, Policy: target.Policy,
		Quantity: allocatedUnits, BackAt: allocator.Millis(backAt.UnixMilli()),
	}
	resp := node.Dispatcher().ProposeAndWait(ctx, allocator.AnchorShard(lendingSKU, anchors), move.AppendTo(nil))
	if resp.Outcome != shardrpc.Applied {
		return fmt.Errorf("the move ended with %+v", resp)
	}
	return nil // The sale that follows fails if the ledger has rejected the move.
}
