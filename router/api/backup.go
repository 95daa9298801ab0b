package api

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
