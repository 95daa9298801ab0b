package container

import (
	"encoding/binary"
	"math/bits"
)

// Hashes for the indexes, the choice of an anchor, and the rolling hash. They
// are part of the replicated behavior: a change would move the anchors of SKUs
// and stop replicas of other versions.

// Odd constants with about as many one bits as zero bits.
const (
	HashSeed   = 0x9e3779b97f4a7c15 // 2^64 divided by the golden ratio
	HashFirst  = 0xbf58476d1ce4e5b9
	HashSecond = 0x94d049bb133111eb
)

// Fold multiplies to 128 bits and combines the halves.
func Fold(a, b uint64) uint64 {
	high, low := bits.Mul64(a, b)
	return high ^ low
}

// HashBytes continues h over b, sixteen bytes at a time.
func HashBytes(h uint64, b []byte) uint64 {
	h ^= uint64(len(b)) * HashSeed
	for ; len(b) > 16; b = b[16:] {
		h = Fold(binary.LittleEndian.Uint64(b)^HashFirst, binary.LittleEndian.Uint64(b[8:])^h)
	}
	low, high := lastWords(b)
	return Fold(Fold(low^HashFirst, high^h), HashSecond)
}

// lastWords reads up to sixteen bytes as two words.
func lastWords(b []byte) (low, high uint64) {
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

// HashPair continues h over two words.
func HashPair(h, a, b uint64) uint64 {
	return Fold(Fold(a^HashFirst, b^h)^HashSeed, HashSecond)
}

// HashKey is the key's hash for the key index. A key is a keyed hash already,
// but all its bits should count.
func HashKey[K ~[16]byte](k *K) uint64 {
	return HashPair(HashSeed, binary.LittleEndian.Uint64((*k)[:8]), binary.LittleEndian.Uint64((*k)[8:]))
}
