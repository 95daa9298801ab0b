package e2e

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"stockade/router/diagnose"
	"stockade/tests/harness/apitest"
	"stockade/tests/harness/proctest"
)

// These constants are the kinds of faults, grouped by the alerts that they should trigger.
const (
	faultBriefRestart = "restarts"
	faultDown         = "down"
	faultPartitioned  = "partitioned"
	faultLinkCut      = "one link is cut"
	faultLowDisk      = "low disk space"
	faultFullDisk     = "disk full"
	faultLowMemory    = "low memory"
	faultStalledDisk  = "fsyncs outlast the event history's timeout"

	faultUnreliableLink = "its link loses packets"
	faultReportedLink   = "doctor reports its link"

	faultCannotConnect         = "cannot open connections"
	faultReportedCannotConnect = "doctor reports that it cannot connect"
)

// faultPeriod is a period during which some processes had a fault.
type faultPeriod struct {
	kind      string
	processes []*proctest.Process
	from, to  time.Time
}

// alertExpectation says whether an alert should be firing at some time.
type alertExpectation int

const (
	mustNotFire alertExpectation = iota
	mayFire
	mustFire
)

// expectIf returns the expectation if the condition is true, and mustNotFire otherwise.
func expectIf(condition bool, expectation alertExpectation) alertExpectation {
	if condition {
		return expectation
	}
	return mustNotFire
}

const (
	scrapeInterval = 5 * time.Second // how often Prometheus scrapes and evaluates its rules
	// alertTolerance is how late an alert may start or end. It covers two scrapes, one evaluation, and the time
	// that machines need to reconnect.
	alertTolerance = 30 * time.Second
)

// alertModel describes an alert, which must fire once its expectation has been mustFire for pendingFor.
type alertModel struct {
	pendingFor  time.Duration
	expectation func(p *alertChecker, at time.Time, instance string) alertExpectation
}

