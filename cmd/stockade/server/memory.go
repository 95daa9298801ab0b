package server

import (
	"context"
	"log/slog"
	"math"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync/atomic"
	"time"

	"github.com/KimMachineGun/automemlimit/memlimit"
)

const (
	// maxLiveHeapRatio is the part of Go's memory limit that may live. The rest is for garbage, and for copies: while a
	// snapshot or backup is taken, what changes is kept twice.
	maxLiveHeapRatio = 0.65
	// resumeRatio is the part used of that from which new reservations are taken again.
	resumeRatio = 0.95

	memorySampleInterval = time.Second
	// forcedGCInterval is how often garbage is collected while memory is full: what has ended counts until then, and
	// a process that refuses makes little garbage.
	forcedGCInterval = 10 * time.Second
)

// setMemoryLimit has Go collect garbage in time for the memory of the container or machine, a tenth of which is left to
// others. It respects a GOMEMLIMIT set by the user.
func setMemoryLimit(log *slog.Logger) {
	if _, err := memlimit.Set(memlimit.WithProvider(memlimit.ApplyFallback(memlimit.FromCgroup, memlimit.FromSystem))); err != nil {
		log.Warn("cannot determine the available memory; set GOMEMLIMIT", "error", err)
	}
}

// memoryMonitor follows how much of the memory is used. Only what was alive after the last garbage collection counts: the heap
// grows to twice as much before each one.
type memoryMonitor struct {
	usedBits atomic.Uint64 // bits of a float64; see Used
}

// Used is the part used of what may live; at least 1 until there is room for more again.
func (m *memoryMonitor) Used() float64 { return math.Float64frombits(m.usedBits.Load()) }

// run follows until ctx ends.
func (m *memoryMonitor) run(ctx context.Context) {
	tick := time.NewTicker(memorySampleInterval)
	defer tick.Stop()
	var collected time.Time
	for {
		if m.Used() >= 1 && time.Since(collected) >= forcedGCInterval {
			runtime.GC()
			collected = time.Now()
		}
		m.record(liveHeapUsage())
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

// record takes the part that is used now. Once it is full it stays so until there is some room, and not just a little.
func (m *memoryMonitor) record(used float64) {
	if m.Used() >= 1 && used >= resumeRatio {
		used = max(used, 1)
	}
	m.usedBits.Store(math.Float64bits(used))
}

// liveHeapUsage is the part used of what may live.
func liveHeapUsage() float64 {
	live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}} // after the last collection
	metrics.Read(live)
	return float64(live[0].Value.Uint64()) / (maxLiveHeapRatio * float64(debug.SetMemoryLimit(-1)))
}
