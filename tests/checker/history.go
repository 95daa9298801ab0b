// Package checker records the requests of clients and their answers, and checks
// afterwards whether one correct stock could have given all of them.
//
// A call with an unknown outcome (no answer, 504) may have been done at any time
// after its start, or not at all. Within that, Check verifies:
//
//   - per idempotency key: is there an order in which one reservation, with its
//     confirmations, cancellations, extensions, changes, shipments, returns and reads, gives these
//     answers? So a key has one reservation; confirmed ones don't expire,
//     others only after their time, including extensions; returned units come
//     back once; and every acknowledged operation affects all later answers.
//     This is linearizability, decided by anishathalye/porcupine.
//   - per SKU: were there always enough units for everything that was certainly
//     held? And was there a time during each refusal for lack of stock when
//     there were really too few? If a SKU has few enough calls and no hold that
//     expired, porcupine also decides the order of all its reservations. With
//     restocks, adjustments and counts the number of units has two limits: with
//     everything that may have been done, and with what certainly was.
//   - at the end: does the cluster have exactly what clients were told?
package checker

import (
	"slices"
	"sync"
	"time"
)

// Kind is the operation of a call.
type Kind string

// The kinds of calls.
const (
	Reserve Kind = "reserve"
	Confirm Kind = "confirm"
	Cancel  Kind = "cancel"
	Read    Kind = "read"
	Extend  Kind = "extend"
	Change  Kind = "change"  // of the number of units that are held
	Ship    Kind = "ship"    // all units of a confirmed reservation
	Return  Kind = "return"  // returns units of a confirmed reservation
	Restock Kind = "restock" // of a SKU, like Adjust and Count
	Adjust  Kind = "adjust"
	Count   Kind = "count" // its units are how many more were found than by the counts before
)

// Outcome is the answer to a call, or what is known without one.
type Outcome string

// The outcomes of calls.
const (
	Unknown  Outcome = "unknown"   // it may have been done
	NotDone  Outcome = "not_done"  // 503: certainly not done
	Held     Outcome = "held"      // the reservation holds its units
	Sold     Outcome = "sold"      // it is confirmed
	Returned Outcome = "returned"  // it was confirmed, and all its units were returned
	Canceled Outcome = "canceled"  // it was canceled
	Expired  Outcome = "expired"   // it expired
	Short    Outcome = "short"     // refused: not enough units
	Refused  Outcome = "refused"   // refused for another reason, which this package does not judge
	NotFound Outcome = "not_found" // there is no such reservation
	NotSold  Outcome = "not_sold"  // a return was refused: it is not confirmed
	Done     Outcome = "done"      // the stock was changed
	Odd      Outcome = "odd"       // an answer that Stockade must never send, with unknown effect
)

// outcomes are all valid outcomes. Any other, as a client may have recorded for
// an answer that it does not know, is a violation like Odd.
var outcomes = []Outcome{Unknown, NotDone, Held, Sold, Returned, Canceled, Expired, Short, Refused, NotFound, NotSold, Done, Odd}

// Call is one request and its answer. Times are relative to the start of the
// recorder.
type Call struct {
	Client int    `json:"client"`
	Server string `json:"server,omitempty"` // the server asked
	Kind   Kind   `json:"kind"`
	Key    string `json:"key"`          // idempotency key of the reservation or of the stock change
	Op     string `json:"op,omitempty"` // idempotency key of a change or a return
	ID     string `json:"id,omitempty"` // of the reservation, if known
	SKU    string `json:"sku,omitempty"`
	Units  int    `json:"units,omitempty"` // units to reserve, return, add or remove (negative)
	Has    int    `json:"has,omitempty"`   // units of the reservation in the answer; 0: not in the answer
	Away   int    `json:"away,omitempty"`  // how many were shipped, also if they came back; 0: not in the answer
	Span
	Wait    time.Duration `json:"wait,omitempty"`    // how long it could wait for units
	TTL     time.Duration `json:"ttl,omitempty"`     // of an extension, from its time on
	Expires time.Duration `json:"expires,omitempty"` // expiry of the hold; 0: unknown or after the history
	Outcome Outcome       `json:"outcome"`
	Note    string        `json:"note,omitempty"` // code of a refusal, or a description of an odd answer
}

// open reports whether the outcome of a call is unknown.
func (c *Call) open() bool { return c.Outcome == Unknown || c.odd() }

// odd reports whether a call has an answer that Stockade must never send.
func (c *Call) odd() bool { return c.Outcome == Odd || !slices.Contains(outcomes, c.Outcome) }

// changesStock reports whether a call changes the stock, not a reservation.
func (c *Call) changesStock() bool { return c.Kind == Restock || c.Kind == Adjust || c.Kind == Count }

// Recorder records calls. Its methods are safe for concurrent use.
type Recorder struct {
	began time.Time

	mu    sync.Mutex
	calls []Call
}

// NewRecorder returns a recorder whose time starts now.
func NewRecorder() *Recorder { return &Recorder{began: time.Now()} }

// Since converts a time to the history's.
func (r *Recorder) Since(t time.Time) time.Duration { return t.Sub(r.began) }

// Begin records the start of a call. Call End on the result once there is an
// answer, or when no longer waiting for one.
func (r *Recorder) Begin(c Call) *Pending {
	c.Begin = r.Since(time.Now())
	return &Pending{recorder: r, call: c}
}

// Calls returns the ended calls in the order of their ends.
func (r *Recorder) Calls() []Call {
	r.mu.Lock()
	defer r.mu.Unlock()
	return append([]Call(nil), r.calls...)
}

// Pending is a call in progress.
type Pending struct {
	recorder *Recorder
	call     Call
}

// End records the answer to a call, which may also name its reservation.
// a.Expires is by the cluster's clock.
func (p *Pending) End(a Answer) {
	p.call.End, p.call.Outcome, p.call.Has, p.call.Away, p.call.Note = p.recorder.Since(time.Now()), a.Outcome, a.Has, a.Away, a.Code
	if a.ID != "" {
		p.call.ID = a.ID
	}
	if !a.Expires.IsZero() {
		p.call.Expires = p.recorder.Since(a.Expires)
	}
	p.recorder.mu.Lock()
	defer p.recorder.mu.Unlock()
	p.recorder.calls = append(p.recorder.calls, p.call)
}

// Span is when a call was under way, from the start of the history on.
type Span struct {
	Begin time.Duration `json:"begin"`
	End   time.Duration `json:"end"`
}
