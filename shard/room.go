package shard

import (
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"
)

// room is what a node knows of the memory of all nodes. Each replica of a shard keeps all its reservations, so
// the leader takes no new ones while a node that has a replica is full. Whatever ends reservations goes on.
type room struct {
	here func() float64           // see Config.Memory
	full atomic.Pointer[[]string] // the other nodes that are full; nil: none
}

func newRoom(cfg *Config) *room {
	r := &room{here: cfg.Memory}
	if r.here == nil {
		r.here = func() float64 { return 0 }
	}
	if cfg.Metrics != nil {
		cfg.Metrics.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "stockade_memory_used_ratio",
			Help: "Size of the node's data in memory, divided by the maximum that the node allows. The maximum is 65% of the memory limit (GOMEMLIMIT). At 1 or above, new reservations are rejected.",
		}, r.here))
	}
	return r
}

// heard notes which other nodes are full.
func (r *room) heard(full []string) {
	if len(full) == 0 {
		r.full.Store(nil)
		return
	}
	r.full.Store(&full)
}
