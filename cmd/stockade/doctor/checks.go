package doctor

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"stockade/cmd/stockade/admin"
	"stockade/router/api"
	"stockade/router/diagnose"
	"stockade/router/httpapi/problems"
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

// check examines one aspect of the cluster or the machine. Its findings come from run, and from the problems that
// package diagnose reports under the same name.
type check struct {
	name      string
	okMessage string                        // Reported if the check has no findings, unless it is empty.
	run       func(*observations) []Finding // Finds what package diagnose cannot see. It may be nil.
}

// To add a check, write its function and add a line to one of these lists.
var (
	// clusterChecks examine the status of the whole cluster.
	clusterChecks = []check{
		{"nodes", "all nodes are running and can reach each other", checkNodes},
		{"versions", "all nodes run the same version", nil},
		{"shards", "", checkShards},
		{"replicas", "all reachable replicas are caught up", checkReplicas},
		{"zones", "", nil},
		{"memory", "all nodes have memory available for new reservations", nil},
	}
	// nodeMetricChecks examine the metrics and the readiness that each node reports about itself.
	nodeMetricChecks = []check{
		{"invariants", "no invariant violations", checkInvariants},
		{"clocks", "node clocks are in sync", checkClockSkew},
		{"disks", "all disks have enough free space and low write latency", checkDisks},
		{"files", "open file limits are sufficient", checkOpenFiles},
		{"certs", "no certificate expires soon", checkCertificates},
		{"backups", "", checkBackups},
	}
	// machineChecks examine the machine that the command runs on.
	machineChecks = []check{
		{"memory", "", checkMachineMemory},
		{"data-dir", "", checkDataDir},
	}
)

// These thresholds apply only to doctor. The thresholds that alerts share are in package diagnose.
const (
	slowFsyncThreshold    = 10 * time.Millisecond // An SSD needs less than a millisecond.
	minOpenFileLimit      = 10_000                // Each client connection uses a file descriptor.
	maxOpenFileUsageRatio = 0.8                   // The fraction of the open file limit that may be in use.
)

// runChecks runs all checks on the observations and returns their findings.
func (o *observations) runChecks() (all []Finding) {
	for _, err := range o.adminURLErrs {
		f := newFinding(LevelProblem, cmp.Or(admin.TLSAdvice(err), "Start the node, or correct --ops-url"), "request failed: %v", err)
		f.Check = "ops-url"
		all = append(all, f)
	}
	reported := diagnose.Findings(&o.cluster)
	run := func(checks []check, suffix string) {
		for _, c := range checks {
			found := o.convertTroublesForCheck(reported, c.name)
			if c.run != nil {
				found = append(found, c.run(o)...)
			}
			if len(found) == 0 && c.okMessage != "" {
				found = []Finding{newFinding(levelOK, "", "%s%s", c.okMessage, suffix)}
			}
			for _, f := range found {
				f.Check = c.name
				all = append(all, f)
			}
		}
	}
	if len(o.nodes) > 0 {
		run(clusterChecks, "")
	}
	switch responding := o.countRespondingNodes(); responding {
	case 0:
		run([]check{{name: "invariants"}}, "")
	case len(o.nodes):
		run(nodeMetricChecks, "")
	default:
		run(nodeMetricChecks, fmt.Sprintf(" (%d of %d nodes responded)", responding, len(o.nodes)))
	}
	run(machineChecks, "")
	return all
}

// convertTroublesForCheck converts the problems that package diagnose reported for one check to findings. If a problem
// concerns a node that is down and did not respond, the finding includes the error from querying that node. Such a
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
				f.Message = fmt.Sprintf("%s (%s: %v)", f.Message, n.ID, n.adminPortErr)
			}
		}
		found = append(found, f.withRemedy(t.Runbook, t.Command, t.Nodes...))
	}
	return found
}

// countRespondingNodes returns the number of nodes whose admin port responded.
func (o *observations) countRespondingNodes() (nodes int) {
	for i := range o.nodes {
		if o.nodes[i].adminPortErr == nil {
			nodes++
		}
	}
	return nodes
}