// alertModels contains the alerts that may fire. Any other alert fails the test.
var alertModels = map[string]alertModel{
	"StockadeDown": {time.Minute, firesDuring(faultDown)},
	"StockadeCutOff": {30 * time.Second, func(p *alertChecker, at time.Time, instance string) alertExpectation {
		// It fires if the other node leads.
		return max(firesDuring(faultPartitioned)(p, at, instance), expectIf(p.hasFault(at, instance, faultLinkCut, faultCannotConnect), mayFire))
	}},
	"StockadeCannotConnect": {30 * time.Second, func(p *alertChecker, at time.Time, instance string) alertExpectation {
		return max(firesDuring(faultReportedCannotConnect)(p, at, instance), expectIf(p.hasFault(at, instance, faultCannotConnect), mayFire))
	}},
	"StockadeDiskFilling": {time.Minute, func(p *alertChecker, at time.Time, instance string) alertExpectation {
		// It fires until the node exits.
		return max(firesDuring(faultLowDisk)(p, at, instance), expectIf(p.hasFault(at, instance, faultFullDisk), mayFire))
	}},
	"StockadeDiskFull": {0, func(p *alertChecker, at time.Time, instance string) alertExpectation {
		// The alert names the instance until the node exits, and the node afterward.
		return expectIf(p.hasFault(at, instance, faultFullDisk, faultDown), mayFire)
	}},
	"StockadeEventHistoryShortened": {0, func(p *alertChecker, at time.Time, instance string) alertExpectation {
		return max(firesDuring(faultLowDisk)(p, at, instance), mayFireAfter(time.Hour, faultLowDisk, faultFullDisk)(p, at, instance))
	}},
	"StockadeEventHistoryIncomplete": {0, mayFireAfter(15*time.Minute, faultFullDisk, faultStalledDisk)},
	"StockadeMemoryFilling":          {time.Minute, firesDuring(faultLowMemory)},
	"StockadeNoneMayFail": {5 * time.Minute, func(p *alertChecker, at time.Time, _ string) alertExpectation {
		return expectIf(p.unavailableNodes(at) > 0, mustFire)
	}},
	"StockadeShardWithoutLeader": {10 * time.Second, func(p *alertChecker, at time.Time, _ string) alertExpectation {
		return max(expectIf(p.unavailableNodes(at) > 1, mustFire), expectIf(p.hasFault(at, "", faultBriefRestart), mayFire))
	}},
	"StockadeRestarts": {0, func(p *alertChecker, at time.Time, instance string) alertExpectation {
		n := p.countStarts(at, 30*time.Minute, instance)
		return max(expectIf(n > 3, mayFire), expectIf(n > 4, mustFire)) // Two restarts between two scrapes count as one.
	}},
	"StockadeErrorsNow":              {30 * time.Second, firesOnErrorRatio(0.05, time.Minute)},
	"StockadeErrorBudgetBurnsFast":   {0, firesOnErrorRatio(0.0144, time.Hour, 5*time.Minute)},
	"StockadeErrorBudgetBurnsSlowly": {0, firesOnErrorRatio(0.006, 6*time.Hour, 30*time.Minute)},
	"StockadeFollowerBehind": {time.Minute, func(p *alertChecker, at time.Time, _ string) alertExpectation {
		return expectIf(p.unavailableNodes(at) > 0, mayFire) // It depends on the number of writes meanwhile.
	}},
	"StockadeSlowNetwork": {2 * time.Minute, func(p *alertChecker, at time.Time, _ string) alertExpectation {
		// Two outages of one link count as flapping for up to three minutes. Restarts and pauses never do.
		afterOutages := mayFireAfter(3*time.Minute, faultUnreliableLink, faultPartitioned, faultLinkCut)
		return max(firesDuring(faultReportedLink)(p, at, ""), afterOutages(p, at, ""))
	}},
	"StockadeShardTimeLags": {5 * time.Minute, func(p *alertChecker, _ time.Time, _ string) alertExpectation {
		// No fault causes a lag, but the test's machine does if its wall clock steps forward.
		return expectIf(wallClockGainSince(p.began) > diagnose.MaxShardTimeLag/2, mayFire)
	}},
	"StockadeBalancerFails": {30 * time.Second, func(p *alertChecker, at time.Time, _ string) alertExpectation {
		for back := time.Duration(0); back < time.Minute; back += scrapeInterval {
			if p.unavailableNodes(at.Add(-back)) > 0 || p.hasFault(at.Add(-back), "", faultBriefRestart, faultUnreliableLink) {
				return mayFire // Requests that were sent to an unresponsive machine fail.
			}
			if p.hasFault(at.Add(-back), "", faultLowMemory) {
				return mayFire // The node restarts and is then slow, so requests can time out in HAProxy's queue.
			}
		}
		return mustNotFire
	}},
}

// wallClockGainSince returns how much further the wall clock has advanced than the monotonic clock.
func wallClockGainSince(began time.Time) time.Duration {
	now := time.Now()
	return now.Round(0).Sub(began.Round(0)) - now.Sub(began)
}

// firesDuring returns the expectation of an alert that fires while its process has one of the given faults.
func firesDuring(kinds ...string) func(*alertChecker, time.Time, string) alertExpectation {
	return func(c *alertChecker, at time.Time, instance string) alertExpectation {
		return expectIf(c.hasFault(at, instance, kinds...), mustFire)
	}
}

// mayFireAfter returns the expectation of an alert that may fire during one of the given faults, and for some time
// afterward.
func mayFireAfter(window time.Duration, kinds ...string) func(*alertChecker, time.Time, string) alertExpectation {
	return func(c *alertChecker, at time.Time, instance string) alertExpectation {
		for back := time.Duration(0); back <= window; back += scrapeInterval {
			if c.hasFault(at.Add(-back), instance, kinds...) {
				return mayFire
			}
		}
		return mustNotFire
	}
}

// firesOnErrorRatio returns the expectation of an alert that fires if the ratio of failed requests exceeds limit in
// all windows. Between half and twice the limit, the alert may fire.
func firesOnErrorRatio(limit float64, windows ...time.Duration) func(*alertChecker, time.Time, string) alertExpectation {
	return func(c *alertChecker, at time.Time, _ string) alertExpectation {
		least := mustFire
		for _, window := range windows {
			failed := c.errorRatio(at, window)
			least = min(least, max(expectIf(failed > limit/2, mayFire), expectIf(failed > 2*limit, mustFire)))
		}
		return least
	}
}

