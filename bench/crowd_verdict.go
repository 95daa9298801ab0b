package bench

import (
	"fmt"
	"slices"
	"strings"

	"stockade/internal/wording"
)

const (
	// toleratedFailureShare is the share of a group's calls that may fail in a drop that works. No confirmation may fail,
	// because its buyer has paid.
	toleratedFailureShare = 0.01
	// slowMillis is the latency above which a drop does not work, because buyers reload the page or leave.
	slowMillis = 1000
)

const (
	adviceScale = "Add routers first, then give the nodes more cores, and only then activate more shards " +
		"(docs/operations/scaling.md)."
	adviceGenerator = "Repeat the rehearsal from a separate machine with more cores, or lower --rate."
	adviceDoctor    = "Run \"stockade doctor\", and repeat the rehearsal."
)

// assessment collects the evidence for a verdict.
type assessment struct {
	*Result
	findings, nextSteps []string

	hasProblem  bool // Buyers would have noticed a problem.
	hasFault    bool // Load cannot explain one of the problems.
	hasOverload bool // One of the problems looks like too much load.
	hasGap      bool // The run has left a part of the drop untested.
}

// decideVerdict returns the verdict on a finished run of the crowd workload.
func decideVerdict(r *Result) Verdict {
	a := &assessment{Result: r}
	a.checkProof()
	for _, g := range groupsByUrgency(r.Crowd.Groups) {
		// A long peak can hide a bad opening in its averages.
		if g.isAcceptable() && g.opening != nil && !g.opening.isAcceptable() {
			a.checkGroup(*g.opening, " in the first five seconds")
		} else {
			a.checkGroup(g, "")
		}
	}
	a.checkAftermath()
	a.checkCoverage()
	isClusterAtFault := a.hasFault
	if r.Settings.Arrivals != ClosedLoop {
		isClusterAtFault = a.attributeProblems()
	}

	load := formatRate(r.Settings.Rate) + " calls per second"
	v := Verdict{Status: Inconclusive}
	switch {
	case isClusterAtFault:
		v.Status, v.Summary = NotReady, "the drop would have failed"
		if r.Settings.Arrivals != ClosedLoop {
			v.Summary += " at " + load
		}
	case r.Settings.Arrivals == ClosedLoop:
		v.Summary = "the run measured only the capacity"
	case a.hasProblem || a.hasGap:
		v.Summary = "the run does not show whether the drop would have worked at " + load
	default:
		v.Status, v.Summary = Ready, "the drop would have worked at "+load
		a.describeSuccess()
	}
	if len(a.nextSteps) == 0 {
		a.advise(adviceDoctor)
	}
	v.Findings, v.NextSteps = a.findings, a.nextSteps
	return v
}

func (a *assessment) note(format string, args ...any) {
	a.findings = append(a.findings, fmt.Sprintf(format, args...))
}

func (a *assessment) advise(step string) {
	if step != "" && !slices.Contains(a.nextSteps, step) {
		a.nextSteps = append(a.nextSteps, step)
	}
}

func (a *assessment) checkProof() {
	switch {
	case a.Proof.FailureReason != "":
		a.hasGap = true
		a.note("The stock could not be verified.")
		a.advise(adviceDoctor)
	case !a.Proof.Holds():
		a.hasProblem, a.hasFault = true, true
		a.note("The cluster's stock does not match its responses.")
		a.advise("Create a support bundle with \"stockade support\", and report the result as a bug.")
	}
}

// groupsByUrgency returns the groups with the confirmations first.
func groupsByUrgency(groups []CallGroup) []CallGroup {
	var confirmations, others []CallGroup
	for _, g := range groups {
		if g.isOfConfirmations() {
			confirmations = append(confirmations, g)
		} else {
			others = append(others, g)
		}
	}
	return append(confirmations, others...)
}

func (g *CallGroup) is(op operation) bool { return g.Operation == operationNames[op] }

