package api

import (
	"slices"
	"strconv"
	"strings"
)

// Cluster describes the nodes, shards and settings of a cluster.
type Cluster struct {
	// ClusterID is the unique ID of the cluster.
	ClusterID string `json:"cluster_id"`
	// Nodes lists the nodes of the cluster.
	Nodes []Node `json:"nodes"`
	// Routers lists the standalone routers that are known through gossip, and the responding process if it is a
	// router.
	Routers []Router `json:"routers,omitempty"`
	// Shards lists the shards of the cluster, including inactive shards.
	Shards []Shard `json:"shards"`
	// FailureTolerance is the number of nodes that can fail now without any shard losing its quorum or its event
	// history. A node whose disk is too slow for elections counts as failed.
	FailureTolerance int `json:"failure_tolerance"`
	// SurvivesZoneLoss says whether the cluster would survive the loss of any one zone now. It is empty if the
	// responding release does not report it.
	SurvivesZoneLoss ZoneSurvival `json:"survives_zone_loss,omitempty"`
	// SalesStatus says what buyers experience on the active shard that is affected most. It is empty if the responding
	// release does not report it.
	SalesStatus SalesStatus `json:"sales_status,omitempty"`
	// RetentionSeconds is the retention period, in seconds. Canceled and expired reservations and their
	// idempotency keys are kept for this long.
	RetentionSeconds int64 `json:"retention_seconds"`
	// Format is the format version that the cluster uses. All nodes support it.
	Format int `json:"format"`

	// ReturnsForSeconds is the return window, in seconds. It is zero if it is not known yet.
	ReturnsForSeconds int64 `json:"returns_for_seconds,omitzero"`

	// WayBackUntil is the time when the cluster will automatically switch to a newer format version. Until then,
	// you can roll nodes back to the previous release. It is zero unless all nodes support a newer format
	// version.
	WayBackUntil Time `json:"way_back_until,omitzero"`
	// UpgradePostponed reports whether an operator has moved WayBackUntil beyond its default.
	UpgradePostponed bool `json:"upgrade_postponed,omitzero"`

	// RestoredBackupAt is the time from which changes may be missing, because the cluster was restored from a backup.
	// It is zero if the cluster was not restored.
	RestoredBackupAt Time `json:"restored_backup_at,omitzero"`
	// RestoredBackupID identifies the restored backup. It is empty if the cluster was not restored, or was restored before
	// format 11.
	RestoredBackupID string `json:"restored_backup_id,omitempty"`

	// SalesStopped describes the cluster-wide stop of all sales. It is nil unless sales are stopped.
	SalesStopped *Sales `json:"sales_stopped,omitempty"`
	// SalesVersion is the current [Sales.Version], whether or not sales are stopped.
	SalesVersion uint64 `json:"sales_version,omitzero"`

	// Operations lists the pending cluster operations. The list is empty when all changes are complete.
	Operations []Operation `json:"operations,omitzero"`
}

// SalesStatus says what happens to new reservations. Later releases may add values.
type SalesStatus string

// These are the values of a [SalesStatus].
const (
	SalesNormal      SalesStatus = "normal"      // Reservations are accepted.
	SalesSlow        SalesStatus = "slow"        // Slow disks delay reservations.
	SalesTimingOut   SalesStatus = "timing_out"  // Disks are so slow that reservations may time out.
	SalesMemoryFull  SalesStatus = "memory_full" // A node of the shard has reached its memory limit.
	SalesAllStopped  SalesStatus = "stopped"     // An operator has stopped all sales.
	SalesRestoring   SalesStatus = "restoring"   // A restore is in progress or was interrupted.
	SalesUnavailable SalesStatus = "unavailable" // The shard has no leader.
	SalesUnknown     SalesStatus = "unknown"     // The responding process reaches too few nodes to know.
)

// ZoneSurvival says whether every active shard would keep its quorum if any one zone were lost.
type ZoneSurvival string

// These are the values of a [ZoneSurvival].
const (
	ZoneSurvivalYes ZoneSurvival = "yes"
	ZoneSurvivalNo  ZoneSurvival = "no"
	// ZoneSurvivalUnknown means that a node has no zone, or that the replicas of a shard cannot be reached.
	ZoneSurvivalUnknown ZoneSurvival = "unknown"
)

