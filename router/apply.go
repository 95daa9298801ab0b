package router

import (
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"stockade/allocator"
	"stockade/router/api"
	"stockade/router/plan"
	"stockade/router/warnings"
)

// A single write to a SKU takes these steps, all of which are in Apply:
//
//  1. Read the SKU from its anchor shard.
//  2. Ask the planner. If it rejects the write or objects, the write ends, unless its key shows that it is a replay.
//  3. Send a command that requires what the plan has read. If that state is gone, start again.
//
//	Write                          Its command requires
//	Replacement, patch, resume     the planned version
//	Creation                       that the SKU is still absent
//	Deletion                       the version of a pause that all shards have applied
//	Pause                          nothing, because it is an emergency action
//	Reset of buyers or a waitlist  nothing, because its result is right after any edit
//	Movement, count, shipment      nothing, because the ledger itself compares its time with the last count

// Write describes one request's change of one SKU for Apply.
type Write struct {
	// Change is the part of the change that is known without the SKU's state. It decides whether that state is needed.
	Change plan.Change
	// Key is the client's idempotency key. It is zero if the request has none.
	Key StoredKey
	// Authorize checks that the client may change the SKU as it was read. Its error also prevents a replay. It may be nil.
	Authorize func(anchor *allocator.BucketReport) error
	// Prepare completes an attempt before it is planned. It may be nil.
	Prepare func(context.Context, *Attempt) error
	// Send proposes the command of an attempt. It returns errPlanOutdated to ask for another attempt.
	Send func(context.Context, *Attempt) (SKUChangeResult, error)

	// ReadAhead has the SKU as a batch has read it for the first attempt. It may be nil, or lack the SKU.
	ReadAhead anchorReports

	MayCreate bool // The SKU need not exist.
	// LedgerRejects leaves a rejection for the stock to the ledger. The ledger stores it under the key, so that a delayed
	// duplicate cannot succeed after the client has seen a failure.
	LedgerRejects bool
	ReadsBack     bool // The result has Stock and Warning.
}

// StoredKey is an idempotency key, together with a shard that stores it.
type StoredKey struct {
	Shard allocator.ShardID
	Key   allocator.Key
}

// Attempt is one try of a Write, which is based on one read of the SKU.
type Attempt struct {
	// Anchor and Before are nil if the SKU does not exist, or if the change goes ahead although the read has failed.
	Anchor *allocator.BucketReport
	Before *plan.State
	Change plan.Change
	// Version is the version that the command must require. It is zero if Before is nil.
	Version uint64
	// CannotSucceed means that the ledger is going to replay or reject the command, so there is nothing to plan.
	CannotSucceed bool

	plan *plan.Plan // It is nil if the attempt was not planned.
}

// replayOnlyVersion is a version that no SKU reaches. A command that requires it can only be replayed.
const replayOnlyVersion = math.MaxUint64

// errPlanOutdated means that a command has not been applied, because the SKU has changed since it was read.
var errPlanOutdated = errors.New("the SKU has changed since it was read")

// Apply makes a write. Besides the errors of the write's own functions, it can return CodeSKUNotFound and those of PlanError.
func (r *Router) Apply(ctx context.Context, w *Write) (SKUChangeResult, error) {
	for {
		a, err := r.readAttempt(ctx, w)
		if err != nil {
			return SKUChangeResult{}, err
		}
		var res SKUChangeResult
		if planErr := r.planAttempt(ctx, w, a); planErr != nil {
			res, err = r.replayOrFail(ctx, w, a, planErr)
		} else {
			res, err = w.Send(ctx, a)
		}
		if err == nil {
			r.completeResult(ctx, w, a, &res)
		}
		if !errors.Is(err, errPlanOutdated) {
			return res, err
		}
	}
}

// readAttempt starts an attempt with the current state of its SKU.
func (r *Router) readAttempt(ctx context.Context, w *Write) (*Attempt, error) {
	a := &Attempt{Change: w.Change, Anchor: w.ReadAhead[w.Change.SKU]}
	w.ReadAhead = nil
	var err error
	if a.Anchor == nil {
		a.Anchor, err = r.readAnchorOf(ctx, w)
	}
	if a.Anchor == nil {
		return a, err
	}
	a.Before = r.AnchorState(a.Anchor)
	a.Version = a.Before.Version
	if w.Authorize != nil {
		err = w.Authorize(a.Anchor)
	}
	return a, err
}

