package api

// Sales reports whether all sales in the cluster are stopped.
type Sales struct {
	// Stopped reports whether all sales are stopped.
	Stopped bool `json:"stopped"`
	// Since is the time when sales were last stopped or resumed.
	Since Time `json:"since,omitzero"`
	// By identifies the caller that last stopped or resumed sales, in the format of [Note.Who].
	By string `json:"by,omitempty"`
	// AwaitsReentry reports whether the cluster may lack orders after a restore. Resuming sales then meets
	// [ObjectionMissingOrders].
	AwaitsReentry bool `json:"awaits_reentry,omitzero"`
	// HasReentryGap reports whether a re-entry has found a gap in its sources, which no later run has closed.
	HasReentryGap bool `json:"reentry_gap,omitzero"`
	// Version increases with every request to stop or resume sales. Send it in If-Match, so that a delayed request
	// cannot override a newer one.
	Version uint64 `json:"version,omitzero"`
	// PausedSKUs lists the SKUs that were paused before sales resumed, because turns of their draws had passed during the
	// stop. It is set only in the response to that request.
	PausedSKUs []string `json:"paused_skus,omitempty"`
	Effect
}
