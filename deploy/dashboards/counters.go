package dashboards

// These constants are Grafana's variables for the length of a window.
const (
	zoomWindow    = "$__rate_interval" // It covers one point of a graph, and at least four scrapes.
	selectedRange = "$__range"
)

// counterFunc turns the selector of a counter into an expression for its growth.
type counterFunc func(counter string) string

// rate returns an expression for a counter's growth per second, which follows the zoom of a graph.
func rate(counter string) string { return `rate(` + counter + `[` + zoomWindow + `])` }

// total returns an expression for a counter's growth in the selected time range.
func total(counter string) string { return exactIncrease(counter, selectedRange) }

// exactIncrease returns an expression for a counter's growth in a window. PromQL's increase extrapolates, and would show
// 310 reservations of 300 units. The expression therefore uses it only for a process that has restarted.
func exactIncrease(counter, window string) string {
	samples := `(` + counter + `[` + window + `])`
	difference := `max_over_time` + samples + ` - ` + startValue(counter, window)
	return `(` + difference + ` and resets` + samples + ` == 0 or increase` + samples + `)`
}

// startValue returns an expression for a counter's value at the start of a window. It prefers the last sample before
// the window, because a drop can be over by the first sample inside it.
func startValue(counter, window string) string {
	lowest := `min_over_time(` + counter + `[` + window + `])`
	return `(` + counter + ` offset ` + window + ` <= ` + lowest + ` or ` + lowest + `)`
}

// replicatedRate is like rate for a counter in a shard's replicated state, whose series moves with the leader. The
// result has the given labels. PromQL's rate would take the lower value of a former leader or a restored backup for a
// restart, and count the shard's whole history again.
func replicatedRate(counter, labels string) string {
	value := `max by (` + labels + `) (` + counter + `)`
	change := func(expr string) string { return `delta((` + expr + `)[` + zoomWindow + `:5s])` }
	seconds := change(`0 * ` + value + ` + time()`) // It has the same gaps as the value, so an election causes no dip.
	return `clamp_min(` + change(value) + ` / ` + seconds + `, 0)`
}

// replicatedTotal is like total for a counter in a shard's replicated state. After a restore, it counts from the
// lowest value in the range.
func replicatedTotal(counter, labels string) string {
	return `(max by (` + labels + `) (` + counter + `) - min by (` + labels + `) ` + startValue(counter, selectedRange) + `)`
}

// storefrontOperations matches the operations of the data port, except for batches. rules.yml has the same list.
const storefrontOperations = "reserve|cancel_key|join_waitlist|get_reservation|confirm|cancel|extend|change|exchange|return|ship|" +
	"cancel_shipment|availability|availabilities|list_availability|admission|create_purchase_token|nodes|events"

// serverErrorCodes matches the codes of 5xx responses, except for overloaded. rules.yml has the same list.
const serverErrorCodes = "deadline-exceeded|internal-error|memory-full|not-ready|outcome-unknown|shard-unavailable|stock-unreachable"

// requestSet selects requests as an application sees them, so the items of a batch count instead of the batch. Its
// fields are label matchers.
type requestSet struct{ single, batched string }

var (
	reservationRequests = requestSet{`operation="reserve"`, `operation="reserve_batch"`}
	storefrontRequests  = requestSet{`operation=~"` + storefrontOperations + `"`, `operation=~"reserve_batch|actions_batch|turns_batch|tokens_batch"`}
)

// where returns the requests that also satisfy a label matcher.
func (s requestSet) where(matcher string) requestSet {
	return requestSet{s.single + "," + matcher, s.batched + "," + matcher}
}

// sumBy returns an expression for the rate or the total of the requests, for each value of a label. If the label is
// empty, the result is one series.
func (s requestSet) sumBy(label string, growth counterFunc) string {
	single := growth(`stockade_http_requests_total{` + s.single + `}`)
	batched := growth(`stockade_http_batch_items_total{` + s.batched + `}`)
	return `sum by (` + label + `) (` + single + ` or ` + batched + `)`
}

// shareWithCodes returns an expression for the fraction of the requests whose code matches a pattern. Like the
// recording rules, it divides by at least one request per second.
func (s requestSet) shareWithCodes(pattern string, perSecond counterFunc) string {
	return s.where(`code=~"`+pattern+`"`).sumBy("", perSecond) + ` / clamp_min(` + s.sumBy("", perSecond) + `, 1)`
}
