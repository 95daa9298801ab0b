package bulk

import (
	"context"
	"errors"
	"slices"
	"time"

	"stockade/internal/sleep"
	"stockade/router/api"
	"stockade/router/problems"
)

// A change of a policy requires the version that it has planned, so other edits can defeat it again and again. This file keeps a
// change that may end or postpone a sale from giving up after maxConflictRetries.

const (
	// contentionTimeout is how long such a change retries. A bulk change ignores the deadline of its request.
	contentionTimeout = 30 * time.Second
	// contentionBackoff is the pause after maxConflictRetries conflicts. It limits the plans that the job stores.
	contentionBackoff = 200 * time.Millisecond
)

// mayCloseSales reports whether the action can stop buyers from reserving.
func (a *Action) mayCloseSales() bool {
	change, _ := a.asChange() // The first attempt has validated the rules.
	return change.MayCloseSale()
}

// isContention reports whether an error is a contendedError.
func isContention(err error) bool {
	problem, ok := errors.AsType[*problems.Error](err)
	return ok && problem.Code == problems.Overloaded
}

// isContended reports whether only conflicts have kept the attempt from finishing a SKU.
func (j *job) isContended(t *skuTask) bool {
	return t.err == nil && j.writeErr == nil && j.undoStartedAt == 0 && j.steps[t.index].isUnfinished()
}

// contendedTasks returns the contended ones of some tasks, in a new slice.
func (j *job) contendedTasks(tasks []*skuTask) []*skuTask {
	return slices.DeleteFunc(slices.Clone(tasks), func(t *skuTask) bool { return !j.isContended(t) })
}

// retryContended applies the change to some SKUs until none is contended or the time is up, and adds them to the result.
func (j *job) retryContended(ctx context.Context, req *api.BulkRequest, tasks []*skuTask, progress *Progress) {
	deadline := time.Now().Add(contentionTimeout)
	for due := tasks; len(due) > 0 && time.Now().Before(deadline) && sleep.For(ctx, contentionBackoff); due = j.contendedTasks(due) {
		for round := range slices.Chunk(due, skusPerRound) {
			j.applyRound(ctx, round, j.actionRunner(ctx, req, round))
			progress.OnRound()
		}
	}
	for round := range slices.Chunk(tasks, skusPerRound) {
		j.reportRound(ctx, round, progress)
	}
}
