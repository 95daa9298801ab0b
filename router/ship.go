package router

import (
	"context"
	"time"

	"stockade/allocator"
	"stockade/shard/shardrpc"
)

// maxShipSoldInFlight limits the ShipSold commands that a node proposes to one shard at the same time, and thereby
// the node's share of one log entry. Each command visits the unshipped sales of its SKU, and the shard applies
// nothing else meanwhile.
const maxShipSoldInFlight = 64

// proposeShipSold proposes a command to a shard as soon as fewer than maxShipSoldInFlight are pending there. It waits
// no longer than the request's timeout.
func (r *skuOps) proposeShipSold(ctx context.Context, shard allocator.ShardID, cmd *allocator.ShipSoldBefore) error {
	waiting, cancel := withDeadlineTimer(ctx)
	defer cancel()
	select {
	case r.shipSoldSlots[shard] <- struct{}{}:
		defer func() { <-r.shipSoldSlots[shard] }()
	case <-waiting.Done():
		return shardUnavailable(shard, shardrpc.ReasonDeadline, time.Time{})
	}
	_, err := r.propose(ctx, shard, cmd)
	return err
}