// Node describes the status of one node.
type Node struct {
	// ID is the ID of the node.
	ID string `json:"id"`
	// HTTP is the address of the node's data port.
	HTTP string `json:"http"`
	// Ops is the address of the node's admin port.
	Ops string `json:"ops"`
	// Peer is the address of the node's peer port, which carries traffic within the cluster.
	Peer string `json:"peer"`
	// Alive reports whether the node is responding.
	Alive bool `json:"alive"`
	// Fallback has the same meaning as [NodeAddress.Fallback].
	Fallback bool `json:"fallback,omitzero"`
	// Version is the node's release and commit, as printed by "stockade version".
	Version string `json:"version"`
	// Format is the newest format version that the node supports.
	Format int `json:"format"`
	// Zone is the failure domain that the node reported at its last start.
	Zone string `json:"zone,omitempty"`
	// State is the administrative state of the node. "serving" is the normal state. A "drained" node leads no
	// shards. A "leaving" node is being removed. A "lost" node can be replaced by an empty node with the same
	// ID.
	State string `json:"state"`
	// Seen is the time when the node last responded. It is set only if Alive is false.
	Seen Time `json:"seen,omitzero"`
	// Fault is the data fault that stopped the node, if any.
	Fault *Fault `json:"fault,omitzero"`

	// MemoryUsed is the fraction of the node's memory budget that is in use. At 1 or above, the node's shards
	// reject new reservations.
	MemoryUsed float64 `json:"memory_used,omitzero"`

	// The following measurements are zero if the node is not responding, or if its release does not report them.

	// MemoryBytes is the memory that the node's process uses.
	MemoryBytes uint64 `json:"memory_bytes,omitzero"`
	// DiskFreeBytes is the free space of the file system that contains the data directory.
	DiskFreeBytes uint64 `json:"disk_free_bytes,omitzero"`
	// DiskTotalBytes is the size of that file system.
	DiskTotalBytes uint64 `json:"disk_total_bytes,omitzero"`
	// DiskError is the reason why the node failed to measure that file system. It is empty unless the measurement failed.
	DiskError string `json:"disk_error,omitempty"`
	// FsyncMS is the typical duration of the node's most recent fsyncs, in milliseconds.
	FsyncMS float64 `json:"fsync_ms,omitzero"`
	// SlowDisk reports whether the node may not lead shards because its disk is much slower than those of the
	// other nodes.
	SlowDisk bool `json:"slow_disk,omitzero"`
	// LostFiles says which data file was removed or replaced while the node ran, or is empty. Such a node counts
	// toward no quorum, and keeps its data in memory for a backup.
	LostFiles string `json:"lost_files,omitzero"`
	// LostFilesAreBack reports whether all data files are in place again, so that a restart repairs the node. LostFiles
	// stays set until that restart.
	LostFilesAreBack bool `json:"lost_files_are_back,omitzero"`
	// CannotConnect reports whether the node accepts connections from the other nodes, but cannot open any to them.
	// Such a node receives no leadership.
	CannotConnect bool `json:"cannot_connect,omitzero"`
	// RoundTripMS is the network round trip within which the node reaches a majority of the nodes, in
	// milliseconds.
	RoundTripMS float64 `json:"round_trip_ms,omitzero"`
	// PoorLink reports whether the node's network link has recently lost packets or gone down repeatedly. Such a node
	// leads shards only if no other node is better. The other nodes report this even if the node is not responding.
	PoorLink bool `json:"poor_link,omitzero"`
	// StartedAt is the time when the node started.
	StartedAt Time `json:"started_at,omitzero"`
}

// Router describes the status of one standalone router.
type Router struct {
	// ID is the ID of the router.
	ID string `json:"id"`
	// HTTP is the address of the router's data port. It is empty if the router's release does not report it.
	HTTP string `json:"http,omitempty"`
	// Ops is the address of the router's admin port. It is empty if the router's release does not report it.
	Ops string `json:"ops,omitempty"`
	// Alive reports whether the router is responding. A router that fails stays in the list for some minutes. A
	// router that shuts down is removed immediately.
	Alive bool `json:"alive"`
	// Version is the router's release and commit. It is empty if the router's release does not report it.
	Version string `json:"version,omitempty"`
	// StartedAt is the time when the router started.
	StartedAt Time `json:"started_at,omitzero"`
	// Seen is the time when the router was found to have failed. It is set only if Alive is false.
	Seen Time `json:"seen,omitzero"`
}

