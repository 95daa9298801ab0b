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
	// mayLive is the part of Go's memory limit that may live. The rest is for garbage, and for copies: while a
	// snapshot or backup is taken, what changes is kept twice.
	mayLive = 0.65
	// roomAgain is the part used of that from which new reservations are taken again.
	roomAgain = 0.95

	memoryInterval = time.Second
	// collectInterval is how often garbage is collected while memory is full: what has ended counts until then, and
	// a process that refuses makes little garbage.
	collectInterval = 10 * time.Second
)

// limitMemory has Go collect garbage in time for the memory of the container or machine, a tenth of which is left to
// others. It respects a GOMEMLIMIT set by the user.
func limitMemory(log *slog.Logger) {
	if _, err := memlimit.Set(memlimit.WithProvider(memlimit.ApplyFallback(memlimit.FromCgroup, memlimit.FromSystem))); err != nil {
		log.Warn("cannot determine the available memory; set GOMEMLIMIT", "error", err)
	}
}

// memory follows how much of the memory is used. Only what was alive after the last garbage collection counts: the heap
// grows to twice as much before each one.
type memory struct {
	used atomic.Uint64 // bits of a float64; see Used
}

// Used is the part used of what may live; at least 1 until there is room for more again.
func (m *memory) Used() float64 { return math.Float64frombits(m.used.Load()) }

// watch follows until ctx ends.
func (m *memory) watch(ctx context.Context) {
	tick := time.NewTicker(memoryInterval)
	defer tick.Stop()
	var collected time.Time
	for {
		if m.Used() >= 1 && time.Since(collected) >= collectInterval {
			runtime.GC()
			collected = time.Now()
		}
		m.note(usedMemory())
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

// note takes the part that is used now. Once it is full it stays so until there is some room, and not just a little.
func (m *memory) note(used float64) {
	if m.Used() >= 1 && used >= roomAgain {
		used = max(used, 1)
	}
	m.used.Store(math.Float64bits(used))
}

// usedMemory is the part used of what may live.
func usedMemory() float64 {
	live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}} // after the last collection
	metrics.Read(live)
	return float64(live[0].Value.Uint64()) / (mayLive * float64(debug.SetMemoryLimit(-1)))
}
