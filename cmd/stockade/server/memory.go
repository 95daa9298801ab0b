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

	"stockade/internal/platform"
	"stockade/router/httpapi/budget"
	"stockade/shard"
)

const (
	// maxLiveHeapRatio is the fraction of Go's memory limit that live objects may use. The rest is for garbage, and
	// for the copies of data that changes during a snapshot or backup.
	maxLiveHeapRatio = 0.65
	// resumeBelowMemoryUsage is the memory usage below which a node that was full accepts new reservations again.
	resumeBelowMemoryUsage = 0.95

	memorySampleInterval = time.Second
	// gcIntervalWhileMemoryFull is how often a garbage collection is forced while memory is nearly full. Purged
	// reservations and finished requests count as live until the next collection, and a node that rejects requests
	// allocates too little to trigger one.
	gcIntervalWhileMemoryFull = 10 * time.Second
)

// setMemoryLimit sets Go's memory limit to 90% of the memory of the container or machine, or of a lower memory.high.
// It respects a GOMEMLIMIT that the user has set.
func setMemoryLimit(log *slog.Logger) {
	provider := func() (uint64, error) {
		limit, err := memlimit.ApplyFallback(memlimit.FromCgroup, memlimit.FromSystem)()
		return min(limit, platform.MemoryHigh()), err
	}
	if _, err := memlimit.Set(memlimit.WithProvider(provider)); err != nil {
		log.Warn("cannot determine the available memory; set GOMEMLIMIT", "error", err)
	}
}

// memoryBudgetBytes returns the allowed size of the live heap. It must be called after setMemoryLimit.
func memoryBudgetBytes() int64 { return int64(maxLiveHeapRatio * float64(debug.SetMemoryLimit(-1))) }

// bodyBudget returns the memory budget for request bodies. All ports of the process share it, even if the process
// runs several nodes. The first call must come after setMemoryLimit.
var bodyBudget = sync.OnceValue(func() *budget.Budget { return budget.New(debug.SetMemoryLimit(-1)) })

// memoryMonitor tracks the memory usage of the process. It counts only the heap that was live after the last
// garbage collection, because the heap grows to twice that size between collections.
type memoryMonitor struct {
	usageFloatBits atomic.Uint64 // The result of Usage, as math.Float64bits.
	data           float64       // The estimated part of the live heap that does not belong to requests.
}

// Usage returns the live heap as a fraction of its allowed size. The memory of requests raises the result only up to
// shard.CatalogFullRatio, so it can delay new SKUs but never stops sales. Once memory is full, the result stays at or
// above 1 until the usage drops below resumeBelowMemoryUsage.
func (m *memoryMonitor) Usage() float64 { return math.Float64frombits(m.usageFloatBits.Load()) }

// run samples the memory usage and adjusts the garbage collector after each collection, until ctx is canceled.
func (m *memoryMonitor) run(ctx context.Context, requests *budget.Budget) {
	tick := time.NewTicker(memorySampleInterval)
	defer tick.Stop()
	limitBytes := debug.SetMemoryLimit(-1)
	allowedBytes := float64(memoryBudgetBytes())
	var (
		sampledCollections uint64
		sampledAt          time.Time
		previousPeakBytes  int64
	)
	for {
		if m.Usage() >= shard.CatalogFullRatio && time.Since(sampledAt) >= gcIntervalWhileMemoryFull {
			runtime.GC()
		}
		if liveBytes, collections := readLiveHeap(); collections != sampledCollections {
			applyGarbageAllowance(liveBytes, limitBytes)
			peakBytes := requests.TakePeakBytes()
			claimedBytes := max(peakBytes, previousPeakBytes) // The collection may have begun before the previous sample.
			m.record(float64(liveBytes)/allowedBytes, float64(claimedBytes)/allowedBytes)
			sampledCollections = collections
			sampledAt = time.Now()
			previousPeakBytes = peakBytes
		}
		requests.SetSpareBytes(int64((1 - m.data) * allowedBytes))
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

// record stores a sample of the live heap and of the memory that requests had claimed, both as fractions of the allowed
// size. It applies hysteresis, so that a node does not flap between full and not full.
func (m *memoryMonitor) record(live, claimed float64) {
	// A request may use less than it claims, so the sample gives only a range for the data. The estimate changes as
	// little as that range requires. A large claim therefore does not make a full node accept reservations.
	m.data = min(max(m.data, live-claimed), live)
	used := max(m.data, min(live, shard.CatalogFullRatio))
	if m.Usage() >= 1 && used >= resumeBelowMemoryUsage {
		used = max(used, 1)
	}
	m.usageFloatBits.Store(math.Float64bits(used))
}

// readLiveHeap returns the size of the heap that was live after the last garbage collection, and the number of
// completed collections.
func readLiveHeap() (bytes, collections uint64) {
	samples := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/gc/cycles/total:gc-cycles"}}
	metrics.Read(samples)
	return samples[0].Value.Uint64(), samples[1].Value.Uint64()
}
