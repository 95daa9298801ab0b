package bulk

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"slices"

	"stockade/allocator"
	"stockade/router"
	"stockade/router/api"
	"stockade/router/httpapi/problems"
)

const (
	// maxConflictRetries limits how often an attempt starts over with a SKU that other requests are editing.
	maxConflictRetries = 8
	// estimatedBytesPerSKU estimates the stored size of all steps of one SKU, including those of the undo.
	estimatedBytesPerSKU = 24
)

var (
	errKeyReused = &problems.Error{
		Code:   allocator.CodeKeyReused.String(),
		Detail: "this Idempotency-Key belongs to a different bulk change. Nothing was changed. Use a new key",
	}
	errUndone = &problems.Error{
		Code:   allocator.CodeKeyReused.String(),
		Detail: "the bulk change with this Idempotency-Key was undone. To apply the change again, use a new key",
	}
	errSKUContended = &problems.Error{
		Code:   problems.Overloaded,
		Detail: "other requests kept modifying the SKU. Retry the request",
	}
	errOutcomeUnknown = &problems.Error{
		Code: problems.UnknownOutcome,
		Detail: "a shard did not respond, so the SKU may or may not have been changed. " +
			"Retry the request, with the same Idempotency-Key if it had one",
	}
	errSelectionTooLarge = &problems.Error{
		Code:   problems.InvalidRequest,
		Detail: "the selection is too large to store. Nothing was changed. Split the change, for example by prefix",
	}
)

// skuTask is one attempt's work on one SKU.
type skuTask struct {
	sku        string
	index      int
	step       step       // The step that a transition reads and updates.
	err        error      // Why the attempt gave up on the SKU. A retry may succeed.
	shardAcks  api.Effect // Whether all shards have acknowledged the SKU's new policy.
	sentRevert bool       // This attempt has sent the command that reverts the SKU.

	skuAtPlanTime *allocator.BucketReport // The SKU as this attempt read it for its plan, until the plan is applied.
}

// transition moves a task's step to its next state. It is called again after a temporary error.
type transition func(ctx context.Context, t *skuTask) error

// SelectSKUs implements Change. Once the job has started, it returns the stored selection.
func (j *job) SelectSKUs(ctx context.Context, req *api.BulkRequest, match func() ([]string, error)) ([]string, error) {
	if j.header != nil || j.evicted {
		return j.skus, j.checkRequestMayContinue(req)
	}
	skus, err := match()
	if err != nil {
		return nil, err
	}
	skus, err = applyExclusionsAndCheckCount(req, skus)
	if err != nil && j.loadNewEntries(ctx) == nil && j.header != nil { // A concurrent attempt has changed what matches.
		return j.skus, j.checkRequestMayContinue(req)
	}
	return skus, err
}

// checkRequestMayContinue returns an error unless the request may continue or replay the job.
func (j *job) checkRequestMayContinue(req *api.BulkRequest) error {
	switch {
	case j.evicted:
		return errEvicted
	case j.header.Fingerprint != requestFingerprint(*req):
		return errKeyReused
	case j.undoStartedAt != 0:
		return errUndone
	}
	return nil
}

// IsFinished implements Change.
func (j *job) IsFinished() bool {
	return j.header != nil && !slices.ContainsFunc(j.steps, func(s step) bool { return s.isUnfinished() })
}

func (s *step) isUnfinished() bool { return s.State == stepPending || s.State == stepPlanned }

// Apply implements Change. The result includes the SKUs that earlier attempts have finished.
func (j *job) Apply(ctx context.Context, req *api.BulkRequest, skus []string, progress *Progress) error {
	if err := j.storeSelectionAndHeader(ctx, req, skus); err != nil {
		return err
	}
	if err := j.checkRequestMayContinue(req); err != nil { // A concurrent request may have started the job first.
		return err
	}
	progress.Begin(j.skus)
	for round := range slices.Chunk(j.newTasks(func(*step) bool { return true }), skusPerRound) {
		j.applyRound(ctx, round)
		for _, t := range round {
			j.reportApplied(t, progress)
		}
		progress.OnRound()
	}
	return nil
}