func (g *CallGroup) isOfConfirmations() bool { return g.is(opConfirm) || g.is(opShopperConfirm) }

// tolerates reports whether a drop works although the given number of the group's calls fail.
func (g *CallGroup) tolerates(failed int64) bool {
	return failed == 0 || !g.isOfConfirmations() && float64(failed) <= toleratedFailureShare*float64(g.Calls)
}

// relevantFailures omits the waits that found no free worker, because the simulation itself limits their number.
func (g *CallGroup) relevantFailures() []Failure {
	return slices.DeleteFunc(slices.Clone(g.Failures), func(f Failure) bool { return g.is(opWait) && f.Cause == causeNoFreeWorker })
}

func (g *CallGroup) isSlow() bool { return g.P95 > slowMillis && !g.is(opWait) }

func (g *CallGroup) isAcceptable() bool {
	var failed int64
	for _, f := range g.relevantFailures() {
		failed += f.Calls
	}
	return g.tolerates(failed) && !g.isSlow()
}

// checkGroup reports the failures of a group. It reports the latency only if the failures do not explain it. period is
// empty for the whole peak.
func (a *assessment) checkGroup(g CallGroup, period string) {
	failures := g.relevantFailures()
	var failed, underLoad int64
	for _, f := range failures {
		failed += f.Calls
		if f.suggestsOverload() {
			underLoad += f.Calls
		}
	}
	if failed > 0 {
		what := g.Label() + " failed"
		if g.is(opConfirm) {
			what = "winners could not confirm"
		}
		a.note("%s of %s %s%s: %s.", wording.Thousands(failed), wording.Thousands(g.Calls), what, period, describeCauses(failures))
	}
	switch {
	case !g.tolerates(failed):
		a.hasProblem = true
		a.hasFault = a.hasFault || !g.tolerates(failed-underLoad)
		a.hasOverload = a.hasOverload || !g.tolerates(underLoad)
		for _, f := range failures {
			a.advise(adviceForCause(f.Cause))
		}
	case g.isSlow():
		a.hasProblem, a.hasOverload = true, true
		a.note("The %s were slow%s, with a p95 latency of %.1f s.", g.Label(), period, g.P95/1000)
	}
}

func describeCauses(failures []Failure) string {
	if len(failures) == 1 {
		return failures[0].Cause.String()
	}
	var parts []string
	for _, f := range failures {
		parts = append(parts, fmt.Sprintf("%v (%s)", f.Cause, wording.Thousands(f.Calls)))
	}
	return strings.Join(parts, ", ")
}

// adviceForCause returns an empty string for a cause that only shows too much load.
func adviceForCause(c Cause) string {
	switch {
	case c.isFromProxy():
		return fmt.Sprintf("%v came from a load balancer or proxy, not from Stockade. Check its log, its routes and its limits.", c)
	case c == causeSaleNotOpen:
		return "The sale opened later than this machine expected. Synchronize its clock with the cluster's."
	case c == causeConnectionRefused:
		return "Check that every node and every address in --target accepts connections."
	case c == causeNoFreeWorker:
		return "All workers were busy. If your application has more workers, set their number with --connections."
	case c == causeGeneratorSockets:
		return "Raise this machine's limit on open files (ulimit -n), or lower --connections."
	case c.suggestsOverload():
		return ""
	default:
		return fmt.Sprintf("Run \"stockade explain %s\".", c.Code)
	}
}

// checkAftermath reports the problems that outlast the peak.
func (a *assessment) checkAftermath() {
	c := a.Crowd
	if c.OrphanedUnits > 0 {
		a.hasProblem = true
		a.note("%s stayed reserved for callers who got an error.", wording.Count(c.OrphanedUnits, "unit"))
		a.advise("Make sure that your application retries a reservation with the same key after an unknown outcome.")
	}
	if a.Interrupted || len(c.ShopperSeconds) == 0 {
		return
	}
	last := c.ShopperSeconds[len(c.ShopperSeconds)-1]
	if last.Errors > 0 || last.P50 > slowMillis {
		a.hasProblem = true
		a.note("The shoppers' calls still failed or were slow when the run ended.")
	}
}

