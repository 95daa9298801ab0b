package diagnose

import (
	"fmt"
	"slices"

	"stockade/router/api"
)

// rescueCommand saves the data that nodes hold in memory. The file must not be on a disk that may have failed.
const rescueCommand = "stockade backup --to /var/backups/rescue.backup"

// restartCommand restarts a node that was installed as docs/guides/deploy.md describes. It must not wait for the node to
// become ready, which can depend on the restart of the next node.
const restartCommand = "systemctl restart --no-block stockade@node"

const lostFilesRunbook = "StockadeDataFilesLost"

// hasLostFiles reports whether a node is running although its data files were removed or replaced.
func hasLostFiles(n *api.Node) bool { return n.Alive && n.LostFiles != "" }

// hasDurableData reports whether a node is running with its data files, and can therefore count toward a quorum.
func hasDurableData(n *api.Node) bool { return n.Alive && n.LostFiles == "" }

// stillLacksFiles reports whether a node has lost data files that have not come back.
func stillLacksFiles(n *api.Node) bool { return hasLostFiles(n) && !n.LostFilesAreBack }

// hasFilesBack reports whether a node has lost data files, and needs only a restart.
func hasFilesBack(n *api.Node) bool { return hasLostFiles(n) && n.LostFilesAreBack }

// nodesWithLostFiles returns the IDs of the nodes whose data files were removed or replaced, even if the files are back.
func nodesWithLostFiles(cluster *api.Cluster) []string { return matchingNodeIDs(cluster, hasLostFiles) }

func matchingNodeIDs(cluster *api.Cluster, matches func(*api.Node) bool) (nodes []string) {
	for i := range cluster.Nodes {
		if matches(&cluster.Nodes[i]) {
			nodes = append(nodes, cluster.Nodes[i].ID)
		}
	}
	return nodes
}

// needsRescue reports whether any node has data only in its memory.
func needsRescue(cluster *api.Cluster) bool {
	return len(matchingNodeIDs(cluster, stillLacksFiles)) > 0
}

// lostFilesFindings returns the findings about nodes whose data files were removed or replaced.
func lostFilesFindings(cluster *api.Cluster) []finding {
	return slices.Concat(missingFilesFindings(cluster), returnedFilesFindings(cluster))
}

// missingFilesFindings returns one finding that names all nodes that still lack data files.
func missingFilesFindings(cluster *api.Cluster) []finding {
	first := slices.IndexFunc(cluster.Nodes, func(n api.Node) bool { return stillLacksFiles(&n) })
	if first < 0 {
		return nil
	}
	nodes, cause := matchingNodeIDs(cluster, stillLacksFiles), cluster.Nodes[first].LostFiles
	loss := fmt.Sprintf("node %s has lost data files (%s)", nodes[0], cause)
	if len(nodes) > 1 {
		loss = fmt.Sprintf("nodes %s have lost data files (on %s, %s)", JoinWithAnd(nodes), nodes[0], cause)
	}
	f := finding{
		Check: checkNameDataFiles, Severe: true, Command: rescueCommand, Runbook: lostFilesRunbook,
		Condition: loss,
		Do:        "A node with lost files counts toward no quorum. Take a backup before you stop any node, and then replace the node.",
	}
	if slices.ContainsFunc(ActiveShards(cluster), func(s api.Shard) bool { return s.Leader == nil }) {
		f.Condition = "the last copy of some orders may be in memory: " + loss
		f.Do = "Do not stop or restart any node. Take a backup now, which saves the data in memory, and then follow the runbook."
		if slices.ContainsFunc(ActiveShards(cluster), func(s api.Shard) bool { return s.Leader != nil }) {
			f.Do += " Shards that have a leader keep selling. Before a restore, disconnect your applications and take another backup."
		}
	} else if HasLostFailureTolerance(cluster) {
		f.Do = "One more node failure will interrupt sales. " + f.Do
	}
	return []finding{f}
}

// returnedFilesFindings returns one finding that names all nodes whose data files are back.
func returnedFilesFindings(cluster *api.Cluster) []finding {
	nodes := matchingNodeIDs(cluster, hasFilesBack)
	if len(nodes) == 0 {
		return nil
	}
	f := finding{
		Check: checkNameDataFiles, Severe: true, Command: restartCommand, Nodes: nodes, Runbook: lostFilesRunbook,
		Condition: fmt.Sprintf("node %s needs a restart: its data files were lost, and are back intact", nodes[0]),
		Do:        "A restart repairs such a node, and loses no data. Until then, the node counts toward no quorum.",
	}
	if len(nodes) > 1 {
		f.Condition = fmt.Sprintf("nodes %s need a restart: their data files were lost, and are back intact", JoinWithAnd(nodes))
	}
	if needsRescue(cluster) { // A backup from memory may need these nodes to be complete.
		f.Do = "Take a backup first and follow the runbook, because files are still missing on another node. " + f.Do
	}
	return []finding{f}
}

// addLostFilesOutageAdvice fills in the advice for shards that have no leader while nodes have lost data files.
func addLostFilesOutageAdvice(f *finding, cluster *api.Cluster) {
	f.Check = checkNameShards
	f.Runbook = lostFilesRunbook
	if needsRescue(cluster) {
		f.Command = rescueCommand
		f.Do = "Nodes that have lost data files count toward no quorum. Take a backup before you stop or restart any node."
		return
	}
	f.Command = restartCommand
	f.Nodes = matchingNodeIDs(cluster, hasFilesBack)
	f.Do = "Restart the nodes whose data files are back, and start any node that is down."
}
