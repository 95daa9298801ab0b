package shard

import (
	runtimemetrics "runtime/metrics"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"stockade/shard/shardrpc"
)

// These are the values of Config.MemoryUsedRatio from which a node accepts no further data.
const (
	// CatalogFullRatio applies to new SKUs and longer metadata. It leaves the remaining memory to reservations.
	CatalogFullRatio = 0.9
	// memoryFullRatio applies to new reservations.
	memoryFullRatio = 1
)

// memoryPressure tracks which nodes are near their memory limit. Every replica of a shard stores all of the shard's
// data, so the leader rejects new data while any node with a replica has no room for it. Commands that end reservations
// are still accepted.
type memoryPressure struct {
	localUsedRatio func() float64 // See Config.MemoryUsedRatio.
	// nearlyFullPeers contains the ratios of the other nodes that have reached CatalogFullRatio, by node ID.
	nearlyFullPeers atomic.Pointer[map[string]float64]
}

func newMemoryPressure(cfg *Config) *memoryPressure {
	m := &memoryPressure{localUsedRatio: cfg.MemoryUsedRatio}
	m.recordPeers(nil)
	if m.localUsedRatio == nil {
		m.localUsedRatio = func() float64 { return 0 }
	}
	if cfg.Metrics != nil {
		cfg.Metrics.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "stockade_memory_used_ratio",
			Help: "Size of the node's data in memory, divided by the maximum that the node allows. The maximum is 65% of the memory limit (GOMEMLIMIT). At 0.9 or above, new SKUs are rejected. At 1 or above, new reservations are rejected too.",
		}, m.localUsedRatio))
	}
	return m
}

// recordPeers records the memory usage in the statuses of the other nodes.
func (m *memoryPressure) recordPeers(statuses []shardrpc.Status) {
	ratios := make(map[string]float64)
	for _, s := range statuses {
		if s.MemoryBudgetFraction >= CatalogFullRatio {
			ratios[string(s.Node)] = s.MemoryBudgetFraction
		}
	}
	m.nearlyFullPeers.Store(&ratios)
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
