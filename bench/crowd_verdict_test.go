package bench

import (
	"slices"
	"strings"
	"testing"
	"time"
)

// successfulRehearsal returns the result of a drop that sold out without a problem.
func successfulRehearsal() *Result {
	return &Result{
		Settings: Settings{Arrivals: Poisson, Rate: 20_000, Stock: 16},
		Driver:   DriverUsage{CPU: 1.3, CPUs: 2, MachineBusy: 0.7},
		Crowd: &CrowdResult{
			TakenUnits:     16,
			Capacity:       &Capacity{UsefulRate: 50_000},
			ShopperSeconds: []ShopperSecond{{Calls: 20, P50: 2}},
			Groups: []CallGroup{
				{Operation: "availability", Calls: 1000, P95: 5},
				{Operation: "wait", Calls: 100, P95: 5000},
				{Operation: "confirm", Calls: 16, P95: 5},
			},
		},
	}
}

func TestVerdict(t *testing.T) {
	const reads, waits, confirmations = 0, 1, 2
	type change func(*Result)
	fail := func(group int, cause Cause, calls int64) change {
		return func(r *Result) {
			g := &r.Crowd.Groups[group]
			g.Failures = append(g.Failures, Failure{cause, calls})
		}
	}
	slowReads := func(r *Result) { r.Crowd.Groups[reads].P95 = 8300 }
	lowCapacity := func(r *Result) { r.Crowd.Capacity.UsefulRate = 9000 }
	limitedCapacity := func(r *Result) { r.Crowd.Capacity.Limit = "it used 1.9 of 2 cores" }
	lateGenerator := func(r *Result) { r.Driver.Bottleneck = "it was late" }
	busyMachine := func(r *Result) { r.Driver.MachineBusy = 0.99 }
	interrupted := func(r *Result) { r.Interrupted = true }
	closedLoop := func(r *Result) { r.Settings.Arrivals = ClosedLoop }
	badGateway := fail(confirmations, Cause{Status: 502}, 16)

	for name, row := range map[string]struct {
		changes []change
		status  VerdictStatus
		want    []string
		omits   string
	}{
		"success":               {nil, Ready, []string{"worked at 20,000 calls per second", "16 of 16 units"}, "routers"},
		"rare failures":         {[]change{fail(reads, causeTimeout, 10)}, Ready, []string{"10 of 1,000 availability reads failed: timeout"}, "routers"},
		"limit on waits":        {[]change{fail(waits, causeNoFreeWorker, 50)}, Ready, nil, "worker"},
		"busy but unaffected":   {[]change{busyMachine}, Ready, nil, "generator"},
		"units left":            {[]change{func(r *Result) { r.Settings.Stock = 1000 }}, Ready, []string{"did not sell out"}, "routers"},
		"proxy":                 {[]change{badGateway}, NotReady, []string{"16 of 16 winners could not confirm: HTTP 502.", "load balancer"}, "routers"},
		"one confirmation":      {[]change{func(r *Result) { r.Crowd.Groups[confirmations].Calls = 1000 }, fail(confirmations, causeTimeout, 1)}, NotReady, []string{"1 of 1,000 winners"}, "generator"},
		"proxy, late generator": {[]change{badGateway, lateGenerator}, NotReady, []string{"HTTP 502", "it was late"}, "routers"},
		"proxy, interrupted":    {[]change{badGateway, interrupted}, NotReady, []string{"HTTP 502", "interrupted"}, "routers"},
		"rate limit":            {[]change{fail(reads, Cause{429, "rate-limited"}, 500)}, NotReady, []string{"stockade explain rate-limited"}, "routers"},
		"above capacity": {
			[]change{fail(reads, causeOverloaded, 200), fail(reads, causeTimeout, 10), lowCapacity}, NotReady,
			[]string{"210 of 1,000 availability reads failed: HTTP 503 overloaded (200), timeout (10)", "only 9,000", adviceScale}, "generator",
		},
		"above capacity, late generator": {[]change{slowReads, lowCapacity, lateGenerator}, NotReady, []string{"it was late", adviceScale}, adviceGenerator},
		"slow below capacity":            {[]change{slowReads}, NotReady, []string{"8.3 s", "connect before the sale"}, "generator"},
		"orphaned units":                 {[]change{func(r *Result) { r.Crowd.OrphanedUnits = 3 }}, NotReady, []string{"3 units", "same key"}, "routers"},
		"no recovery":                    {[]change{func(r *Result) { r.Crowd.ShopperSeconds[0].Errors = 20 }}, NotReady, []string{"when the run ended"}, "routers"},
		"oversold":                       {[]change{func(r *Result) { r.Proof.Oversold = 1 }}, NotReady, []string{"does not match"}, "routers"},
		"late generator":                 {[]change{lateGenerator}, Inconclusive, []string{"it was late", adviceGenerator}, "routers"},
		"shared machine": {
			[]change{fail(reads, causeTimeout, 210), busyMachine, lowCapacity, limitedCapacity}, Inconclusive,
			[]string{"it used 1.3 of 2 cores, on a machine that was 99% busy", adviceGenerator}, "routers",
		},
		"no confirmation": {[]change{func(r *Result) { r.Crowd.Groups[confirmations].Calls = 0 }}, Inconclusive, []string{"not tested"}, "routers"},
		"no proof":        {[]change{func(r *Result) { r.Proof.FailureReason = "timeout" }}, Inconclusive, []string{"not be verified"}, "routers"},
		"interrupted":     {[]change{interrupted}, Inconclusive, []string{"interrupted"}, "routers"},
		"capacity only":   {[]change{closedLoop, slowReads}, Inconclusive, []string{"only the capacity", "set --rate"}, "routers"},
	} {
		r := successfulRehearsal()
		for _, apply := range row.changes {
			apply(r)
		}
		v := decideVerdict(r)
		text := strings.Join(slices.Concat([]string{v.Summary}, v.Findings, v.NextSteps), "\n")
		isMissing := func(want string) bool { return !strings.Contains(text, want) }
		if v.Status != row.status || slices.ContainsFunc(row.want, isMissing) || !isMissing(row.omits) {
			t.Errorf("%s: got %s:\n%s\nwant %s with %q and without %q", name, v.Status, text, row.status, row.want, row.omits)
		}
	}
}

