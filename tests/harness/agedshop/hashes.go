package agedshop

import (
	"encoding/binary"

	"github.com/dchest/siphash"

	"stockade/allocator"
)

// A router finds the generated buyers only if their hashes match those of router/keys.go, which never change.
const (
	domainRouting = 1
	domainBuyer   = 3
)

var hashSecret = []byte("a generated shop")

func hashText(domain byte, text string) (sum [16]byte) {
	input := binary.AppendUvarint([]byte{domain}, uint64(len(text)))
	input = append(input, text...)
	low, high := siphash.Hash128(binary.LittleEndian.Uint64(hashSecret), binary.LittleEndian.Uint64(hashSecret[8:]), input)
	binary.LittleEndian.PutUint64(sum[:8], low)
	binary.LittleEndian.PutUint64(sum[8:], high)
	return sum
}

func homeShard(buyerID string, activeShards int) allocator.ShardID {
	sum := hashText(domainRouting, buyerID)
	return allocator.ShardID(binary.LittleEndian.Uint64(sum[:]) % uint64(activeShards))
}
