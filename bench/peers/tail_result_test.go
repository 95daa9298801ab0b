package peers

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

const (
	// A request is slow if it takes slowMargin longer than the median. A burst of slow requests ends after burstGap without one.
	slowMargin = 3 * time.Millisecond
	burstGap   = 50 * time.Millisecond
	// loggedBursts is the number of bursts in the timeline of a phase.
	loggedBursts = 12
)

// latencySummary contains percentiles in milliseconds.
type latencySummary struct{ p50, p99, p999, max float64 }

func summarizeLatencies(requests []timedRequest) latencySummary {
	sorted := make([]float64, len(requests))
	for i, request := range requests {
		sorted[i] = milliseconds(request.latency)
	}
	slices.Sort(sorted)
	return latencySummary{percentile(sorted, 50), percentile(sorted, 99), percentile(sorted, 99.9), sorted[len(sorted)-1]}
}

func (s latencySummary) String() string {
	return fmt.Sprintf("p50 %.2f, p99 %.2f, p99.9 %.2f, max %.1f ms", s.p50, s.p99, s.p999, s.max)
}

// tailResult is the result of one phase of one run.
type tailResult struct {
	phase string
	period

	raw            latencySummary // It covers all requests.
	kept           latencySummary // It leaves out the requests that a stall of the machine affects.
	leftOutPercent float64
	stalls         machineStalls
	bursts         []burst // The worst bursts among the kept requests.
}

// burst is a series of slow requests.
type burst struct {
	period
	requests               int
	worstLatency, worstLag time.Duration
	excess                 time.Duration // The sum of the latencies above the limit for a slow request.
}

// evaluate computes the result from all requests and stalls of the run.
func (r *tailResult) evaluate(requests []timedRequest, stalls machineStalls) error {
	all := slices.DeleteFunc(slices.Clone(requests), func(request timedRequest) bool { return !r.contains(request.due) })
	kept := slices.DeleteFunc(slices.Clone(all), func(request timedRequest) bool { return stalls.affects(request.due) })
	if len(kept) == 0 {
		return fmt.Errorf("the phase %s had %d requests, and none while the machine was running steadily", r.phase, len(all))
	}
	r.raw = summarizeLatencies(all)
	r.kept = summarizeLatencies(kept)
	r.leftOutPercent = 100 * float64(len(all)-len(kept)) / float64(len(all))
	r.stalls = slices.DeleteFunc(slices.Clone(stalls), func(stall period) bool { return !r.contains(stall.start) })
	r.bursts = findWorstBursts(kept, time.Duration(r.kept.p50*float64(time.Millisecond))+slowMargin)
	return nil
}

func findWorstBursts(requests []timedRequest, limit time.Duration) (bursts []burst) {
	for _, request := range requests {
		if request.latency <= limit {
			continue
		}
		if len(bursts) == 0 || request.due.Sub(bursts[len(bursts)-1].end) > burstGap {
			bursts = append(bursts, burst{period: period{start: request.due}})
		}
		last := &bursts[len(bursts)-1]
		last.end = request.due
		last.requests++
		last.worstLatency = max(last.worstLatency, request.latency)
		last.worstLag = max(last.worstLag, request.lag)
		last.excess += request.latency - limit
	}
	slices.SortFunc(bursts, func(a, b burst) int { return cmp.Compare(b.excess, a.excess) })
	return bursts[:min(len(bursts), loggedBursts)]
}

// timeline lists the worst bursts and the longest stalls among the events of the phase.
func (r *tailResult) timeline(events *eventLog) string {
	var lines eventLog
	lines.events = events.during(r.period)
	for _, b := range r.bursts {
		lines.add(b.start, fmt.Sprintf("SLOW: %d requests in %.0f ms, worst %.1f ms, generator's lag %.1f ms",
			b.requests, milliseconds(b.duration()), milliseconds(b.worstLatency), milliseconds(b.worstLag)))
	}
	longest := slices.SortedFunc(slices.Values(r.stalls), func(a, b period) int { return cmp.Compare(b.duration(), a.duration()) })
	for _, stall := range longest[:min(len(longest), loggedBursts)] {
		lines.add(stall.start, fmt.Sprintf("the machine stalls for %.0f ms", milliseconds(stall.duration())))
	}
	var text strings.Builder
	fmt.Fprintf(&text, "%s, %.1f s: %v\nwith the %.1f%% of the requests near %d stalls of the machine: %v",
		r.phase, r.duration().Seconds(), r.kept, r.leftOutPercent, len(r.stalls), r.raw)
	for _, line := range lines.during(r.period) {
		fmt.Fprintf(&text, "\n%7.2f s  %s", line.at.Sub(r.start).Seconds(), line.text)
	}
	return text.String()
}

