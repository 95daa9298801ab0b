package exporter

import (
	"context"
	"fmt"

	"stockade/router"
)

// isOfAnotherCluster reports whether two cursors were issued by different clusters.
func isOfAnotherCluster(stored, next string) bool {
	a, b := router.DecodeEventCursor(stored), router.DecodeEventCursor(next)
	return a != nil && b != nil && a.ClusterChecksum != b.ClusterChecksum
}

// isOfSameCluster reports whether two cursors were issued by one cluster. Like isOfAnotherCluster, it returns false for a
// text that names no cluster, such as client.Oldest.
func isOfSameCluster(first, second string) bool {
	a, b := router.DecodeEventCursor(first), router.DecodeEventCursor(second)
	return a != nil && b != nil && a.ClusterChecksum == b.ClusterChecksum
}

// checkClusterChange returns an error if continuing at a recovery cursor would move the destination from its position to an
// unrelated cluster. The caller retries, because a restore may still be running.
func (w *Exporter) checkClusterChange(ctx context.Context, position, recovery string) error {
	isAccepted := isOfSameCluster(w.InitialCursor, recovery)
	if w.Cluster == nil || !isOfAnotherCluster(position, recovery) || isAccepted {
		return nil
	}
	backupAt, _, err := w.Cluster.RestoredBackup(ctx)
	if err != nil {
		return fmt.Errorf("the export's position is from another cluster, and checking for a restore failed: %w", err)
	}
	if backupAt == 0 {
		return fmt.Errorf("the export's position is from another cluster, and this cluster reports no restore: check --target, "+
			"or finish the restore; to export this cluster to the same destination, restart with --after %s", recovery)
	}
	return nil
}