// checkNodes reports nodes that are still starting, or that are unreachable from this machine or from other nodes.
// It skips nodes that are down, because package diagnose reports those.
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
		case n.adminPortErr != nil && len(unreachableFrom) > 0:
			found = append(found, newFinding(LevelProblem, "Fix the network between these machines. The node does not need a restart",
				"node %s is running but is unreachable from %s and from this machine (%v)", n.ID, strings.Join(unreachableFrom, ", "), n.adminPortErr).withRemedy(runbook, "stockade doctor", n.ID))
		case n.adminPortErr != nil:
			found = append(found, newFinding(levelWarning, "Run doctor from a machine that can reach the admin port, or change the node's --ops or --ops-advertise",
				"node %s is running, but its admin port is unreachable from this machine (%v)", n.ID, n.adminPortErr).withRemedy(runbook, "stockade doctor", n.ID))
		case len(unreachableFrom) > 0:
			found = append(found, newFinding(LevelProblem, "Allow connections to the peer port between these machines",
				"node %s is running, but its peer port %s is unreachable from %s", n.ID, n.Peer, strings.Join(unreachableFrom, ", ")).withRemedy(runbook, "stockade doctor", unreachableFrom...))
		case n.dataPortErr != nil:
			found = append(found, newFinding(levelWarning, "Make sure that your API clients can connect to the data port",
				"the data port of node %s is unreachable from this machine (%v)", n.ID, n.dataPortErr))
		}
	}
	return found
}

// isStarting reports whether the node responded that it is still starting.
func (n *nodeReport) isStarting() bool {
	var p *admin.Problem
	return errors.As(n.adminPortErr, &p) && p.Code == problems.NotReady
}

// nodesThatCannotReach returns the IDs of the responding nodes that consider the node id to be down.
func (o *observations) nodesThatCannotReach(id string) (nodes []string) {
	for i := range o.nodes {
		for _, n := range o.nodes[i].clusterView.Nodes {
			if n.ID == id && !n.Alive {
				nodes = append(nodes, o.nodes[i].ID)
			}
		}
	}
	return nodes
}

// checkShards reports how many node failures the cluster can tolerate, and whether shard leadership is unbalanced.
// It reports nothing during an outage.
func checkShards(o *observations) []Finding {
	if diagnose.OutageFinding(&o.cluster) != nil {
		return nil
	}
	return append(checkLeaderBalance(o),
		newFinding(levelOK, "", "every shard has a leader; node failures that can be tolerated: %d", o.cluster.FailureTolerance))
}

func checkLeaderBalance(o *observations) []Finding {
	leads := make(map[string]int)
	for _, s := range o.cluster.Shards {
		if !s.Idle {
			leads[*s.Leader]++
		}
	}
	var words []string
	least, most := math.MaxInt, 0
	for _, n := range o.cluster.Nodes {
		if n.Alive && n.State != "drained" {
			least, most = min(least, leads[n.ID]), max(most, leads[n.ID])
			words = append(words, fmt.Sprintf("%s leads %d", n.ID, leads[n.ID]))
		}
	}
	if most-least <= 1 {
		return nil
	}
	return []Finding{newFinding(levelWarning, "This reduces throughput under high load. Transfer the leadership of some shards to other nodes. Restarting a node also moves leadership away from it",
		"shard leadership is unbalanced: %s", strings.Join(words, ", ")).withRemedy("", "stockade cluster handoff SHARD")}
}

