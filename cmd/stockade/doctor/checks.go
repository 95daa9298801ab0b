package doctor

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"stockade/cmd/stockade/admin"
	"stockade/router/api"
	"stockade/router/diagnose"
	"stockade/router/problems"
)

// The severity levels of a finding.
const (
	levelOK      = "ok"
	levelWarning = "warning" // The cluster works, but may not keep working.
	LevelProblem = "problem" // Something needs to be fixed.
)

// Finding is the result of a check. It is one line in the output of "stockade doctor".
type Finding struct {
	Level   string   `json:"level"`
	Check   string   `json:"check"`
	Message string   `json:"message"` // The condition, its location and its effect on buyers.
	Since   api.Time `json:"since,omitzero"`
	Action  string   `json:"action,omitempty"`  // The recommended fix.
	Command string   `json:"command,omitempty"` // A shell command that helps.
	Nodes   []string `json:"nodes,omitempty"`   // The nodes to run Command on. Empty means any machine.
	Runbook string   `json:"runbook,omitempty"` // The name of a page in docs/runbooks.
}

func newFinding(level, action, format string, args ...any) Finding {
	return Finding{Level: level, Action: action, Message: fmt.Sprintf(format, args...)}
}

// withRemedy returns a copy of the finding with a runbook, a command and the nodes to run the command on.
func (f Finding) withRemedy(runbook, command string, nodes ...string) Finding {
	f.Runbook = runbook
	f.Command = command
	f.Nodes = nodes
	return f
}

// check examines one aspect of the cluster or the machine. Its findings come from run, from the problems that package
// diagnose reports under the same name, and from measurements that failed.
type check struct {
	name string
	run  func(*observations) []Finding // Finds what package diagnose cannot see. It may be nil.
	// okMessage is reported if the check has no findings and measure has succeeded for at least one process.
	okMessage string
	// measure is applied to every node, and also to every router if includesRouters is set. It may be nil.
	measure         measurement
	includesRouters bool
}

// clusterChecks returns the checks that examine the cluster. To add a check, write its function and add it to this list
// or to machineChecks.
func (o *observations) clusterChecks() []check {
	return []check{
		// Lost files come first, because a restart, which other checks may suggest, would then lose data.
		{name: "data-files", okMessage: "the data files are in place", measure: measureStatus},
		{name: "nodes", run: checkNodes, okMessage: "all nodes are running and can reach each other", measure: measureResponse},
		{name: "sales", run: checkSalesStopped},
		{name: "routers", run: checkRouters},
		{name: "versions", okMessage: "all nodes and routers run the same version", measure: measureStatus},
		{name: "shards", run: checkShards},
		{name: "replicas", run: checkReplicas, okMessage: "the replicas are caught up", measure: measureReplicas},
		{name: "zones", run: checkZones},
		{name: "memory", okMessage: "the nodes have memory available for new reservations", measure: measureMemory},
		{name: "orders", run: checkOverdueOrders, okMessage: o.summarizeOverdueOrders(), measure: measureReplicas},
		{name: "disks", okMessage: o.summarizeDisks(), measure: measureDisk},
		{name: "network", okMessage: o.summarizeRoundTrips(), measure: measureRoundTrip},
		{name: "invariants", run: checkInvariants, okMessage: "no invariant violations", measure: measureResponse},
		{name: "clocks", run: checkClockSkew, okMessage: "node clocks are in sync", measure: measureClockOffsets},
		{name: "shard-time", okMessage: "shard time matches the node clocks", measure: measureShardTime},
		{name: "files", run: checkOpenFiles, okMessage: "open file limits are sufficient", measure: measureOpenFiles, includesRouters: true},
		{
			name: "certs", run: checkCertificates, okMessage: "no certificate expires soon",
			measure: requireMetrics("stockade_certificate_end_timestamp_seconds"), includesRouters: true,
		},
		{name: "tokens", run: checkTokens},
		{name: "backups", run: checkBackups},
	}
}

