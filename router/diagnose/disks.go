package diagnose

import (
	"fmt"
	"slices"
	"time"

	"stockade/internal/wording"
	"stockade/router/api"
)

// diskSpaceFindings reports a node whose disk is full or almost full, or that has failed to measure its disk.
func diskSpaceFindings(n *api.Node) []finding {
	f := finding{Check: checkNameDisks, Nodes: []string{n.ID}, Command: "df -h", Runbook: "StockadeDiskFull"}
	const freeUpSpace = "Free up space or enlarge the disk, but do not delete anything in the data directory."
	space := fmt.Sprintf("%s of %s free", wording.Size(n.DiskFreeBytes), wording.Size(n.DiskTotalBytes))
	switch {
	case exitedWithFullDisk(n):
		f.Severe = true
		f.Since = n.Fault.At
		f.Link = linkNone
		f.Condition = fmt.Sprintf("node %s exited because its disk is full. Its data is intact", n.ID)
		f.Do = freeUpSpace + " Then start the node, unless it restarts automatically."
	case n.Alive && n.DiskError != "":
		f.Command, f.Runbook = "df -h /var/lib/stockade", "StockadeMeasurementFailed"
		f.Condition = fmt.Sprintf("node %s cannot measure the disk of its data directory: %s", n.ID, n.DiskError)
		f.Do = "Check that the directory exists and that its volume is mounted. Do not restart the node before you know the cause."
	case !n.Alive || !IsDiskAlmostFull(n.DiskFreeBytes, n.DiskTotalBytes):
		return nil
	case IsDiskFull(n.DiskFreeBytes, n.DiskTotalBytes):
		f.Severe = true
		f.Condition = fmt.Sprintf("the disk of node %s is full: %s", n.ID, space)
		f.Do = "The node exits as soon as it needs more space. " + freeUpSpace
	default:
		f.Runbook = "StockadeDiskFilling"
		f.Condition = fmt.Sprintf("the disk of node %s is almost full: %s", n.ID, space)
		f.Do = "A node exits when its disk is full. " + freeUpSpace
	}
	return []finding{f}
}

// IsDiskAlmostFull reports whether too little of a disk is free. It returns false if the size is 0, which means
// unknown.
func IsDiskAlmostFull(freeBytes, totalBytes uint64) bool {
	return float64(freeBytes) < MinDiskFreeRatio*float64(totalBytes)
}

// IsDiskFull reports whether a disk has no room for a node's next write. It returns false if the size is 0, which means
// unknown.
func IsDiskFull(freeBytes, totalBytes uint64) bool {
	return totalBytes > 0 && freeBytes < FullDiskFreeBytes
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

// writeDelayOf returns how long disks delay the writes of a shard.
func writeDelayOf(cluster *api.Cluster, s *api.Shard) (delay writeDelay) {
	var voters []time.Duration
	for i := range cluster.Nodes {
		n := &cluster.Nodes[i]
		if isLeader(s, n.ID) {
			delay.leader = FsyncLatency(n)
			delay.slowestLeader = n.ID
		}
		if n.Alive && slices.Contains(s.Voters, n.ID) {
			voters = append(voters, FsyncLatency(n))
		}
	}
	if quorum := quorumSize(s); len(voters) >= quorum {
		slices.Sort(voters)
		delay.quorum = voters[quorum-1]
	}
	return delay
}

// worstWriteDelay returns the longest delays among the active shards.
func worstWriteDelay(cluster *api.Cluster) (worst writeDelay) {
	for _, s := range ActiveShards(cluster) {
		delay := writeDelayOf(cluster, &s)
		if delay.leader > worst.leader {
			worst.leader = delay.leader
			worst.slowestLeader = delay.slowestLeader
		}
		worst.quorum = max(worst.quorum, delay.quorum)
	}
	return worst
}

// slowDiskFindings returns one finding that names all nodes whose fsyncs are slow.
func slowDiskFindings(cluster *api.Cluster) []finding {
	slow := nodesWithFsyncAbove(cluster, SlowFsync)
	if len(slow) == 0 {
		return nil
	}
	f := finding{Check: checkNameDisks, Command: "iostat -x 1", Runbook: "StockadeSlowSync"}
	var latencies []string
	for _, n := range slow {
		f.Nodes = append(f.Nodes, n.ID)
		latencies = append(latencies, FormatLatency(FsyncLatency(n))+" on node "+n.ID)
	}
	cause := "an fsync takes " + JoinWithAnd(latencies)
	delay := worstWriteDelay(cluster)
	hasLeader := slices.ContainsFunc(ActiveShards(cluster), func(s api.Shard) bool { return s.Leader != nil })
	switch {
	case !hasLeader:
		f.Condition = "slow disks delay elections: " + cause
	case delay.total() > MaxFsync:
		f.Severe = true
		f.Causes, f.Condition = api.SalesTimingOut, cause
	case delay.total() > SlowFsync:
		f.Causes, f.Condition = api.SalesSlow, cause
	case len(slow) == 1:
		f.Condition = "a disk is slow: " + cause
	default:
		f.Condition = "disks are slow: " + cause
	}
	switch {
	case !hasLeader: // The outage f has the advice about elections.
	case delay.quorum > SlowFsync:
		f.Do = "Every quorum includes a slow disk, so moving leadership does not help. "
	case delay.leader > SlowFsync:
		f.Do = "A node with a much faster disk normally takes over leadership within 10 seconds. " +
			"If that does not happen, run \"stockade cluster drain " + delay.slowestLeader + "\". "
	case cluster.FailureTolerance == 0:
		f.Do = "Do not restart another node, because sales could stop. "
	}
	f.Do += "Check whether another program uses the disk, or whether the volume has reached its IOPS limit."
	return []finding{f}
}

// recoveringDiskFindings returns a note for a node that still avoids leading although its disk is fast again.
func recoveringDiskFindings(n *api.Node) []finding {
	if !n.Alive || !n.SlowDisk || FsyncLatency(n) > SlowFsync {
		return nil
	}
	return []finding{{
		Check: checkNameDisks, Note: true, Link: linkNone, Command: "stockade cluster status", Runbook: "StockadeSlowSync",
		Condition: fmt.Sprintf("the disk of node %s was slow, but an fsync now takes %s", n.ID, FormatLatency(FsyncLatency(n))),
		Do:        "The node leads shards again automatically if its disk stays fast.",
	}}
}
