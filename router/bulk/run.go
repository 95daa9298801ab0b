package bulk

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"slices"

	"stockade/allocator"
	"stockade/internal/stack"
	"stockade/router"
	"stockade/router/api"
	"stockade/router/plan"
	"stockade/router/problems"
)

const (
	// maxConflictRetries limits how often an attempt starts over with a SKU that other requests are editing.
	maxConflictRetries = 8
	// estimatedBytesPerSKU estimates the stored size of all steps of one SKU, including those of the undo.
	estimatedBytesPerSKU = 24
	// maxTextBytesPerEntry limits the policy values and messages in one entry. With the other fields of a round, the
	// entry then fits allocator.MaxBulkEntryLen even if the text cannot be compressed.
	maxTextBytesPerEntry = 96 << 10
)

var (
	errKeyReused = &problems.Error{
		Code:   allocator.CodeKeyReused.String(),
		Detail: "the key of this request belongs to a different bulk change. Nothing was changed",
		Advice: ". Use a new key",
	}
	errUndone = &problems.Error{
		Code:   allocator.CodeKeyReused.String(),
		Detail: "the bulk change with the key of this request was undone",
		Advice: ". To apply the change again, use a new key",
	}
	errSelectionTooLarge = &problems.Error{
		Code:   problems.InvalidRequest,
		Detail: "the selection is too large to store. Nothing was changed. Select fewer SKUs at a time",
	}
)

// skuTask is one attempt's work on one SKU.
type skuTask struct {
	sku       string
	index     int
	step      step  // The step that a transition reads and updates.
	err       error // Why the attempt gave up on the SKU. A retry may succeed.
	rejection error // Why a part of the step cannot be reverted. Unlike err, it lets the step be stored.
	commandEffects

	skuAtPlanTime *allocator.BucketReport // The SKU as this attempt read it for its plan, until the plan is applied.
}

// commandEffects is what the result needs to know about the commands that one attempt has sent for a SKU.
type commandEffects struct {
	shardAcks  api.Effect // Whether all shards have acknowledged the SKU's new policy.
	sentRevert bool       // The attempt has sent the command that reverts the SKU.
	shortfall  int64      // The units that the undo has removed although buyers had taken them.
}

// recordStockChange records the result of a command that reverts a change of the stock by adding the given units.
func (e *commandEffects) recordStockChange(result *router.SKUChangeResult, addedUnits int64) {
	e.shardAcks = result.Effect
	e.shortfall = max(0, min(-addedUnits, result.Shortfall))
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

// StoredAction implements Change.
func (j *job) StoredAction() *Action {
	if j.header == nil {
		return nil
	}
	return &j.header.Action
}

// HasStarted implements Change.
func (j *job) HasStarted() bool { return j.header != nil }

// IsFinished implements Change.
func (j *job) IsFinished() bool {
	return j.header != nil && !slices.ContainsFunc(j.steps, func(s step) bool { return s.isUnfinished() })
}

func (s *step) isUnfinished() bool { return s.State == stepPending || s.State == stepPlanned }

// Apply implements Change. The result includes the SKUs that earlier attempts have finished.
func (j *job) Apply(ctx context.Context, req *api.BulkRequest, allowed plan.Allowed, skus []string, progress *Progress) error {
	if j.header == nil && !selectionFits(skus) {
		return errSelectionTooLarge
	}
	header := &jobHeader{Fingerprint: requestFingerprint(*req), Action: ActionOf(req), Allow: allowed.String(), HasDatedUndo: j.router.RecordsStockTimes()}
	if err := j.storeSelectionAndHeader(ctx, header, skus); err != nil {
		return err
	}
	if err := j.checkRequestMayContinue(req); err != nil { // A concurrent request may have started the job first.
		return err
	}
	j.allowed = slices.Concat(j.header.allowed(), allowed)
	tasks := j.newTasks(func(*step) bool { return true })
	bundles, err := j.readAndClaimBundles(ctx, tasks)
	if err != nil {
		return err
	}
	progress.Begin(j.skus)
	var contended []*skuTask // They come last, so that they keep no other SKU on sale.
	for _, round := range splitIntoRounds(tasks, bundles) {
		j.applyRound(ctx, round, j.actionRunner(ctx, req, round))
		if j.header.mayCloseSales() {
			contended = append(contended, j.contendedTasks(round)...)
			round = slices.DeleteFunc(round, j.isContended)
		}
		j.reportRound(ctx, round, progress)
	}
	j.retryContended(ctx, req, contended, progress)
	return nil
}

// reportRound adds the stored outcomes of some SKUs to the result.
func (j *job) reportRound(ctx context.Context, round []*skuTask, progress *Progress) {
	short := make(shortfalls)
	for _, t := range round {
		j.reportApplied(t, progress)
		if j.header.mayCauseShortfall() && j.steps[t.index].State == stepChanged {
			short.set(t.sku, -j.header.Delta)
		}
	}
	short.reportRemaining(ctx, j.router, j.header.HappenedAt, progress)
	progress.OnRound()
}

// splitIntoRounds divides tasks into rounds. The given bundles have earlier rounds of their own, because a component
// cannot be deleted while a bundle contains it.
func splitIntoRounds(tasks []*skuTask, existingBundles router.Bundles) [][]*skuTask {
	var bundles, others []*skuTask
	for _, t := range tasks {
		if existingBundles[t.sku] != nil {
			bundles = append(bundles, t)
		} else {
			others = append(others, t)
		}
	}
	rounds := slices.Collect(slices.Chunk(bundles, skusPerRound))
	return slices.AppendSeq(rounds, slices.Chunk(others, skusPerRound))
}

// selectionFits reports whether shard 0 can store a job for the given SKUs.
func selectionFits(skus []string) bool {
	size := len(skus) * estimatedBytesPerSKU
	for part := range slices.Chunk(skus, skusPerRound) {
		size += len((&jobEntry{SKUs: part}).encode())
	}
	return size <= allocator.MaxTotalBulkJobBytes
}

// storeSelectionAndHeader stores the selection and then the header, unless the job has already started.
func (j *job) storeSelectionAndHeader(ctx context.Context, header *jobHeader, skus []string) error {
	attempt := rand.Text()
	return j.appendEntries(ctx, func() *jobEntry {
		if j.header != nil {
			return nil
		}
		rest := skus[len(j.selectionsByAttempt[attempt]):]
		if len(rest) > skusPerRound {
			return &jobEntry{AttemptID: attempt, SKUs: rest[:skusPerRound]}
		}
		return &jobEntry{AttemptID: attempt, SKUs: rest, Header: header}
	})
}

// applyRound plans and applies the change for the unfinished SKUs of one round.
func (j *job) applyRound(ctx context.Context, round []*skuTask, act actionRunner) {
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
		t.reject(err)
		return nil
	}
}

