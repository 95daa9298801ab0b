package diagnose

import (
	"fmt"
	"slices"

	"stockade/router/api"
)

// rescueCommand saves the data that nodes hold in memory. The file must not be on a disk that may have failed.
const rescueCommand = "stockade backup --to /var/backups/rescue.backup"

// hasLostFiles reports whether a node is running although its data files were removed or replaced.
func hasLostFiles(n *api.Node) bool { return n.Alive && n.LostFiles != "" }

// hasDurableData reports whether a node is running with its data files, and can therefore count toward a quorum.
func hasDurableData(n *api.Node) bool { return n.Alive && n.LostFiles == "" }

// nodesWithLostFiles returns the IDs of the nodes whose data files were removed or replaced.
func nodesWithLostFiles(cluster *api.Cluster) (nodes []string) {
	for i := range cluster.Nodes {
		if hasLostFiles(&cluster.Nodes[i]) {
			nodes = append(nodes, cluster.Nodes[i].ID)
		}
	}
	return nodes
}

// lostFilesFindings returns one finding that names all nodes whose data files were removed or replaced.
func lostFilesFindings(cluster *api.Cluster) []api.Trouble {
	first := slices.IndexFunc(cluster.Nodes, func(n api.Node) bool { return hasLostFiles(&n) })
	if first < 0 {
		return nil
	}
	nodes, cause := nodesWithLostFiles(cluster), cluster.Nodes[first].LostFiles
	loss := fmt.Sprintf("node %s has lost data files (%s).", nodes[0], cause)
	if len(nodes) > 1 {
		loss = fmt.Sprintf("nodes %s have lost data files (on %s, %s).", JoinWithAnd(nodes), nodes[0], cause)
	}
	finding := api.Trouble{
		Check: checkNameDataFiles, Severe: true, Command: rescueCommand, Runbook: "StockadeDataFilesLost",
		What: "Sales continue, but " + loss,
		Do:   "A node with lost files counts toward no quorum. Take a backup before you stop any node, and then replace the node.",
	}
	if slices.ContainsFunc(cluster.Shards, func(s api.Shard) bool { return s.Leader == nil }) {
		finding.What = "The last copy of some orders may be in memory: " + loss
		finding.Do = "Do not stop or restart any node. Take a backup now, which saves the data in memory, and then follow the runbook."
	} else if HasLostFailureTolerance(cluster) {
		finding.Do = "One more node failure will interrupt sales. " + finding.Do
	}
	return []api.Trouble{finding}
}
