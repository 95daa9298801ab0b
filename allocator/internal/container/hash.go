package container

import (
	"encoding/binary"
	"math/bits"
)

// These hash functions are used for the indexes, the choice of anchor shards, and the state hash. They are part of
// the replicated behavior and must never change. A change would move the anchors of SKUs, and the replay of a
// stored log would stop with a state hash mismatch.

// The mixing constants. Each is odd and has about as many one bits as zero bits.
const (
	HashSeed      = 0x9e3779b97f4a7c15 // 2^64 divided by the golden ratio
	HashConstant1 = 0xbf58476d1ce4e5b9
	HashConstant2 = 0x94d049bb133111eb
)

// MultiplyFold computes the 128-bit product of a and b, and returns the XOR of its two halves.
func MultiplyFold(a, b uint64) uint64 {
	high, low := bits.Mul64(a, b)
	return high ^ low
}

// HashBytes mixes b into the hash h, sixteen bytes at a time, and returns the result.
func HashBytes(h uint64, b []byte) uint64 {
	h ^= uint64(len(b)) * HashSeed
	for ; len(b) > 16; b = b[16:] {
		h = MultiplyFold(binary.LittleEndian.Uint64(b)^HashConstant1, binary.LittleEndian.Uint64(b[8:])^h)
	}
	low, high := packTailBytes(b)
	return MultiplyFold(MultiplyFold(low^HashConstant1, high^h), HashConstant2)
}

// packTailBytes packs the last bytes of the input, at most sixteen, into two 64-bit words.
func packTailBytes(b []byte) (low, high uint64) {
	switch n := len(b); {
	case n >= 8:
		return binary.LittleEndian.Uint64(b), binary.LittleEndian.Uint64(b[n-8:])
	case n >= 4:
		return uint64(binary.LittleEndian.Uint32(b)), uint64(binary.LittleEndian.Uint32(b[n-4:]))
	case n > 0:
		return uint64(b[0])<<16 | uint64(b[n>>1])<<8 | uint64(b[n-1]), 0
	}
	return 0, 0
}

// HashPair mixes a and b into the hash h, and returns the result.
func HashPair(h, a, b uint64) uint64 {
	return MultiplyFold(MultiplyFold(a^HashConstant1, b^h)^HashSeed, HashConstant2)
}

// HashKey returns the index hash of a 16-byte key. The key is already a keyed hash, but HashKey makes all of its
// bits count.
func HashKey[K ~[16]byte](k *K) uint64 {
	return HashPair(HashSeed, binary.LittleEndian.Uint64((*k)[:8]), binary.LittleEndian.Uint64((*k)[8:]))
}
