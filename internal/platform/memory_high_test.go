package platform

import (
	"math"
	"testing"
)

func TestMemoryHigh(t *testing.T) {
	for _, row := range []struct {
		name, membership string
		files            map[string]string
		want             uint64
	}{
		{"no control groups", "", nil, math.MaxUint64},
		{"no limit", "0::/\n", map[string]string{"memory.high": "max"}, math.MaxUint64},
		{"a service", "0::/a/b\n", map[string]string{"a/memory.high": "max", "a/b/memory.high": "4096"}, 4096},
		{"a stricter parent", "0::/a/b\n", map[string]string{"a/memory.high": "1024", "a/b/memory.high": "4096"}, 1024},
		{"version 1", "2:memory:/a\n", map[string]string{"a/memory.high": "1024"}, math.MaxUint64},
	} {
		if got := memoryHigh(cgroupFiles(row.membership, row.files)); got != row.want {
			t.Errorf("%s: got %d bytes, want %d", row.name, got, row.want)
		}
	}
}