// Fault describes data corruption, a full disk, or a divergence from other replicas, that caused a node to exit.
// The fault is reported until you delete fault.json from the node's data directory, unless Data is true.
type Fault struct {
	// At is the time when the fault was detected.
	At Time `json:"at"`
	// Shard is the affected shard. It is nil if the fault affects all of the node's data.
	Shard *int `json:"shard,omitzero"`
	// Reason is a description of the fault.
	Reason string `json:"reason"`
	// Data reports whether the cause is a corrupt or full disk, or other nodes that were started from stale
	// disks. In that case, no stock total or state hash was wrong, and the fault is reported only until the node
	// runs again.
	Data bool `json:"data,omitzero"`
	// DiskFull reports whether the node exited because its disk is full. Its data is intact. Data is also true.
	DiskFull bool `json:"disk_full,omitzero"`
}

// SplitRequest activates further shards of a cluster that has one active shard.
type SplitRequest struct {
	// To is the number of active shards after the split, at least 2.
	To int64 `json:"to"`
}

// ReturnsForRequest sets the return window, which is how long sold units can be returned.
type ReturnsForRequest struct {
	// Seconds is the new return window, in seconds.
	Seconds int64 `json:"seconds"`
}

// ReturnsFor is the response to a [ReturnsForRequest].
type ReturnsFor struct {
	// Seconds is the new return window, in seconds.
	Seconds int64 `json:"seconds"`
	// WasSeconds is the previous return window, in seconds. It is zero if it was not known yet.
	WasSeconds int64 `json:"was_seconds,omitzero"`
	// Forgets is an upper bound on the number of sales that the new window purges. It excludes the overdue orders
	// that stay.
	Forgets int `json:"forgets"`
}

// TimeAdvance describes how far shard time moves to catch up with the nodes' clocks, and what happens early as a result.
type TimeAdvance struct {
	// To is the time on which the clocks of a majority of the nodes agree.
	To Time `json:"to"`
	// Seconds is how far the shard with the largest lag moves. It is zero if no shard lags by a second or more.
	Seconds float64 `json:"seconds"`
	// ExpiringReservations is the number of reservations that expire early, without waitlist offers.
	ExpiringReservations int `json:"expiring_reservations"`
	// ExpiringOffers is the number of waitlist offers that expire early.
	ExpiringOffers int `json:"expiring_offers"`
	// ExpiringWaitlistEntries is the number of waitlist entries that expire early, before they get an offer.
	ExpiringWaitlistEntries int `json:"expiring_waitlist_entries"`
	// OpeningSales is the number of SKUs whose sale opens.
	OpeningSales int `json:"opening_sales"`
	// EndingSales is the number of SKUs whose sale ends.
	EndingSales int `json:"ending_sales"`
	// ShortenedDraws is the number of SKUs whose draw is skipped in whole or in part. The buyers whose turns are skipped
	// can all reserve at once.
	ShortenedDraws int `json:"shortened_draws"`
}

// UpgradeDeadline is the time at which the cluster finalizes an upgrade automatically.
type UpgradeDeadline struct {
	// WayBackUntil has the same meaning as [Cluster.WayBackUntil].
	WayBackUntil Time `json:"way_back_until"`
}

// Operations lists the pending cluster operations.
type Operations struct {
	// Operations lists the pending operations. The list is empty when all changes are complete.
	Operations []Operation `json:"operations"`
	// Restore is the progress of a restore that was sent to the responding node. It is nil if there is none.
	Restore *RestoreProgress `json:"restore,omitzero"`
	// FailureTolerance is the number of nodes that could fail after the removal without any shard losing its
	// quorum. It is set only in the preview of a removal.
	FailureTolerance *int `json:"failure_tolerance,omitzero"`
	// Warnings says if a removal may lose sales history and audit records, or waits for a node that is down. The preview of
	// a removal also warns about a lack of memory and a loss of zone tolerance.
	Warnings []string `json:"warnings,omitzero"`
	// SurvivesZoneLoss says whether the cluster would survive the loss of a zone after the removal. It is set only in the
	// preview of a removal.
	SurvivesZoneLoss ZoneSurvival `json:"survives_zone_loss,omitzero"`
	// ReceivingNodes lists the nodes that would receive a replica. It is set only in the preview of a removal.
	ReceivingNodes []ReceivingNode `json:"receiving_nodes,omitzero"`
}

