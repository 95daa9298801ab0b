package records

import (
	"testing"

	"stockade/allocator"
)

// TestTextHashesNeverChange pins the normalization and the hash function. Snapshots store only the hashes, so any
// change would make searches miss the existing orders.
func TestTextHashesNeverChange(t *testing.T) {
	page := ReceiptPage{Receipts: []Receipt{{Key: allocator.Key([]byte("0123456789abcdef"))}}}
	for _, tc := range []struct {
		text, normalized string
		hash             textHash
	}{
		{"w-1", "w-1", 0x7d4e91d3e2dd1724},
		{" # W-1\u00a0", "w-1", 0x7d4e91d3e2dd1753},
		{"##Ü ς Я", "#ü σ я", 0xdf3b18c4dba55d52},
		{"Ệ", "Ệ", 0xe497aa0ff409aa30}, // This letter is above the last rune whose case is ignored.
	} {
		normalized := allocator.AppendNormalized(nil, tc.text)
		if hash := page.hashText([]byte(tc.text), normalized); string(normalized) != tc.normalized || hash != tc.hash {
			t.Errorf("%q becomes %q with the hash %#x, want %q and %#x", tc.text, normalized, hash, tc.normalized, tc.hash)
		}
	}
}