// machineChecks examine the machine that the command runs on.
var machineChecks = []check{
	{name: "machine", run: checkMachineMemory},
	{name: "data-dir", run: checkDataDir},
}

// These thresholds apply only to doctor. The thresholds that alerts share are in package diagnose.
const (
	minFreeMemoryRatio    = 0.1    // The fraction of this machine's memory that must be available.
	maxRouterMemoryRatio  = 0.9    // The fraction of its memory limit that a router may use.
	minOpenFileLimit      = 10_000 // Each client connection uses a file descriptor.
	maxOpenFileUsageRatio = 0.8    // The fraction of the open file limit that may be in use.
)

// runChecks runs all checks on the observations and returns their findings.
func (o *observations) runChecks() (all []Finding) {
	for _, err := range o.adminURLErrs {
		advice := cmp.Or(admin.TLSAdvice(err), "Start the node, or correct --ops-url")
		if o.isClientCertificateRejected(err) {
			advice = "Check that the certificate in --certs is from the cluster's CA, or pass a valid token"
		}
		f := newFinding(LevelProblem, advice, "request failed: %v", err)
		f.Check = "ops-url"
		all = append(all, f)
	}
	reported := diagnose.Findings(&o.cluster)
	checks := machineChecks
	if diagnose.UnknownStateFinding(&o.cluster) != nil {
		// The first two checks only list what package diagnose has reported. A certificate may be the cause.
		checks = append([]check{{name: "data-files"}, {name: "nodes"}, {name: "certs", run: checkCertificates}}, machineChecks...)
	} else if len(o.nodes) > 0 {
		checks = append(o.clusterChecks(), machineChecks...)
	}
	for i := range checks {
		all = append(all, o.runCheck(&checks[i], reported)...)
	}
	return all
}

// runCheck returns the findings of one check. A check never passes for a process that it has no measurement of.
func (o *observations) runCheck(c *check, reported []api.Trouble) []Finding {
	found := o.convertTroublesForCheck(reported, c.name)
	if c.run != nil {
		found = append(found, c.run(o)...)
	}
	covered := o.coverageOf(c)
	found = append(found, covered.failures...)
	if len(found) == 0 && covered.measured > 0 {
		found = []Finding{{Level: levelOK, Message: covered.qualify(c.okMessage)}}
	}
	for i := range found {
		found[i].Check = c.name
	}
	return found
}

// convertTroublesForCheck converts the problems that package diagnose reported for one check to findings. If a problem
// concerns a node that is down for an unknown reason, the finding includes the error from querying that node. Such a
// finding always has LevelProblem, even if other nodes have taken over.
func (o *observations) convertTroublesForCheck(reported []api.Trouble, check string) (found []Finding) {
	for _, t := range reported {
		if t.Check != check {
			continue
		}
		f := Finding{
			Level:   levelWarning,
			Message: strings.TrimSuffix(t.What, "."),
			Since:   t.Since,
			Action:  strings.TrimSuffix(t.Do, "."),
		}
		switch {
		case t.Severe:
			f.Level = LevelProblem
		case t.Note:
			f.Level = levelOK
		}
		for i := range o.nodes {
			if n := &o.nodes[i]; n.adminPortErr != nil && !n.Alive && slices.Contains(t.Nodes, n.ID) {
				f.Level = LevelProblem
				if n.Fault == nil { // A fault explains why the node does not respond.
					f.Message = fmt.Sprintf("%s (%s: %v)", f.Message, n.ID, n.adminPortErr)
				}
				if o.certificateFailure(n.adminPortErr) != nil {
					f.Action = fmt.Sprintf("Node %s responds, so first fix its certificates, as the certs check describes. %s", n.ID, f.Action)
				}
			}
		}
		found = append(found, f.withRemedy(t.Runbook, t.Command, t.Nodes...))
	}
	return found
}

