package httpapi

import (
	"context"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"stockade/router/api"
	"stockade/router/diagnose"
	"stockade/router/problems"
)

// headerExcludeFallback makes GET /readyz fail on a fallback node, if its value is 1.
const headerExcludeFallback = "X-Exclude-Fallback"

const fallbackNodeDetail = "This node is ready, but it is a fallback node because it leads an active shard " +
	"or has a poor network link. Send requests to the other nodes while they are available."

// Health reports the state of the process to the probes. Its methods are safe for concurrent use, and return
// immediately from cached state.
type Health interface {
	// Live returns an error only for a fault that a restart of the process would fix. A leader election is not such
	// a fault.
	Live() error
	// Started reports whether startup has finished. It stays true afterward.
	Started() bool
	// Ready reports whether this process should receive requests, and lists what each shard lacks. With strict, it
	// reports whether the process can use every shard, and its replicas are caught-up voters.
	Ready(ctx context.Context, strict bool) api.Readiness
	// RecordLoadBalancerProbe records that a load balancer polls Ready. A shutdown then leaves the load balancer
	// time to notice that the process is not ready.
	RecordLoadBalancerProbe()
}

// probeLiveness handles GET /livez.
func probeLiveness(c *call) error {
	if err := c.Health.Live(); err != nil {
		return &problems.Error{Code: problems.NotLive, Detail: "the process needs a restart: " + err.Error()}
	}
	c.writeText("live\n")
	return nil
}

// probeStartup handles GET /startupz.
func probeStartup(c *call) error {
	if !c.Health.Started() {
		return &problems.Error{Code: problems.NotReady, Detail: "the node is still starting"}
	}
	c.writeText("started\n")
	return nil
}

// probeReadiness handles GET /readyz. With verbose=1, the response lists the state of every shard.
// With strict=1 as well, it includes warnings about slow disks and a slow network. cluster=1 implies strict=1.
func probeReadiness(c *call) error {
	ofCluster := c.boolParam("cluster")
	verbose, strict := c.boolParam("verbose"), c.boolParam("strict") || ofCluster
	if !verbose && !strict { // Operators and tools use these parameters, but load balancers do not.
		c.Health.RecordLoadBalancerProbe()
	}
	var state api.Readiness
	var obstacles []string
	switch {
	case ofCluster:
		state, obstacles = c.strictReadinessWith(c.checkMaintenance)
	case verbose && strict:
		state, _ = c.strictReadinessWith(c.checkLatency)
	default:
		state = c.Health.Ready(c.ctx, strict)
	}
	switch {
	case !state.Ready || len(obstacles) > 0:
		if !state.Ready {
			obstacles = append(obstacles, notReadyDetail(state.Shards))
		}
		problem := problems.New(problems.NotReady, strings.Join(slices.Concat(obstacles, state.Warnings), " "))
		problem.Summary, _, _ = strings.Cut(problem.Detail, verboseReadinessAdvice)
		if verbose {
			problem.Shards = state.Shards
		}
		c.writeProblem(problem)
	case c.r.Header.Get(headerExcludeFallback) == "1" && c.Router.IsFallback(c.ctx, c.Node):
		c.writeProblem(problems.New(problems.NotReady, fallbackNodeDetail))
	case verbose:
		c.writeJSON(http.StatusOK, state)
	default:
		c.writeText("ready\n")
	}
	return nil
}

// clusterReport is what a readiness check has found in the rest of the cluster.
type clusterReport struct {
	obstacles []string // These sentences fail the check.
	warnings  []string
}

// strictReadinessWith runs the strict check and a check of the cluster concurrently. Each of them waits for an
// unresponsive node, and the sum of the waits would come close to the timeout of "stockade health".
func (c *call) strictReadinessWith(checkCluster func() clusterReport) (state api.Readiness, obstacles []string) {
	reported := make(chan clusterReport, 1)
	go func() { reported <- checkCluster() }()
	state = c.Health.Ready(c.ctx, true)
	report := <-reported
	state.Warnings = report.warnings
	return state, report.obstacles
}

// checkLatency reports only warnings.
func (c *call) checkLatency() clusterReport {
	cluster, err := c.Router.CachedCluster(c.ctx)
	if err != nil {
		return clusterReport{}
	}
	return clusterReport{warnings: latencyWarnings(&cluster)}
}

// checkMaintenance reports whether any one node may stop. A cluster with too few replicas gets only a warning, because
// waiting would not help.
func (c *call) checkMaintenance() clusterReport {
	check, err := c.Router.CheckMaintenance(c.ctx)
	if err != nil {
		return clusterReport{obstacles: []string{"The status of the cluster is unavailable: " + err.Error() + "."}}
	}
	report := clusterReport{obstacles: check.Obstacles, warnings: latencyWarnings(&check.Status)}
	if len(check.Obstacles) == 0 && check.Status.FailureTolerance == 0 {
		report.warnings = append(report.warnings, "The shards have fewer than three replicas, so sales stop while a node is down.")
	}
	return report
}

// latencyWarnings describes slow disks and a slow network in the cluster. They never make a process unready,
// because they may affect all nodes at once, and because replacing a slow disk requires a restart.
func latencyWarnings(cluster *api.Cluster) (warnings []string) {
	for _, finding := range diagnose.LatencyFindings(cluster) {
		warnings = append(warnings, finding.What+" "+finding.Do)
	}
	return warnings
}

const verboseReadinessAdvice = " See /readyz?verbose=1 for details."

// notReadyDetail returns an error detail that names the first shard that is not ready, and the reason.
func notReadyDetail(shards []api.ShardReadiness) string {
	missing := 0
	var first api.ShardReadiness
	for _, s := range shards {
		if s.Ready {
			continue
		}
		missing++
		if missing == 1 {
			first = s
		}
	}
	if missing == 0 {
		return "The process is starting or stopping."
	}
	text := "Shard " + strconv.Itoa(first.Shard) + ": " + first.Missing + problems.SinceSuffix(first.Since.Time())
	if missing > 1 {
		text += ". Other shards that are not ready: " + strconv.Itoa(missing-1)
	}
	return text + "." + verboseReadinessAdvice
}
