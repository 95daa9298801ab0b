package bench

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"sync"
	"time"
)

const (
	// openingLength is the start of the peak, in which a drop is usually decided.
	openingLength = 5 * time.Second
	// A latency is normal up to normalLatencyFactor times the median before the peak, plus normalLatencyMarginMillis.
	normalLatencyFactor       = 2
	normalLatencyMarginMillis = 20
	// maxClockOffset is how much earlier or later than the load generator expects the cluster may open the sale.
	maxClockOffset = time.Second
)

// crowdGroups lists the operations of the crowd workload in the order of the report.
var crowdGroups = slices.Concat(offeredOperations, []operation{opConfirm, opShopperReserve, opShopperConfirm})

// periodStats collects the results of the calls that were due in one period of a run.
type periodStats struct {
	latencies histogramSet
	groups    [operationCount]CallGroup
	failures  [operationCount]map[Cause]int64
}

// crowdStats collects the results of a crowd's calls. Only record is safe for concurrent use.
type crowdStats struct {
	crowdPhases
	recorder *recorder // It receives the calls of all phases, for the windows.

	mu               sync.Mutex
	peak, opening    periodStats
	lastUnitAt       time.Time // When the crowd reserved its last unit.
	soldOutCalls     int64     // It counts the calls of all phases.
	hasOpenedEarly   bool
	usefulInPeak     int64
	usefulInOpening  int64
	shopperLatencies map[int][]time.Duration // The key is ShopperSecond.At.
	shopperErrors    map[int]int
}

func newCrowdStats(phases crowdPhases) *crowdStats {
	return &crowdStats{
		crowdPhases:      phases,
		recorder:         newRecorder(),
		shopperLatencies: make(map[int][]time.Duration),
		shopperErrors:    make(map[int]int),
	}
}

func isUseful(op operation, o Outcome) bool {
	return o == Accepted || !op.confirms() && (o == SoldOut || o == Rejected)
}