// TestEarlyOpeningIsInconclusive covers a cluster whose clock is ahead, so that it sells the drop during the warm-up.
func TestEarlyOpeningIsInconclusive(t *testing.T) {
	peakStart := time.Unix(100, 0)
	for lead, want := range map[time.Duration]VerdictStatus{maxClockOffset / 2: Ready, 2 * maxClockOffset: Inconclusive} {
		s := newCrowdStats(crowdPhases{peakStart: peakStart, peakEnd: peakStart.Add(time.Second)})
		for op, at := range map[operation]time.Time{
			opShopperReserve: peakStart.Add(-time.Minute),
			opReserve:        peakStart.Add(-lead),
			opConfirm:        peakStart,
		} {
			s.record(call{op: op, due: at}, callResult{outcome: Accepted}, at)
		}
		r := successfulRehearsal()
		r.Crowd = s.summarize(time.Second)
		if v := decideVerdict(r); v.Status != want {
			t.Errorf("a unit that was reserved %v before the peak gives the verdict %+v, want %s", lead, v, want)
		}
	}
}

// TestBadOpeningIsNotReady covers problems that are too rare to show in the figures of a long peak.
func TestBadOpeningIsNotReady(t *testing.T) {
	const peak, interval, badCalls = time.Minute, 100 * time.Millisecond, 5
	start := time.Unix(100, 0)
	for want, bad := range map[string]struct {
		result  callResult
		latency time.Duration
	}{
		"reservations were slow in the first five seconds":      {callResult{outcome: SoldOut}, 2 * time.Second},
		"5 of 50 reservations failed in the first five seconds": {callResult{outcome: NotExecuted, cause: causeOverloaded}, 0},
	} {
		s := newCrowdStats(crowdPhases{peakStart: start, peakEnd: start.Add(peak)})
		s.record(call{op: opConfirm, due: start}, callResult{outcome: Accepted}, start)
		for i := range int(peak / interval) {
			due := start.Add(time.Duration(i) * interval)
			if i < badCalls {
				s.record(call{op: opReserve, due: due}, bad.result, due.Add(bad.latency))
			} else {
				s.record(call{op: opReserve, due: due}, callResult{outcome: SoldOut}, due)
			}
		}
		r := successfulRehearsal()
		r.Crowd = s.summarize(peak)
		if v := decideVerdict(r); v.Status != NotReady || !strings.Contains(strings.Join(v.Findings, " "), want) {
			t.Errorf("got the verdict %+v, want not ready with %q", v, want)
		}
	}
}
