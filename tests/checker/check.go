package checker

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/anishathalye/porcupine"
)

// Rules are the properties of the cluster that a check depends on.
type Rules struct {
	// InitialStock is the initial number of units of each SKU.
	InitialStock map[string]int
	// MaxClockAhead is how far a shard's log time may be ahead of the recorder's clock. MaxClockBehind is how far
	// it may be behind.
	MaxClockAhead, MaxClockBehind time.Duration
	// MaxRejectionStaleness is how old the stock levels behind a rejection may be when the call begins.
	MaxRejectionStaleness time.Duration
	// AllowLateConfirm is true if an expired reservation can still be confirmed while units are available.
	AllowLateConfirm bool
	// LinearizationTimeout limits the search for a linearization of all calls of one SKU. If it expires, the SKU is
	// reported as undecided. If it is 0, only the totals of each SKU are checked.
	LinearizationTimeout time.Duration
}

// FinalState is the state of the cluster after all calls have ended.
type FinalState struct {
	// At is the time when the state was read.
	At time.Duration
	// StatusByReservationID maps the IDs of some reservations to their states: Reserved, Sold, FullyReturned, Canceled
	// or Expired.
	StatusByReservationID map[string]Outcome
	// ReservationUnits maps the same IDs to their units. A value of 0 means that there are none or the number is
	// unknown.
	ReservationUnits map[string]int
	// ReservedOrCommitted is the number of units of each SKU that are reserved, or sold and not shipped.
	ReservedOrCommitted map[string]int
	// OnHand is the number of on-hand units of each SKU. The level of a missing SKU is not checked.
	OnHand map[string]int
}

// Violation describes responses that no correct cluster could have given.
type Violation struct {
	Description string // One sentence that describes the violation.
	Calls       []Call // The calls that prove the violation.
}

// String implements fmt.Stringer.
func (v Violation) String() string {
	var b strings.Builder
	b.WriteString(v.Description)
	for _, c := range v.Calls {
		fmt.Fprintf(&b, "\n  %9.3f to %9.3f s  client %d at %s: %s %s, %d of %s%s: %s %s",
			c.Begin.Seconds(), c.End.Seconds(), c.Client, c.Server, c.Kind, c.Key,
			c.Units, c.SKU, c.formatOptionalFields(), c.Outcome, c.ID)
	}
	return b.String()
}

// formatOptionalFields formats those optional fields of a call that are set.
func (c *Call) formatOptionalFields() (text string) {
	if c.OperationKey != "" {
		text += " by " + c.OperationKey
	}
	if c.TTL != 0 {
		text += fmt.Sprintf(" for %v", c.TTL)
	}
	if c.Expires != 0 {
		text += fmt.Sprintf(", ends at %.3f s", c.Expires.Seconds())
	}
	if c.ReservationUnits != 0 {
		text += fmt.Sprintf(", has %d", c.ReservationUnits)
	}
	if c.ShippedUnits != 0 {
		text += fmt.Sprintf(", shipped %d", c.ShippedUnits)
	}
	if c.Note != "" {
		text += " (" + c.Note + ")"
	}
	return text
}

// Report is the result of a check.
type Report struct {
	Violations      []Violation
	Calls           int
	UnknownOutcomes int // The number of calls with an unknown outcome.
	ReservationKeys int // The number of reservation keys that were checked.
	StockRejections int
	Succeeded       map[Kind]int // The number of successful calls, including retries.
	// LinearizedSKUs lists the SKUs for which a linearization of all calls was found. UndecidedSKUs lists the SKUs that
	// had too many calls, or whose search timed out. The search is skipped for SKUs with expired reservations. The
	// totals of every SKU are checked in any case.
	LinearizedSKUs, UndecidedSKUs []string
}

// String summarizes the report in one line.
func (r Report) String() string {
	return fmt.Sprintf("%d calls, %d of them with an unknown outcome; %d keys and %d rejections; succeeded: %v; "+
		"linearized SKUs: %v, undecided: %v; %d violations",
		r.Calls, r.UnknownOutcomes, r.ReservationKeys, r.StockRejections, r.Succeeded, r.LinearizedSKUs, r.UndecidedSKUs, len(r.Violations))
}