// ReceivingNode describes a node that would receive replicas if another node were removed.
type ReceivingNode struct {
	// Node is the ID of the node.
	Node string `json:"node"`
	// EstimatedMemoryUsed is the expected [Node.MemoryUsed] with the new replicas. It is nil if it is unknown, because a
	// node is down.
	EstimatedMemoryUsed *float64 `json:"estimated_memory_used,omitzero"`
}

// Operation describes a pending change to a node or to one of its replicas.
type Operation struct {
	// Kind is the type of the operation:
	//
	//   - "awaited": the shard has no quorum and is waiting for this unreachable node.
	//   - "fills": a replica of the shard is being copied to the node.
	//   - "drops": an old replica is being removed from the node.
	//   - "leads": the shard's leadership is being transferred to the node.
	//   - "leaves": the node is being removed.
	//   - "missing": the node has lost its data, and its replacement has not joined yet.
	Kind string `json:"kind"`
	// Node is the ID of the affected node.
	Node string `json:"node"`
	// Shard is the number of the affected shard. It is nil if the operation concerns the whole node.
	Shard *int `json:"shard,omitzero"`
	// Percent is the percentage of the shard's log or event history that the replica has received. It is set only if
	// Kind is "fills".
	Percent *int `json:"percent,omitzero"`
	// EventHistory reports whether a "fills" operation copies the event history. The replica then already votes.
	EventHistory bool `json:"event_history,omitzero"`
}

// NodeList lists the nodes that a client of the data port can use.
type NodeList struct {
	// ClusterID is the unique ID of the cluster.
	ClusterID string `json:"cluster_id"`
	// Nodes lists the nodes of the cluster.
	Nodes []NodeAddress `json:"nodes"`
	// FromRouter reports whether a standalone router has sent the list. A client should then keep its configured
	// addresses, and use the nodes only as a last resort.
	FromRouter bool `json:"from_router,omitzero"`
	// ReturnsForSeconds is the same as [Cluster.ReturnsForSeconds].
	ReturnsForSeconds int64 `json:"returns_for_seconds,omitzero"`
	// RestoredBackupAt is the same as [Cluster.RestoredBackupAt].
	RestoredBackupAt Time `json:"restored_backup_at,omitzero"`
	// AwaitsReentry is the same as [Sales.AwaitsReentry].
	AwaitsReentry bool `json:"awaits_reentry,omitzero"`
}

// NodeAddress contains the address of a node's data port.
type NodeAddress struct {
	// ID is the ID of the node.
	ID string `json:"id"`
	// HTTP is the address of the node's data port.
	HTTP string `json:"http"`
	// Alive reports whether the node responded within the last two seconds.
	Alive bool `json:"alive"`
	// Fallback reports whether the node should receive requests only if the other nodes fail. It is true if the
	// node leads an active shard, and the cluster has at least four other usable nodes or standalone routers per
	// active shard, of which at least two are nodes. It is also true if the node has a poor link (see
	// [Node.PoorLink]), and most nodes are usable.
	Fallback bool `json:"fallback,omitzero"`
}

