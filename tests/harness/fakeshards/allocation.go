package fakeshards

import (
	"fmt"

	"stockade/allocator"
)

// Allocate applies a move with BackAt, which only the routers of earlier releases sent. It sets the policy of the target, and
// panics if the move is rejected.
func (c *Cluster) Allocate(move allocator.MoveStock) {
	c.Mu.Lock()
	defer c.Mu.Unlock()
	_, target := c.Ledgers[allocator.AnchorShard(move.To, len(c.Ledgers))].AvailableAndPolicy(move.To)
	move.Policy = *target
	result := c.applyWithTransfers(allocator.AnchorShard(move.SKU, len(c.Ledgers)), move.AppendTo(nil))
	if code := allocator.ResultCode(result); code != allocator.CodeOK {
		panic(fmt.Sprintf("the allocation from %s to %s was rejected with %v", move.SKU, move.To, code))
	}
}
