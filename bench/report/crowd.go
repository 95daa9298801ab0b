package report

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"

	"stockade/bench"
	"stockade/internal/wording"
)

// crowdTable returns a row of headings, and a row for each group of calls.
func crowdTable(c *bench.CrowdResult) [][]string {
	rows := [][]string{{"group", "calls", "useful", "overloaded", "failed", "unknown", "not sent", "p50 ms", "p95 ms"}}
	for _, g := range c.Groups {
		row := []string{g.Label()}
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
		return []string{describeCapacity(c.Capacity)}
	}
	pace := "kept up"
	if r.Driver.Bottleneck != "" {
		pace = "did not keep up"
	}
	lines := []string{
		fmt.Sprintf("schedule: the load generator %s, with a p99 lag of %s ms", pace, formatNumber(r.Driver.WakeDelayP99Ms)),
		fmt.Sprintf("useful responses per second: %s during the peak, %s in its first five seconds",
			formatNumber(c.UsefulRate), formatNumber(c.OpeningUsefulRate)),
		"units reserved for callers who got an error: " + describeOrphanedUnits(r),
		"recovery: " + describeRecovery(r),
	}
	if c.Capacity != nil {
		lines = append(lines, describeCapacity(c.Capacity))
	}
	if c.Handshakes > 0 {
		lines = append(lines, "TLS handshakes: "+wording.Thousands(c.Handshakes))
	}
	return lines
}

func describeCapacity(c *bench.Capacity) string {
	switch {
	case c.FailureReason != "":
		return "capacity: not measured: " + c.FailureReason
	case c.Limit != "":
		return fmt.Sprintf("capacity: at least %s useful responses per second (the load generator was a limit: %s)", formatNumber(c.UsefulRate), c.Limit)
	default:
		return fmt.Sprintf("capacity: %s useful responses per second", formatNumber(c.UsefulRate))
	}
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
	load := fmt.Sprintf("open loop at %s calls/s (%s) through %s", formatNumber(s.Rate), s.Arrivals, application)
	if s.Draw > 0 {
		load += fmt.Sprintf(", with a draw of %s s", formatNumber(s.Draw))
	}
	return load
}

// describeCleanup returns a line for the data that the run has removed, and one for the data that cannot be removed.
func describeCleanup(c *bench.CrowdResult) []string {
	removed := fmt.Sprintf("cleanup: canceled %s, returned %s and deleted the SKUs %s*",
		wording.Count(c.Cleanup.CanceledReservations, "reservation"), wording.Count(c.Cleanup.ReturnedOrders, "order"), c.Cleanup.SKUPrefix)
	if c.Cleanup.FailureReason != "" {
		removed = "CLEANUP FAILED: " + c.Cleanup.DescribeFailure()
	}
	remains := "cannot be removed: their events, audit log entries and sales history"
	if c.MissedDemand > 0 {
		remains += ", with a missed demand of about " + wording.Thousands(c.MissedDemand)
	}
	return []string{removed, remains}
}

var verdictHeadings = map[bench.VerdictStatus]string{bench.Ready: "Ready", bench.NotReady: "Not ready", bench.Inconclusive: "Inconclusive"}

func verdictHeadline(v *bench.Verdict) string {
	return verdictHeadings[v.Status] + ": " + v.Summary + "."
}

// writeCrowdReport ends with the verdict, because a terminal shows the last lines.
func writeCrowdReport(w io.Writer, r *bench.Result) error {
	if err := writeCrowdFigures(w, r); err != nil {
		return err
	}
	v := &r.Crowd.Verdict
	lines := slices.Concat([]string{"", FormatProof(&r.Proof)}, describeCleanup(r.Crowd), []string{"", verdictHeadline(v)})
	for _, finding := range v.Findings {
		lines = append(lines, "  - "+finding)
	}
	lines = append(lines, "What to try next:")
	for _, step := range v.NextSteps {
		lines = append(lines, "  - "+step)
	}
	_, err := fmt.Fprintln(w, strings.Join(lines, "\n"))
	return err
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