// checkCoverage reports the parts of a drop that the run has not tested.
func (a *assessment) checkCoverage() {
	switch {
	case a.Interrupted:
		a.note("The run was interrupted, so these results are partial.")
		a.advise("Let the rehearsal run to its end.")
	case a.Settings.Arrivals == ClosedLoop:
		a.advise("To rehearse a drop, set --rate to the calls per second that you expect at the peak.")
	case a.Crowd.hasOpenedEarly:
		a.note("The sale opened during the warm-up, so the peak did not test the opening.")
		a.advise("Synchronize this machine's clock with the cluster's.")
	case a.confirmations().Calls > 0:
		return
	case a.hasProblem:
		a.note("No winner tried to confirm.")
	default:
		a.note("No winner paid before the run ended, so confirmations were not tested.")
		a.advise("Raise --duration or --rate. A winner pays two to five seconds after the reservation.")
	}
	a.hasGap = true
}

// confirmations returns the group of the winners' confirmations.
func (a *assessment) confirmations() CallGroup {
	for _, g := range a.Crowd.Groups {
		if g.is(opConfirm) {
			return g
		}
	}
	return CallGroup{}
}

// attributeProblems reports whether the run has shown a problem that the load generator cannot have caused. It adds the
// advice for whichever side was the limit.
func (a *assessment) attributeProblems() bool {
	limit := a.Driver.describeLimit()
	// A busy machine does not matter if the load generator kept its schedule and every call went well.
	isGeneratorSuspect := a.Driver.Bottleneck != "" || limit != "" && a.hasOverload
	capacity := a.Crowd.Capacity
	isCapacityKnown := capacity != nil && capacity.FailureReason == "" && capacity.Limit == ""
	isAboveCapacity := a.hasOverload && isCapacityKnown && capacity.UsefulRate < a.Settings.Rate

	if isGeneratorSuspect {
		a.hasGap = true
		a.note("The load generator was a limit: %s.", limit)
	}
	switch {
	case isAboveCapacity:
		a.note("The capacity is only %s calls per second.", formatRate(capacity.UsefulRate))
		a.advise(adviceScale)
	case isGeneratorSuspect:
		a.advise(adviceGenerator)
	case a.hasOverload:
		if capacity != nil && capacity.UsefulRate >= a.Settings.Rate {
			a.note("Over warm connections, the cluster served %s calls per second, which is enough.", formatRate(capacity.UsefulRate))
			a.advise("Let your application connect before the sale (docs/operations/launch.md), and check that no node failed during the run.")
		}
		a.advise(adviceScale)
	}
	return a.hasFault || isAboveCapacity || a.hasProblem && !isGeneratorSuspect
}

// describeSuccess says what a drop without problems has tested.
func (a *assessment) describeSuccess() {
	a.note("%s of %s units were reserved, and every winner who paid could confirm (%s).",
		wording.Thousands(a.Crowd.TakenUnits), wording.Thousands(a.Settings.Stock), wording.Thousands(a.confirmations().Calls))
	if a.Crowd.TakenUnits < a.Settings.Stock {
		a.advise("The drop did not sell out. To rehearse a sellout, raise --rate or --duration, or lower --stock.")
		return
	}
	if a.Settings.Draw > 0 {
		a.note("The drop sold out %.1f s after the start of its draw of %g s.", a.Crowd.lastUnitSeconds, a.Settings.Draw)
	}
	a.advise("To find your margin, repeat the rehearsal with a higher --rate, or stop a node during the peak. " +
		"Keep the node in --ops-url running.")
}

func formatRate(perSecond float64) string {
	if perSecond < 10 {
		return fmt.Sprintf("%.2g", perSecond)
	}
	return wording.Thousands(int64(perSecond + 0.5))
}