// record records a call that ended at the given time.
func (s *crowdStats) record(k call, result callResult, ended time.Time) {
	latency := ended.Sub(k.due)
	useful := isUseful(k.op, result.outcome)
	isOffered := slices.Contains(offeredOperations, k.op)
	if isOffered {
		s.recorder.record(0, k.op, result.outcome, latency, 1)
	}
	if isOffered && s.isPeak(k.due) {
		s.recorder.offeredReservations.Add(1)
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	hasFailed := !useful || s.isUnexpectedRejection(k, result)
	if s.isPeak(k.due) || k.op == opConfirm {
		s.peak.record(k.op, result, latency, hasFailed)
	}
	if s.isPeak(k.due) && k.due.Sub(s.peakStart) < openingLength {
		s.opening.record(k.op, result, latency, hasFailed)
	}
	if result.outcome == SoldOut {
		s.soldOutCalls++
	}
	if isOffered && k.op.reserves() && result.outcome == Accepted {
		s.lastUnitAt = ended
		s.hasOpenedEarly = s.hasOpenedEarly || s.peakStart.Sub(ended) > maxClockOffset
	}
	if isOffered && useful && s.isPeak(ended) {
		s.usefulInPeak++
		if ended.Sub(s.peakStart) < openingLength {
			s.usefulInOpening++
		}
	}
	if k.op == opShopperReserve || k.op == opShopperConfirm {
		second := int(math.Floor(k.due.Sub(s.peakStart).Seconds()))
		s.shopperLatencies[second] = append(s.shopperLatencies[second], latency)
		if !useful {
			s.shopperErrors[second]++
		}
	}
}

// isUnexpectedRejection reports whether a call got a conflict that a working drop does not return, such as "sku-paused".
func (s *crowdStats) isUnexpectedRejection(k call, result callResult) bool {
	isEarly := result.cause == causeSaleNotOpen && k.due.Sub(s.peakStart) < maxClockOffset
	return result.outcome == Rejected && !isEarly
}

func (s *periodStats) record(op operation, result callResult, latency time.Duration, hasFailed bool) {
	s.latencies.record(op, result.outcome, latency, 1)
	s.groups[op].count(result, isUseful(op, result.outcome))
	if !hasFailed {
		return
	}
	if s.failures[op] == nil {
		s.failures[op] = make(map[Cause]int64)
	}
	s.failures[op][result.cause]++
}

func (g *CallGroup) count(result callResult, useful bool) {
	g.Calls++
	switch {
	case useful:
		g.Useful++
	case result.outcome == GaveUp:
		g.NotSent++
	case result.outcome == Unknown:
		g.Unknown++
	case result.cause == causeOverloaded:
		g.Overloaded++
	default:
		g.Failed++
	}
}

// summarize returns the figures of a run whose peak lasted for the given time.
func (s *crowdStats) summarize(peak time.Duration) *CrowdResult {
	r := &CrowdResult{
		UsefulRate:        float64(s.usefulInPeak) / peak.Seconds(),
		OpeningUsefulRate: float64(s.usefulInOpening) / min(peak, openingLength).Seconds(),
		MissedDemand:      s.soldOutCalls,
		hasOpenedEarly:    s.hasOpenedEarly,
		lastUnitSeconds:   max(0, s.lastUnitAt.Sub(s.peakStart).Seconds()),
	}
	for _, op := range crowdGroups {
		if op != opTurn || s.peak.groups[op].Calls > 0 { // Only a draw has turns.
			g := s.peak.summarizeGroup(op)
			g.opening = new(s.opening.summarizeGroup(op))
			r.Groups = append(r.Groups, g)
		}
	}
	var beforePeak []time.Duration
	for _, second := range slices.Sorted(maps.Keys(s.shopperLatencies)) {
		latencies := s.shopperLatencies[second]
		if second < 0 {
			beforePeak = append(beforePeak, latencies...)
		}
		r.ShopperSeconds = append(r.ShopperSeconds, ShopperSecond{
			At:     second,
			Calls:  len(latencies),
			Errors: s.shopperErrors[second],
			P50:    medianMillis(latencies),
			Max:    microsToMillis(slices.Max(latencies).Microseconds()),
		})
	}
	if len(beforePeak) > 0 && s.end.After(s.peakEnd) {
		r.NormalLatencyMs = normalLatencyFactor*medianMillis(beforePeak) + normalLatencyMarginMillis
		r.RecoverySeconds = findRecovery(r.ShopperSeconds, peak, r.NormalLatencyMs)
	}
	return r
}

func (s *periodStats) summarizeGroup(op operation) CallGroup {
	sent := newHistogram()
	for o, h := range s.latencies[op] {
		if h != nil && Outcome(o) != GaveUp {
			sent.Merge(h)
		}
	}
	g := s.groups[op]
	g.Operation = operationNames[op]
	g.P50 = microsToMillis(sent.ValueAtPercentile(50))
	g.P95 = microsToMillis(sent.ValueAtPercentile(95))
	for cause, calls := range s.failures[op] {
		g.Failures = append(g.Failures, Failure{Cause: cause, Calls: calls})
	}
	slices.SortFunc(g.Failures, func(a, b Failure) int {
		return cmp.Or(cmp.Compare(b.Calls, a.Calls), cmp.Compare(a.Status, b.Status), cmp.Compare(a.Code, b.Code))
	})
	return g
}

// findRecovery returns the value of CrowdResult.RecoverySeconds.
func findRecovery(seconds []ShopperSecond, peak time.Duration, normalMillis float64) (recovery *float64) {
	for _, second := range slices.Backward(seconds) {
		sincePeak := float64(second.At) - peak.Seconds()
		if sincePeak < 0 || second.Errors > 0 || second.P50 > normalMillis {
			break
		}
		recovery = &sincePeak
	}
	return recovery
}

func medianMillis(latencies []time.Duration) float64 {
	sorted := slices.Sorted(slices.Values(latencies))
	return microsToMillis(sorted[len(sorted)/2].Microseconds())
}
