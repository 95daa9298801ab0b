// Package crcrepair runs a CRC-32C backward. That reveals a few unknown bytes of the checksummed data, which lets a
// recovery use a file that a running node would reject.
package crcrepair

import (
	"encoding/binary"
	"hash/crc32"
	"slices"
)

var table = crc32.MakeTable(crc32.Castagnoli)

// indexByTopByte inverts the table, whose entries all differ in their top byte.
var indexByTopByte = func() (indexes [256]byte) {
	for i, entry := range table {
		indexes[entry>>24] = byte(i)
	}
	return indexes
}()

// unwind returns the register of the CRC before it processed b.
func unwind(register uint32, b byte) uint32 {
	index := indexByTopByte[register>>24]
	return (register^table[index])<<8 | uint32(index^b)
}

// FindPrefix returns the four bytes that, followed by data, have the given checksum. They have the same effect on every
// other checksum as the true prefix, whatever its length.
func FindPrefix(data []byte, checksum uint32) []byte {
	register := ^checksum
	for _, b := range slices.Backward(data) {
		register = unwind(register, b)
	}
	for range crc32.Size {
		register = unwind(register, 0)
	}
	return binary.LittleEndian.AppendUint32(nil, ^register)
}

// CorrectByte changes one byte of data so that data has the given checksum. It returns false, and changes nothing, unless
// exactly one such change exists. Data with other damage has such a change with a probability of len(data) in 2^24.
func CorrectByte(data []byte, checksum uint32) bool {
	// A CRC is linear, so the difference of the checksums is the register after the error and the zeros that follow it.
	register := crc32.Checksum(data, table) ^ checksum
	var candidates, offset int
	var flippedBits byte
	for i := range slices.Backward(data) {
		register = unwind(register, 0)
		if register != 0 && register <= 0xFF {
			candidates++
			offset, flippedBits = i, byte(register)
		}
	}
	if candidates == 1 {
		data[offset] ^= flippedBits
	}
	return candidates == 1
}
