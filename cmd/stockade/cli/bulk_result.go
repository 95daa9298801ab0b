package cli

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"stockade/allocator"
	"stockade/internal/wording"
	"stockade/router/api"
	"stockade/router/warnings"
)

// ShowBulkResult prints how many SKUs a bulk change modified, and why others were rejected.
func ShowBulkResult(w io.Writer, r *api.BulkResult, req *api.BulkRequest) {
	switch {
	case r.Total == 0:
		fmt.Fprintln(w, "No SKUs match the selection, so nothing was changed")
	case req.Delete:
		fmt.Fprintf(w, "%d of %s deleted, %d rejected\n", r.Changed, wording.Count(r.Total, "SKU"), r.Refused)
	default:
		fmt.Fprintf(w, "%d of %s changed, %d already up to date, %d rejected\n", r.Changed, wording.Count(r.Total, "SKU"), r.Same, r.Refused)
	}
	ShowEffectOfCounts(w, r, req.HappenedAt)
	ShowWaitlistEntries(w, r)
	ShowShortfall(w, r, "This change left")
	ShowBulkProblems(w, r)
	if req.Paused != nil && *req.Paused {
		ShowIfStopIsPending(w, r.PendingShards)
	}
	tooFewUnits := func(reason api.BulkReason) bool { return reason.Code == allocator.CodeTooFewAvailableToRemove.String() }
	if req.Delta < 0 && slices.ContainsFunc(r.Reasons, tooFewUnits) {
		fmt.Fprintln(w, "To record the missing units as a shortfall, select only the rejected SKUs and pass --allow-negative.")
	}
	isAllIncluded := r.IncludedInCount == r.Total // An undo skips the SKUs whose count includes the change.
	if r.ID != "" && r.Changed > 0 && !isAllIncluded {
		fmt.Fprintf(w, "To undo this change, run: stockade sku undo %s\n", wording.ShellOperand(r.ID))
	}
}

// WarningOfBulkResult returns all warnings of a bulk change, an undo or their dry run.
func WarningOfBulkResult(r *api.BulkResult) ChangeWarning {
	return NewChangeWarning(r.Warning, r.Divergence, r.OldWaitlist)
}

// ShowShortfall prints the shortfall that a bulk change or an undo leaves, and the SKUs whose ready pre-orders may lack
// their units. subject starts the first sentence.
func ShowShortfall(w io.Writer, r *api.BulkResult, subject string) {
	if r.Shortfall > 0 {
		fmt.Fprintf(w, "%s a shortfall of %s, because it removes more units than are available.\n",
			subject, wording.Count(r.Shortfall, "unit"))
		fmt.Fprintf(w, "  (%s)\n", adviceByCode[api.ImportWarningShortfall])
	}
	if len(r.ReadyPreorderSKUs) > 0 {
		fmt.Fprintf(w, "The pre-orders of these SKUs stay ready, although their units may be missing: %s\n",
			strings.Join(r.ReadyPreorderSKUs, ", "))
		fmt.Fprintln(w, "To list the ready pre-orders of a SKU, run: stockade sku preorders SKU")
	}
}

// ShowBulkProblems prints why SKUs were rejected, and which shards have not applied the change yet.
func ShowBulkProblems(w io.Writer, r *api.BulkResult) {
	for _, rejected := range r.Rejected {
		fmt.Fprintf(w, "%s: %s\n", rejected.SKU, WithLocalTimes(rejected.Detail))
	}
	if len(r.Rejected) < r.Refused {
		for _, reason := range r.Reasons {
			fmt.Fprintf(w, "%s, for example %s: %s\n", wording.Count(reason.Count, "SKU"), reason.SKU, WithLocalTimes(reason.Detail))
		}
	}
	if r.PendingShards != nil {
		fmt.Fprintf(w, "No response from %s. Each shard applies the change as soon as it is reachable.\n", api.ShardList(r.PendingShards))
	}
}

// ShowEffectOfCounts prints how the inventory counts of the SKUs affect a bulk change of their stock.
func ShowEffectOfCounts(w io.Writer, r *api.BulkResult, happenedAt api.Time) {
	if r.LastCount != nil && happenedAt == 0 && r.Objections == nil {
		fmt.Fprintln(w, DescribeLastCount(r.LastCount))
	}
	if r.IncludedInCount > 1 || r.IncludedInCount == 1 && r.Warning == "" { // The warning describes only one SKU.
		fmt.Fprintf(w, "The stock on hand of %s does not change, because a later count or the initial stock already includes these units.\n",
			wording.Count(r.IncludedInCount, "SKU"))
	}
}

// ShowWaitlistEntries prints how many waitlist entries get the units of a restock first, if there are any.
func ShowWaitlistEntries(w io.Writer, r *api.BulkResult) {
	if r.WaitlistEntries > 0 {
		fmt.Fprintln(w, warnings.WaitlistServedFirst(r.WaitlistEntries))
	}
}
