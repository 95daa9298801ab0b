package server

import (
	"context"
	"log/slog"
	"math"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync"
	"sync/atomic"
	"time"

	"github.com/KimMachineGun/automemlimit/memlimit"

	"stockade/router/httpapi/budget"
)

const (
	// maxLiveHeapRatio is the fraction of Go's memory limit that live objects may use. The rest is for garbage, and
	// for the copies of data that changes during a snapshot or backup.
	maxLiveHeapRatio = 0.65
	// resumeBelowMemoryUsage is the memory usage below which a node that was full accepts new reservations again.
	resumeBelowMemoryUsage = 0.95

	memorySampleInterval = time.Second
	// gcIntervalWhileMemoryFull is how often a garbage collection is forced while memory is full. Purged reservations
	// count as live until the next collection, and a node that rejects requests allocates too little to trigger one.
	gcIntervalWhileMemoryFull = 10 * time.Second
)

// setMemoryLimit sets Go's memory limit to 90% of the memory of the container or machine. It respects a GOMEMLIMIT
// that the user has set.
func setMemoryLimit(log *slog.Logger) {
	provider := memlimit.ApplyFallback(memlimit.FromCgroup, memlimit.FromSystem)
	if _, err := memlimit.Set(memlimit.WithProvider(provider)); err != nil {
		log.Warn("cannot determine the available memory; set GOMEMLIMIT", "error", err)
	}
}

// bodyBudget returns the memory budget for request bodies. All ports of the process share it, even if the process
// runs several nodes. The first call must come after setMemoryLimit.
var bodyBudget = sync.OnceValue(func() *budget.Budget { return budget.New(debug.SetMemoryLimit(-1)) })

// memoryMonitor tracks the memory usage of the process. It counts only the heap that was live after the last
// garbage collection, because the heap grows to twice that size between collections.
type memoryMonitor struct {
	usageFloatBits atomic.Uint64 // The result of Usage, as math.Float64bits.
}

// Usage returns the live heap as a fraction of its allowed size. Once memory is full, the result stays at or above
// 1 until the usage drops below resumeBelowMemoryUsage.
func (m *memoryMonitor) Usage() float64 { return math.Float64frombits(m.usageFloatBits.Load()) }

// run samples the memory usage until ctx is canceled.
func (m *memoryMonitor) run(ctx context.Context) {
	tick := time.NewTicker(memorySampleInterval)
	defer tick.Stop()
	var collected time.Time
	for {
		if m.Usage() >= 1 && time.Since(collected) >= gcIntervalWhileMemoryFull {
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

// record stores a sample of the memory usage. It applies hysteresis, so that a node does not flap between full and
// not full.
func (m *memoryMonitor) record(used float64) {
	if m.Usage() >= 1 && used >= resumeBelowMemoryUsage {
		used = max(used, 1)
	}
	m.usageFloatBits.Store(math.Float64bits(used))
}

// liveHeapUsage returns the live heap as a fraction of its allowed size, which is maxLiveHeapRatio of the memory
// limit.
func liveHeapUsage() float64 {
	live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}} // As of the last garbage collection.
	metrics.Read(live)
	return float64(live[0].Value.Uint64()) / (maxLiveHeapRatio * float64(debug.SetMemoryLimit(-1)))
}
