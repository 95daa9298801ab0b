package report

import (
	"fmt"
	"io"
	"strings"
	"text/tabwriter"

	"stockade/bench"
	"stockade/internal/wording"
)

// groupLabels describes the operations of the crowd workload.
var groupLabels = map[string]string{
	"availability":    "availability reads",
	"reserve":         "reservations",
	"admission":       "admission polls",
	"token":           "purchase tokens",
	"wait":            "waits",
	"confirm":         "winners' confirmations",
	"shopper_reserve": "shoppers' reservations",
	"shopper_confirm": "shoppers' confirmations",
}

// crowdTable returns a row of headings, and a row for each group of calls.
func crowdTable(c *bench.CrowdResult) [][]string {
	rows := [][]string{{"group", "calls", "useful", "overloaded", "failed", "unknown", "not sent", "p50 ms", "p95 ms"}}
	for _, g := range c.Groups {
		row := []string{groupLabels[g.Operation]}
		for _, count := range []int64{g.Calls, g.Useful, g.Overloaded, g.Failed, g.Unknown, g.NotSent} {
			row = append(row, wording.Thousands(count))
		}
		if g.Calls == g.NotSent {
			rows = append(rows, append(row, "-", "-"))
			continue
		}
		rows = append(rows, append(row, formatNumber(g.P50), formatNumber(g.P95)))
	}
	return rows
}

// crowdSummary returns a line for each figure that describes the whole drop.
func crowdSummary(r *bench.Result) []string {
	c := r.Crowd
	if r.Settings.Arrivals == bench.ClosedLoop {
		return []string{fmt.Sprintf("capacity: %s useful responses per second", formatNumber(c.UsefulRate))}
	}
	verdict := "kept up"
	if r.Driver.Bottleneck != "" {
		verdict = "did not keep up"
	}
	lines := []string{
		fmt.Sprintf("schedule: the load generator %s, with a p99 lag of %s ms", verdict, formatNumber(r.Driver.WakeDelayP99Ms)),
		fmt.Sprintf("useful responses per second: %s during the peak, %s in its first five seconds",
			formatNumber(c.UsefulRate), formatNumber(c.OpeningUsefulRate)),
		"units reserved for callers who got an error: " + describeOrphanedUnits(r),
		"recovery: " + describeRecovery(r),
	}
	if c.Handshakes > 0 {
		lines = append(lines, "TLS handshakes: "+wording.Thousands(c.Handshakes))
	}
	return lines
}

func describeOrphanedUnits(r *bench.Result) string {
	if r.Proof.FailureReason != "" {
		return "unknown"
	}
	return wording.Thousands(r.Crowd.OrphanedUnits) + " of " + wording.Thousands(r.Crowd.TakenUnits) + " reserved"
}

func describeRecovery(r *bench.Result) string {
	normal := fmt.Sprintf(" (normal is no errors for shoppers, and a median of at most %.0f ms)", r.Crowd.NormalLatencyMs)
	switch {
	case r.Crowd.NormalLatencyMs == 0 || r.Interrupted:
		return "not measured, because a quiet phase is missing"
	case r.Crowd.RecoverySeconds == nil:
		return "not before the run ended" + normal
	default:
		return fmt.Sprintf("%s s after the peak%s", formatNumber(*r.Crowd.RecoverySeconds), normal)
	}
}

func describeCrowdLoad(s *bench.Settings) string {
	application := wording.Count(s.Connections, "worker")
	if s.UseGoClient {
		application = wording.Count(bench.CrowdClients, "Go client")
	}
	return fmt.Sprintf("open loop at %s calls/s (%s) through %s", formatNumber(s.Rate), s.Arrivals, application)
}

func writeCrowdFigures(w io.Writer, r *bench.Result) error {
	fmt.Fprintf(w, "%s\n\n", strings.Join(crowdSummary(r), "\n"))
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', tabwriter.AlignRight)
	for _, row := range crowdTable(r.Crowd) {
		fmt.Fprintf(t, "%s\t\n", strings.Join(row, "\t"))
	}
	return t.Flush()
}

// crowdMeasures maps the name of each measure of the crowd workload to a function that returns its value. The value is
// nil if the run could not determine it.
var crowdMeasures = map[string]func(r *bench.Result) *float64{
	"crowd.useful_rate":         func(r *bench.Result) *float64 { return &r.Crowd.UsefulRate },
	"crowd.opening_useful_rate": func(r *bench.Result) *float64 { return &r.Crowd.OpeningUsefulRate },
	"crowd.recovery_seconds":    func(r *bench.Result) *float64 { return r.Crowd.RecoverySeconds },
	"crowd.orphaned_units": func(r *bench.Result) *float64 {
		if r.Proof.FailureReason != "" {
			return nil
		}
		return new(float64(r.Crowd.OrphanedUnits))
	},
}