// storeSelectionAndHeader stores the selection and then the header, unless the job has already started.
func (j *job) storeSelectionAndHeader(ctx context.Context, req *api.BulkRequest, skus []string) error {
	if j.header != nil {
		return nil
	}
	size := len(skus) * estimatedBytesPerSKU
	for part := range slices.Chunk(skus, skusPerRound) {
		size += len((&jobEntry{SKUs: part}).encode())
	}
	if size > allocator.MaxTotalBulkJobBytes {
		return errSelectionTooLarge
	}
	attempt := rand.Text()
	return j.appendEntries(ctx, func() *jobEntry {
		if j.header != nil {
			return nil
		}
		rest := skus[len(j.selectionsByAttempt[attempt]):]
		if len(rest) > skusPerRound {
			return &jobEntry{AttemptID: attempt, SKUs: rest[:skusPerRound]}
		}
		return &jobEntry{AttemptID: attempt, SKUs: rest, Header: &jobHeader{requestFingerprint(*req), ActionOf(req)}}
	})
}

// applyRound plans and applies the change for the unfinished SKUs of one round.
func (j *job) applyRound(ctx context.Context, round []*skuTask) {
	act := j.actionRunner()
	for range maxConflictRetries {
		if j.undoStartedAt != 0 {
			return
		}
		j.runTransition(ctx, round, stepPending, withFinalRejections(act.plan))
		if j.undoStartedAt == 0 {
			j.runTransition(ctx, round, stepPlanned, withFinalRejections(act.apply))
		}
	}
}

// withFinalRejections returns a transition that makes a rejection final. Any other error leaves the step for a retry.
func withFinalRejections(next transition) transition {
	return func(ctx context.Context, t *skuTask) error {
		err := next(ctx, t)
		if !isRejection(err) {
			return err
		}
		problem := toProblem(err)
		t.step = step{SKUIndex: t.index, State: stepRejected, Code: problem.Code, Detail: problem.Detail}
		return nil
	}
}

// isRejection reports whether an error says that the change is not possible for a SKU.
func isRejection(err error) bool {
	_, rejectedByShard := errors.AsType[*router.Rejection](err)
	_, invalid := errors.AsType[*router.Invalid](err)
	return rejectedByShard || invalid
}

// reportApplied adds the stored outcome of a SKU to the result.
func (j *job) reportApplied(t *skuTask, progress *Progress) {
	progress.addPendingShards(t.shardAcks)
	switch s := &j.steps[t.index]; {
	case s.State == stepRejected:
		progress.addRejected(t.sku, s.Code, s.Detail)
	case !s.isUnfinished():
		progress.addDone(t.sku, s.State != stepUnchanged)
	case j.undoStartedAt != 0:
		progress.addError(t.sku, errUndone)
	default:
		progress.addError(t.sku, j.unfinishedError(t))
	}
}

// unfinishedError returns the reason why an attempt has not finished a SKU.
func (j *job) unfinishedError(t *skuTask) error {
	err := cmp.Or[error](t.err, j.writeErr, errSKUContended)
	mayBeApplied := j.steps[t.index].State == stepPlanned || t.sentRevert
	if mayBeApplied && router.IsTransient(err) { // The error would claim that nothing was changed.
		return errOutcomeUnknown
	}
	return err
}

// UndoScope implements Change.
func (j *job) UndoScope() (Action, []string, error) {
	switch {
	case j.evicted:
		return Action{}, nil, invalidIDError("belongs to a bulk change that can no longer be undone. Its undo data was " +
			"deleted to make room for newer bulk changes, or could not be restored from a backup")
	case j.header == nil:
		return Action{}, nil, invalidIDError("does not match any stored bulk change. Bulk changes are stored for up to 60 days")
	case j.header.SoldBefore != 0:
		return Action{}, nil, errCannotBeUndone
	}
	return j.header.Action, j.skus, nil
}

