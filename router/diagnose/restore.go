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
func restoreFindings(cluster *api.Cluster) []finding {
	if !IsRestoring(cluster) {
		return nil
	}
	f := finding{
		Check: checkNameShards, Severe: true, Command: "stockade restore FILE", Causes: api.SalesRestoring, Link: linkNone,
		Condition: "a restore is in progress or was interrupted",
		Do:        "If it was interrupted, run the restore again with the same backup.",
	}
	if !slices.ContainsFunc(ActiveShards(cluster), isClosed) {
		f.Condition = "some inactive shards are closed: " + f.Condition
	}
	return []finding{f}
}