// checkNodes reports nodes that are still starting, or that are unreachable from this machine or from other nodes.
// It skips nodes that are down, which package diagnose reports, and failures that checkCertificates reports.
func checkNodes(o *observations) (found []Finding) {
	const runbook = "StockadeCutOff"
	for i := range o.nodes {
		n := &o.nodes[i]
		unreachableFrom := o.nodesThatCannotReach(n.ID)
		switch {
		case n.isStarting():
			found = append(found, newFinding(levelWarning, "Check again shortly. If the node is still starting, its latest log messages show what it is waiting for",
				"node %s is starting", n.ID).withRemedy("StockadeDown", "journalctl -u stockade@node -n 100", n.ID))
		case n.adminPortErr != nil && !n.Alive:
		case o.certificateFailure(n.adminPortErr) != nil:
		case n.adminPortErr != nil && len(unreachableFrom) > 0:
			found = append(found, newFinding(LevelProblem, "Fix the network between these machines. The node does not need a restart",
				"node %s is running but is unreachable from %s and from this machine (%v)", n.ID, strings.Join(unreachableFrom, ", "), n.adminPortErr).withRemedy(runbook, "stockade doctor", n.ID))
		case n.adminPortErr != nil:
			found = append(found, newFinding(levelWarning, "Run doctor from a machine that can reach the admin port, or change the node's --ops or --ops-advertise",
				"node %s is running, but its admin port is unreachable from this machine (%v)", n.ID, n.adminPortErr).withRemedy(runbook, "stockade doctor", n.ID))
		case len(unreachableFrom) > 0:
			found = append(found, newFinding(LevelProblem, "Allow connections to the peer port between these machines, unless their logs show a certificate error",
				"node %s is running, but its peer port %s is unreachable from %s", n.ID, n.Peer, strings.Join(unreachableFrom, ", ")).withRemedy(runbook, "stockade doctor", unreachableFrom...))
		case n.dataPortErr != nil && o.certificateFailure(n.dataPortErr) == nil:
			found = append(found, newFinding(levelWarning, "Make sure that your API clients can connect to the data port",
				"the data port of node %s is unreachable from this machine (%v)", n.ID, n.dataPortErr))
		}
	}
	return found
}

// isStarting reports whether the node responded that it is still starting.
func (n *nodeReport) isStarting() bool { return isStartingError(n.adminPortErr) }

// isStartingError reports whether err is the response of a process that is still starting.
func isStartingError(err error) bool {
	p, ok := errors.AsType[*admin.Problem](err)
	return ok && p.Code == problems.NotReady
}

// nodesThatCannotReach returns the IDs of the responding nodes that consider the node id to be down. If another node does
// reach id, it omits nodes that cannot open any connection. The fault is then theirs, and package diagnose reports it.
func (o *observations) nodesThatCannotReach(id string) (nodes []string) {
	var cannotConnect []string
	isReached := false
	for i := range o.nodes {
		observer := &o.nodes[i]
		for _, n := range observer.clusterView.Nodes {
			switch {
			case n.ID != id || observer.ID == id:
			case n.Alive:
				isReached = true
			case observer.CannotConnect:
				cannotConnect = append(cannotConnect, observer.ID)
			default:
				nodes = append(nodes, observer.ID)
			}
		}
	}
	if !isReached {
		nodes = append(nodes, cannotConnect...)
	}
	return nodes
}

// checkShards reports how many node failures the cluster can tolerate, and whether the active shards are badly placed.
// It reports nothing during an outage or a restore.
func checkShards(o *observations) []Finding {
	if diagnose.OutageFinding(&o.cluster) != nil || diagnose.IsRestoring(&o.cluster) {
		return nil
	}
	if diagnose.HasLostFailureTolerance(&o.cluster) { // Package diagnose reports the cause.
		return checkPlacement(o)
	}
	return append(checkPlacement(o),
		newFinding(levelOK, "", "every active shard has a leader; node failures that can be tolerated: %d", o.cluster.FailureTolerance))
}

