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

	Capacity *Capacity `json:"capacity,omitempty"` // It is nil if the run omitted the measurement.
	// MissedDemand is the number of calls that were rejected as sold out. The cluster's reports keep counting them.
	MissedDemand int64   `json:"missed_demand"`
	Cleanup      Cleanup `json:"cleanup"`
	Verdict      Verdict `json:"verdict"`

	hasOpenedEarly  bool    // The crowd reserved a unit more than maxClockOffset before the peak.
	lastUnitSeconds float64 // The time from the start of the peak until the crowd reserved its last unit.
}

// Capacity is the highest rate of useful responses through the crowd's application, over warm connections.
type Capacity struct {
	UsefulRate float64 `json:"useful_rate"`
	// Limit is set if the load generator or its machine limited the rate. The cluster may then be able to serve more.
	Limit         string `json:"limit,omitempty"`
	FailureReason string `json:"failed,omitempty"` // Why the measurement could not finish.
}

// Cleanup describes the removal of the data that a run has created.
type Cleanup struct {
	SKUPrefix            string `json:"sku_prefix"` // The names of all SKUs of the run start with it.
	CanceledReservations int64  `json:"canceled_reservations"`
	ReturnedOrders       int64  `json:"returned_orders"`
	FailureReason        string `json:"failed,omitempty"` // Why SKUs may be left.
}

// VerdictStatus says whether a drop would have worked.
type VerdictStatus string

// These constants are the statuses of a verdict.
const (
	Ready        VerdictStatus = "ready"
	NotReady     VerdictStatus = "not_ready"
	Inconclusive VerdictStatus = "inconclusive" // The run did not test the whole drop, or the load generator was a limit.
)

// Verdict is the conclusion of a rehearsal. Its texts are for people, and can change between releases.
type Verdict struct {
	Status    VerdictStatus `json:"status"`
	Summary   string        `json:"summary"`
	Findings  []string      `json:"findings,omitempty"`
	NextSteps []string      `json:"next_steps"`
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

	// Failures lists the calls that were not useful, most frequent cause first. It also lists the conflicts that a
	// working drop does not return, although they count as useful.
	Failures []Failure `json:"failures,omitempty"`

	opening *CallGroup // The calls that were due in the first five seconds of the peak.
}

// Failure counts the calls of a group that failed for the same reason.
type Failure struct {
	Cause
	Calls int64 `json:"calls"`
}

var groupLabels = map[string]string{
	"availability":    "availability reads",
	"reserve":         "reservations",
	"admission":       "admission polls",
	"token":           "purchase tokens",
	"wait":            "waits",
	"turn":            "reads of a turn",
	"confirm":         "winners' confirmations",
	"shopper_reserve": "shoppers' reservations",
	"shopper_confirm": "shoppers' confirmations",
}

// Label returns the name of the group's calls in a report.
func (g *CallGroup) Label() string { return groupLabels[g.Operation] }

// ShopperSecond describes the shoppers' calls that were due in one second.
type ShopperSecond struct {
	At     int     `json:"at_seconds"` // It is negative before the peak.
	Calls  int     `json:"calls"`
	Errors int     `json:"errors"` // Calls without a useful response.
	P50    float64 `json:"p50_ms"`
	Max    float64 `json:"max_ms"`
}
