// Package fuzzing measures the memory that decoders allocate, so that fuzz targets also
// detect one that trusts a length without seeing as many bytes. Only tests use it.
package fuzzing

import (
	"runtime"
	"testing"
)

// Allocated returns how many bytes f allocates on the heap, including those freed again and
// those of other goroutines meanwhile.
func Allocated(f func()) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	return after.TotalAlloc - before.TotalAlloc
}

// InProportion calls f, which decodes input, and fails the test if it allocates more than
// perByte for each byte of input plus always.
func InProportion(t testing.TB, input []byte, perByte, baseBytes uint64, f func()) {
	t.Helper()
	size := uint64(len(input)) // f may change input
	if allocated, limit := Allocated(f), size*perByte+baseBytes; allocated > limit {
		t.Errorf("%d bytes were taken from the heap for %d bytes of input: at most %d are in proportion", allocated, size, limit)
	}
}
