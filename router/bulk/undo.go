package bulk

import (
	"context"
	"encoding/json"
	"errors"
	"slices"

	"stockade/router/api"
	"stockade/router/plan"
	"stockade/router/problems"
)

// UndoScope implements Change.
func (j *job) UndoScope() (Action, []string, error) {
	switch {
	case j.evicted:
		return Action{}, nil, invalidIDError("belongs to a change that can no longer be undone. Its undo data was " +
			"deleted to make room for newer changes, or could not be restored from a backup")
	case j.header == nil:
		return Action{}, nil, invalidIDError("does not match any stored bulk change or import. They are stored for up to 60 days")
	case !j.header.CanBeUndone():
		return Action{}, nil, invalidIDError("belongs to a bulk change that marked units as shipped or deleted SKUs, " +
			"which cannot be undone")
	}
	return j.header.Action, slices.Concat(j.skus, j.previousComponents()), nil
}

// previousComponents returns the SKUs that an undo would put back into bundles.
func (j *job) previousComponents() (skus []string) {
	for i := range j.steps {
		before := j.steps[i].Before
		if before == "" {
			continue
		}
		var policy struct {
			Components []api.Component `json:"components"`
		}
		_ = json.Unmarshal([]byte(before), &policy) // Stockade has encoded the values itself.
		for _, component := range policy.Components {
			skus = append(skus, component.SKU)
		}
	}
	return skus
}

// Undo implements Change. It first stops the job and cancels its open plans, which makes the set of changed SKUs
// final. The result covers those SKUs, and every SKU whose plan could not be canceled.
func (j *job) Undo(ctx context.Context, progress *Progress) error {
	if err := j.storeUndoStart(ctx); err != nil {
		return err
	}
	tasks := j.newTasks((*step).mayHaveChangedSKU)
	for round := range slices.Chunk(tasks, skusPerRound) {
		j.runTransition(ctx, round, stepPlanned, j.actionReverter(ctx, nil).cancelPlan)
	}
	tasks = slices.DeleteFunc(tasks, func(t *skuTask) bool { return !j.steps[t.index].mayHaveChangedSKU() })
	bundles, err := j.readAndClaimBundles(ctx, tasks)
	if err != nil {
		return err
	}
	progress.Begin(skusOf(tasks))
	for _, round := range splitIntoRounds(tasks, bundles) {
		j.runTransition(ctx, round, stepChanged, withStoredShortfall(j.actionReverter(ctx, round).revert))
		short := make(shortfalls)
		for _, t := range round {
			j.reportReverted(t, progress)
			short.set(t.sku, max(t.shortfall, j.steps[t.index].Shortfall))
		}
		short.reportRemaining(ctx, j.router, 0, progress)
		progress.OnRound()
	}
	return nil
}

// withStoredShortfall returns a transition that also records in the step which shortfall the undo has caused.
func withStoredShortfall(revert transition) transition {
	return func(ctx context.Context, t *skuTask) error {
		earlier := t.step.Shortfall
		err := revert(ctx, t)
		t.step.Shortfall = max(earlier, t.shortfall)
		return err
	}
}

// storeUndoStart stores that the undo has started, unless an earlier undo has done so.
func (j *job) storeUndoStart(ctx context.Context) error {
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
	return err
}

func (s *step) mayHaveChangedSKU() bool {
	return s.State == stepPlanned || s.State == stepChanged || s.State == stepReverted
}

// reportReverted adds the stored outcome of a SKU to the result of an undo.
func (j *job) reportReverted(t *skuTask, progress *Progress) {
	progress.addPendingShards(t.shardAcks)
	switch s := &j.steps[t.index]; {
	case s.State == stepPlanned || s.State == stepChanged:
		err := j.unfinishedError(t)
		progress.addError(t.sku, err)
		isPartlyReverted := t.rejection != nil && t.sentRevert
		if isPartlyReverted && reasonFor(t.sku, err).code != problems.UnknownOutcome { // addError has reported the others.
			progress.OnChange(t.sku, "", "")
		}
	case !t.sentRevert:
		progress.addDone(t.sku, false)
	case s.Row.Creates:
		progress.addDone(t.sku, true)
		progress.Result.Deleted++
	default:
		progress.addChanged(t.sku, s.After, s.Before)
	}
}

// PreviewUndo implements Change. It assumes that the open plans of an interrupted job were applied, unless the SKU
// shows otherwise.
func (j *job) PreviewUndo(ctx context.Context, allowed plan.Allowed, progress *Progress) error {
	tasks := j.newTasks((*step).mayHaveChangedSKU)
	bundles, err := j.readAndClaimBundles(ctx, tasks)
	if err != nil {
		return err
	}
	preview := newUndoPreview(j.router, &j.header.Action, allowed, skusOf(tasks), progress)
	preview.bundles = bundles
	reverter := j.actionReverter(ctx, nil)
	for _, round := range splitIntoRounds(tasks, bundles) {
		err := preview.addRound(ctx, skusOf(round), func(i int, u *reversal) error {
			s := &j.steps[round[i].index]
			if u != nil {
				u.earlierShortfall = s.Shortfall
			}
			switch {
			case s.State == stepReverted, u == nil && s.Row.Creates:
				return nil
			case u == nil:
				return errSKUNotFound
			default:
				return reverter.planRevert(u, s)
			}
		})
		if err != nil {
			return err
		}
	}
	preview.finish(ctx)
	return nil
}

func skusOf(tasks []*skuTask) []string {
	skus := make([]string, len(tasks))
	for i, t := range tasks {
		skus[i] = t.sku
	}
	return skus
}
