package peers

import (
	"fmt"
	"time"
)

// crowdResult contains parts of the JSON result of stockade bench crowd.
type crowdResult struct {
	Rates  struct{ Offered float64 }
	Driver struct {
		CPU   float64
		Lag   float64 `json:"wake_p99_ms"`
		Limit string
	}
	Windows []struct{ Outcomes map[string]int }
	Crowd   struct {
		UsefulRate        float64  `json:"useful_rate"`
		OpeningUsefulRate float64  `json:"opening_useful_rate"`
		TakenUnits        int      `json:"taken_units"`
		OrphanedUnits     int      `json:"orphaned_units"`
		Handshakes        int      `json:"tls_handshakes"`
		NormalLatency     float64  `json:"normal_latency_ms"`
		RecoverySeconds   *float64 `json:"recovery_seconds"`
		ShopperSeconds    []struct {
			At     int `json:"at_seconds"`
			Errors int
			P50    float64 `json:"p50_ms"`
		} `json:"shopper_seconds"`
		Groups []callGroup
	}
}

type callGroup struct {
	Operation                                  string
	Calls, Useful, Overloaded, Failed, Unknown int

	NotSent int     `json:"not_sent"`
	P50     float64 `json:"p50_ms"`
	P95     float64 `json:"p95_ms"`

	Failures []struct {
		Status int `json:"http_status"`
		Code   string
		Calls  int
	}
}

// dropResult contains the figures of one run of the overload benchmark.
type dropResult struct {
	crowdResult
	capacity float64

	elections, activeShardElections      float64
	overloadedResponses, overloadedItems float64
	failedHandshakes                     float64
	exitedProcesses, failedProbes        int
	slowestProbe                         time.Duration
	stopSales, resumeSales               commandResult
}

// commandResult describes a command that ran during the peak.
type commandResult struct {
	took   time.Duration
	failed bool
}

func (c commandResult) String() string {
	if c.failed {
		return fmt.Sprintf("failed after %.1f s", c.took.Seconds())
	}
	return fmt.Sprintf("%.1f s", c.took.Seconds())
}

func (r *dropResult) print() {
	r.printSummary()
	r.printGroups()
	r.printSeconds()
}

func (r *dropResult) printSummary() {
	row := func(name, format string, args ...any) {
		fmt.Printf("%s: %s\n", name, fmt.Sprintf(format, args...))
	}
	c := &r.Crowd
	row("capacity", "%.0f calls/s", r.capacity)
	row("offered ÷ capacity", "%.1f", r.Rates.Offered/r.capacity)
	row("useful responses ÷ capacity", "%.2f", c.UsefulRate/r.capacity)
	row("the same in the first five seconds", "%.2f", c.OpeningUsefulRate/r.capacity)
	row("confirmations of the connected application", "%s", r.describeSuccess("shopper_confirm"))
	row("confirmations of winners", "%s", r.describeSuccess("confirm"))
	row("units reserved for callers who got an error", "%d of %d", c.OrphanedUnits, c.TakenUnits)
	row("elections", "%.0f, of which %.0f in the active shard", r.elections, r.activeShardElections)
	row("processes that exited by themselves", "%d", r.exitedProcesses)
	row("stop-sales", "%s", r.stopSales)
	row("resume-sales", "%s", r.resumeSales)
	recovery := "not before the run ended"
	if c.RecoverySeconds != nil {
		recovery = fmt.Sprintf("%.0f s", *c.RecoverySeconds)
	}
	row("recovery", "%s (to a median of %.0f ms)", recovery, c.NormalLatency)
	row("overloaded responses", "%.0f to requests, and %.0f to items of batches", r.overloadedResponses, r.overloadedItems)
	row("TLS handshakes", "%d by the crowd, and %.0f abandoned or rejected at the servers", c.Handshakes, r.failedHandshakes)
	row("slowest /livez probe", "%.2f s, %d failed", r.slowestProbe.Seconds(), r.failedProbes)
	verdict := "kept up"
	if r.Driver.Limit != "" {
		verdict = "did not keep up"
	}
	row("load generator", "%s, p99 lag %.0f ms, %.2f cores", verdict, r.Driver.Lag, r.Driver.CPU)
}

func (r *dropResult) describeSuccess(operation string) string {
	g := r.group(operation)
	return fmt.Sprintf("%d of %d, p95 %.2f s", g.Useful, g.Calls, g.P95/1000)
}

// group returns the calls of an operation. The group is empty if the run has no such operation.
func (r *dropResult) group(operation string) callGroup {
	for _, g := range r.Crowd.Groups {
		if g.Operation == operation {
			return g
		}
	}
	return callGroup{}
}

func (r *dropResult) printGroups() {
	fmt.Println()
	for _, g := range r.Crowd.Groups {
		fmt.Printf("%s: %d calls, %d useful, %d overloaded, %d failed, %d unknown, %d not sent, p50 %.0f ms, p95 %.0f ms, failures %v\n",
			g.Operation, g.Calls, g.Useful, g.Overloaded, g.Failed, g.Unknown, g.NotSent, g.P50, g.P95, g.Failures)
	}
}

// printSeconds prints the course of the run from the start of the peak, which shows any stall or oscillation.
func (r *dropResult) printSeconds() {
	var useful []int
	for _, w := range r.Windows {
		useful = append(useful, w.Outcomes["accepted"]+w.Outcomes["sold_out"]+w.Outcomes["rejected"])
	}
	var latencies []float64
	var failures []int
	for _, second := range r.Crowd.ShopperSeconds {
		if second.At >= 0 {
			latencies = append(latencies, second.P50)
			failures = append(failures, second.Errors)
		}
	}
	fmt.Printf("\nuseful responses in each second: %v\n", useful)
	fmt.Printf("median latency of the connected application in each second, ms: %.0f\n", latencies)
	fmt.Printf("failed calls of the connected application in each second: %v\n\n", failures)
}