// Check checks a history against the rules and the final state, which may be nil.
func Check(calls []Call, rules Rules, final *FinalState) Report {
	c := &checker{
		rules: rules, report: Report{Calls: len(calls), Succeeded: map[Kind]int{}},
		holds: map[string][]unitHold{}, rejections: map[string][]stockRejection{}, maybeReservedAfterRejection: map[string]int{},
	}
	for i := range calls {
		c.historyEnd = max(c.historyEnd, calls[i].End+1)
		c.checkCall(&calls[i])
	}
	calls, c.stockChanges = splitStockChanges(calls)
	keys, callsByKey := groupByKey(calls)
	c.report.ReservationKeys = len(keys)
	c.checkUniqueIDs(calls)
	for _, key := range keys {
		c.checkKey(key, callsByKey[key], final)
	}
	for _, sku := range slices.Sorted(maps.Keys(rules.InitialStock)) {
		c.checkSKU(sku)
		if final != nil {
			c.checkFinalState(sku, final)
		}
	}
	return c.report
}

// checker holds the state of one call of Check.
type checker struct {
	rules        Rules
	historyEnd   time.Duration // A time after the end of all calls.
	report       Report
	holds        map[string][]unitHold // by SKU
	stockChanges map[string][]unitChange
	rejections   map[string][]stockRejection
	// maybeReservedAfterRejection has, for each SKU, the units that a delayed attempt may have reserved after its retry
	// was rejected.
	maybeReservedAfterRejection map[string]int
}

func (c *checker) addViolation(calls []Call, format string, args ...any) {
	c.report.Violations = append(c.report.Violations, Violation{fmt.Sprintf(format, args...), calls})
}

// checkCall counts a call in the report, and checks the rules that need no other calls.
func (c *checker) checkCall(call *Call) {
	if call.hasUnknownOutcome() {
		c.report.UnknownOutcomes++
	}
	if slices.Contains(successOutcomes[call.Kind], call.Outcome) || call.Outcome == StockChanged {
		c.report.Succeeded[call.Kind]++
	}
	if call.hasInvalidResponse() {
		c.addViolation([]Call{*call}, "%s of key %s got an invalid response with the outcome %q: %s",
			call.Kind, call.Key, call.Outcome, call.Note)
	}
	if call.Kind == Extend && call.Outcome == Reserved && call.Expires != 0 && call.Expires+c.rules.MaxClockBehind < call.Begin+call.TTL {
		c.addViolation([]Call{*call}, "key %s was extended by less than requested", call.Key)
	}
}

// checkUniqueIDs reports a violation if two idempotency keys got the same reservation.
func (c *checker) checkUniqueIDs(calls []Call) {
	first := map[string]Call{}
	for _, call := range calls {
		if call.Kind != Reserve || call.ID == "" {
			continue
		}
		if other, known := first[call.ID]; known && other.Key != call.Key {
			c.addViolation([]Call{other, call}, "two keys have reservation %s", call.ID)
		} else if !known {
			first[call.ID] = call
		}
	}
}

// checkKey checks that the calls of one key are linearizable. It records the key's holds and rejections for
// checkSKU.
func (c *checker) checkKey(key string, calls []Call, final *FinalState) {
	all := calls
	if final != nil {
		all = append(slices.Clone(calls), finalStateAsReadCalls(calls, final, max(c.historyEnd, final.At))...)
	}
	if !porcupine.CheckOperations(reservationModel(&c.rules), toOperations(all)) {
		c.addViolation(all, "the calls of key %s are not linearizable", key)
	}
	if h, mayExist := holdFromCalls(key, all, c.rules.MaxClockAhead, c.historyEnd); mayExist {
		c.holds[h.sku] = append(c.holds[h.sku], h.splitByCartChanges(calls)...)
	} else if slices.ContainsFunc(calls, func(call Call) bool { return call.Kind == Reserve && call.hasUnknownOutcome() }) {
		c.maybeReservedAfterRejection[h.sku] += h.units
	}
	for _, call := range calls {
		if call.Outcome == InsufficientStock {
			c.report.StockRejections++
			periodStart := earliestDecisionTime(&call, calls) - c.rules.MaxRejectionStaleness
			c.rejections[call.SKU] = append(c.rejections[call.SKU], stockRejection{call, periodStart})
		}
	}
}

// finalStateAsReadCalls returns at most one read call, which reports the final state of a key's reservation. It returns
// nil if that state is not known.
func finalStateAsReadCalls(calls []Call, final *FinalState, end time.Duration) (reads []Call) {
	for _, call := range calls {
		status, known := final.StatusByReservationID[call.ID]
		if call.ID != "" && known && len(reads) == 0 {
			reads = append(reads, Call{
				Server: "the end", Kind: Read, Key: call.Key, ID: call.ID, SKU: call.SKU, Units: call.Units,
				ReservationUnits: final.ReservationUnits[call.ID], Span: Span{end, end}, Outcome: status,
			})
		}
	}
	return reads
}

