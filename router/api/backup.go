package api

// HeaderWillAcknowledge is the request header with which the download of a backup announces a [StoredBackup]. Its value is
// "true". Without the header, the backup counts for monitoring as soon as it is sent.
const HeaderWillAcknowledge = "X-Will-Acknowledge"

// StoredBackup acknowledges that a downloaded backup has been stored.
type StoredBackup struct {
	// ClusterID is the ID of the cluster that was backed up.
	ClusterID string `json:"cluster_id"`
	// TakenAt is the time when the backup was taken.
	TakenAt Time `json:"taken_at"`
}

// Restored is the response to a restore from a backup. Changes that were made between TakenAt and RestoredAt
// are not in the restored cluster.
type Restored struct {
	// ClusterID is the ID of the cluster that was backed up.
	ClusterID string `json:"cluster_id"`
	// TakenAt is the time when the backup was taken.
	TakenAt Time `json:"taken_at"`
	// RestoredAt is the time when the backup was restored.
	RestoredAt Time `json:"restored_at"`
	// SKUs is the number of restored SKUs.
	SKUs int `json:"skus"`
	// OnHand is the total number of on-hand units of all SKUs.
	OnHand int64 `json:"on_hand"`
	// Reservations is the number of reservations that were open in the backup. Reservations whose TTL has passed
	// expire immediately.
	Reservations int `json:"reservations"`
}

// RestoreProgress describes a restore that is running.
type RestoreProgress struct {
	// Phase is the current step. The last two steps are repeated for each shard.
	//
	//   - "verifying": the node is checking the backup.
	//   - "replicating": a shard's data is being copied to its replicas.
	//   - "loading": the replicas are loading that data into memory.
	Phase string `json:"phase"`
	// Percent is the percentage of the backup that has been verified or, in the later phases, copied.
	Percent int `json:"percent"`
}
