package report

import (
	"encoding/csv"
	"fmt"
	"io"
	"math"
	"strconv"
	"strings"
	"text/tabwriter"

	"stockade/bench"
	"stockade/internal/wording"
)

// formatNumber formats a value with three significant digits, but keeps all digits before the decimal point.
func formatNumber(v float64) string {
	switch a := math.Abs(v); {
	case v == math.Trunc(v) && a < 1e15:
		return wording.Thousands(int64(v))
	case a >= 1000:
		return wording.Thousands(int64(math.Round(v)))
	case a >= 100:
		return strconv.FormatFloat(v, 'f', 0, 64)
	case a >= 10:
		return strconv.FormatFloat(v, 'f', 1, 64)
	case a >= 1:
		return strconv.FormatFloat(v, 'f', 2, 64)
	default:
		return strconv.FormatFloat(v, 'g', 3, 64)
	}
}

// WriteText writes a result as text for a terminal.
func WriteText(w io.Writer, r *bench.Result) error {
	s := &r.Settings
	fmt.Fprintf(w, "workload: %s for %.1f s, %s\n", s.Workload, r.Seconds, describeLoad(s))
	fmt.Fprintf(w, "cluster: %s\n", describeCluster(&r.Cluster))
	fmt.Fprintf(w, "load generator: %s\n\n", describeMachine(&r.Machine))
	if r.Crowd != nil {
		return writeCrowdReport(w, r)
	}
	if err := writeReservationFigures(w, r); err != nil {
		return err
	}
	if r.Driver.Bottleneck != "" {
		fmt.Fprintf(w, "\nThe load generator was the bottleneck: %s. Run it on a separate machine with more cores, or lower the load.\n", r.Driver.Bottleneck)
	}
	if r.Interrupted {
		fmt.Fprintf(w, "\nThe run was interrupted, so these results are partial.\n")
	}
	_, err := fmt.Fprintf(w, "\n%s\n", FormatProof(&r.Proof))
	return err
}

func writeReservationFigures(w io.Writer, r *bench.Result) error {
	fmt.Fprintf(w, "reservations per second: %s accepted, %s completed, %s offered\n\n",
		formatNumber(r.Rates.Accepted), formatNumber(r.Rates.Completed), formatNumber(r.Rates.Offered))
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintf(t, "operation\toutcome\tcount\tp50 ms\tp90 ms\tp99 ms\tp99.9 ms\tmax ms\t\n")
	for _, op := range r.Operations {
		for _, l := range op.Outcomes {
			fmt.Fprintf(t, "%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s\t\n", op.Name, underscoresToSpaces(l.Outcome), wording.Thousands(l.Count),
				formatNumber(l.P50), formatNumber(l.P90), formatNumber(l.P99), formatNumber(l.P999), formatNumber(l.Max))
		}
	}
	return t.Flush()
}

// FormatProof summarizes the stock verification in one line.
func FormatProof(p *bench.Proof) string {
	if p.FailureReason != "" {
		return "PROOF MISSING: cannot verify the stock: " + p.FailureReason
	}
	word := "proof: "
	if !p.Holds() {
		word = "PROOF FAILED: "
	}
	line := fmt.Sprintf("%s%s of %s units reserved or confirmed; %d oversold, %d lost, %d duplicated, %d stranded", word,
		wording.Thousands(p.Sold), wording.Thousands(p.OnHand), p.Oversold, p.Lost, p.Duplicates, p.Stranded)
	if p.Unknown > 0 {
		line += fmt.Sprintf(" (%d with an unknown outcome)", p.Unknown)
	}
	if len(p.UnbalancedSKUs) > 0 {
		line += "; stock reconciliation failed for " + strings.Join(p.UnbalancedSKUs, ", ")
	}
	return line
}

func describeLoad(s *bench.Settings) string {
	if s.Workload == bench.CrowdWorkload && s.Arrivals != bench.ClosedLoop {
		return describeCrowdLoad(s)
	}
	load := fmt.Sprintf("closed loop with %d connections", s.Connections)
	if s.Arrivals != bench.ClosedLoop {
		load = fmt.Sprintf("open loop at %s reservations/s (%s) with up to %d connections", formatNumber(s.Rate), s.Arrivals, s.Connections)
	}
	if s.BatchSize > 1 {
		load += fmt.Sprintf(", batches of %d", s.BatchSize)
	}
	if s.UseGoClient {
		load += ", through the Go client"
	}
	return load
}

func describeMachine(m *bench.Machine) string {
	return fmt.Sprintf("%s (%s), kernel %s, %s", wording.Count(m.CPUs, "core"), m.CPU, m.Kernel, m.Go)
}

func describeCluster(c *bench.ClusterInfo) string {
	return fmt.Sprintf("%s, %s, version %s", wording.Count(c.Nodes, "node"), wording.Count(c.ActiveShards, "active shard"), c.Version)
}

func underscoresToSpaces(name string) string { return strings.ReplaceAll(name, "_", " ") }

// WriteCSV writes the windows of a result as CSV, with one row per second.
func WriteCSV(w io.Writer, r *bench.Result) error {
	c := csv.NewWriter(w)
	header := append([]string{"at_seconds", "seconds"}, outcomeNames...)
	rows := [][]string{append(header, "p50_ms", "p99_ms", "p999_ms", "max_ms")}
	plainNumber := func(v float64) string { return strconv.FormatFloat(v, 'f', -1, 64) }
	for i := range r.Windows {
		win := &r.Windows[i]
		row := []string{plainNumber(win.At), plainNumber(win.Seconds)}
		for _, o := range outcomeNames {
			row = append(row, strconv.FormatInt(win.Outcomes[o], 10))
		}
		rows = append(rows, append(row, plainNumber(win.P50), plainNumber(win.P99), plainNumber(win.P999), plainNumber(win.Max)))
	}
	return c.WriteAll(rows)
}
