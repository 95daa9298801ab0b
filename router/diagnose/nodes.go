package diagnose

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"stockade/internal/wording"
	"stockade/router/api"
)

// nodeFindings returns the problems in a node's own status: a fault, memory pressure, or being drained.
func nodeFindings(cluster *api.Cluster, n *api.Node) (findings []finding) {
	affected := []string{n.ID}
	switch {
	case exitedWithFullDisk(n): // diskSpaceFindings reports it.
	case n.Fault != nil && n.Fault.Data:
		findings = append(findings, finding{
			Check: checkNameNodes, Severe: true, Since: n.Fault.At, Nodes: affected, Command: "stockade inspect /var/lib/stockade", Runbook: "StockadeNodeDamaged",
			Link:      linkNone,
			Condition: fmt.Sprintf("node %s exited to avoid returning incorrect results: %s", n.ID, strings.TrimSuffix(n.Fault.Reason, ".")),
			Do:        "The node cannot start until its data is repaired.",
		})
	case n.Fault != nil:
		findings = append(findings, finding{
			Check: checkNameInvariants, Severe: true, Since: n.Fault.At, Nodes: affected, Command: "rm /var/lib/stockade/fault.json", Runbook: "StockadeInvariantViolated",
			Link:      linkNone,
			Condition: fmt.Sprintf("node %s exited to avoid returning incorrect results: %s", n.ID, strings.TrimSuffix(n.Fault.Reason, ".")),
			Do:        "Preserve the node's data directory and log, and follow the runbook. Then delete fault.json.",
		})
	}
	if !n.Alive {
		return findings // The other fields come from an outdated report.
	}
	switch {
	case hasFullMemory(n):
		findings = append(findings, fullMemoryFinding(cluster, n))
	case n.MemoryUsed > MemoryWarningRatio:
		findings = append(findings, finding{
			Check: checkNameMemory, Nodes: affected, Command: "free -h", Runbook: "StockadeMemoryFilling",
			Condition: fmt.Sprintf("node %s is using %.0f%% of the memory that is available for its data", n.ID, 100*n.MemoryUsed),
			Do:        "New reservations are rejected at 100%. Give the node more memory, or use shorter reservation TTLs.",
		})
	}
	if n.State == "drained" {
		findings = append(findings, drainedFinding(cluster, n))
	}
	return findings
}

// drainedFinding reports a drained node, which leads its shards until other nodes have taken them over.
func drainedFinding(cluster *api.Cluster, n *api.Node) finding {
	f := finding{
		Check: checkNameNodes, Command: "stockade cluster undrain " + n.ID,
		Condition: fmt.Sprintf("node %s is drained and leads no shards", n.ID),
		Do:        "Undrain the node when its maintenance is complete.",
	}
	ledShards := 0
	for i := range cluster.Shards {
		if leader := cluster.Shards[i].Leader; leader != nil && *leader == n.ID {
			ledShards++
		}
	}
	if ledShards > 0 {
		f.Condition = fmt.Sprintf("node %s is drained and still leads %s", n.ID, wording.Count(ledShards, "shard"))
		f.Do = "Do not stop the node until it has transferred its leadership. " + f.Do
	}
	return f
}

func hasFullMemory(n *api.Node) bool { return n.Alive && n.MemoryUsed >= 1 }

// fullMemoryFinding reports a node that has reached its memory limit.
func fullMemoryFinding(cluster *api.Cluster, n *api.Node) finding {
	f := finding{
		Check: checkNameMemory, Severe: true, Nodes: []string{n.ID}, Command: "free -h", Runbook: "StockadeMemoryFilling",
		Condition: fmt.Sprintf("node %s has reached its memory limit", n.ID),
		Do:        "A shard with a replica on this node rejects new reservations. Give the node more memory before it receives an active shard.",
	}
	if slices.ContainsFunc(ActiveShards(cluster), func(s api.Shard) bool { return needsMemoryOf(&s, n) }) {
		f.Causes = api.SalesMemoryFull
		f.Do = "Reservations are accepted again once enough existing ones are purged from memory. If this persists, give the node more memory."
	}
	return f
}

// upgradeFindings reports an upgrade that is in progress or not yet finalized.
func upgradeFindings(cluster *api.Cluster) []finding {
	nodesByVersion := make(map[string][]string)
	for i := range cluster.Nodes {
		if n := &cluster.Nodes[i]; n.Version != "" { // A node without a version has never responded.
			nodesByVersion[n.Version] = append(nodesByVersion[n.Version], n.ID)
		}
	}
	for _, r := range cluster.Routers {
		if r.Alive {
			nodesByVersion[r.Version] = append(nodesByVersion[r.Version], "router "+r.ID)
		}
	}
	var clauses []string
	if len(nodesByVersion) > 1 {
		for _, version := range slices.Sorted(maps.Keys(nodesByVersion)) {
			clauses = append(clauses, version+" runs on "+strings.Join(nodesByVersion[version], ", "))
		}
	}
	if blockers := DescribeUpgradeBlockers(cluster); blockers != "" {
		clauses = append(clauses, blockers)
	}
	if len(clauses) == 0 {
		return rollbackWindowFindings(cluster)
	}
	return []finding{{
		Check: checkNameVersions, Command: "stockade version", Link: linkAnd,
		Condition: "an upgrade is in progress: " + strings.Join(clauses, "; "),
		Do:        "Continue the rolling upgrade, one process at a time.",
	}}
}

// rollbackWindowFindings returns a note if all nodes support a newer format that the cluster does not use yet.
func rollbackWindowFindings(cluster *api.Cluster) []finding {
	if NewestFormat(cluster) == cluster.Format {
		return nil
	}
	deadline := cluster.WayBackUntil.String()
	if cluster.UpgradePostponed {
		return []finding{{
			Check: checkNameVersions, Note: true, Link: linkAnd,
			Condition: "finalizing the upgrade is postponed until " + deadline,
			Do:        `You can roll back until then. To change that time, run "stockade cluster postpone-upgrade" again.`,
		}}
	}
	when := "one day after the last node was upgraded"
	if cluster.WayBackUntil != 0 {
		when = "at " + deadline
	}
	return []finding{{
		Check: checkNameVersions, Note: true, Link: linkAnd, Command: "stockade cluster upgrade",
		Condition: "the upgrade is ready to finalize: all nodes run the new version, and a rolling upgrade can still be rolled back",
		Do: "Finalize the upgrade when you are satisfied with the new version. You cannot roll back afterward. The upgrade is finalized automatically " + when + ". " +
			`To keep the rollback possible for longer, run "stockade cluster postpone-upgrade".`,
	}}
}

// NewestFormat returns the newest format that any node supports or that the cluster uses.
func NewestFormat(cluster *api.Cluster) int {
	newest := cluster.Format
	for i := range cluster.Nodes {
		newest = max(newest, cluster.Nodes[i].Format)
	}
	return newest
}

// DescribeUpgradeBlockers returns a sentence that names the nodes that prevent the switch to the newest format. It
// returns "" if there are none.
func DescribeUpgradeBlockers(cluster *api.Cluster) string {
	newest := NewestFormat(cluster)
	var missing []string
	for i := range cluster.Nodes {
		switch n := &cluster.Nodes[i]; {
		case !n.Alive:
			missing = append(missing, n.ID+", which is unreachable")
		case n.Format < newest:
			missing = append(missing, n.ID)
		}
	}
	if newest == cluster.Format || len(missing) == 0 {
		return ""
	}
	return fmt.Sprintf("the cluster stays on format %d until all nodes support format %d (waiting for %s)", cluster.Format, newest, strings.Join(missing, "; "))
}
