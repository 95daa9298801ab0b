package problems

import (
	"errors"

	"stockade/internal/wording"
	"stockade/router"
	"stockade/router/api"
)

// UncheckedDraws is the error of a request to resume all sales that could not check or pause every interrupted draw.
type UncheckedDraws struct {
	Cause      error
	PausedSKUs int // The SKUs that are known to have been paused for this stop.
}

// Error implements error.
func (e *UncheckedDraws) Error() string {
	return "check and pause the interrupted draws: " + e.Cause.Error()
}

// uncheckedDrawsProblem has status 503 whatever the cause, because sales have certainly not resumed.
func uncheckedDrawsProblem(e *UncheckedDraws) *api.Problem {
	detail := "Sales stay stopped, because part of the cluster did not respond in time, and the stop may have interrupted a draw. "
	if e.PausedSKUs > 0 {
		detail += "Stockade has paused " + wording.Count(e.PausedSKUs, "SKU") + " with such a draw so far. "
	}
	p := withAdvice(New(ShardUnavailable, detail+"Retry later."), "To resume without this check, allow "+api.ObjectionInterruptedDraw+".")
	p.Hint = api.NewHint("allow", api.ObjectionInterruptedDraw)
	if u, ok := errors.AsType[*router.Unavailable](e.Cause); ok && !u.RejectedByRouter {
		p.Shard = new(int(u.Shard))
		p.Since = api.TimeOf(u.Since)
	}
	return p
}
