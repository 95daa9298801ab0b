package crcrepair

import (
	"bytes"
	"hash/crc32"
	"slices"
	"testing"
)

const sample = `{"node_id": "a", "shards": 16, "created": "2026-11-27T18:00:09Z"}`

func TestFindPrefix(t *testing.T) {
	prefix := []byte("a prefix of any length")
	found := FindPrefix([]byte(sample), crc32.Checksum(slices.Concat(prefix, []byte(sample)), table))
	if got, want := crc32.Checksum(found, table), crc32.Checksum(prefix, table); got != want {
		t.Errorf("the prefix %x has the checksum %x, want %x", found, got, want)
	}
}

func TestCorrectByte(t *testing.T) {
	checksum := crc32.Checksum([]byte(sample), table)
	for offset := range len(sample) {
		for flippedBits := 1; flippedBits <= 0xFF; flippedBits++ {
			data := []byte(sample)
			data[offset] ^= byte(flippedBits)
			if !CorrectByte(data, checksum) || string(data) != sample {
				t.Fatalf("after flipping the bits %x at %d, CorrectByte left %q, want %q", flippedBits, offset, data, sample)
			}
		}
	}
	twice := bytes.Replace([]byte(sample), []byte("16"), []byte("32"), 1)
	if CorrectByte(twice, checksum) {
		t.Errorf("CorrectByte changed data with two bad bytes to %q, want false", twice)
	}
}