// checkSKU checks that a SKU was never oversold, and that each rejection for insufficient stock was justified.
func (c *checker) checkSKU(sku string) {
	stock := c.rules.InitialStock[sku]
	holds := c.holds[sku]
	changes := c.stockChanges[sku]
	for _, l := range minTakenLevels(holds, changes) {
		if l.units > stock {
			_, upper := stockBoundsAt(stock, changes, l.at)
			c.addViolation(nil, "%d units of %s are reserved or sold at %v, but the stock is at most %d",
				l.units-stock+upper, sku, l.at, upper)
			break
		}
	}
	taken := maxTakenLevels(holds, changes)
	for _, r := range c.rejections[sku] {
		if available := stock - peakLevel(taken, r.earliestStockReadAt, r.call.End); available >= r.call.Units {
			c.addViolation([]Call{r.call}, "%d units of %s were rejected, but at least %d were available throughout",
				r.call.Units, sku, available)
		}
	}
	c.linearizeSKU(sku, holds, c.rejections[sku])
}

// maxLinearizedOperations limits the operations of a SKU for which a linearization is searched. The memory for the
// search grows with the square of their number.
const maxLinearizedOperations = 5000

// linearizeSKU searches for a linearization of all operations on a SKU's units, and adds the result to the report.
func (c *checker) linearizeSKU(sku string, holds []unitHold, rejections []stockRejection) {
	if c.rules.LinearizationTimeout == 0 {
		return
	}
	all, ok := skuOperations(holds, c.stockChanges[sku], rejections)
	if !ok {
		return
	}
	if len(all) > maxLinearizedOperations {
		c.report.UndecidedSKUs = append(c.report.UndecidedSKUs, sku)
		return
	}
	switch porcupine.CheckOperationsTimeout(skuModel(c.rules.InitialStock[sku]), all, c.rules.LinearizationTimeout) {
	case porcupine.Ok:
		c.report.LinearizedSKUs = append(c.report.LinearizedSKUs, sku)
	case porcupine.Unknown:
		c.report.UndecidedSKUs = append(c.report.UndecidedSKUs, sku)
	case porcupine.Illegal:
		c.addViolation(nil, "the %d reservations and %d rejections of %s are not linearizable",
			len(holds), len(rejections), sku)
	}
}

// checkFinalState checks that the final stock levels of a SKU are within the bounds that the responses imply.
func (c *checker) checkFinalState(sku string, final *FinalState) {
	lower, upper := 0, c.maybeReservedAfterRejection[sku]
	minShipped, maxShipped := 0, 0
	for _, h := range c.holds[sku] {
		if h.latestEnd < forever {
			continue
		}
		minReturned, maxReturned := stockBoundsAt(0, h.returns, forever-1)
		minUnreturned, maxUnreturned := 0, h.units-minReturned
		if h.latestStart < forever && h.earliestEnd == forever {
			minUnreturned = h.units - maxReturned
		}
		if h.shipment.latest < forever {
			minShipped += minUnreturned
		} else {
			upper += maxUnreturned
		}
		if h.shipment.earliest < forever {
			maxShipped += maxUnreturned
		} else {
			lower += minUnreturned
		}
	}
	if taken := final.ReservedOrCommitted[sku]; taken < lower || taken > upper {
		c.addViolation(nil, "in the end %d units of %s are reserved or committed, but the responses imply %d to %d",
			taken, sku, lower, upper)
	}
	onHand, known := final.OnHand[sku]
	lower, upper = stockBoundsAt(c.rules.InitialStock[sku], c.stockChanges[sku], forever-1)
	lower, upper = lower-maxShipped, upper-minShipped
	if known && (onHand < lower || onHand > upper) {
		c.addViolation(nil, "in the end %d units of %s are on hand, but the responses imply %d to %d",
			onHand, sku, lower, upper)
	}
}

// FindStalls returns those times in healed, at which faults ended, after which no call got a definite response
// within the given duration.
func FindStalls(calls []Call, healed []time.Duration, within time.Duration) (stuck []time.Duration) {
	var done []time.Duration
	for _, c := range calls {
		if !c.hasUnknownOutcome() && c.Outcome != NotExecuted {
			done = append(done, c.End)
		}
	}
	slices.Sort(done)
	for _, at := range healed {
		next, _ := slices.BinarySearch(done, at)
		if next == len(done) || done[next] > at+within {
			stuck = append(stuck, at)
		}
	}
	return stuck
}

// WriteVisualization writes an HTML page that shows the calls of one key and the search for their linearization.
func WriteVisualization(w io.Writer, calls []Call, rules Rules) error {
	m := reservationModel(&rules)
	_, info := porcupine.CheckOperationsVerbose(m, toOperations(calls), time.Minute)
	return porcupine.Visualize(m, info, w)
}
