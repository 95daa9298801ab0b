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
	// cannot override a newer one.
	Version uint64 `json:"version,omitzero"`
	Effect
}
