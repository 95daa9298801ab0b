package bench

import (
	"fmt"
	"runtime"
	"time"

	"github.com/shirou/gopsutil/v4/cpu"

	"stockade/internal/platform"
)

// DriverUsage describes the resource usage of the load generator. If Bottleneck is not empty, it explains why the load
// generator, and not the cluster, was the bottleneck.
type DriverUsage struct {
	CPU                float64 `json:"cpu"`          // The average number of CPU cores in use.
	CPUs               int     `json:"cpus"`         // The number of CPU cores.
	MachineBusy        float64 `json:"machine_busy"` // The share of the machine's CPU time that all processes used, or 0 if it is unknown.
	WakeDelayP99Ms     float64 `json:"wake_p99_ms"`  // How late idle workers woke up for a due request.
	NoIdleConnFraction float64 `json:"crowded"`      // The fraction of requests that found no idle connection.
	Bottleneck         string  `json:"limit,omitempty"`
}

// Above either of these thresholds, the load generator is considered the bottleneck.
const (
	bottleneckWakeDelayMillis = 5.0
	bottleneckCPUFraction     = 0.85
)

// detectBottleneck sets Bottleneck if the load generator was the bottleneck.
func (d *DriverUsage) detectBottleneck(maxWakeDelayMillis float64) {
	switch {
	case d.CPU > bottleneckCPUFraction*float64(d.CPUs):
		d.Bottleneck = "it used " + d.describeCores()
	case d.WakeDelayP99Ms > maxWakeDelayMillis:
		d.Bottleneck = "it could not send requests on schedule, while it used " + d.describeCores()
	}
}

// describeLimit returns Bottleneck, or else says that the machine had no CPU time to spare. A cluster on such a machine
// has only the time that the load generator leaves. It returns an empty string if neither applies.
func (d *DriverUsage) describeLimit() string {
	if d.Bottleneck == "" && d.MachineBusy > bottleneckCPUFraction {
		return fmt.Sprintf("it used %s, on a machine that was %.0f%% busy", d.describeCores(), 100*d.MachineBusy)
	}
	return d.Bottleneck
}

func (d *DriverUsage) describeCores() string { return fmt.Sprintf("%.1f of %d cores", d.CPU, d.CPUs) }

// addDelays sets the figures that show how long due requests waited to be sent.
func (d *DriverUsage) addDelays(rec *recorder, batchSize int) {
	d.WakeDelayP99Ms = microsToMillis(rec.workerWakeDelay.h.ValueAtPercentile(99))
	d.NoIdleConnFraction = float64(rec.requestsWithoutIdleConn.Load()*int64(batchSize)) / float64(max(1, rec.offeredReservations.Load()))
}

// cpuMeasurement holds the CPU times at the start of a phase.
type cpuMeasurement struct {
	startedAt                 time.Time
	process                   time.Duration
	machineBusy, machineTotal float64 // In seconds.
}

func startCPUMeasurement() cpuMeasurement {
	m := cpuMeasurement{startedAt: time.Now(), process: platform.CPUTime()}
	if times, err := cpu.Times(false); err == nil && len(times) > 0 {
		t := times[0]
		m.machineBusy = t.User + t.Nice + t.System + t.Irq + t.Softirq + t.Steal
		m.machineTotal = m.machineBusy + t.Idle + t.Iowait
	}
	return m
}

// finish returns the CPU usage since the start of the measurement.
func (m cpuMeasurement) finish() DriverUsage {
	end := startCPUMeasurement()
	elapsed := max(end.startedAt.Sub(m.startedAt), time.Millisecond)
	usage := DriverUsage{CPU: (end.process - m.process).Seconds() / elapsed.Seconds(), CPUs: runtime.NumCPU()}
	if m.machineTotal > 0 && end.machineTotal > m.machineTotal {
		usage.MachineBusy = (end.machineBusy - m.machineBusy) / (end.machineTotal - m.machineTotal)
	}
	return usage
}