// alertChecker compares the alerts that Prometheus fired with the faults that were injected.
type alertChecker struct {
	*prometheusServer
	processes []*proctest.Process // the processes that Prometheus monitors
	began     time.Time
	mu        sync.Mutex
	faults    []faultPeriod
	responses []responseTotals
}

// responseTotals counts the responses that clients had received up to some time.
type responseTotals struct {
	at          time.Time
	all, failed int
}

// recordFault calls inject, and records that the processes had a fault for that time.
func (c *alertChecker) recordFault(kind string, processes []*proctest.Process, inject func()) {
	began := time.Now()
	inject()
	c.recordFaultSince(began, kind, processes)
}

// recordFaultSince records that the processes have had a fault from began until now.
func (c *alertChecker) recordFaultSince(began time.Time, kind string, processes []*proctest.Process) {
	period := faultPeriod{kind: kind, processes: processes, from: began, to: time.Now()}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.faults = append(c.faults, period)
}

// hasFault reports whether an instance had one of the given faults at a time. An empty instance matches any
// process.
func (c *alertChecker) hasFault(at time.Time, instance string, kinds ...string) bool {
	return slices.ContainsFunc(c.faults, func(period faultPeriod) bool {
		return slices.Contains(kinds, period.kind) && !at.Before(period.from) && !at.After(period.to) &&
			(instance == "" || slices.ContainsFunc(period.processes, func(proc *proctest.Process) bool { return proc.Ops == instance }))
	})
}

// unavailableNodes returns the number of nodes that were down or partitioned at a time.
func (c *alertChecker) unavailableNodes(at time.Time) (n int) {
	for _, proc := range c.processes {
		if proc.Args[0] == "node" && c.hasFault(at, proc.Ops, faultDown, faultPartitioned) {
			n++
		}
	}
	return n
}

func (c *alertChecker) countStarts(at time.Time, within time.Duration, instance string) (n int) {
	for _, proc := range c.processes {
		for _, started := range proc.StartTimes {
			if proc.Ops == instance && !started.After(at) && started.After(at.Add(-within)) && started.After(c.began) {
				n++
			}
		}
	}
	return n
}

// errorRatio returns the fraction of responses with a 5xx status in the window that ends at the given time.
func (c *alertChecker) errorRatio(at time.Time, within time.Duration) float64 {
	until := func(t time.Time) responseTotals {
		i, _ := slices.BinarySearchFunc(c.responses, t, func(a responseTotals, t time.Time) int { return a.at.Compare(t) })
		if i == 0 {
			return responseTotals{}
		}
		return c.responses[i-1]
	}
	a, b := until(at.Add(-within)), until(at)
	// The recording rules use the same formula.
	return float64(b.failed-a.failed) / max(within.Seconds(), float64(b.all-a.all))
}

// recordResponse records the status of a response to a client.
func (c *alertChecker) recordResponse(status int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	sum := responseTotals{at: time.Now()}
	if n := len(c.responses); n > 0 {
		sum.all, sum.failed = c.responses[n-1].all, c.responses[n-1].failed
	}
	sum.all++
	if status >= http.StatusInternalServerError {
		sum.failed++
	}
	c.responses = append(c.responses, sum)
}

// queryFiringAlerts returns the times at which alerts were firing, by alert name and instance.
func (c *alertChecker) queryFiringAlerts(from, to time.Time) (map[string]map[string]map[time.Time]bool, error) {
	q := url.Values{
		"query": {`ALERTS{alertstate="firing"}`}, "step": {fmt.Sprint(scrapeInterval.Seconds())},
		"start": {fmt.Sprint(from.Unix())}, "end": {fmt.Sprint(to.Unix())},
	}
	a, err := apitest.Call(http.MethodGet, c.addr, "/api/v1/query_range?"+q.Encode(), "", nil)
	if err != nil {
		return nil, err
	}
	var result struct {
		Data struct {
			Result []struct {
				Metric map[string]string
				Values [][2]any
			}
		}
	}
	if err := json.Unmarshal(a.Body, &result); err != nil {
		return nil, fmt.Errorf("%s: %w", a.Body, err)
	}
	all := map[string]map[string]map[time.Time]bool{}
	for _, s := range result.Data.Result {
		name, instance := s.Metric["alertname"], s.Metric["instance"]
		if all[name] == nil {
			all[name] = map[string]map[time.Time]bool{}
		}
		if all[name][instance] == nil {
			all[name][instance] = map[time.Time]bool{}
		}
		for _, v := range s.Values {
			seconds, _ := v[0].(float64)
			all[name][instance][time.Unix(int64(seconds), 0)] = true
		}
	}
	return all, nil
}

