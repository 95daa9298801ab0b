package doctor

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"stockade/router/api"
	"stockade/router/diagnose"
)

// measurement reports whether doctor has the values that a check needs from one process. It returns nil if it does, an
// unavailableError if the values cannot be expected, and any other error if measuring them has failed.
type measurement func(*observations, *processReport) error

// unavailableError explains why a value is missing although no measurement has failed. Either the process cannot measure
// the value, or another check reports the cause.
type unavailableError string

func (e unavailableError) Error() string { return string(e) }

const (
	errDown          unavailableError = "down"
	errStarting      unavailableError = "starting"
	errNoResponse    unavailableError = "no response"
	errCannotConnect unavailableError = "cannot open connections"
	errNotReported   unavailableError = "not reported"
)

// firstPeerPollTime is how long after a node's start the nodes have measured each other. They poll every five seconds.
const firstPeerPollTime = 15 * time.Second

// coverage says for which processes a check has its measurement.
type coverage struct {
	measured    int
	unavailable []string  // Each entry names a process and the reason.
	failures    []Finding // One warning for each measurement that failed.
}

// coverageOf applies the measurement of a check to the processes that the check examines.
func (o *observations) coverageOf(c *check) (result coverage) {
	if c.measure == nil {
		return result
	}
	for _, p := range o.processes() {
		if p.node == nil && !c.includesRouters {
			continue
		}
		err := c.measure(o, &p)
		if _, isUnavailable := errors.AsType[unavailableError](err); isUnavailable {
			result.unavailable = append(result.unavailable, fmt.Sprintf("%s %s (%v)", p.role, p.id, err))
		} else if err != nil {
			f := newFinding(levelWarning, "This check cannot detect a problem there until the measurement works again",
				"a measurement failed on %s %s: %v", p.role, p.id, err)
			showLog := "journalctl -u stockade@" + p.role + " -n 100"
			result.failures = append(result.failures, f.withRemedy("StockadeMeasurementFailed", showLog, p.id))
		} else {
			result.measured++
		}
	}
	return result
}

// qualify adds the processes that a statement does not cover to the statement.
func (c *coverage) qualify(statement string) string {
	if len(c.unavailable) == 0 {
		return statement
	}
	return statement + "; not checked: " + diagnose.JoinWithAnd(c.unavailable)
}

// processReport holds what nodes and routers both report about themselves.
type processReport struct {
	role, id   string    // role is "node" or "router".
	node       *api.Node // The entry in the cluster status. It is nil for a router.
	readiness  *api.Readiness
	metrics    metrics // It is nil unless the admin port responded.
	isStarting bool
	// certificateErr is the error of a request that failed a certificate check, or nil.
	certificateErr error
}

// processes returns the reports of all nodes and routers.
func (o *observations) processes() (all []processReport) {
	for i := range o.nodes {
		n := &o.nodes[i]
		all = append(all, processReport{"node", n.ID, &o.cluster.Nodes[i], &n.readiness, n.metrics, n.isStarting(), o.certificateFailure(n.adminPortErr, n.dataPortErr)})
	}
	for i := range o.routers {
		r := &o.routers[i]
		all = append(all, processReport{"router", r.ID, nil, &r.readiness, r.metrics, isStartingError(r.adminPortErr), o.certificateFailure(r.adminPortErr, r.dataPortErr)})
	}
	return all
}

// requireMetrics returns a measurement that consists of the named metrics. A metric is NaN if its measurement failed.
func requireMetrics(names ...string) measurement {
	return func(_ *observations, p *processReport) error {
		if p.isStarting {
			return errStarting
		}
		if p.metrics == nil {
			return errNoResponse
		}
		for _, name := range names {
			if p.metrics[name] == nil {
				return errNotReported
			}
			if math.IsNaN(p.metrics.sum(name)) {
				return fmt.Errorf("the metric %s is NaN", name)
			}
		}
		return nil
	}
}

// measureResponse is the measurement of a check that needs only a response from the admin port.
var measureResponse = requireMetrics()

// measureStatus is the measurement of a check that needs only a node's entry in the cluster status.
func measureStatus(_ *observations, p *processReport) error {
	if !p.node.Alive {
		return errDown
	}
	if p.isStarting { // The entry is empty, or dates from before the restart.
		return errStarting
	}
	return nil
}

