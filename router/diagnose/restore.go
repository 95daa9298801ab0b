package diagnose

import (
	"slices"

	"stockade/router/api"
)

// IsRestoring reports whether a restore is in progress or was interrupted.
func IsRestoring(cluster *api.Cluster) bool {
	return slices.ContainsFunc(cluster.Shards, isClosed)
}

func isClosed(s api.Shard) bool { return s.Restoring }

// restoreFindings reports the shards that a restore has closed as one problem.
func restoreFindings(cluster *api.Cluster) []api.Trouble {
	if !IsRestoring(cluster) {
		return nil
	}
	effect := "Some inactive shards are closed"
	if slices.ContainsFunc(ActiveShards(cluster), isClosed) {
		effect = "Sales are unavailable"
	}
	return []api.Trouble{{
		Check: checkNameShards, Severe: true, Command: "stockade restore FILE",
		What: effect + ": a restore is in progress or was interrupted.",
		Do:   "If it was interrupted, run the restore again with the same backup.",
	}}
}
