package shard

import (
	"math"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/shirou/gopsutil/v4/disk"
)

// registerDiskMetrics registers gauges for the size and free space of the file system that contains dir. They
// matter because a node exits when its disk is full. r may be nil.
func registerDiskMetrics(r prometheus.Registerer, dir string) {
	if r == nil {
		return
	}
	gauge := func(name, help string, bytes func(*disk.UsageStat) uint64) {
		r.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, func() float64 {
			space, err := disk.Usage(dir)
			if err != nil {
				return math.NaN() // The value is unknown.
			}
			return float64(bytes(space))
		}))
	}
	gauge("stockade_data_free_bytes", "Free space on the file system that contains the data directory. A node exits when its disk is full.",
		func(s *disk.UsageStat) uint64 { return s.Free })
	gauge("stockade_data_size_bytes", "Total size of the file system that contains the data directory.",
		func(s *disk.UsageStat) uint64 { return s.Total })
}
