package diagnose

import (
	"slices"
	"strings"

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
	var losses []string
	for i := range cluster.Nodes {
		if n := &cluster.Nodes[i]; hasLostFiles(n) {
			losses = append(losses, "node "+n.ID+" has lost data files ("+n.LostFiles+")")
		}
	}
	if len(losses) == 0 {
		return nil
	}
	finding := api.Trouble{
		Check: checkNameDataFiles, Severe: true, Command: rescueCommand, Runbook: "StockadeDataFilesLost",
		What: "Sales continue, but " + strings.Join(losses, ", and ") + ".",
		Do:   "Such a node counts toward no quorum. Take a backup before you stop any node, and then replace the node.",
	}
	if slices.ContainsFunc(cluster.Shards, func(s api.Shard) bool { return s.Leader == nil }) {
		finding.What = "The last copy of some orders may be in memory: " + strings.Join(losses, ", and ") + "."
		finding.Do = "Do not stop or restart any node. Take a backup now, which saves the data in memory, and then follow the runbook."
	}
	return []api.Trouble{finding}
}