// measureReplicas requires leaders, because the lag of a replica is its distance from the leader.
func measureReplicas(o *observations, p *processReport) error {
	if p.node.LostFiles != "" {
		return unavailableError("lost data files")
	}
	if p.node.CannotConnect {
		return errCannotConnect
	}
	for _, s := range diagnose.ActiveShards(&o.cluster) {
		if s.Leader == nil && slices.Contains(s.Voters, p.id) {
			return unavailableError(fmt.Sprintf("shard %d has no leader", s.Shard))
		}
	}
	return measureResponse(o, p)
}

// measureShardTime requires the lag of every active shard, which only the shard's leader measures.
func measureShardTime(o *observations, p *processReport) error {
	if math.IsNaN(p.metrics.sum("stockade_shard_time_lag_seconds")) {
		return o.explainUnmeasuredPeers(p, "it finds no majority of the nodes whose clocks agree")
	}
	if slices.ContainsFunc(diagnose.ActiveShards(&o.cluster), func(s api.Shard) bool { return s.TimeLagSeconds == nil }) {
		return errNotReported
	}
	return measureStatus(o, p)
}

// measureMemory fails for a node without a memory limit, which reports a usage near 0 until the kernel kills it.
func measureMemory(o *observations, p *processReport) error {
	if p.metrics.sum("go_gc_gomemlimit_bytes") >= math.MaxInt64 {
		return errors.New("its memory limit is unknown, so set GOMEMLIMIT")
	}
	return measureStatus(o, p)
}

// measureDisk does not return a node's own failure to measure its disk, because package diagnose reports that.
func measureDisk(o *observations, p *processReport) error {
	if err := measureStatus(o, p); err != nil {
		return err
	}
	if p.node.DiskTotalBytes == 0 {
		return errNotReported
	}
	return nil
}

// measureOpenFiles distinguishes a failure from an unsupported platform by the other process metrics. Prometheus's
// collector omits a metric in both cases.
func measureOpenFiles(o *observations, p *processReport) error {
	err := requireMetrics("process_open_fds", "process_max_fds")(o, p)
	if errors.Is(err, errNotReported) && p.metrics["process_start_time_seconds"] != nil {
		return errors.New("it cannot read the number of its open files or their limit")
	}
	return err
}

func measureRoundTrip(o *observations, p *processReport) error {
	if err := measureStatus(o, p); err != nil || p.node.RoundTripMS > 0 {
		return err
	}
	return o.explainUnmeasuredPeers(p, "it has no round trip to a majority of the nodes")
}

func measureClockOffsets(o *observations, p *processReport) error {
	err := requireMetrics("stockade_peer_clock_offset_seconds")(o, p)
	if errors.Is(err, errNotReported) {
		return o.explainUnmeasuredPeers(p, "it cannot read the clock of any other node")
	}
	return err
}

// explainUnmeasuredPeers returns why a node has no measurements of its peers. If the state of the cluster does not
// explain that, it returns an error with the given text.
func (o *observations) explainUnmeasuredPeers(p *processReport, failure string) error {
	if p.node.CannotConnect {
		return errCannotConnect
	}
	running, isPeerStarting := 0, false
	for i := range o.cluster.Nodes {
		if o.hasJustStarted(i) {
			if o.nodes[i].ID == p.id {
				return errStarting
			}
			isPeerStarting = true
		}
		if o.cluster.Nodes[i].Alive {
			running++
		}
	}
	if isPeerStarting {
		return unavailableError("another node is starting")
	}
	if running == 1 || running <= len(o.nodes)/2 {
		return unavailableError("too few nodes are running")
	}
	return errors.New(failure)
}

// hasJustStarted reports whether the node at index i started less than firstPeerPollTime ago, by its own clock. It also
// uses the start time of the process, which stays correct if the clock is set after the start.
func (o *observations) hasJustStarted(i int) bool {
	n := &o.nodes[i]
	isRecent := func(t time.Time) bool { return (time.Since(t) + n.clockOffset).Abs() < firstPeerPollTime }
	processStart := time.Unix(int64(n.metrics.sum("process_start_time_seconds")), 0)
	return n.isStarting() || isRecent(o.cluster.Nodes[i].StartedAt.Time()) || isRecent(processStart)
}
