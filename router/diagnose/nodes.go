package diagnose

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"stockade/router/api"
)

// nodeFindings returns the problems in a node's own status: a fault, memory pressure, or being drained.
func ofNode(n *api.Node) (found []api.Trouble) {
	on := []string{n.ID}
	switch {
	case n.Fault != nil && n.Fault.Data:
		found = append(found, api.Trouble{
			Check: nodes, Severe: true, Since: n.Fault.At, Nodes: on, Command: "stockade inspect /var/lib/stockade", Runbook: "StockadeNodeDamaged",
			What: fmt.Sprintf("Node %s exited to avoid returning incorrect results: %s.", n.ID, strings.TrimSuffix(n.Fault.Reason, ".")),
			Do:   "The node cannot start until its data is repaired.",
		})
	case n.Fault != nil:
		found = append(found, api.Trouble{
			Check: invariants, Severe: true, Since: n.Fault.At, Nodes: on, Command: "rm /var/lib/stockade/fault.json", Runbook: "StockadeInvariantViolated",
			What: fmt.Sprintf("Node %s exited to avoid returning incorrect results: %s.", n.ID, strings.TrimSuffix(n.Fault.Reason, ".")),
			Do:   "Preserve the node's data directory and log, and follow the runbook. Then delete fault.json.",
		})
	}
	if !n.Alive {
		return found // The other fields come from an outdated report.
	}
	switch {
	case n.MemoryUsed >= 1:
		found = append(found, api.Trouble{
			Check: memory, Severe: true, Nodes: on, Command: "free -h", Runbook: "StockadeMemoryFilling",
			What: fmt.Sprintf("New reservations are rejected: node %s has reached its memory limit.", n.ID),
			Do:   "Reservations are accepted again once enough existing ones are purged from memory. If this persists, give the node more memory.",
		})
	case n.MemoryUsed > MemoryFilling:
		found = append(found, api.Trouble{
			Check: memory, Nodes: on, Command: "free -h", Runbook: "StockadeMemoryFilling",
			What: fmt.Sprintf("Sales continue, but node %s is using %.0f%% of the memory that is available for its data.", n.ID, 100*n.MemoryUsed),
			Do:   "New reservations are rejected at 100%. Give the node more memory, or use shorter reservation TTLs.",
		})
	}
	if n.State == "drained" {
		found = append(found, api.Trouble{
			Check: nodes, Command: "stockade cluster undrain " + n.ID,
			What: fmt.Sprintf("Sales continue, but node %s is drained and leads no shards.", n.ID),
			Do:   "Undrain the node when its maintenance is complete.",
		})
	}
	return found
}

// upgradeFindings reports an upgrade that is in progress or not yet finalized.
func mixedVersions(v *api.Cluster) []api.Trouble {
	by := make(map[string][]string)
	for i := range v.Nodes {
		if n := &v.Nodes[i]; n.Version != "" { // A node without a version has never responded.
			by[n.Version] = append(by[n.Version], n.ID)
		}
	}
	var words []string
	if len(by) > 1 {
		for _, version := range slices.Sorted(maps.Keys(by)) {
			words = append(words, version+" runs on "+strings.Join(by[version], ", "))
		}
	}
	if waits := AwaitsFormat(v); waits != "" {
		words = append(words, waits)
	}
	if len(words) == 0 {
		return wayBack(v)
	}
	return []api.Trouble{{
		Check: versions, Command: "stockade version",
		What: "Sales continue during an upgrade: " + strings.Join(words, "; ") + ".",
		Do:   "Continue the rolling upgrade, one node at a time.",
	}}
}

// rollbackWindowFindings returns a note if all nodes support a newer format that the cluster does not use yet.
func wayBack(v *api.Cluster) []api.Trouble {
	if NewestFormat(v) == v.Format {
		return nil
	}
	when := "one day after the last node was upgraded"
	if v.WayBackUntil != 0 {
		when = "at " + v.WayBackUntil.Time().Format("15:04 UTC on 2 January")
	}
	return []api.Trouble{{
		Check: versions, Note: true, Command: "stockade cluster upgrade",
		What: "Sales continue, and the upgrade is ready to finalize: all nodes run the new version, and rollback is still possible.",
		Do:   "Finalize the upgrade when you are satisfied with the new version. You cannot roll back afterward. The upgrade is finalized automatically " + when + ".",
	}}
}

// NewestFormat returns the newest format that any node supports or that the cluster uses.
func NewestFormat(v *api.Cluster) int {
	newest := v.Format
	for i := range v.Nodes {
		newest = max(newest, v.Nodes[i].Format)
	}
	return newest
}

// UpgradeBlockers returns a sentence that names the nodes that prevent the switch to the newest format. It returns
// "" if there are none.
func AwaitsFormat(v *api.Cluster) string {
	newest := NewestFormat(v)
	var missing []string
	for i := range v.Nodes {
		switch n := &v.Nodes[i]; {
		case !n.Alive:
			missing = append(missing, n.ID+", which is unreachable")
		case n.Format < newest:
			missing = append(missing, n.ID)
		}
	}
	if newest == v.Format || len(missing) == 0 {
		return ""
	}
	return fmt.Sprintf("the cluster stays on format %d until all nodes support format %d (waiting for %s)", v.Format, newest, strings.Join(missing, "; "))
}
