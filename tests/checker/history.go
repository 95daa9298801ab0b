// Package checker records an operation history, which consists of the requests of clients and their responses. It
// then checks whether a correct cluster could have given all of those responses.
//
// A call with an unknown outcome, such as a lost response or a 504, may have taken effect at any time after its
// start, or not at all. Allowing for that, Check verifies the following properties:
//   - The calls of each idempotency key are linearizable, as decided by anishathalye/porcupine. The model is one
//     reservation with its confirms, cancels, extensions, changes, shipments, returns and reads. A key therefore
//     has only one reservation, and every acknowledged operation affects all later responses. A confirmed
//     reservation never expires, and an open one does not expire early. Returned units come back only once.
//   - Each SKU always had enough units for all reservations that certainly existed. During each rejection for
//     insufficient stock, there may have been a time when too few units were available. Restocks, adjustments and
//     counts give the stock an upper and a lower bound, depending on which of them have taken effect. If a SKU has
//     few enough calls and no expired reservation, porcupine also checks that all of its calls are linearizable.
//   - The final state of the cluster matches the responses that the clients received.
package checker

import (
	"slices"
	"sync"
	"time"
)

// Kind is the operation of a call.
type Kind string

// These constants are the kinds of calls.
const (
	Reserve Kind = "reserve"
	Confirm Kind = "confirm"
	Cancel  Kind = "cancel"
	Read    Kind = "read"
	Extend  Kind = "extend"
	Change  Kind = "change"  // Changes the number of reserved units.
	Ship    Kind = "ship"    // Ships all units of a confirmed reservation.
	Return  Kind = "return"  // Returns units of a confirmed reservation.
	Restock Kind = "restock" // Like Adjust and Count, it applies to a SKU.
	Adjust  Kind = "adjust"
	Count   Kind = "count" // Its Units are the change in stock that the count finds.
)

// Outcome classifies the result of a call.
type Outcome string

// These constants are the outcomes of calls.
const (
	Unknown           Outcome = "unknown"   // The call may have taken effect.
	NotExecuted       Outcome = "not_done"  // 429 or 503: the call had no effect.
	Reserved          Outcome = "held"      // The reservation is open and has its units.
	Sold              Outcome = "sold"      // The reservation is confirmed.
	FullyReturned     Outcome = "returned"  // The reservation is confirmed, and all units were returned.
	Canceled          Outcome = "canceled"  // The reservation is canceled.
	Expired           Outcome = "expired"   // The reservation has expired.
	InsufficientStock Outcome = "short"     // The call was rejected because of too few units.
	RejectedOther     Outcome = "refused"   // The call was rejected for a reason that is not checked.
	NotFound          Outcome = "not_found" // The reservation does not exist.
	NotConfirmed      Outcome = "not_sold"  // A shipment or return found the reservation unconfirmed.
	StockChanged      Outcome = "done"      // The stock change was applied.
	InvalidResponse   Outcome = "odd"       // Stockade must never send this response. The effect is unknown.
)

// knownOutcomes lists all defined outcomes. Check treats any other value like InvalidResponse.
var knownOutcomes = []Outcome{
	Unknown, NotExecuted, Reserved, Sold, FullyReturned, Canceled, Expired,
	InsufficientStock, RejectedOther, NotFound, NotConfirmed, StockChanged, InvalidResponse,
}

// Call is one request and its response. Times are relative to the start of the recorder.
type Call struct {
	Client           int    `json:"client"`
	Server           string `json:"server,omitempty"` // The server that received the request.
	Kind             Kind   `json:"kind"`
	Key              string `json:"key"`          // The idempotency key of the reservation or stock change.
	OperationKey     string `json:"op,omitempty"` // The idempotency key of a change or return.
	ID               string `json:"id,omitempty"` // The ID of the reservation, if known.
	SKU              string `json:"sku,omitempty"`
	Units            int    `json:"units,omitempty"` // The units to reserve, return or add. Negative to remove units.
	ReservationUnits int    `json:"has,omitempty"`   // The reservation's units in the response, or 0.
	ShippedUnits     int    `json:"away,omitempty"`  // The shipped units in the response, including returned ones, or 0.
	Span
	MaxWait time.Duration `json:"wait,omitempty"`    // How long the request could wait for units.
	TTL     time.Duration `json:"ttl,omitempty"`     // The TTL that an extension requested.
	Expires time.Duration `json:"expires,omitempty"` // The expiry time in the response, or 0.
	Outcome Outcome       `json:"outcome"`
	Note    string        `json:"note,omitempty"` // An error code, or a description of an invalid response.
}

// hasUnknownOutcome reports whether it is unknown if the call took effect.
func (c *Call) hasUnknownOutcome() bool { return c.Outcome == Unknown || c.hasInvalidResponse() }

// hasInvalidResponse reports whether the call got a response that Stockade must never send.
func (c *Call) hasInvalidResponse() bool {
	return c.Outcome == InvalidResponse || !slices.Contains(knownOutcomes, c.Outcome)
}

// changesStock reports whether a call changes the stock, not a reservation.
func (c *Call) changesStock() bool { return c.Kind == Restock || c.Kind == Adjust || c.Kind == Count }

// Recorder records calls. Its methods are safe for concurrent use.
type Recorder struct {
	startedAt time.Time

	mu    sync.Mutex
	calls []Call
}

// NewRecorder returns a recorder whose time starts now.
func NewRecorder() *Recorder { return &Recorder{startedAt: time.Now()} }

// SinceStart converts a wall-clock time to the time since the start of the recorder.
func (r *Recorder) SinceStart(t time.Time) time.Duration { return t.Sub(r.startedAt) }

// Begin records the start of a call. Call End on the result when the response arrives, or when the client stops
// waiting for it.
func (r *Recorder) Begin(c Call) *PendingCall {
	c.Begin = r.SinceStart(time.Now())
	return &PendingCall{recorder: r, call: c}
}

// Calls returns the completed calls, in the order in which they ended.
func (r *Recorder) Calls() []Call {
	r.mu.Lock()
	defer r.mu.Unlock()
	return append([]Call(nil), r.calls...)
}

// PendingCall is a call in progress.
type PendingCall struct {
	recorder *Recorder
	call     Call
}

// End records the response to a call. If the response has a reservation ID, the call gets that ID. The expiry time
// in the response comes from the cluster's clock.
func (p *PendingCall) End(a Response) {
	p.call.End = p.recorder.SinceStart(time.Now())
	p.call.Outcome = a.Outcome
	p.call.ReservationUnits = a.ReservationUnits
	p.call.ShippedUnits = a.ShippedUnits
	p.call.Note = a.Code
	if a.ID != "" {
		p.call.ID = a.ID
	}
	if !a.Expires.IsZero() {
		p.call.Expires = p.recorder.SinceStart(a.Expires)
	}
	p.recorder.mu.Lock()
	defer p.recorder.mu.Unlock()
	p.recorder.calls = append(p.recorder.calls, p.call)
}

// Span is the interval during which a call was in progress, relative to the start of the recorder.
type Span struct {
	Begin time.Duration `json:"begin"`
	End   time.Duration `json:"end"`
}