// reject moves the task's step to rejected.
func (t *skuTask) reject(cause error) {
	why := reasonFor(t.sku, cause)
	t.step = step{SKUIndex: t.index, State: stepRejected, Code: why.code, Detail: why.detail}
}

// isRejection reports whether an error says that the change is not possible for a SKU. An objection is not final, because a retry
// can allow it.
func isRejection(err error) bool {
	_, rejectedByShard := errors.AsType[*router.Rejection](err)
	_, invalid := errors.AsType[*router.Invalid](err)
	_, isComponent := errors.AsType[*router.ComponentInUse](err)
	return rejectedByShard || invalid || isComponent
}

// reportApplied adds the stored outcome of a SKU to the result.
func (j *job) reportApplied(t *skuTask, progress *Progress) {
	progress.addPendingShards(t.shardAcks)
	switch s := &j.steps[t.index]; {
	case s.State == stepRejected:
		progress.addRejected(api.BulkRejection{SKU: t.sku, Code: s.Code, Detail: s.Detail})
	case s.State == stepUnchanged:
		progress.addDone(t.sku, false)
	case !s.isUnfinished() && j.ownChanges[t.index]:
		progress.addChanged(t.sku, s.Before, s.After)
	case !s.isUnfinished():
		progress.addReplayed(t.sku, s.Before, s.After)
	case j.undoStartedAt != 0 && j.header.pauses() && t.step.State == stepChanged: // The pause may have arrived after the undo.
		progress.addChanged(t.sku, "", "")
	case j.undoStartedAt != 0:
		progress.addError(t.sku, undoneError(t.sku))
	default:
		progress.addError(t.sku, j.unfinishedError(t))
	}
}

// unfinishedError returns the reason why an attempt has not finished a SKU.
func (j *job) unfinishedError(t *skuTask) error {
	err := cmp.Or(t.err, j.writeErr, t.rejection, contendedError(t.sku))
	mayBeApplied := j.steps[t.index].State == stepPlanned || t.sentRevert
	if mayBeApplied && router.IsTransient(err) { // The error would claim that nothing was changed.
		return outcomeUnknownError(t.sku)
	}
	return err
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
	errs := router.RetryEach(ctx, len(due), func(ctx context.Context, i int) error {
		stack.Grow()
		return next(ctx, due[i])
	})
	for i, err := range errs {
		due[i].err = err
	}
	_ = j.appendEntries(ctx, func() *jobEntry { return j.entryWithNewSteps(due, before) }) // The job keeps the error for the result.
}

// entryWithNewSteps returns an entry with the steps that the tasks have produced, or nil if none is left to store.
// The entry may not have room for all of them. It skips a step if the stored step differs from the one that the
// task started from, because the first outcome is binding.
func (j *job) entryWithNewSteps(tasks []*skuTask, before []step) *jobEntry {
	var e jobEntry
	textBytes := 0
	for i, t := range tasks {
		s := t.step
		tooLate := s.State == stepPlanned && j.undoStartedAt != 0
		if t.err != nil || s == before[i] || j.steps[t.index] != before[i] || tooLate {
			continue
		}
		e.Steps = append(e.Steps, s)
		textBytes += len(s.Before) + len(s.After) + len(s.Detail)
		if textBytes > maxTextBytesPerEntry {
			break
		}
	}
	if len(e.Steps) == 0 {
		return nil
	}
	return &e
}