// Shard describes the replication status of one shard.
type Shard struct {
	// Shard is the number of the shard.
	Shard int `json:"shard"`
	// Idle reports whether the shard is inactive. An inactive shard has no stock and serves no reservations.
	Idle bool `json:"idle,omitempty"`
	// Restoring reports whether the shard is closed, because a restore is in progress or was interrupted.
	Restoring bool `json:"restoring,omitzero"`
	// Leader is the ID of the leader's node, or nil if no leader is known.
	Leader *string `json:"leader"`
	// LeaderSince is the time when Leader last changed.
	LeaderSince Time `json:"leader_since,omitzero"`
	// PinnedLeader is the ID of the node that an operator chose as the shard's leader, if any. That node leads
	// whenever it is healthy.
	PinnedLeader string `json:"pinned_leader,omitempty"`
	// Term is the current Raft term.
	Term uint64 `json:"term"`
	// Voters lists the IDs of the nodes that have a voting replica of the shard.
	Voters []string `json:"voters"`
	// CommitIndex is the index of the latest committed Raft log entry.
	CommitIndex uint64 `json:"commit_index"`
	// AppliedIndex is the index of the latest applied Raft log entry.
	AppliedIndex uint64 `json:"applied_index"`
	// Lag is the number of committed log entries that the slowest reachable replica has not applied yet.
	Lag uint64 `json:"lag"`
	// TimeLagSeconds is how far shard time is behind the time on which the clocks of a majority of the nodes agree. It
	// is negative if shard time is ahead. It is nil if the shard has no ready leader, or if no majority agrees.
	TimeLagSeconds *float64 `json:"time_lag_seconds,omitzero"`
	// Replicas lists the replicas on reachable nodes.
	Replicas []Replica `json:"replicas"`
}

// Replica describes the replica of a shard on one node. Replicas with the same Applied must have the same
// Hash. Different hashes mean that a replica has diverged.
type Replica struct {
	// Node is the ID of the node that hosts the replica.
	Node string `json:"node"`
	// AppliedIndex is the index of the latest Raft log entry that the replica has applied.
	AppliedIndex uint64 `json:"applied_index"`
	// Rebuilding reports whether the replica has lost its log and is being rebuilt. It does not vote until it
	// has caught up.
	Rebuilding bool `json:"rebuilding,omitzero"`
	// EventHistoryPercent is the percentage of the event history that the replica has. It is set only while the replica
	// copies missing events from the other replicas.
	EventHistoryPercent *int `json:"event_history_percent,omitzero"`
	// EventHistoryShortened reports whether low disk space has left the replica with less than 90% of the shard's longest
	// event history.
	EventHistoryShortened bool `json:"event_history_shortened,omitzero"`
	// Applied is the total number of commands that the replica has applied.
	Applied uint64 `json:"applied"`
	// Hash is the rolling hash of the replica's first Applied commands and their results, as 16 hexadecimal
	// digits.
	Hash string `json:"hash"`
}

// Readiness is the response to GET /readyz?verbose=1.
type Readiness struct {
	// Ready reports whether the process should receive requests.
	Ready bool `json:"ready"`
	// AcceptsPlain reports whether the process also accepts connections without TLS, as it does during a
	// migration to TLS.
	AcceptsPlain bool `json:"accepts_plain,omitempty"`
	// CopyingHistory reports whether the node is still copying the sales history, the audit log or the event history
	// from other nodes. It does not affect Ready.
	CopyingHistory bool `json:"copying_history,omitempty"`

	// Shards lists the readiness of each shard.
	Shards []ShardReadiness `json:"shards,omitempty"`
	// Warnings describes slow disks and a slow network anywhere in the cluster. They do not affect Ready. The
	// list is set only with strict=1 or cluster=1.
	Warnings []string `json:"warnings,omitempty"`
}

// ShardReadiness reports whether the responding node or router can use a shard.
type ShardReadiness struct {
	// Shard is the number of the shard.
	Shard int `json:"shard"`
	// Ready reports whether the shard is ready.
	Ready bool `json:"ready"`
	// Missing describes why the shard is not ready.
	Missing string `json:"missing,omitempty"`
	// Since is the time when the shard stopped being ready.
	Since Time `json:"since,omitzero"`
}

// ShardList formats shard numbers for display, such as "shard 3" or "shards 0-5, 7".
func ShardList(shards []int) string {
	shards = slices.Sorted(slices.Values(shards))
	var words []string
	for i := 0; i < len(shards); {
		last := i
		for last+1 < len(shards) && shards[last+1] == shards[last]+1 {
			last++
		}
		word := strconv.Itoa(shards[i])
		if last > i {
			word += "-" + strconv.Itoa(shards[last])
		}
		words = append(words, word)
		i = last + 1
	}
	if len(shards) == 1 {
		return "shard " + words[0]
	}
	return "shards " + strings.Join(words, ", ")
}
