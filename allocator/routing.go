package allocator

import (
	"encoding/binary"
	"math/bits"

	"stockade/allocator/internal/container"
)

// AnchorShard returns the shard that owns a SKU's policy and receives its new stock. The result depends only on the
// arguments. The argument shards is the number of shards that anchor SKUs, and must be at least 1.
func AnchorShard(sku SKU, shards int) ShardID {
	shard, _ := bits.Mul64(container.HashBytes(container.HashConstant2, []byte(sku)), uint64(max(shards, 1)))
	return ShardID(shard)
}

// HomeShard returns the shard that processes a request in a cluster that has been split. The choice depends on the
// buyer, or on the idempotency key if the request has no buyer.
func HomeShard(key Key, buyer BuyerHash, shards int) ShardID {
	if buyer != (BuyerHash{}) {
		key = Key(buyer)
	}
	return ShardID(keyPrefixUint64(key) % uint64(shards))
}

func keyPrefixUint64(key Key) uint64 { return binary.LittleEndian.Uint64(key[:]) }
