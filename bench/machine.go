package bench

import (
	"runtime"

	"github.com/shirou/gopsutil/v4/cpu"
	"github.com/shirou/gopsutil/v4/host"
	"github.com/shirou/gopsutil/v4/mem"
)

// Machine describes the machine that generated the load.
type Machine struct {
	OS       string `json:"os"`
	Kernel   string `json:"kernel,omitempty"`
	CPU      string `json:"cpu,omitempty"`
	CPUs     int    `json:"cpus"`
	MemoryMB int64  `json:"memory_mb,omitempty"`
	Go       string `json:"go"`
	Driver   string `json:"driver"` // The version of the load generator.
}

// ClusterInfo describes the measured cluster.
type ClusterInfo struct {
	ID           string `json:"id"`
	Nodes        int    `json:"nodes"`
	Shards       int    `json:"shards"`
	ActiveShards int    `json:"active_shards"`
	Version      string `json:"version"`
}

// describeMachine describes the local machine. It leaves out any details that it cannot determine.
func describeMachine(version string) Machine {
	m := Machine{OS: runtime.GOOS + "/" + runtime.GOARCH, CPUs: runtime.NumCPU(), Go: runtime.Version(), Driver: version}
	m.Kernel, _ = host.KernelVersion()
	if all, err := cpu.Info(); err == nil && len(all) > 0 {
		m.CPU = all[0].ModelName
	}
	if memory, err := mem.VirtualMemory(); err == nil {
		m.MemoryMB = int64(memory.Total >> 20)
	}
	return m
}
