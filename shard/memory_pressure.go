package shard

import (
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"
)

// memoryPressure is what a node knows of the memory of all nodes. Each replica of a shard keeps all its reservations, so
// the leader takes no new ones while a node that has a replica is full. Whatever ends reservations goes on.
type memoryPressure struct {
	localUsage func() float64           // see Config.Memory
	fullPeers  atomic.Pointer[[]string] // the other nodes that are full; nil: none
}

func newMemoryPressure(cfg *Config) *memoryPressure {
	m := &memoryPressure{localUsage: cfg.Memory}
	if m.localUsage == nil {
		m.localUsage = func() float64 { return 0 }
	}
	if cfg.Metrics != nil {
		cfg.Metrics.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "stockade_memory_used_ratio",
			Help: "Size of the node's data in memory, divided by the maximum that the node allows. The maximum is 65% of the memory limit (GOMEMLIMIT). At 1 or above, new reservations are rejected.",
		}, m.localUsage))
	}
	return m
}

// setFullPeers notes which other nodes are full.
func (m *memoryPressure) setFullPeers(full []string) {
	if len(full) == 0 {
		m.fullPeers.Store(nil)
		return
	}
	m.fullPeers.Store(&full)
}
