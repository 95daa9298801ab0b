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
	// Stock is the initial number of units of each SKU.
	Stock map[string]int
	// MaxClockAhead is how far a shard's log time may be ahead of the recorder's clock. MaxClockBehind is how far
	// it may be behind.
	Slack, Late time.Duration
	// MaxStaleness is how old the stock levels behind a rejection may be when the call begins.
	Stale time.Duration
	// AllowLateConfirm is true if an expired reservation can still be confirmed while units are available.
	Retake bool
	// SearchTimeout limits the search for a linearization of all calls of one SKU. If it expires, the SKU is
	// reported as undecided. If it is 0, only the totals of each SKU are checked.
	Patience time.Duration
}

// Final is the state of the cluster after all calls have ended.
type Final struct {
	// At is the time when the state was read.
	At time.Duration
	// Status maps the IDs of some reservations to their states: Reserved, Sold, Returned, Canceled or Expired.
	Status map[string]Outcome
	// ReservationUnits maps the same IDs to their units. A value of 0 means that there are none or the number is
	// unknown.
	Has map[string]int
	// ReservedOrCommitted is the number of units of each SKU that are reserved, or sold and not shipped.
	Taken map[string]int
	// OnHand is the number of on-hand units of each SKU. The level of a missing SKU is not checked.
	OnHand map[string]int
}

// Violation describes responses that no correct cluster could have given.
type Violation struct {
	What  string // One sentence that describes the violation.
	Calls []Call // The calls that prove the violation.
}

// String implements fmt.Stringer.
func (v Violation) String() string {
	var b strings.Builder
	b.WriteString(v.What)
	for _, c := range v.Calls {
		fmt.Fprintf(&b, "\n  %9.3f to %9.3f s  client %d at %s: %s %s, %d of %s%s: %s %s",
			c.Begin.Seconds(), c.End.Seconds(), c.Client, c.Server, c.Kind, c.Key, c.Units, c.SKU, c.details(), c.Outcome, c.ID)
	}
	return b.String()
}

// formatOptionalFields formats those optional fields of a call that are set.
func (c *Call) details() (text string) {
	if c.Op != "" {
		text += " by " + c.Op
	}
	if c.TTL != 0 {
		text += fmt.Sprintf(" for %v", c.TTL)
	}
	if c.Expires != 0 {
		text += fmt.Sprintf(", ends at %.3f s", c.Expires.Seconds())
	}
	if c.Has != 0 {
		text += fmt.Sprintf(", has %d", c.Has)
	}
	if c.Away != 0 {
		text += fmt.Sprintf(", shipped %d", c.Away)
	}
	if c.Note != "" {
		text += " (" + c.Note + ")"
	}
	return text
}

// Report is the result of a check.
type Report struct {
	Violations []Violation
	Calls      int
	Open       int // The number of calls with an unknown outcome.
	Keys       int // The number of reservation keys that were checked.
	Refusals   int
	Done       map[Kind]int // The number of successful calls, including retries.
	// Linearized lists the SKUs for which a linearization of all calls was found. Undecided lists the SKUs that had
	// too many calls, or whose search timed out. The search is skipped for SKUs with expired reservations. The
	// totals of every SKU are checked in any case.
	Ordered, Undecided []string
}

// String summarizes the report in one line.
func (r Report) String() string {
	return fmt.Sprintf("%d calls, %d of them without a known outcome; %d keys and %d refusals; done were %v; SKUs with an order of all calls: %v, undecided: %v; %d violations",
		r.Calls, r.Open, r.Keys, r.Refusals, r.Done, r.Ordered, r.Undecided, len(r.Violations))
}

