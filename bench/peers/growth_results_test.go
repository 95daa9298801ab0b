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
	// These are the average shares of their cores that the machines used.
	leadersBusy, othersBusy float64
	busiest                 float64 // The highest share of any machine.
}

// summarizeRound calculates the figures between two readings.
func (l layout) summarizeRound(from, to reading, isLeader []bool) roundResult {
	seconds := (to.at - from.at).Seconds()
	useful := float64(to.counts.Useful - from.counts.Useful)
	shed := float64(to.counts.Shed - from.counts.Shed)
	r := roundResult{rate: useful / seconds, shedShare: shed / (useful + shed), targets: float64(to.targets)}
	var leaderCores, leaderSeconds, otherCores, otherSeconds float64
	for i := range isLeader {
		used := (to.cpuTimes[i] - from.cpuTimes[i]).Seconds()
		cores := 1.0
		if isLeader[i] {
			cores = float64(l.coresPerLeader())
			leaderCores += cores
			leaderSeconds += used
		} else {
			otherCores += cores
			otherSeconds += used
		}
		r.busiest = max(r.busiest, used/cores/seconds)
	}
	r.leaderMicros, r.otherMicros = 1e6*leaderSeconds/useful, 1e6*otherSeconds/useful
	r.leadersBusy, r.othersBusy = leaderSeconds/leaderCores/seconds, otherSeconds/otherCores/seconds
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

// The busiest machine of a cluster must use about all of its cores, and not more.
const minBusiestShare, maxBusiestShare = 0.9, 1.1

// checkSaturation returns an error unless the busiest machine used about all of its cores in every round. That does not
// prove that they were the limit, because a leader is fully busy with small batches long before its limit.
func (r layoutResult) checkSaturation() error {
	busiest := r.column(func(round roundResult) float64 { return round.busiest })
	if slices.Min(busiest) < minBusiestShare {
		return fmt.Errorf("the results are not valid, because the load saturated none of the %v: the busiest used %v of its cores", r.layout, busiest)
	}
	if slices.Max(busiest) > maxBusiestShare {
		return fmt.Errorf("the results are not valid, because one of the %v used %v times its cores. Use longer rounds", r.layout, busiest)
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

// growthTable formats the throughput of each cluster, and compares it with that of the first.
func (c comparison) growthTable() string {
	var text strings.Builder
	text.WriteString("| Machines | Cores | Layout | Requests/s | Relative to three machines |\n|---|---|---|---|---|\n")
	for i, r := range c {
		relative := "1"
		if i > 0 {
			relative = r.relativeTo(c[0]).String()
		}
		roles := fmt.Sprintf("%s on %d nodes, and %d routers", formatShards(r.shards), r.nodes(), r.machines-r.nodes())
		if r.extraLeaderCores > 0 {
			roles += fmt.Sprintf(". Each leader has %d cores.", r.coresPerLeader())
		}
		fmt.Fprintf(&text, "| %d | %d | %s | %v | %s |\n", r.machines, r.cores(), roles, r.rates(), relative)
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
	isLeader := []bool{false, true, false}
	if got := (layout{}).summarizeRound(from, to, isLeader); got != want {
		t.Errorf("summarizeRound returned %+v, want %+v", got, want)
	}
	want.leadersBusy, want.busiest = 0.5, 0.5
	if got := (layout{extraLeaderCores: 1}).summarizeRound(from, to, isLeader); got != want {
		t.Errorf("with two cores per leader, summarizeRound returned %+v, want %+v", got, want)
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
