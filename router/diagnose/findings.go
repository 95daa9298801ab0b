// Package diagnose finds problems in a cluster's status. Each finding states what is wrong, how it affects buyers,
// and what to do. The package performs no I/O.
//
// `stockade doctor`, `stockade cluster status`, the console and the readiness check all use it. The alert rules use
// the same thresholds, which deploy/dashboards keeps in sync.
package diagnose

import (
	"slices"
	"time"

	"stockade/router/api"
)

// A value beyond one of these thresholds is reported as a problem.
const (
	// MaxReplicaLag is the number of committed entries that a replica may have left to apply and still be able to
	// take over from another. It equals half a second at the thousand entries per second that a shard commits under
	// load.
	MaxReplicaLag = 512
	// MemoryWarningRatio is the used fraction of a node's memory for reservations that triggers a warning.
	MemoryWarningRatio = 0.7
	MinDiskFreeRatio   = 0.1                    // The fraction of a disk that must be free.
	MaxClockSkew       = 500 * time.Millisecond // The largest acceptable difference between clocks.
	// FullDiskFreeBytes is the free space below which a disk counts as full.
	FullDiskFreeBytes = 1_000_000
	// SlowFsync is the typical duration of an fsync above which a disk is slow. It is also the duration from which a
	// leader gives way to nodes with much faster disks.
	SlowFsync = 30 * time.Millisecond
	// MaxFsync is the longest fsync with which elections are sure to succeed and requests finish within their default
	// timeout. A node with a slower disk cannot take over from a node that fails.
	MaxFsync = 500 * time.Millisecond
	// MaxRoundTrip is the longest supported round trip between nodes if one shard is active.
	MaxRoundTrip = 20 * time.Millisecond
	// MaxRoundTripWithSeveralShards is lower, because requests then also wait for transfers and for reads of all shards.
	MaxRoundTripWithSeveralShards = 10 * time.Millisecond
	// SlowWriteSeconds is the p99 duration of WAL writes above which a disk stalls too often. Only Prometheus has the
	// history to check it. It must be a histogram bucket boundary.
	SlowWriteSeconds  = 0.1
	CertExpiryWarning = 14 * 24 * time.Hour // The remaining certificate lifetime that triggers a warning.
	// CertExpiryCritical is the remaining certificate lifetime that is urgent. No process starts with an expired
	// certificate.
	CertExpiryCritical = 2 * 24 * time.Hour
	// TokenExpiryWarning is the remaining lifetime of an API token that triggers a warning.
	TokenExpiryWarning = 14 * 24 * time.Hour
	MaxBackupAge       = 3 * time.Hour   // The age at which the latest backup counts as outdated.
	MaxExpiryLag       = 5 * time.Second // How late reservations may be expired.
	// MaxShardTimeLag is the largest acceptable difference between shard time and the nodes' clocks.
	MaxShardTimeLag = 10 * time.Second
)

// These constants are the names of the checks under which `stockade doctor` lists the findings.
const (
	checkNameNodes      = "nodes"
	checkNameVersions   = "versions"
	checkNameShards     = "shards"
	checkNameReplicas   = "replicas"
	checkNameZones      = "zones"
	checkNameInvariants = "invariants"
	checkNameMemory     = "memory"
	checkNameDisks      = "disks"
	checkNameNetwork    = "network"
	checkNameRouters    = "routers"
	checkNameDataFiles  = "data-files"
	checkNameShardTime  = "shard-time"
)

// Findings returns the problems of a cluster, the most severe first and informational notes last. Most descriptions
// begin with the effect on buyers.
func Findings(cluster *api.Cluster) []api.Trouble {
	troubles := describeAll(cluster, allFindings(cluster))
	SortBySeverity(troubles)
	return troubles
}

func allFindings(cluster *api.Cluster) (findings []finding) {
	// Lost files come first, because a restart, which other findings may suggest, would then lose data.
	findings = lostFilesFindings(cluster)
	if unknown := unknownStateFinding(cluster); unknown != nil {
		return append(findings, *unknown)
	}
	if out := outageFinding(cluster); out != nil {
		findings = append(findings, *out)
	} else {
		findings = append(findings, failureToleranceFindings(cluster)...)
		findings = append(findings, inactiveShardFindings(cluster)...)
	}
	findings = append(findings, restoreFindings(cluster)...)
	findings = append(findings, divergenceFindings(cluster)...)
	findings = append(findings, shardTimeFindings(cluster)...)
	findings = append(findings, slowDiskFindings(cluster)...)
	findings = append(findings, poorLinkFindings(cluster)...)
	findings = append(findings, roundTripFindings(cluster)...)
	for i := range cluster.Nodes {
		findings = append(findings, nodeFindings(cluster, &cluster.Nodes[i])...)
		findings = append(findings, diskSpaceFindings(&cluster.Nodes[i])...)
		findings = append(findings, recoveringDiskFindings(&cluster.Nodes[i])...)
		findings = append(findings, lagFindings(cluster, cluster.Nodes[i].ID)...)
	}
	findings = append(findings, cannotConnectFindings(cluster)...) // Sales continue, so other severe findings come first.
	findings = append(findings, failedRouterFindings(cluster)...)
	findings = append(findings, upgradeFindings(cluster)...)
	return append(findings, zoneFindings(cluster)...)
}

// LatencyFindings returns only the findings about slow disks and a slow network.
func LatencyFindings(cluster *api.Cluster) []api.Trouble {
	return describeAll(cluster, slices.Concat(slowDiskFindings(cluster), poorLinkFindings(cluster), roundTripFindings(cluster)))
}

// SortBySeverity sorts findings in place: severe problems, then warnings, then notes.
func SortBySeverity(findings []api.Trouble) {
	rank := func(t api.Trouble) int {
		switch {
		case t.Severe:
			return 0
		case t.Note:
			return 2
		}
		return 1
	}
	slices.SortStableFunc(findings, func(a, b api.Trouble) int { return rank(a) - rank(b) })
}