// tailTable has one row for each case, phase and system.
type tailTable struct{ rows []*tailRow }

type tailRow struct {
	name, system string
	results      []tailResult
	toRedis      samples // The p99.9 relative to that of Redis in the same round.
}

// add adds the results of one round of a case, by system.
func (t *tailTable) add(caseName string, bySystem map[string][]tailResult) {
	for _, phase := range []string{salePhase, transferPhase, backupPhase} {
		name := caseName
		if phase != salePhase {
			name += ", " + phase
		}
		isOfPhase := func(r tailResult) bool { return r.phase == phase }
		for _, system := range []string{"stockade", "before", "redis"} {
			i := slices.IndexFunc(bySystem[system], isOfPhase)
			if i < 0 {
				continue
			}
			result := bySystem[system][i]
			row := t.row(name, system)
			row.results = append(row.results, result)
			if peer := slices.IndexFunc(bySystem["redis"], isOfPhase); peer >= 0 && system != "redis" {
				row.toRedis = append(row.toRedis, result.kept.p999/bySystem["redis"][peer].kept.p999)
			}
		}
	}
}

func (t *tailTable) row(name, system string) *tailRow {
	for _, row := range t.rows {
		if row.name == name && row.system == system {
			return row
		}
	}
	t.rows = append(t.rows, &tailRow{name: name, system: system})
	return t.rows[len(t.rows)-1]
}

// tailColumn is a heading, and the function that returns the column's value for one result.
type tailColumn struct {
	heading string
	value   func(tailResult) float64
}

// String formats two Markdown tables. The first leaves out the stalls of the machine, and the second includes them.
func (t *tailTable) String() string {
	return fmt.Sprintf("%d requests per second, without the requests near stalls of the machine:\n\n%s\nAll requests:\n\n%s", steadyRate,
		t.format(true, []tailColumn{
			{"seconds", func(r tailResult) float64 { return r.duration().Seconds() }},
			{"p50, ms", func(r tailResult) float64 { return r.kept.p50 }},
			{"p99, ms", func(r tailResult) float64 { return r.kept.p99 }},
			{"p99.9, ms", func(r tailResult) float64 { return r.kept.p999 }},
			{"max, ms", func(r tailResult) float64 { return r.kept.max }},
			{"p99 ÷ p50", func(r tailResult) float64 { return r.kept.p99 / r.kept.p50 }},
			{"p99.9 ÷ p50", func(r tailResult) float64 { return r.kept.p999 / r.kept.p50 }},
		}),
		t.format(false, []tailColumn{
			{"stalls of the machine", func(r tailResult) float64 { return float64(len(r.stalls)) }},
			{"requests near them, %", func(r tailResult) float64 { return r.leftOutPercent }},
			{"raw p50, ms", func(r tailResult) float64 { return r.raw.p50 }},
			{"raw p99, ms", func(r tailResult) float64 { return r.raw.p99 }},
			{"raw p99.9, ms", func(r tailResult) float64 { return r.raw.p999 }},
			{"raw max, ms", func(r tailResult) float64 { return r.raw.max }},
			{"raw p99.9 ÷ p50", func(r tailResult) float64 { return r.raw.p999 / r.raw.p50 }},
		}))
}

func (t *tailTable) format(comparesWithRedis bool, columns []tailColumn) string {
	headings := []string{"case", "system"}
	for _, column := range columns {
		headings = append(headings, column.heading)
	}
	if comparesWithRedis {
		headings = append(headings, "p99.9 ÷ Redis")
	}
	var text strings.Builder
	fmt.Fprintf(&text, "| %s |\n%s|\n", strings.Join(headings, " | "), strings.Repeat("|---", len(headings)))
	for _, row := range t.rows {
		cells := make([]string, len(headings))
		cells[0], cells[1] = row.name, row.system
		for i, column := range columns {
			var values samples
			for _, result := range row.results {
				values = append(values, column.value(result))
			}
			cells[2+i] = values.String()
		}
		if comparesWithRedis && len(row.toRedis) > 0 {
			cells[len(cells)-1] = row.toRedis.String()
		}
		fmt.Fprintf(&text, "| %s |\n", strings.Join(cells, " | "))
	}
	return text.String()
}
