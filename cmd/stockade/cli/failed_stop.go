package cli

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"stockade/cmd/stockade/admin"
	"stockade/router/problems"
)

// failedStopError is the error of a command that should have stopped sales.
type failedStopError struct{ cause error }

// Error implements error. It adds the warning unless the server has already done so.
func (e failedStopError) Error() string {
	message := e.cause.Error()
	if strings.Contains(message, problems.SalesMayContinue) {
		return message
	}
	return problems.FailedStopMessage(message)
}

func (e failedStopError) Unwrap() error { return e.cause }

// WarnIfStopFailed makes the error of a stop or a pause say that sales may continue. It returns nil if err is nil, and
// leaves the error for a mistyped command unchanged.
func WarnIfStopFailed(err error) error {
	if err == nil {
		return nil
	}
	if p, isProblem := errors.AsType[*admin.Problem](err); isProblem && problems.IsTypingMistake(p.Code) {
		return err
	}
	return failedStopError{err}
}

// ShowIfStopIsPending prints that sales may continue if any shard has not acknowledged a stop or a pause.
func ShowIfStopIsPending(w io.Writer, pendingShards []int) {
	if len(pendingShards) > 0 {
		fmt.Fprintln(w, problems.SalesMayContinue)
	}
}
