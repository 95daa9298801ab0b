package bulk

import (
	"errors"

	"stockade/allocator"
	"stockade/router"
	"stockade/router/problems"
)

// This file words the reasons why single SKUs are rejected. Merchandisers read them in the console and in the CLI, and
// an undo reports them both before and after it runs. They are therefore summaries, and use the present
// tense for what the undo does.

// reason explains why a SKU was rejected.
type reason struct {
	code      string
	detail    string
	retryable bool
}

// reasonFor returns the reason for an error. It has the code that a request for the single SKU would have returned, and
// names the SKU.
func reasonFor(sku string, err error) reason {
	if rejection, ok := errors.AsType[*router.Rejection](err); ok && rejection.SKU == "" {
		named := *rejection
		named.SKU = allocator.SKU(sku)
		err = &named
	}
	problem := problems.Describe(err, problems.Origin{Op: "change_skus", SafeToRetry: true, WantsSummary: true})
	detail := problem.Summary
	switch _, isUnknown := errors.AsType[*router.UnknownOutcome](err); {
	case isUnknown:
		detail = outcomeUnknownError(sku).Error() + "."
	case router.IsTransient(err):
		detail = "SKU " + sku + " was not changed, because the cluster was busy or partly unavailable. Try again."
	case problem.Code == problems.InvalidRequest:
		detail = "The settings of SKU " + sku + " would be invalid: " + detail
	}
	return reason{code: problem.Code, detail: detail, retryable: problem.Retryable}
}

// outcomeUnknownError returns the error for a SKU whose command may still take effect.
func outcomeUnknownError(sku string) error {
	return &problems.Error{Code: problems.UnknownOutcome, Detail: "SKU " + sku + " may or may not have been changed, " +
		"because part of the cluster did not respond. Try again"}
}

// contendedError returns the error for a SKU whose commands kept conflicting with other edits.
func contendedError(sku string) error {
	return &problems.Error{Code: problems.Overloaded, Detail: "others kept editing SKU " + sku + ". Try again"}
}

// undoneError returns the error for a SKU that a change had not reached when its undo started.
func undoneError(sku string) error {
	return codedError(allocator.CodeKeyReused, "the change was undone before it had finished with SKU "+sku)
}

// recreatedError returns the error for a SKU that is not the one that a change modified.
func recreatedError(sku string) error {
	return preconditionError("SKU " + sku + " was deleted and created again after this change, so the undo leaves it as it is")
}

// fieldsModifiedError returns the error for policy fields that were edited after a change.
func fieldsModifiedError(sku string) error {
	return preconditionError("the same settings of SKU " + sku + " were edited after this change, so the undo leaves " +
		"them as they are")
}

// countedAfterChangeError returns the error for a SKU whose stock was replaced after a change.
func countedAfterChangeError(sku string) error {
	return preconditionError("SKU " + sku + " was counted or created after the time of this stock movement, so the undo " +
		"leaves its stock as it is. Check the stock, and correct it if necessary")
}

// countSupersededError returns the error for an imported count that the ledger can no longer undo.
func countSupersededError(sku string) error {
	return preconditionError("another count or an old stock movement of SKU " + sku + " was reported after the " +
		"import, so the undo leaves its stock as it is. Check the stock, and correct it if necessary")
}

// outcomePurgedError returns the error for a command whose idempotency key may have been purged.
func outcomePurgedError(request, sku, advice string) error {
	return codedError(allocator.CodeKeyExpired, "it is no longer known whether "+request+" was applied to SKU "+sku+
		", because the return window has passed. "+advice)
}

// keptError returns the error for a SKU that an import has created, and that its undo may not delete.
func keptError(sku string, s *step, cause string) error {
	detail := "SKU " + sku + " " + cause + ", so the undo pauses it instead of deleting it. "
	if s.Row.InitialUnits != 0 {
		detail += "Its stock still includes the imported units. "
	}
	if s.Row.Delivered != 0 && !s.Row.Kept {
		detail += "The undo also removes the delivered units, unless the SKU was counted since. "
	}
	return preconditionError(detail + "Check the stock before you resume the sale")
}

// resumedAfterUndoError returns the error for a SKU that an earlier undo has kept, and that is no longer paused.
func resumedAfterUndoError(sku string) error {
	return preconditionError("SKU " + sku + " was resumed after the first undo of this import, so it is not paused " +
		"again or deleted")
}

// notDeletableError rewords the rejection of a delete. It returns any other error unchanged.
func notDeletableError(sku string, err error) error {
	switch {
	case hasCode(err, allocator.CodeSKUOnSale):
		return codedError(allocator.CodeSKUOnSale, "SKU "+sku+" is not paused. Pause it, and then delete it")
	case hasCode(err, allocator.CodeTooFewAvailableToRemove):
		return codedError(allocator.CodeTooFewAvailableToRemove, "SKU "+sku+" has units that are reserved, or sold but "+
			"not shipped. Delete it when those reservations have ended and those orders have shipped")
	}
	return err
}

// preconditionError returns an error with the code precondition-failed.
func preconditionError(detail string) error {
	return codedError(allocator.CodePreconditionFailed, detail)
}

func codedError(code allocator.Code, detail string) error {
	return &problems.Error{Code: code.String(), Detail: detail}
}