// Undo implements Change. It first stops the job and cancels its open plans, which makes the set of changed SKUs
// final. The result covers those SKUs, and every SKU whose plan could not be canceled.
func (j *job) Undo(ctx context.Context, progress *Progress) error {
	err := j.appendEntries(ctx, func() *jobEntry {
		if j.undoStartedAt != 0 {
			return nil
		}
		return &jobEntry{StartsUndo: true}
	})
	if errors.Is(err, errEvicted) {
		j.evicted = true
		_, _, err = j.UndoScope()
	}
	if err != nil {
		return err
	}
	act := j.actionRunner()
	tasks := j.newTasks(func(s *step) bool { return s.State == stepPlanned || s.State == stepChanged || s.State == stepReverted })
	for round := range slices.Chunk(tasks, skusPerRound) {
		j.runTransition(ctx, round, stepPlanned, act.cancelPlan)
	}
	tasks = slices.DeleteFunc(tasks, func(t *skuTask) bool {
		s := j.steps[t.index].State
		return s == stepPending || s == stepRejected
	})
	skus := make([]string, len(tasks))
	for i, t := range tasks {
		skus[i] = t.sku
	}
	progress.Begin(skus)
	for round := range slices.Chunk(tasks, skusPerRound) {
		j.runTransition(ctx, round, stepChanged, act.revert)
		for _, t := range round {
			j.reportReverted(t, progress)
		}
		progress.OnRound()
	}
	return nil
}

// reportReverted adds the stored outcome of a SKU to the result of an undo.
func (j *job) reportReverted(t *skuTask, progress *Progress) {
	progress.addPendingShards(t.shardAcks)
	if s := j.steps[t.index].State; s == stepPlanned || s == stepChanged {
		progress.addError(t.sku, j.unfinishedError(t))
		return
	}
	progress.addDone(t.sku, t.sentRevert)
}

// newTasks returns a task for each SKU whose step meets a condition.
func (j *job) newTasks(wanted func(*step) bool) []*skuTask {
	var tasks []*skuTask
	for i := range j.steps {
		if wanted(&j.steps[i]) {
			tasks = append(tasks, &skuTask{sku: j.skus[i], index: i})
		}
	}
	return tasks
}

// runTransition runs a transition concurrently for the SKUs that are in the given state, and stores their new steps.
func (j *job) runTransition(ctx context.Context, round []*skuTask, from stepState, next transition) {
	if j.writeErr != nil {
		return
	}
	var due []*skuTask
	var before []step
	for _, t := range round {
		t.step = j.steps[t.index]
		if t.err == nil && t.step.State == from {
			due = append(due, t)
			before = append(before, t.step)
		}
	}
	_ = router.InParallel(skusPerRound, len(due), func(i int) error {
		due[i].err = router.Retry(ctx, func() error { return next(ctx, due[i]) })
		return nil
	})
	_ = j.appendEntries(ctx, func() *jobEntry { return j.entryWithNewSteps(due, before) }) // The job keeps the error for the result.
}

// entryWithNewSteps returns an entry with the steps that the tasks have produced, or nil if none is left to store.
// It skips a step if the stored step differs from the one that the task started from, because the first outcome is
// binding.
func (j *job) entryWithNewSteps(tasks []*skuTask, before []step) *jobEntry {
	var e jobEntry
	hasDetail := make(map[string]bool)
	for i, t := range tasks {
		s := t.step
		tooLate := s.State == stepPlanned && j.undoStartedAt != 0
		if t.err != nil || s == before[i] || j.steps[t.index] != before[i] || tooLate {
			continue
		}
		if hasDetail[s.Code] {
			s.Detail = ""
		}
		hasDetail[s.Code] = true
		e.Steps = append(e.Steps, s)
	}
	if len(e.Steps) == 0 {
		return nil
	}
	return &e
}
