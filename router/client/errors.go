package client

import (
	"errors"
	"fmt"
	"time"

	"stockade/router/api"
)

// These errors classify a failed call. Test for them with [errors.Is]. An [*Error] that matches neither
// ErrUnknown nor ErrNothingDone is a definitive rejection, which has a [Code].
var (
	// ErrUnknown means that the request may or may not have taken effect. To learn the outcome, repeat the call
	// with the same idempotency key, which is in [Error.Key].
	ErrUnknown = errors.New("outcome unknown")
	// ErrNothingDone means that the client gave up and that no attempt of this call took effect, for example
	// because no node was reachable. It is safe to repeat the call.
	ErrNothingDone = errors.New("request not executed")
	// ErrClosed means that the call failed because the client was closed.
	ErrClosed = errors.New("client is closed")
)

// Code is a machine-readable error code, as in [api.Problem.Code]. It implements error so that you can test
// for it with [errors.Is]:
//
//	errors.Is(err, client.InsufficientStock)
//
// For a code that has no constant, convert the string: client.Code("count-too-old").
type Code string

// Error returns the code as a string.
func (c Code) Error() string { return string(c) }

// These constants are the error codes that applications commonly handle. The page docs/errors.md and the
// command "stockade explain" describe every code.
const (
	BuyerCountedElsewhere  Code = "buyer-counted-elsewhere"
	BuyerLimitExceeded     Code = "buyer-limit-exceeded"
	BuyerRequired          Code = "buyer-required"
	FromRequired           Code = "from-required"
	IdempotencyKeyRequired Code = "idempotency-key-required"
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
	SKUTrackingFixed       Code = "sku-tracking-fixed"
	SKUUntracked           Code = "sku-untracked"
	WaitlistFull           Code = "waitlist-full"
)

// Error describes a failed call. Use [errors.Is] to test it for a [Code], [ErrUnknown] or [ErrNothingDone],
// and [errors.As] to read its fields.
type Error struct {
	// Op is the name of the operation, such as "reserve".
	Op string
	// Problem is the error response to the last attempt. It is nil if there was no such response. If a proxy
	// sent the response, the problem's Code is "http-" followed by the status, such as "http-502".
	Problem *api.Problem
	// Kind reports what the error means for an order. It is always set. See [KindOf].
	Kind api.ProblemKind
	// Unknown reports whether an attempt may have taken effect.
	Unknown bool
	// Final reports whether Stockade rejected the request definitively. Repeating the call returns the same
	// error unless the cause is fixed first.
	Final bool
	// Key is the idempotency key of the call. It is empty if the call has no key.
	Key string
	// Attempts is the number of attempts that the client made.
	Attempts int
	// Took is the total duration of the call.
	Took time.Duration
	// Node is the base URL of the node of the last attempt. It is empty if no node was tried.
	Node string
	// Err is the reason why there was no response or why the client gave up, such as a network error or
	// [context.DeadlineExceeded]. It can be nil.
	Err error

	// RequestID is the Request-Id header of the last response. Use it to find the request in the node's log.
	RequestID string
}

// Error returns a one-line description of the failure.
func (e *Error) Error() string {
	if e.Final {
		return fmt.Sprintf("%s: %s: %s", e.Op, e.Problem.Code, e.Problem.Detail)
	}
	attempts := "attempts"
	if e.Attempts == 1 {
		attempts = "attempt"
	}
	text := fmt.Sprintf("%s: %v after %d %s in %v", e.Op, e.outcomeSentinel(), e.Attempts, attempts, e.Took.Round(time.Millisecond))
	if e.Node != "" {
		text += " (last node " + e.Node + ")"
	}
	if e.Problem != nil {
		text += fmt.Sprintf(": %s: %s", e.Problem.Code, e.Problem.Detail)
	}
	if e.Err != nil {
		text += ": " + e.Err.Error()
	}
	if e.Unknown && e.Key != "" {
		text += "; retry with idempotency key " + e.Key
	}
	return text
}

func (e *Error) outcomeSentinel() error {
	if e.Unknown {
		return ErrUnknown
	}
	return ErrNothingDone
}

// Is reports whether e matches target, which can be a [Code], [ErrUnknown] or [ErrNothingDone].
func (e *Error) Is(target error) bool {
	if code, ok := target.(Code); ok {
		return e.Problem != nil && e.Problem.Code == string(code)
	}
	return !e.Final && target == e.outcomeSentinel()
}

// Unwrap returns e.Err.
func (e *Error) Unwrap() error { return e.Err }
