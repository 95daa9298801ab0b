package bench

// CrowdResult contains the figures that only the crowd workload has. A response is useful if it is a success, or a
// conflict such as "sold out". For a confirmation, only a success is useful.
type CrowdResult struct {
	// UsefulRate is the number of useful responses per second that the crowd received during the peak, without those
	// to confirmations. OpeningUsefulRate is the same for the first five seconds.
	UsefulRate        float64 `json:"useful_rate"`
	OpeningUsefulRate float64 `json:"opening_useful_rate"`

	Groups []CallGroup `json:"groups"`

	TakenUnits    int64 `json:"taken_units"`    // Units of the drop that are reserved or confirmed at the end.
	OrphanedUnits int64 `json:"orphaned_units"` // Those of them whose caller got an error.
	Handshakes    int64 `json:"tls_handshakes"` // The crowd's TLS handshakes to which a server responded.

	// NormalLatencyMs is the highest median latency of the shoppers that counts as normal. It is 0 if the run lacks
	// one of the quiet phases.
	NormalLatencyMs float64 `json:"normal_latency_ms"`
	// RecoverySeconds is the time after the peak from which every second had a normal latency and no error. It is nil
	// if the run observed no recovery.
	RecoverySeconds *float64        `json:"recovery_seconds"`
	ShopperSeconds  []ShopperSecond `json:"shopper_seconds"`
}

// CallGroup describes the calls of one operation that were due during the peak. The winners' confirmations also count
// after the peak. The latencies are those of all calls that were sent, including failed ones.
type CallGroup struct {
	Operation  string  `json:"operation"`
	Calls      int64   `json:"calls"` // The sum of the next five fields.
	Useful     int64   `json:"useful"`
	Overloaded int64   `json:"overloaded"` // Calls without effect whose last response was "overloaded".
	Failed     int64   `json:"failed"`     // Other calls without effect.
	Unknown    int64   `json:"unknown"`
	NotSent    int64   `json:"not_sent"`
	P50        float64 `json:"p50_ms"`
	P95        float64 `json:"p95_ms"`
}

// ShopperSecond describes the shoppers' calls that were due in one second.
type ShopperSecond struct {
	At     int     `json:"at_seconds"` // It is negative before the peak.
	Calls  int     `json:"calls"`
	Errors int     `json:"errors"` // Calls without a useful response.
	P50    float64 `json:"p50_ms"`
	Max    float64 `json:"max_ms"`
}