// readAnchorOf returns nil and no error if the write can go ahead without its SKU. A change that does not require the state waits
// only briefly, and continues after a failure.
func (r *Router) readAnchorOf(ctx context.Context, w *Write) (*allocator.BucketReport, error) {
	isRequired := w.Change.Need(api.TimeOf(r.logTime())) == plan.StateRequired
	if !isRequired {
		var cancel context.CancelFunc
		ctx, cancel = r.withOptionalReadTimeout(ctx)
		defer cancel()
	}
	anchor, err := r.ReadAtAnchor(ctx, w.Change.SKU)
	switch {
	case err == nil:
		return &anchor, nil
	case !isRequired, w.MayCreate && isRejectedWith(err, allocator.CodeSKUNotFound):
		return nil, nil
	}
	return nil, err
}

// anchorReports has the reports of anchor shards, by SKU.
type anchorReports map[string]*allocator.BucketReport

// readAhead reads the SKUs of a batch together, which costs much less than a read for each item. It waits only briefly, because an
// unreachable shard must not fail the items of the other shards. Apply reads any SKU that the result lacks.
func (r *skuOps) readAhead(ctx context.Context, skus []string) anchorReports {
	if len(skus) < 2 { // A single read can share the request of other callers.
		return nil
	}
	ctx, cancel := r.withOptionalReadTimeout(ctx)
	defer cancel()
	reports := make(anchorReports, len(skus))
	slices.Sort(skus)
	_ = r.ForEachAnchor(ctx, AsSKUs(slices.Compact(skus)), func(s *Stock) { reports[string(s.Anchor.SKU)] = s.Anchor })
	return reports
}

// withOptionalReadTimeout limits a read that must leave most of the request's time to its command.
func (r *core) withOptionalReadTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	timeout := r.OptionalReadTimeout()
	if deadline, ok := ctx.Deadline(); ok {
		timeout = min(timeout, time.Until(deadline)/4)
	}
	return context.WithTimeout(ctx, timeout)
}

// OptionalReadTimeout returns the time limit of a read that only describes a change. An unreachable shard must neither delay an
// emergency action for long, nor the response to a change that has succeeded.
func (r *core) OptionalReadTimeout() time.Duration { return r.defaultTimeout / 4 }

// planAttempt returns the error that ends a write before its command.
func (r *Router) planAttempt(ctx context.Context, w *Write, a *Attempt) error {
	if w.Prepare != nil {
		if err := w.Prepare(ctx, a); err != nil {
			return err
		}
	}
	if !a.hasPlan(w) {
		return nil
	}
	p, err := r.planWithGroups(ctx, PlanItem{a.Before, &a.Change})
	if err != nil {
		return err
	}
	a.plan = p
	isLeftToLedger := w.LedgerRejects && p.Rejection != nil && p.Rejection.Code != allocator.CodeOK
	if isLeftToLedger && len(p.Objections) == 0 {
		return nil
	}
	return PlanError(p)
}

func (a *Attempt) hasPlan(w *Write) bool { return !a.CannotSucceed && (a.Before != nil || w.MayCreate) }

// requireVersion returns a rejection unless the SKU has the version that the client requires. Zero accepts any version.
func (a *Attempt) requireVersion(ifMatch uint64) error {
	if ifMatch != 0 && ifMatch != a.Version {
		return &Rejection{Code: allocator.CodePreconditionFailed, SKU: a.Anchor.SKU}
	}
	return nil
}

// replayOrFail returns the stored result of a write that does not fit the current state, because the write itself or a later one
// may have changed that state. It returns planErr if the key is new.
func (r *Router) replayOrFail(ctx context.Context, w *Write, a *Attempt, planErr error) (SKUChangeResult, error) {
	if err := r.unlessReplay(ctx, allocator.SKU(w.Change.SKU), w.Key, planErr); err != nil {
		return SKUChangeResult{}, err
	}
	a.Version = replayOnlyVersion
	a.CannotSucceed = true
	return w.Send(ctx, a) // If the key was purged in the meantime, the next attempt returns planErr.
}

// unlessReplay returns the error of a check, unless the key was used before. A replay changes nothing, so it needs no check.
func (r *core) unlessReplay(ctx context.Context, sku allocator.SKU, key StoredKey, checkErr error) error {
	if checkErr == nil || key.Key == (allocator.Key{}) {
		return checkErr
	}
	ctx, release, err := r.admitSyncOperation(ctx, allocator.ClassAction)
	if err != nil {
		return err
	}
	defer release()
	fingerprints, err := r.dispatcher.ReadFingerprints(ctx, key.Shard, []allocator.SKU{sku}, []allocator.Key{key.Key})
	if err != nil || fingerprints[0] != 0 {
		return asUnavailable(err)
	}
	return checkErr
}

