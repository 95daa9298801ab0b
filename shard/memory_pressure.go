package shard

import (
	runtimemetrics "runtime/metrics"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"
)

// memoryPressure tracks which nodes have reached their memory limit. Every replica of a shard stores all of the
// shard's reservations, so the leader rejects new reservations while any node with a replica is full. Commands that
// end reservations are still accepted.
type memoryPressure struct {
	localUsedRatio func() float64           // See Config.MemoryUsedRatio.
	fullPeers      atomic.Pointer[[]string] // The IDs of the other full nodes, or nil if there are none.
}

func newMemoryPressure(cfg *Config) *memoryPressure {
	m := &memoryPressure{localUsedRatio: cfg.MemoryUsedRatio}
	if m.localUsedRatio == nil {
		m.localUsedRatio = func() float64 { return 0 }
	}
	if cfg.Metrics != nil {
		cfg.Metrics.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "stockade_memory_used_ratio",
			Help: "Size of the node's data in memory, divided by the maximum that the node allows. The maximum is 65% of the memory limit (GOMEMLIMIT). At 1 or above, new reservations are rejected.",
		}, m.localUsedRatio))
	}
	return m
}

// setFullPeers records which other nodes have reached their memory limit.
func (m *memoryPressure) setFullPeers(full []string) {
	if len(full) == 0 {
		m.fullPeers.Store(nil)
		return
	}
	m.fullPeers.Store(&full)
}

// processMemoryBytes returns the memory that Go has taken from the operating system and has not returned.
func processMemoryBytes() uint64 {
	samples := []runtimemetrics.Sample{
		{Name: "/memory/classes/total:bytes"},
		{Name: "/memory/classes/heap/released:bytes"},
	}
	runtimemetrics.Read(samples)
	return samples[0].Value.Uint64() - samples[1].Value.Uint64()
}