// Check checks a history against the rules and the final state, which may be nil.
func Check(calls []Call, rules Rules, final *Final) Report {
	c := &checker{
		rules: rules, report: Report{Calls: len(calls), Done: map[Kind]int{}},
		holds: map[string][]hold{}, refusals: map[string][]refusal{}, late: map[string]int{},
	}
	for i := range calls {
		c.end = max(c.end, calls[i].End+1)
		c.call(&calls[i])
	}
	calls, c.changes = stockChanges(calls)
	keys, of := byKey(calls)
	c.report.Keys = len(keys)
	c.ids(calls)
	for _, key := range keys {
		c.key(key, of[key], final)
	}
	for _, sku := range slices.Sorted(maps.Keys(rules.Stock)) {
		c.sku(sku)
		if final != nil {
			c.final(sku, final)
		}
	}
	return c.report
}

// checker holds the state of one call of Check.
type checker struct {
	rules    Rules
	end      time.Duration // A time after the end of all calls.
	report   Report
	holds    map[string][]hold // by SKU
	changes  map[string][]change
	refusals map[string][]refusal
	// Units by SKU that an attempt may have reserved by arriving after its retry was rejected.
	late map[string]int
}

func (c *checker) found(calls []Call, format string, args ...any) {
	c.report.Violations = append(c.report.Violations, Violation{fmt.Sprintf(format, args...), calls})
}

// checkCall counts a call in the report, and checks the rules that need no other calls.
func (c *checker) call(call *Call) {
	if call.open() {
		c.report.Open++
	}
	if slices.Contains(successes[call.Kind], call.Outcome) || call.Outcome == Done {
		c.report.Done[call.Kind]++
	}
	if call.odd() {
		c.found([]Call{*call}, "%s of key %s was answered %q, which is no answer: %s", call.Kind, call.Key, call.Outcome, call.Note)
	}
	if call.Kind == Extend && call.Outcome == Held && call.Expires != 0 && call.Expires+c.rules.Late < call.Begin+call.TTL {
		c.found([]Call{*call}, "key %s was extended for less than was asked for", call.Key)
	}
}

// checkUniqueIDs reports a violation if two idempotency keys got the same reservation.
func (c *checker) ids(calls []Call) {
	first := map[string]Call{}
	for _, call := range calls {
		if call.Kind != Reserve || call.ID == "" {
			continue
		}
		if other, known := first[call.ID]; known && other.Key != call.Key {
			c.found([]Call{other, call}, "two keys have reservation %s", call.ID)
		} else if !known {
			first[call.ID] = call
		}
	}
}

// checkKey checks that the calls of one key are linearizable. It records the key's holds and rejections for
// checkSKU.
func (c *checker) key(key string, calls []Call, final *Final) {
	all := calls
	if final != nil {
		all = append(slices.Clone(calls), finalReads(calls, final, max(c.end, final.At))...)
	}
	if !porcupine.CheckOperations(keyModel(&c.rules), operations(all)) {
		c.found(all, "no reservation could have given these answers to key %s", key)
	}
	if h, made := holdOf(key, all, c.rules.Slack, c.end); made {
		c.holds[h.sku] = append(c.holds[h.sku], h.parts(calls)...)
	} else if slices.ContainsFunc(calls, func(call Call) bool { return call.Kind == Reserve && call.open() }) {
		c.late[h.sku] += h.units
	}
	for _, call := range calls {
		if call.Outcome == Short {
			c.report.Refusals++
			c.refusals[call.SKU] = append(c.refusals[call.SKU], refusal{call, firstAttempt(&call, calls) - c.rules.Stale})
		}
	}
}

// finalReads returns the final state of a key's reservation as a read call. It returns nil if that state is not
// known.
func finalReads(calls []Call, final *Final, end time.Duration) (reads []Call) {
	for _, call := range calls {
		status, known := final.Status[call.ID]
		if call.ID != "" && known && len(reads) == 0 {
			reads = append(reads, Call{
				Server: "the end", Kind: Read, Key: call.Key, ID: call.ID, SKU: call.SKU, Units: call.Units,
				Has: final.Has[call.ID], Span: Span{end, end}, Outcome: status,
			})
		}
	}
	return reads
}

