package client

import (
	"errors"
	"fmt"
	"time"

	"stockade/router/api"
)

// Kinds of errors for errors.Is. An error of neither kind is a final refusal:
// see Code.
var (
	// ErrUnknown means that the request may have been done. Repeat the call with
	// the same key to learn the outcome; Error has the key.
	ErrUnknown = errors.New("the outcome is unknown")
	// ErrNothingDone means that nothing was done. The call can be repeated with
	// any key.
	ErrNothingDone = errors.New("nothing was done")
	// ErrClosed means that the client was closed.
	ErrClosed = errors.New("the client is closed")
)

// Code is the reason of a refusal, as in Problem.Code. It is an error for use
// with errors.Is, as in errors.Is(err, InsufficientStock).
type Code string

// Error implements error.
func (c Code) Error() string { return string(c) }

// The refusals that callers usually handle.
const (
	BuyerCountedElsewhere  Code = "buyer-counted-elsewhere"
	BuyerLimitExceeded     Code = "buyer-limit-exceeded"
	BuyerRequired          Code = "buyer-required"
	FromRequired           Code = "from-required"
	IdempotencyKeyReused   Code = "idempotency-key-reused"
	SKUHasComponents       Code = "sku-has-components"
	InsufficientStock      Code = "insufficient-stock"
	PreconditionFailed     Code = "precondition-failed"
	PurchaseTokenRequired  Code = "purchase-token-required"
	QuantityLimitExceeded  Code = "quantity-limit-exceeded"
	ReservationBackordered Code = "reservation-backordered"
	ReservationShipped     Code = "reservation-shipped"
	ReservationFull        Code = "reservation-full"
	ReservationCanceled    Code = "reservation-canceled"
	ReservationConfirmed   Code = "reservation-confirmed"
	ReservationExpired     Code = "reservation-expired"
	ReservationNotFound    Code = "reservation-not-found"
	ReservationWaiting     Code = "reservation-waiting"
	ReturnPeriodOver       Code = "return-period-over"
	SaleNotOpen            Code = "sale-not-open"
	SKUNotFound            Code = "sku-not-found"
	SKUPaused              Code = "sku-paused"
	WaitlistFull           Code = "waitlist-full"
)

// Error describes a failed call.
type Error struct {
	Op       string        // the call, such as "reserve"
	Problem  *api.Problem  // the last answer; nil if there was none
	Unknown  bool          // an attempt may have been done
	Final    bool          // a refusal: the same call would be refused again, unless something happens first
	Key      string        // the idempotency key that was used, if the call has one
	Attempts int           // requests sent
	Took     time.Duration // duration of the call
	Node     string        // node of the last attempt; "" if there was none
	Err      error         // the reason for no answer, or for giving up; may be nil

	RequestID string // of the last answer, as the log of its node has it
}

// Error implements error.
func (e *Error) Error() string {
	if e.Final {
		return fmt.Sprintf("%s: %s: %s", e.Op, e.Problem.Code, e.Problem.Detail)
	}
	text := fmt.Sprintf("%s: %v after %d attempts in %v", e.Op, e.outcome(), e.Attempts, e.Took.Round(time.Millisecond))
	if e.Node != "" {
		text += ", the last at " + e.Node
	}
	if e.Problem != nil {
		text += fmt.Sprintf(": %s: %s", e.Problem.Code, e.Problem.Detail)
	}
	if e.Err != nil {
		text += ": " + e.Err.Error()
	}
	if e.Unknown && e.Key != "" {
		text += "; repeat it with the key " + e.Key
	}
	return text
}

func (e *Error) outcome() error {
	if e.Unknown {
		return ErrUnknown
	}
	return ErrNothingDone
}

// Is supports ErrUnknown, ErrNothingDone and codes.
func (e *Error) Is(target error) bool {
	if code, ok := target.(Code); ok {
		return e.Problem != nil && e.Problem.Code == string(code)
	}
	return !e.Final && target == e.outcome()
}

// Unwrap gives the cause.
func (e *Error) Unwrap() error { return e.Err }
