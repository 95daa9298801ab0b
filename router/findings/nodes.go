package findings

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"stockade/router/api"
)

// ofNode judges what a node says of itself.
func ofNode(n *api.Node) (found []api.Trouble) {
	on := []string{n.ID}
	switch {
	case n.Fault != nil && n.Fault.Data:
		found = append(found, api.Trouble{
			Check: nodes, Severe: true, Since: n.Fault.At, Nodes: on, Command: "stockade inspect /var/lib/stockade", Runbook: "StockadeNodeDamaged",
			What: fmt.Sprintf("No buyer was told anything wrong, because node %s ended itself: %s.", n.ID, strings.TrimSuffix(n.Fault.Reason, ".")),
			Do:   "Until that is done it does not start.",
		})
	case n.Fault != nil:
		found = append(found, api.Trouble{
			Check: invariants, Severe: true, Since: n.Fault.At, Nodes: on, Command: "rm /var/lib/stockade/fault.json", Runbook: "StockadeInvariantViolated",
			What: fmt.Sprintf("No buyer was told anything wrong, because node %s ended itself: %s.", n.ID, strings.TrimSuffix(n.Fault.Reason, ".")),
			Do:   "Keep its data directory and log as they are, and follow the runbook. When that is done, delete the note.",
		})
	}
	if !n.Alive {
		return found // the rest is of its last report
	}
	switch {
	case n.MemoryUsed >= 1:
		found = append(found, api.Trouble{
			Check: memory, Severe: true, Nodes: on, Command: "free -h", Runbook: "StockadeMemoryFilling",
			What: fmt.Sprintf("New reservations are refused: the memory of node %s is full.", n.ID),
			Do:   "They are taken again when enough others are over. If it lasts, give the node more memory.",
		})
	case n.MemoryUsed > MemoryFilling:
		found = append(found, api.Trouble{
			Check: memory, Nodes: on, Command: "free -h", Runbook: "StockadeMemoryFilling",
			What: fmt.Sprintf("Sales go on until the memory of node %s is full: it uses %.0f %% of it for reservations.", n.ID, 100*n.MemoryUsed),
			Do:   "Give it more memory, or let reservations live shorter.",
		})
	}
	if n.State == "drained" {
		found = append(found, api.Trouble{
			Check: nodes, Command: "stockade cluster undrain " + n.ID,
			What: fmt.Sprintf("Sales go on: node %s is drained and leads no shards.", n.ID),
			Do:   "When its restart is done, take it back.",
		})
	}
	return found
}

// mixedVersions looks for an upgrade that is not finished.
func mixedVersions(v *api.Cluster) []api.Trouble {
	by := make(map[string][]string)
	for i := range v.Nodes {
		if n := &v.Nodes[i]; n.Version != "" { // else it has never answered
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
		What: "Sales go on during an upgrade: " + strings.Join(words, "; ") + ".",
		Do:   "Go on with it, one node after the other.",
	}}
}

// wayBack says that the cluster can use a newer format, and does not yet.
func wayBack(v *api.Cluster) []api.Trouble {
	if NewestFormat(v) == v.Format {
		return nil
	}
	when := "a day after the last node got it"
	if v.WayBackUntil != 0 {
		when = "at " + v.WayBackUntil.Time().Format("15:04 UTC on 2 January")
	}
	return []api.Trouble{{
		Check: versions, Note: true, Command: "stockade cluster upgrade",
		What: "Sales go on, and the upgrade can be finished: all nodes run the new version, and can still go back to the old one.",
		Do:   "When you are content with the new version, finish it, for good. It happens by itself " + when + ".",
	}}
}

// NewestFormat is the newest format that any node knows, or that the cluster uses.
func NewestFormat(v *api.Cluster) int {
	newest := v.Format
	for i := range v.Nodes {
		newest = max(newest, v.Nodes[i].Format)
	}
	return newest
}

// AwaitsFormat says which nodes keep the cluster from using the newest format; "": none.
func AwaitsFormat(v *api.Cluster) string {
	newest := NewestFormat(v)
	var missing []string
	for i := range v.Nodes {
		switch n := &v.Nodes[i]; {
		case !n.Alive:
			missing = append(missing, n.ID+", which does not answer")
		case n.Format < newest:
			missing = append(missing, n.ID)
		}
	}
	if newest == v.Format || len(missing) == 0 {
		return ""
	}
	return fmt.Sprintf("format %d is used until all nodes know %d (not yet: %s)", v.Format, newest, strings.Join(missing, "; "))
}
