package api

// Sales reports whether all sales in the cluster are stopped.
type Sales struct {
	// Stopped reports whether all sales are stopped.
	Stopped bool `json:"stopped"`
	// Since is the time when sales were last stopped or resumed.
	Since Time `json:"since,omitzero"`
	// By identifies the caller that last stopped or resumed sales, in the format of [Note.Who].
	By string `json:"by,omitempty"`
	// Version increases with every request to stop or resume sales. Send it in If-Match, so that a delayed request
	// cannot override a newer one. It is 0 if the cluster's format version does not support it.
	Version uint64 `json:"version,omitzero"`
	Effect

	// BySKU is the bulk change that paused each SKU individually. It is set only if the cluster's format version
	// does not support a cluster-wide stop. Undo this bulk change to resume sales.
	BySKU *BulkResult `json:"by_sku,omitempty"`
}