// checkReplicas reports replicas that are not ready. It skips replicas that lag far behind, have no leader or are
// being restored, because package diagnose reports those.
func checkReplicas(o *observations) (found []Finding) {
	for _, s := range o.cluster.Shards {
		for _, r := range s.Replicas {
			reason, since := o.replicaNotReadyReason(r.Node, s.Shard)
			if reason == "" || s.Leader == nil || s.Restoring || diagnose.Lag(s.CommitIndex, r.AppliedIndex) > diagnose.MaxReplicaLag {
				continue
			}
			f := newFinding(levelWarning, "If this persists, check the node's log, disk and network",
				"the replica of shard %d on node %s is not ready: %s", s.Shard, r.Node, reason).withRemedy("StockadeFollowerBehind", "journalctl -u stockade@node -n 100", r.Node)
			f.Since = since
			found = append(found, f)
		}
	}
	return found
}

// replicaNotReadyReason returns why a node's replica of a shard is not ready, and since when. The reason is "" if
// the replica is ready, or if the node did not respond. It is also "" if the node cannot open connections, which is
// then the reason for all of its replicas.
func (o *observations) replicaNotReadyReason(node string, shard int) (reason string, since api.Time) {
	for i := range o.nodes {
		for _, s := range o.nodes[i].readiness.Shards {
			if o.nodes[i].ID == node && s.Shard == shard && !o.nodes[i].CannotConnect {
				return s.Missing, s.Since
			}
		}
	}
	return "", 0
}

// checkInvariants reports invariant violations that did not make a node exit.
func checkInvariants(o *observations) (found []Finding) {
	for i := range o.nodes {
		n := &o.nodes[i]
		if n.Fault == nil && n.metrics.sum("stockade_invariant_violations_total") > 0 {
			found = append(found, newFinding(LevelProblem, "Preserve the data directories and logs, and follow the runbook",
				"node %s detected an invariant violation", n.ID).withRemedy("StockadeInvariantViolated", "journalctl -u stockade@node", n.ID))
		} else if n.metrics.sum("stockade_shard_false_refusals_total") > 0 {
			found = append(found, newFinding(levelWarning, "No request was rejected as a result. Report this as a bug",
				"since it started, node %s has read stock totals across shards that were missing units", n.ID).withRemedy("StockadeInvariantViolated", "stockade support", n.ID))
		}
	}
	return found
}

// checkClockSkew reports the two nodes whose clocks differ most, if the difference exceeds the allowed skew.
func checkClockSkew(o *observations) []Finding {
	offset := diagnose.MaxClockSkew.Seconds()
	var ahead, behind string
	for i := range o.nodes {
		for _, s := range o.nodes[i].metrics["stockade_peer_clock_offset_seconds"].GetMetric() {
			peer := labelValue(s, "peer")
			switch skew := s.GetGauge().GetValue(); {
			case skew > offset:
				offset = skew
				ahead, behind = peer, o.nodes[i].ID
			case -skew > offset:
				offset = -skew
				ahead, behind = o.nodes[i].ID, peer
			}
		}
	}
	if ahead == "" {
		return nil
	}
	return []Finding{newFinding(levelWarning, "Sale windows and reservation expiry depend on these clocks. Check time synchronization on both nodes",
		"the clock on node %s is %.1f s ahead of the clock on node %s", ahead, offset, behind).withRemedy("StockadeClockSkew", "timedatectl", ahead, behind)}
}

// checkSalesStopped reports that an operator or a restore has stopped all sales.
func checkSalesStopped(o *observations) []Finding {
	if o.cluster.SalesStopped == nil {
		return nil
	}
	advice, command := "Resume sales when the reason for the stop is resolved", "stockade cluster resume-sales"
	if o.cluster.SalesStopped.AwaitsReentry {
		advice = `Re-enter the orders that the restored backup lacks, and then run "stockade cluster resume-sales"`
		command = "stockade reenter BACKUP FILE..."
	}
	f := newFinding(levelWarning, advice, "all sales are stopped")
	f.Since = o.cluster.SalesStopped.Since
	return []Finding{f.withRemedy("StockadeSalesStopped", command)}
}

