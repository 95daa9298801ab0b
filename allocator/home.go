package allocator

import (
	"encoding/binary"
	"math/bits"

	"stockade/allocator/internal/container"
)

// Anchor is the shard that owns a SKU's policy and deposits. It depends on
// nothing but the arguments. shards must be at least 1.
func Anchor(sku SKU, shards int) ShardID {
	shard, _ := bits.Mul64(container.HashBytes(container.HashSecond, []byte(sku)), uint64(max(shards, 1)))
	return ShardID(shard)
}

// Home is the shard that decides the requests of a buyer, or of a key if there
// is none, in a cluster that was split.
func Home(key Key, buyer Buyer, shards int) ShardID {
	if buyer != (Buyer{}) {
		key = Key(buyer)
	}
	return ShardID(keyNumber(key) % uint64(shards))
}

// KeyAt makes a random key one whose home is a shard.
func KeyAt(key Key, home ShardID, shards int) Key {
	n := keyNumber(key) >> 1 // so that the sum fits
	binary.LittleEndian.PutUint64(key[:], n-n%uint64(shards)+uint64(home))
	return key
}

func keyNumber(key Key) uint64 { return binary.LittleEndian.Uint64(key[:]) }
