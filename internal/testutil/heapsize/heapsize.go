// Package heapsize measures the heap of the whole process. Tests that use it must not run in parallel.
package heapsize

import "runtime"

// Live collects all garbage and returns the size of the remaining objects in bytes.
func Live() int64 {
	runtime.GC()
	runtime.GC() // A sync.Pool keeps its items for one collection.
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

// AllocatedDuring returns the bytes that were allocated while f ran. The result is an upper bound for the growth of
// the heap, and does not depend on when the garbage collector runs.
func AllocatedDuring(f func()) int64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	return int64(after.TotalAlloc - before.TotalAlloc)
}
