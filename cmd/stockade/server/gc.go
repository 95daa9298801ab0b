package server

import (
	"os"
	"runtime/debug"
	"runtime/metrics"
)

const (
	// garbageAllowanceBytes is how much a small heap may grow between two garbage collections. By default, a heap may
	// only double, so a router under load would collect many times per second.
	garbageAllowanceBytes = 96 << 20
	// maxGarbageAllowanceRatio is the largest fraction of the memory limit that the allowance may take. A node whose
	// memory is filling therefore collects as often as by default, and memoryMonitor gets its samples in time.
	maxGarbageAllowanceRatio = 0.125

	defaultGCPercent = 100
	// minHeapBytes is the runtime's smallest heap goal at defaultGCPercent. The runtime scales it with the percentage.
	minHeapBytes = 4 << 20
)

// applyGarbageAllowance adjusts the garbage collector to the size of the heap after the last collection. It respects a
// GOGC that the user has set.
func applyGarbageAllowance(liveBytes uint64, limitBytes int64) {
	if os.Getenv("GOGC") != "" {
		return
	}
	samples := []metrics.Sample{{Name: "/gc/scan/stack:bytes"}, {Name: "/gc/scan/globals:bytes"}, {Name: "/gc/gogc:percent"}}
	metrics.Read(samples)
	rootBytes := samples[0].Value.Uint64() + samples[1].Value.Uint64()
	percent := gcPercentFor(liveBytes+rootBytes, limitBytes)
	if uint64(percent) != samples[2].Value.Uint64() { // Setting the percentage pauses all goroutines.
		debug.SetGCPercent(percent)
	}
}

// gcPercentFor returns the GOGC that grants the allowance. baseBytes is the size to which the runtime applies GOGC.
func gcPercentFor(baseBytes uint64, limitBytes int64) int {
	allowanceBytes := min(garbageAllowanceBytes, maxGarbageAllowanceRatio*float64(limitBytes))
	return max(defaultGCPercent, int(100*allowanceBytes/float64(max(baseBytes, minHeapBytes))))
}
