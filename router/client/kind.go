package client

import (
	"context"
	"errors"

	"stockade/router/api"
)

// KindOf reports what an error of this package means for an order. It returns "" if err is nil.
//
//   - [api.KindRejected] is Stockade's decision about the order, and is the only kind that may end the order.
//   - After [api.KindTemporary] or [api.KindUnknown], repeat the call later with the same key.
//   - After [api.KindInvalid], first correct the request, token, address or cluster.
//
// An error without a kind, such as that of a gateway, never has KindRejected.
func KindOf(err error) api.ProblemKind {
	if err == nil {
		return ""
	}
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Kind
	}
	if e, ok := errors.AsType[*streamError](err); ok {
		return errorKind(nil, false, e.isRetryable)
	}
	if errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) {
		return api.KindTemporary // A stream has ended between two connections.
	}
	return api.KindInvalid // The client has rejected an argument or a webhook.
}

// errorKind classifies a failed call by its last problem, which can be nil. isRetryable reports whether the client
// retries such a failure.
func errorKind(problem *api.Problem, isUnknown, isRetryable bool) api.ProblemKind {
	var stated api.ProblemKind
	if problem != nil {
		stated = problem.Kind
	}
	isKindKnown := stated == api.KindRejected || stated == api.KindTemporary || stated == api.KindUnknown
	switch {
	case stated == api.KindInvalid, !isKindKnown && !isRetryable:
		return api.KindInvalid
	case isUnknown:
		return api.KindUnknown
	case stated == api.KindRejected:
		return api.KindRejected
	}
	return api.KindTemporary // This includes a stated KindUnknown, because a read has no unknown outcome.
}

// streamError is the failure of an event stream without an error response from Stockade.
type streamError struct {
	cause       error
	isRetryable bool
}

// Error returns the message of the cause.
func (e *streamError) Error() string { return e.cause.Error() }

// Unwrap returns the cause.
func (e *streamError) Unwrap() error { return e.cause }

// asStreamError returns the error that ends a stream in a form that KindOf can classify.
func asStreamError(err error) error {
	if _, ok := errors.AsType[*streamError](err); ok {
		return err
	}
	return &streamError{cause: err, isRetryable: !isFinalStreamError(err) && !isMisconfigured(err)}
}