// keyAtAnchor returns the StoredKey of a command for a SKU's anchor shard. clientKey is empty if the router has generated the key.
func (r *core) keyAtAnchor(sku, clientKey string, key allocator.Key) StoredKey {
	if clientKey == "" {
		return StoredKey{}
	}
	return StoredKey{allocator.AnchorShard(allocator.SKU(sku), r.anchorShardCount), key}
}

// proposePlanned applies a command that requires the state of an attempt. It returns errPlanOutdated if that state is gone.
func (r *skuOps) proposePlanned(ctx context.Context, a *Attempt, cmd allocator.Command) (SKUChangeResult, error) {
	res, err := r.proposeAtAnchor(ctx, a.Change.SKU, cmd)
	if a.isDeleted(err) || isNewConflict(err) {
		err = errPlanOutdated
	}
	return res, err
}

// isDeleted reports whether the error of a command shows that the SKU was deleted after the attempt had read it.
func (a *Attempt) isDeleted(err error) bool {
	rejection, ok := errors.AsType[*Rejection](err)
	return ok && !rejection.Replayed && rejection.Code == allocator.CodeSKUNotFound && a.Before != nil
}

// isNewConflict reports whether a command has failed a precondition, as opposed to replaying such a failure.
func isNewConflict(err error) bool {
	rejection, ok := errors.AsType[*Rejection](err)
	return ok && !rejection.Replayed && rejection.Code == allocator.CodePreconditionFailed
}

// proposePlannedPolicy is like proposePlanned, but also waits until all shards use the resulting policy.
func (r *skuOps) proposePlannedPolicy(ctx context.Context, a *Attempt, cmd allocator.Command) (SKUChangeResult, error) {
	res, err := r.proposePlanned(ctx, a, cmd)
	if err == nil {
		res.Effect = r.awaitPolicyVersion(ctx, allocator.SKU(res.SKU), res.internalPolicyVersion)
	}
	return res, err
}

// completeResult adds the states before and after a write that has succeeded.
func (r *Router) completeResult(ctx context.Context, w *Write, a *Attempt, res *SKUChangeResult) {
	// Without a key of the client, only the dispatcher's own first copy of the command can have been replayed.
	res.Replayed = res.Replayed && w.Key != StoredKey{}
	if !res.Replayed {
		res.Previous = a.Anchor
	}
	if !res.Replayed && a.plan != nil {
		res.Warning = warnings.Join(a.plan.IncludedInCountWarning(time.UTC), res.Warning)
	}
	if !w.ReadsBack {
		return
	}
	res.Stock = r.ReadBack(ctx, w.Change.SKU)
	if !res.Replayed && a.hasPlan(w) {
		res.Warning = r.describeNotes(ctx, a, res)
	}
}

// ReadBack reads a SKU from all shards after a change. It returns nil if that fails.
func (r *stockOps) ReadBack(ctx context.Context, sku string) *Stock {
	ctx, cancel := context.WithTimeout(ctx, r.OptionalReadTimeout())
	defer cancel()
	stock, err := r.Stock(ctx, sku, true)
	if err != nil {
		return nil
	}
	return &stock
}

// describeNotes returns the warning of a write that has succeeded. Most plans are made without the stock, so the notes use the
// stock that was read afterward. A failed read omits a note.
func (r *Router) describeNotes(ctx context.Context, a *Attempt, res *SKUChangeResult) string {
	if a.Before != nil && res.Stock != nil {
		a.Before.Stock = res.Stock.PlannedStock()
	}
	a.Change.Allowed = api.ObjectionCodes() // No further read is needed for an objection.
	ctx, cancel := context.WithTimeout(ctx, r.OptionalReadTimeout())
	defer cancel()
	plans, err := r.PlanChanges(ctx, []PlanItem{{a.Before, &a.Change}}, res.At)
	if err != nil {
		return ""
	}
	var summary plan.Summary
	summary.Add(&plans[0])
	check := summary.OpeningCheck()
	divergence := plan.SummarizeDivergences(r.FindDivergences(ctx, &summary.Groups))
	return warnings.Join(check.Warning, check.OldWaitlist, divergence)
}
