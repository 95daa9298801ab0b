package router

import (
	"fmt"
	"time"

	"stockade/allocator"
	"stockade/router/api"
	"stockade/shard/shardrpc"
)

// Refusal is a shard's decision against a request. Nothing was changed.
type Refusal struct {
	Code allocator.Code // never CodeOK, never an internal code

	// SKU, Requested, Available and Limit explain it where they apply.
	SKU       allocator.SKU
	Requested allocator.Quantity
	Available allocator.Quantity
	Limit     allocator.Quantity

	// Shortages are all that a cart lacks.
	Shortages []allocator.Shortage

	// AnyOf are the SKUs of a line of which one would have been enough. None could be had.
	AnyOf []string
	Split bool // nor were all of them together

	// Differs are the fields of the body that the first request with the key had otherwise, as far as is known.
	Differs []string

	// Reservation is set if the refusal concerns an existing one.
	Reservation allocator.Reservation
}

// Error names the code. What people are told is in router/httpapi/problems, as for all errors of this package.
func (e *Refusal) Error() string { return "rejected: " + e.Code.String() }

// Unavailable means that nothing was done, because a shard could not be used or
// a queue was full. A retry may succeed.
type Unavailable struct {
	Reason shardrpc.Reason
	Shard  allocator.ShardID
	Since  time.Time // start of the shard's outage; zero if unknown
	// Local: this router refused the request without asking a shard.
	Local bool
	// Waiting, with Local: too many requests are waiting for units. Requests
	// that don't wait are not affected.
	Waiting bool
	// Silent are the nodes that don't answer, if they are the reason.
	Silent []string
}

// Error gives the reason.
func (e *Unavailable) Error() string {
	return fmt.Sprintf("not applied: shard %d: %s", e.Shard, e.Reason)
}

// UnknownOutcome means that the request may have been done. A retry with the
// same key returns the outcome.
type UnknownOutcome struct {
	Shard  allocator.ShardID
	Reason shardrpc.Reason
}

// Error gives the reason.
func (e *UnknownOutcome) Error() string {
	return fmt.Sprintf("outcome unknown: shard %d: %s", e.Shard, e.Reason)
}

// Invalid says what is wrong with a request. Nothing was done, and a retry is useless.
type Invalid struct{ Errors []api.FieldError }

// Error says how much is wrong.
func (e *Invalid) Error() string { return fmt.Sprintf("invalid request: %d errors", len(e.Errors)) }

func invalid(e api.FieldError) error { return &Invalid{[]api.FieldError{e}} }

// ShippingUnknown is a SKU of which units were sold, and nobody has told whether they were shipped. So nobody
// knows whether they were counted.
type ShippingUnknown string

// Error says so.
func (e ShippingUnknown) Error() string {
	return fmt.Sprintf("SKU %s has confirmed sales, but no shipment was ever reported", string(e))
}

// ComponentOf is a SKU that can't be deleted, because another one consists of it.
type ComponentOf struct{ SKU, Whole allocator.SKU }

// Error names both.
func (e *ComponentOf) Error() string {
	return fmt.Sprintf("SKU %s is a component of SKU %s", e.SKU, e.Whole)
}

// UnknownID is an ID that can't be read, so that no reservation of this cluster has it.
type UnknownID string

// Error says so.
func (e UnknownID) Error() string { return fmt.Sprintf("no reservation has the ID %q", string(e)) }

func unavailable(shard allocator.ShardID, reason shardrpc.Reason, since time.Time) *Unavailable {
	return &Unavailable{Shard: shard, Reason: reason, Since: since}
}

// publicCode replaces internal codes that may occur, and returns an error for
// others.
func publicCode(c allocator.Code) (allocator.Code, error) {
	switch c {
	case allocator.CodeSKUUnknown:
		return allocator.CodeSKUNotFound, nil
	case allocator.CodeMoved, allocator.CodeTransferGap, allocator.CodeOutboxFull: // a full outbox is unavailable, see decided
		return c, fmt.Errorf("shard returned internal code %s", c)
	default:
		return c, nil
	}
}

// decided converts a response into a result or an error.
func decided(r shardrpc.Response) (allocator.Result, error) {
	var res allocator.Result
	switch r.Outcome {
	case shardrpc.Applied:
	case shardrpc.NotApplied:
		return res, unavailable(r.Shard, r.Reason, r.Since)
	default:
		return res, &UnknownOutcome{Shard: r.Shard, Reason: r.Reason}
	}
	if err := allocator.DecodeResult(r.Result, &res); err != nil {
		return res, fmt.Errorf("decode result from shard %d: %w", r.Shard, err)
	}
	if res.Code == allocator.CodeOK {
		return res, nil
	}
	if res.Code == allocator.CodeOutboxFull {
		// A shard has not accepted its messages for a long time. Nothing was
		// done.
		return res, unavailable(r.Shard, shardrpc.ReasonOverloaded, time.Time{})
	}
	code, err := publicCode(res.Code)
	if err != nil {
		return res, err
	}
	return res, &Refusal{
		Code: code, SKU: res.SKU, Requested: res.Requested, Available: res.Available, Limit: res.Limit,
		Shortages: res.Shortages, Reservation: res.Reservation,
	}
}
