package diagnose

import (
	"fmt"
	"slices"
	"time"

	"stockade/internal/wording"
	"stockade/router/api"
)

// diskSpaceFindings reports a node whose disk is full or almost full, or that has failed to measure its disk.
func diskSpaceFindings(n *api.Node) []api.Trouble {
	finding := api.Trouble{Check: checkNameDisks, Nodes: []string{n.ID}, Command: "df -h", Runbook: "StockadeDiskFull"}
	const freeUpSpace = "Free up space or enlarge the disk, but do not delete anything in the data directory."
	space := fmt.Sprintf("%s of %s free", wording.Size(n.DiskFreeBytes), wording.Size(n.DiskTotalBytes))
	switch {
	case exitedWithFullDisk(n):
		finding.Severe = true
		finding.Since = n.Fault.At
		finding.What = fmt.Sprintf("Node %s exited because its disk is full. Its data is intact.", n.ID)
		finding.Do = freeUpSpace + " Then start the node, unless it restarts automatically."
	case n.Alive && n.DiskError != "":
		finding.Command, finding.Runbook = "df -h /var/lib/stockade", "StockadeMeasurementFailed"
		finding.What = fmt.Sprintf("Sales continue, but node %s cannot measure the disk of its data directory: %s.", n.ID, n.DiskError)
		finding.Do = "Check that the directory exists and that its volume is mounted. Do not restart the node before you know the cause."
	case !n.Alive || !IsDiskAlmostFull(n.DiskFreeBytes, n.DiskTotalBytes):
		return nil
	case n.DiskFreeBytes < FullDiskFreeBytes:
		finding.Severe = true
		finding.What = fmt.Sprintf("Sales continue, but the disk of node %s is full: %s.", n.ID, space)
		finding.Do = "The node exits as soon as it needs more space. " + freeUpSpace
	default:
		finding.Runbook = "StockadeDiskFilling"
		finding.What = fmt.Sprintf("Sales continue, but the disk of node %s is almost full: %s.", n.ID, space)
		finding.Do = "A node exits when its disk is full. " + freeUpSpace
	}
	return []api.Trouble{finding}
}

// IsDiskAlmostFull reports whether too little of a disk is free. It returns false if the size is 0, which means
// unknown.
func IsDiskAlmostFull(freeBytes, totalBytes uint64) bool {
	return float64(freeBytes) < MinDiskFreeRatio*float64(totalBytes)
}

func exitedWithFullDisk(n *api.Node) bool { return n.Fault != nil && n.Fault.DiskFull }

// FsyncLatency returns the recent duration of a node's fsyncs. It returns 0 if the node is down or does not report
// it.
func FsyncLatency(n *api.Node) time.Duration {
	if !n.Alive {
		return 0
	}
	return time.Duration(n.FsyncMS * float64(time.Millisecond))
}

// nodesWithFsyncAbove returns the nodes whose fsyncs currently take longer than limit.
func nodesWithFsyncAbove(cluster *api.Cluster, limit time.Duration) (nodes []*api.Node) {
	for i := range cluster.Nodes {
		if FsyncLatency(&cluster.Nodes[i]) > limit {
			nodes = append(nodes, &cluster.Nodes[i])
		}
	}
	return nodes
}

// writeDelay is how long disks delay a write. A write waits for the fsync of the leader, and for those of the fastest
// quorum of voters.
type writeDelay struct {
	leader, quorum time.Duration
	slowestLeader  string // The ID of the node whose fsync takes leader.
}

func (d writeDelay) total() time.Duration { return max(d.leader, d.quorum) }

// worstWriteDelay returns the longest delays among the active shards.
func worstWriteDelay(cluster *api.Cluster) (worst writeDelay) {
	for _, s := range ActiveShards(cluster) {
		var voters []time.Duration
		for i := range cluster.Nodes {
			n := &cluster.Nodes[i]
			if s.Leader != nil && *s.Leader == n.ID && FsyncLatency(n) > worst.leader {
				worst.leader = FsyncLatency(n)
				worst.slowestLeader = n.ID
			}
			if n.Alive && slices.Contains(s.Voters, n.ID) {
				voters = append(voters, FsyncLatency(n))
			}
		}
		if quorum := quorumSize(&s); len(voters) >= quorum {
			slices.Sort(voters)
			worst.quorum = max(worst.quorum, voters[quorum-1])
		}
	}
	return worst
}

// slowDiskFindings returns one finding that names all nodes whose fsyncs are slow, and the effect on buyers.
func slowDiskFindings(cluster *api.Cluster) []api.Trouble {
	slow := nodesWithFsyncAbove(cluster, SlowFsync)
	if len(slow) == 0 {
		return nil
	}
	finding := api.Trouble{Check: checkNameDisks, Command: "iostat -x 1", Runbook: "StockadeSlowSync"}
	var latencies []string
	for _, n := range slow {
		finding.Nodes = append(finding.Nodes, n.ID)
		latencies = append(latencies, FormatLatency(FsyncLatency(n))+" on node "+n.ID)
	}
	cause := "an fsync takes " + JoinWithAnd(latencies) + "."
	delay := worstWriteDelay(cluster)
	hasLeader := slices.ContainsFunc(ActiveShards(cluster), func(s api.Shard) bool { return s.Leader != nil })
	switch {
	case !hasLeader:
		finding.What = "Slow disks delay elections: " + cause
	case delay.total() > MaxFsync:
		finding.Severe = true
		finding.What = "Sales are slow and may time out: " + cause
	case delay.total() > SlowFsync:
		finding.What = "Sales are slow: " + cause
	case len(slow) == 1:
		finding.What = "Sales continue, but a disk is slow: " + cause
	default:
		finding.What = "Sales continue, but disks are slow: " + cause
	}
	switch {
	case !hasLeader: // The outage finding has the advice about elections.
	case delay.quorum > SlowFsync:
		finding.Do = "Every quorum includes a slow disk, so moving leadership does not help. "
	case delay.leader > SlowFsync:
		finding.Do = "A node with a much faster disk normally takes over leadership within 10 seconds. " +
			"If that does not happen, run \"stockade cluster drain " + delay.slowestLeader + "\". "
	case cluster.FailureTolerance == 0:
		finding.Do = "Do not restart another node, because sales could stop. "
	}
	finding.Do += "Check whether another program uses the disk, or whether the volume has reached its IOPS limit."
	return []api.Trouble{finding}
}

// recoveringDiskFindings returns a note for a node that still avoids leading although its disk is fast again.
func recoveringDiskFindings(n *api.Node) []api.Trouble {
	if !n.Alive || !n.SlowDisk || FsyncLatency(n) > SlowFsync {
		return nil
	}
	return []api.Trouble{{
		Check: checkNameDisks, Note: true, Command: "stockade cluster status", Runbook: "StockadeSlowSync",
		What: fmt.Sprintf("The disk of node %s was slow, but an fsync now takes %s.", n.ID, FormatLatency(FsyncLatency(n))),
		Do:   "The node leads shards again automatically if its disk stays fast.",
	}}
}