// checkSKU checks that a SKU was never oversold, and that each rejection for insufficient stock was justified.
func (c *checker) sku(sku string) {
	stock := c.rules.Stock[sku]
	holds := c.holds[sku]
	changes := c.changes[sku]
	for _, l := range certain(holds, changes) {
		if l.units > stock {
			_, most := stockAt(stock, changes, l.at)
			c.found(nil, "%d units of %s are held at %v, and there are %d", l.units-stock+most, sku, l.at, most)
			break
		}
	}
	taken := possible(holds, changes)
	for _, r := range c.refusals[sku] {
		if left := stock - most(taken, r.from, r.call.End); left >= r.call.Units {
			c.found([]Call{r.call}, "%d units of %s were refused, and at least %d were left all the time", r.call.Units, sku, left)
		}
	}
	c.order(sku, holds, c.refusals[sku])
}

// maxLinearizedOperations limits the operations of a SKU for which a linearization is searched. The memory for the
// search grows with the square of their number.
const maxOrdered = 5000

// linearizeSKU searches for a linearization of all operations on a SKU's units, and adds the result to the report.
func (c *checker) order(sku string, holds []hold, refusals []refusal) {
	if c.rules.Patience == 0 {
		return
	}
	all, ok := skuOperations(holds, c.changes[sku], refusals)
	if !ok {
		return
	}
	if len(all) > maxOrdered {
		c.report.Undecided = append(c.report.Undecided, sku)
		return
	}
	switch porcupine.CheckOperationsTimeout(skuModel(c.rules.Stock[sku]), all, c.rules.Patience) {
	case porcupine.Ok:
		c.report.Ordered = append(c.report.Ordered, sku)
	case porcupine.Unknown:
		c.report.Undecided = append(c.report.Undecided, sku)
	case porcupine.Illegal:
		c.found(nil, "there is no order of %d reservations and %d refusals of %s", len(holds), len(refusals), sku)
	}
}

// checkFinalState checks that the final stock levels of a SKU are within the bounds that the responses imply.
func (c *checker) final(sku string, final *Final) {
	least, most := 0, c.late[sku]
	leastAway, mostAway := 0, 0
	for _, h := range c.holds[sku] {
		if h.over < forever {
			continue
		}
		certainly, perhaps := stockAt(0, h.returns, forever-1)
		leastLeft, mostLeft := 0, h.units-certainly
		if h.held < forever && h.ending == forever {
			leastLeft = h.units - perhaps
		}
		if h.shipped.done < forever {
			leastAway += leastLeft
		} else {
			most += mostLeft
		}
		if h.shipped.begun < forever {
			mostAway += mostLeft
		} else {
			least += leastLeft
		}
	}
	if taken := final.Taken[sku]; taken < least || taken > most {
		c.found(nil, "in the end %d units of %s are held or sold; clients were told %d to %d", taken, sku, least, most)
	}
	onHand, known := final.OnHand[sku]
	least, most = stockAt(c.rules.Stock[sku], c.changes[sku], forever-1)
	least, most = least-mostAway, most-leastAway
	if known && (onHand < least || onHand > most) {
		c.found(nil, "in the end there are %d units of %s; clients were told %d to %d", onHand, sku, least, most)
	}
}

// FindStalls returns those times in healed, at which faults ended, after which no call got a definite response
// within the given duration.
func Progress(calls []Call, healed []time.Duration, within time.Duration) (stuck []time.Duration) {
	var done []time.Duration
	for _, c := range calls {
		if !c.open() && c.Outcome != NotDone {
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
func Draw(w io.Writer, calls []Call, rules Rules) error {
	m := keyModel(&rules)
	_, info := porcupine.CheckOperationsVerbose(m, operations(calls), time.Minute)
	return porcupine.Visualize(m, info, w)
}
