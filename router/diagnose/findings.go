// Package diagnose judges what a cluster says of itself: what is wrong, what that means for buyers, and what helps. It
// is pure. `stockade doctor`, `stockade cluster status`, the console and readiness all go by it, and alerts have the
// same limits (deploy/dashboards holds them together).
package diagnose

import (
	"slices"
	"strings"
	"time"

	"stockade/router/api"
)

// Beyond these limits something is wrong.
const (
	// FarBehind is how many committed entries a replica may still have to apply and stand in for another one: half a
	// second at the thousand entries a second that a shard makes under load.
	FarBehind = 512
	// MemoryFilling is the part of a node's memory for reservations from which somebody should know.
	MemoryFilling = 0.7
	LeastFree     = 0.1 // of a disk
	MostOffset    = 500 * time.Millisecond
	SlowWrite     = 0.1 // seconds for a write to the log; one of its buckets
	CertsLeft     = 14 * 24 * time.Hour
	CertsNearly   = 2 * 24 * time.Hour // from then on it is urgent: no process starts without them
	OldBackup     = 24 * time.Hour
	ExpiryLag     = 5 * time.Second
)

// What doctor calls its checks of these findings.
const (
	nodes      = "nodes"
	versions   = "versions"
	shards     = "shards"
	replicas   = "replicas"
	zones      = "zones"
	invariants = "invariants"
	memory     = "memory"
)

// Of lists what is wrong with a cluster, the worst first, and in the end what is good to know. Each sentence begins with what it means for buyers.
func Of(v *api.Cluster) (found []api.Trouble) {
	if out := Outage(v); out != nil {
		found = append(found, *out)
	} else {
		found = append(found, spare(v)...)
	}
	found = append(found, differing(v)...)
	for i := range v.Nodes {
		found = append(found, ofNode(&v.Nodes[i])...)
		found = append(found, lagging(v, v.Nodes[i].ID)...)
	}
	found = append(found, mixedVersions(v)...)
	found = append(found, ofZones(v)...)
	for i := 0; i < len(found) && v.SalesStopped != nil; i++ {
		found[i].What = strings.Replace(found[i].What, "Sales continue", "Sales could continue", 1)
	}
	WorstFirst(found)
	return found
}

// WorstFirst sorts findings.
func WorstFirst(found []api.Trouble) {
	rank := func(t api.Trouble) int {
		switch {
		case t.Severe:
			return 0
		case t.Note:
			return 2
		}
		return 1
	}
	slices.SortStableFunc(found, func(a, b api.Trouble) int { return rank(a) - rank(b) })
}
