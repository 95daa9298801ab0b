// Package diagnose finds problems in a cluster's status. Each finding states what is wrong, how it affects buyers,
// and what to do. The package performs no I/O.
//
// `stockade doctor`, `stockade cluster status`, the console and the readiness check all use it. The alert rules use
// the same thresholds, which deploy/dashboards keeps in sync.
package diagnose

import (
	"slices"
	"strings"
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
	// SlowWriteSeconds is the duration from which a WAL write is slow. It must be a histogram bucket boundary.
	SlowWriteSeconds  = 0.1
	CertExpiryWarning = 14 * 24 * time.Hour // The remaining certificate lifetime that triggers a warning.
	// CertExpiryCritical is the remaining certificate lifetime that is urgent. No process starts with an expired
	// certificate.
	CertExpiryCritical = 2 * 24 * time.Hour
	MaxBackupAge       = 24 * time.Hour  // The age at which the latest backup counts as outdated.
	MaxExpiryLag       = 5 * time.Second // How late reservations may be expired.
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
)

// Findings returns the problems of a cluster, the most severe first and informational notes last. Most descriptions
// begin with the effect on buyers.
func Findings(cluster *api.Cluster) (findings []api.Trouble) {
	if out := OutageFinding(cluster); out != nil {
		findings = append(findings, *out)
	} else {
		findings = append(findings, failureToleranceFindings(cluster)...)
	}
	findings = append(findings, divergenceFindings(cluster)...)
	for i := range cluster.Nodes {
		findings = append(findings, nodeFindings(&cluster.Nodes[i])...)
		findings = append(findings, lagFindings(cluster, cluster.Nodes[i].ID)...)
	}
	findings = append(findings, upgradeFindings(cluster)...)
	findings = append(findings, zoneFindings(cluster)...)
	for i := 0; i < len(findings) && cluster.SalesStopped != nil; i++ {
		findings[i].What = strings.Replace(findings[i].What, "Sales continue", "Sales could continue", 1)
	}
	SortBySeverity(findings)
	return findings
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