// check fails the test for each alert that fired without a matching fault, and for each alert that was missing.
func (c *alertChecker) check(t *testing.T) {
	t.Helper()
	for _, period := range c.faults {
		var ids []string
		for _, proc := range period.processes {
			ids = append(ids, proc.ID)
		}
		t.Logf("%s to %s: %s: %s", period.from.Format(time.TimeOnly), period.to.Format(time.TimeOnly), strings.Join(ids, ", "), period.kind)
	}
	from, to := time.Unix(c.began.Unix(), 0), time.Now()
	fired, err := c.queryFiringAlerts(from, to)
	if err != nil {
		t.Fatal(err)
	}
	for name := range alertModels {
		if fired[name] == nil {
			fired[name] = map[string]map[time.Time]bool{}
		}
		for _, proc := range c.processes {
			if instance := proc.Ops; perInstanceAlerts[name] && fired[name][instance] == nil {
				fired[name][instance] = nil
			}
		}
		if !perInstanceAlerts[name] && fired[name][""] == nil {
			fired[name][""] = nil
		}
	}
	for name, byInstance := range fired {
		for instance, firedAt := range byInstance {
			c.checkAlert(t, name, instance, firedAt, from, to)
		}
	}
}

// perInstanceAlerts contains the alerts that have an instance label.
var perInstanceAlerts = map[string]bool{
	"StockadeDown": true, "StockadeCutOff": true, "StockadeDiskFilling": true, "StockadeMemoryFilling": true, "StockadeRestarts": true,
	"StockadeEventHistoryShortened": true, "StockadeEventHistoryIncomplete": true, "StockadeCannotConnect": true,
}

// checkAlert compares one alert of one instance with its expectation, at every scrape between from and to.
func (c *alertChecker) checkAlert(t *testing.T, name, instance string, fired map[time.Time]bool, from, to time.Time) {
	t.Helper()
	alert, known := alertModels[name]
	spans := map[string][]string{}
	last := ""
	for at := from; at.Before(to); at = at.Add(scrapeInterval) {
		actual := expectIf(fired[at], mustFire)
		// strongest covers alertTolerance, and weakest also covers the pending time of the alert.
		strongest, weakest := mustNotFire, mustFire
		// The window ends slightly in the future, because a fault is recorded until all is healthy, and its alert
		// ends earlier.
		for ago := -2 * scrapeInterval; known && ago <= alertTolerance+alert.pendingFor; ago += scrapeInterval {
			now := mustNotFire
			if !at.Add(-ago).Before(from) {
				now = alert.expectation(c, at.Add(-ago), instance)
			}
			if weakest = min(weakest, now); ago <= alertTolerance {
				strongest = max(strongest, now)
			}
		}
		verdict := ""
		switch {
		case actual == mustFire && strongest == mustNotFire:
			verdict = "FALSE"
		case actual == mustFire:
			verdict = "right"
		case actual == mustNotFire && known && weakest == mustFire:
			verdict = "MISSING"
		}
		if verdict != last && last != "" {
			spans[last] = append(spans[last], "to "+at.Format(time.TimeOnly))
		}
		if verdict != last && verdict != "" {
			spans[verdict] = append(spans[verdict], at.Format(time.TimeOnly))
		}
		last = verdict
	}
	if len(spans) > 0 {
		t.Logf("%s %s: %v", name, instance, spans)
	}
	if len(spans["FALSE"])+len(spans["MISSING"]) > 0 {
		t.Errorf("the alert %s %s fired without a fault or failed to fire; the periods are logged above", name, instance)
	}
}
