package peers

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

// roundResult contains the figures of one cluster in one round. All times are simulated.
type roundResult struct {
	rate      float64 // Useful responses per second.
	shedShare float64
	targets   float64 // The machines that got requests at the end of the round.
	// The CPU time per useful response, in microseconds, is the sum over the leaders and over all other machines.
	leaderMicros, otherMicros float64
	// These are the average shares of the round for which the machines were busy.
	leadersBusy, othersBusy float64
	busiest                 float64 // The highest share of any machine.
}

// summarizeRound calculates the figures between two readings.
func summarizeRound(from, to reading, isLeader []bool) roundResult {
	seconds := (to.at - from.at).Seconds()
	useful := float64(to.counts.Useful - from.counts.Useful)
	shed := float64(to.counts.Shed - from.counts.Shed)
	r := roundResult{rate: useful / seconds, shedShare: shed / (useful + shed), targets: float64(to.targets)}
	var leaders, leaderSeconds, others, otherSeconds float64
	for i := range isLeader {
		used := (to.cpuTimes[i] - from.cpuTimes[i]).Seconds()
		r.busiest = max(r.busiest, used/seconds)
		if isLeader[i] {
			leaders++
			leaderSeconds += used
		} else {
			others++
			otherSeconds += used
		}
	}
	r.leaderMicros, r.otherMicros = 1e6*leaderSeconds/useful, 1e6*otherSeconds/useful
	r.leadersBusy, r.othersBusy = leaderSeconds/leaders/seconds, otherSeconds/others/seconds
	return r
}

// layoutResult contains the rounds of one cluster.
type layoutResult struct {
	layout
	rounds []roundResult
}

func (r layoutResult) column(figure func(roundResult) float64) (values samples) {
	for _, round := range r.rounds {
		values = append(values, figure(round))
	}
	return values
}

func (r layoutResult) rates() samples {
	return r.column(func(round roundResult) float64 { return round.rate })
}

// leaderMicros returns the leaders' CPU time for one unit of work in each round.
func (r layoutResult) leaderMicros(w cpuWorkload) samples {
	return r.column(func(round roundResult) float64 { return w.requests * round.leaderMicros })
}

// relativeTo returns the throughput in each round, divided by that of another cluster in the same round.
func (r layoutResult) relativeTo(baseline layoutResult) samples {
	ratios := r.rates()
	for round, rate := range baseline.rates() {
		ratios[round] /= rate
	}
	return ratios
}

// The busiest machine of a cluster must use about all of its core, and not more.
const minBusiestShare, maxBusiestShare = 0.9, 1.1

// checkSaturation returns an error unless the busiest machine used about one core in every round. That does not prove that
// the core was the limit, because a leader is fully busy with small batches long before its limit.
func (r layoutResult) checkSaturation() error {
	busiest := r.column(func(round roundResult) float64 { return round.busiest })
	if slices.Min(busiest) < minBusiestShare {
		return fmt.Errorf("the results are not valid, because the load saturated none of the %v: the busiest used %v cores", r.layout, busiest)
	}
	if slices.Max(busiest) > maxBusiestShare {
		return fmt.Errorf("the results are not valid, because one of the %v used %v cores. Use longer rounds", r.layout, busiest)
	}
	return nil
}

// comparison contains the results of clusters that ran at the same time.
type comparison []layoutResult

func (c comparison) of(l layout) layoutResult {
	return c[slices.IndexFunc(c, func(r layoutResult) bool { return r.layout == l })]
}

// table formats the medians of each cluster as Markdown.
func (c comparison) table() string {
	var text strings.Builder
	text.WriteString("| Cluster | Requests/s | Relative to the first | Machines that get requests | Leaders, µs per request |")
	text.WriteString(" Other machines, µs per request | Leaders busy | Others busy | Shed |\n|---|---|---|---|---|---|---|---|---|\n")
	for _, r := range c {
		median := func(figure func(roundResult) float64) float64 { return r.column(figure).median() }
		fmt.Fprintf(&text, "| %v | %v | %v | %.0f | %.1f | %.1f | %.0f%% | %.0f%% | %.1f%% |\n",
			r.layout, r.rates(), r.relativeTo(c[0]),
			median(func(round roundResult) float64 { return round.targets }),
			median(func(round roundResult) float64 { return round.leaderMicros }),
			median(func(round roundResult) float64 { return round.otherMicros }),
			100*median(func(round roundResult) float64 { return round.leadersBusy }),
			100*median(func(round roundResult) float64 { return round.othersBusy }),
			100*median(func(round roundResult) float64 { return round.shedShare }))
	}
	return text.String()
}

// growthTable formats the throughput of clusters that each have twice the machines of the one before.
func (c comparison) growthTable() string {
	var text strings.Builder
	text.WriteString("| Machines | Layout | Requests/s | Relative to three machines |\n|---|---|---|---|\n")
	for i, r := range c {
		relative := "1"
		if i > 0 {
			relative = r.relativeTo(c[0]).String()
		}
		fmt.Fprintf(&text, "| %d | %s on %d nodes, and %d routers | %v | %s |\n",
			r.machines, formatShards(r.shards), r.nodes(), r.machines-r.nodes(), r.rates(), relative)
	}
	return text.String()
}

func TestSimulationSummarizesARound(t *testing.T) {
	const ms = time.Millisecond
	from := reading{at: 1000 * ms, counts: responseCounts{Useful: 500, Shed: 7}, cpuTimes: []time.Duration{ms, ms, ms}}
	to := reading{at: 1500 * ms, counts: responseCounts{Useful: 1500, Shed: 257}, targets: 2, cpuTimes: []time.Duration{126 * ms, 501 * ms, 126 * ms}}
	want := roundResult{
		rate: 2000, shedShare: 0.2, targets: 2,
		leaderMicros: 500, otherMicros: 250,
		leadersBusy: 1, othersBusy: 0.25, busiest: 1,
	}
	if got := summarizeRound(from, to, []bool{false, true, false}); got != want {
		t.Errorf("summarizeRound returned %+v, want %+v", got, want)
	}
}

func TestSimulationNeedsASaturatedMachine(t *testing.T) {
	for busiest, wantValid := range map[float64]bool{0.7: false, 0.98: true, 1.5: false} {
		r := layoutResult{rounds: []roundResult{{busiest: 1}, {busiest: busiest}}}
		if err := r.checkSaturation(); (err == nil) != wantValid {
			t.Errorf("with a busiest machine at %v cores, checkSaturation returned %v, want valid results: %v", busiest, err, wantValid)
		}
	}
}
