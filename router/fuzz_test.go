package router

import (
	"fmt"
	"strings"
	"testing"
	"uuid"

	"stockade/allocator"
	"stockade/internal/testutil/fuzzing"
)

// Parsing a text may allocate enough memory for a few copies of it, and for an error.
const maxAllocPerInputByte, maxAllocOverhead = 8, 32 << 10

// FuzzCursor decodes arbitrary cursors. An accepted cursor must be the only encoding of its position.
func FuzzCursor(f *testing.F) {
	for _, sku := range []allocator.SKU{"a", "shoe-42", "x.y_z"} {
		f.Add(encodeSKUCursor(sku))
	}
	f.Add("")
	f.Add("MQ")
	f.Add("MXB") // The unused bits are set.
	f.Add("MXA\n")
	f.Add("====")
	f.Fuzz(func(t *testing.T, cursor string) {
		var after allocator.SKU
		var err error
		fuzzing.CheckAllocationBound(t, []byte(cursor), maxAllocPerInputByte, maxAllocOverhead, func() { after, err = decodeSKUCursor(cursor) })
		switch {
		case err != nil || cursor == "":
			if after != "" {
				t.Errorf("the empty or invalid cursor %q decoded to %q, want an empty SKU", cursor, after)
			}
		case !allocator.ValidSKU(after):
			t.Errorf("the cursor %q decoded to %q, want a valid SKU", cursor, after)
		case encodeSKUCursor(after) != cursor:
			t.Errorf("the cursors %q and %q both decode to %s, want only one accepted", cursor, encodeSKUCursor(after), after)
		}
	})
}

// FuzzKeyTime reads the time in arbitrary keys. For a UUIDv7, package uuid must find the same time.
func FuzzKeyTime(f *testing.F) {
	f.Add("0199dd3e-8c3b-7abc-8def-0123456789ab")
	f.Add("0199DD3E-8C3B-7ABC-BDEF-0123456789AB")
	f.Add("01K7EKX33VABCDEFGHJKMNPQRS")
	f.Add("01234567890123456789012345")
	f.Add("ffffffff-ffff-7fff-bfff-ffffffffffff")
	f.Add("zzzzzzzzzzzzzzzzzzzzzzzzzz")
	f.Fuzz(func(t *testing.T, key string) {
		var at allocator.Millis
		fuzzing.CheckAllocationBound(t, []byte(key), maxAllocPerInputByte, maxAllocOverhead, func() { at = keyTime(key) })
		if at == 0 {
			return
		}
		if at < minKeyTime || at >= maxKeyTime {
			t.Errorf("the key %q has the time %d, want one between 2020 and 2100", key, at)
		}
		if len(key) == ulidLen {
			return
		}
		id, err := uuid.Parse(key)
		isV7 := err == nil && key[14] == '7' && strings.ContainsAny(key[19:20], "89abAB")
		if !isV7 || fmt.Sprintf("%x", id[:6]) != fmt.Sprintf("%012x", int64(at)) {
			t.Errorf("the key %q has the time %d, but uuid.Parse returned %v, %v, want a UUIDv7 with that time", key, at, id, err)
		}
	})
}