// summarizeDisks describes disks without problems. It mentions fsyncs only if all measured disks report them.
func (o *observations) summarizeDisks() string {
	const hasSpace = "the disks have enough free space"
	var slowest time.Duration
	for i := range o.cluster.Nodes {
		n := &o.cluster.Nodes[i]
		if n.DiskTotalBytes > 0 && diagnose.FsyncLatency(n) == 0 {
			return hasSpace
		}
		slowest = max(slowest, diagnose.FsyncLatency(n))
	}
	return hasSpace + ", and an fsync takes at most " + diagnose.FormatLatency(slowest)
}

// summarizeRoundTrips describes round trips that are within the limit.
func (o *observations) summarizeRoundTrips() string {
	var longest time.Duration
	for i := range o.cluster.Nodes {
		longest = max(longest, diagnose.RoundTrip(&o.cluster.Nodes[i]))
	}
	return "each node reaches a majority of the nodes within " + diagnose.FormatLatency(longest)
}

// checkOpenFiles reports nodes and routers whose open file limit is low or almost reached.
func checkOpenFiles(o *observations) (found []Finding) {
	for _, p := range o.processes() {
		open, limit := p.metrics.sum("process_open_fds"), p.metrics.sum("process_max_fds")
		if limit > 0 && (limit < minOpenFileLimit || open > maxOpenFileUsageRatio*limit) {
			found = append(found, newFinding(levelWarning, "Each connection uses one file descriptor. Raise the limit to 65536 (ulimit -n, or LimitNOFILE in the systemd unit) and restart the "+p.role,
				"%s %s has %.0f open files, and its limit is %.0f", p.role, p.id, open, limit).withRemedy("", "systemctl edit stockade@"+p.role, p.id))
		}
	}
	return found
}

// checkTokens reports API tokens that expire soon or have expired. It uses the latest expiry time that any node
// reports, because a node may not have learned of a renewal yet.
func checkTokens(o *observations) (found []Finding) {
	expiries := make(map[string]float64)
	for i := range o.nodes {
		for _, s := range o.nodes[i].metrics["stockade_token_expiry_timestamp_seconds"].GetMetric() {
			name := labelValue(s, "token")
			expiries[name] = max(expiries[name], s.GetGauge().GetValue())
		}
	}
	for _, name := range slices.Sorted(maps.Keys(expiries)) {
		expiry := time.Unix(int64(expiries[name]), 0)
		remaining := time.Until(expiry)
		if remaining >= diagnose.TokenExpiryWarning {
			continue
		}
		message := "the API token %s expires at %s, and its requests will then return 401"
		if remaining <= 0 {
			message = "the API token %s expired at %s, and its requests return 401"
		}
		f := newFinding(levelWarning, "Renew the token, or revoke it if it is no longer needed", message, name, api.TimeOf(expiry))
		found = append(found, f.withRemedy("StockadeTokenExpires", "stockade token change "+name+" --valid-for 90d"))
	}
	return found
}

// checkBackups reports the age of the last backup. Each node knows only the backups that it served, so the check
// uses the latest time from all nodes.
func checkBackups(o *observations) []Finding {
	if !slices.ContainsFunc(o.nodes, func(n nodeReport) bool { return n.metrics != nil }) {
		return nil
	}
	var last float64
	earliestStart := math.Inf(1) // A Unix time, like last.
	for i := range o.nodes {
		if m := o.nodes[i].metrics; m != nil {
			last = max(last, m.sum("stockade_backup_timestamp_seconds"))
			earliestStart = min(earliestStart, m.sum("process_start_time_seconds"))
		}
	}
	message := "the last backup was taken %v ago"
	if last == 0 {
		last, message = earliestStart, "no backup has been taken; the cluster has been running for %v"
	}
	age := time.Since(time.Unix(int64(last), 0))
	f := newFinding(levelOK, "", message, age.Round(time.Minute))
	if age > diagnose.MaxBackupAge {
		f.Level, f.Action = levelWarning, "If all disks fail, every sale since the last backup is lost. Take a backup now, and add --every to repeat it on a schedule"
		f = f.withRemedy("StockadeBackupOld", "stockade backup --to /var/backups/stockade.backup")
	}
	return []Finding{f}
}