// checkReplicas reports replicas that are not ready. It skips replicas that lag far behind or have no leader,
// because package diagnose reports those.
func checkReplicas(o *observations) (found []Finding) {
	for _, s := range o.cluster.Shards {
		for _, r := range s.Replicas {
			reason, since := o.replicaNotReadyReason(r.Node, s.Shard)
			if reason == "" || s.Leader == nil || diagnose.Lag(s.CommitIndex, r.AppliedIndex) > diagnose.MaxReplicaLag {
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
// the replica is ready or the node did not respond.
func (o *observations) replicaNotReadyReason(node string, shard int) (reason string, since api.Time) {
	for i := range o.nodes {
		for _, s := range o.nodes[i].readiness.Shards {
			if o.nodes[i].ID == node && s.Shard == shard {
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
			peer := ""
			for _, label := range s.GetLabel() {
				if label.GetName() == "peer" {
					peer = label.GetValue()
				}
			}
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

// checkDisks reports nodes whose disk is almost full or whose write-ahead log has many slow writes.
func checkDisks(o *observations) (found []Finding) {
	for i := range o.nodes {
		n := &o.nodes[i]
		found = append(found, checkFreeSpace("node "+n.ID, n.metrics.sum("stockade_data_free_bytes"), n.metrics.sum("stockade_data_size_bytes"), n.ID)...)
		for _, s := range n.metrics["stockade_log_write_seconds"].GetMetric() {
			all := s.GetHistogram().GetSampleCount()
			slow := all
			for _, b := range s.GetHistogram().GetBucket() {
				if b.GetUpperBound() == diagnose.SlowWriteSeconds {
					slow -= b.GetCumulativeCount()
				}
			}
			if slow > 10+all/100 { // A few slow writes are normal while a node starts.
				found = append(found, newFinding(levelWarning, "Every sale waits for these writes. Check whether another process is writing to the same disk",
					"%d of %d write-ahead log writes on node %s took longer than %v s since the node started", slow, all, n.ID, diagnose.SlowWriteSeconds).withRemedy("StockadeSlowSync", "iostat -x 1", n.ID))
			}
		}
	}
	return found
}

// checkFreeSpace returns a warning if a disk is almost full. The sizes are in bytes.
func checkFreeSpace(where string, free, size float64, nodes ...string) []Finding {
	if free < diagnose.MinDiskFreeRatio*size {
		return []Finding{newFinding(levelWarning, "A node exits when its disk is full. Free up space, but do not delete anything in the data directory",
			"the disk for %s is almost full: %s of %s free", where, formatGigabytes(free), formatGigabytes(size)).withRemedy("StockadeDiskFilling", "df -h", nodes...)}
	}
	return nil
}

// checkOpenFiles reports nodes whose open file limit is low or almost reached.
func checkOpenFiles(o *observations) (found []Finding) {
	for i := range o.nodes {
		m := o.nodes[i].metrics
		open, limit := m.sum("process_open_fds"), m.sum("process_max_fds")
		if limit > 0 && (limit < minOpenFileLimit || open > maxOpenFileUsageRatio*limit) {
			found = append(found, newFinding(levelWarning, "Each connection uses one file descriptor. Raise the limit to 65536 (ulimit -n, or LimitNOFILE in the systemd unit) and restart the node",
				"node %s has %.0f open files, and its limit is %.0f", o.nodes[i].ID, open, limit).withRemedy("", "systemctl edit stockade@node", o.nodes[i].ID))
		}
	}
	return found
}

// checkCertificates reports certificates that expire soon, and nodes that also accept connections without TLS.
func checkCertificates(o *observations) (found []Finding) {
	for i := range o.nodes {
		n := &o.nodes[i]
		end := n.metrics.sum("stockade_certificate_end_timestamp_seconds")
		if at := time.Unix(int64(end), 0); end > 0 && time.Until(at) < diagnose.CertExpiryWarning {
			level := levelWarning
			if time.Until(at) < diagnose.CertExpiryCritical {
				level = LevelProblem
			}
			found = append(found, newFinding(level, "Create new certificates on the machine that has the CA key, and copy them to the nodes and routers",
				"a certificate used by node %s is valid only until %s UTC; TLS connections fail after that time", n.ID, at.UTC().Format(time.DateTime)).withRemedy("StockadeCertificateEnds", "stockade certs create /etc/stockade/certs"))
		}
		if n.readiness.AcceptsPlain {
			found = append(found, newFinding(levelWarning, "Once all nodes, routers and clients use TLS, restart the node without --accept-plain",
				"node %s also accepts connections without TLS", n.ID))
		}
	}
	return found
}

// checkBackups reports the age of the last backup. Each node knows only the backups that it served, so the check
// uses the latest time from all nodes.
func checkBackups(o *observations) []Finding {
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

func formatGigabytes(bytes float64) string { return fmt.Sprintf("%.1f GB", bytes/1e9) }
