package api

import (
	"encoding/json"
	"strings"
)

// BulkRequest applies one change to many SKUs. It selects the SKUs in exactly one of three ways: with SKUs,
// with any combination of Prefix, Search and Filter, or with All. Set exactly one of the actions Paused,
// Rules, Delta, SoldBefore and Delete.
//
// The Idempotency-Key of the request becomes the ID of the change. The key is required with Delta. A retry with
// the same key continues the change for the SKUs that the first attempt selected.
type BulkRequest struct {
	// SKUs selects up to 100,000 SKUs by name.
	SKUs []string `json:"skus,omitempty"`
	// Prefix selects the SKUs whose names start with this prefix.
	Prefix string `json:"prefix,omitempty"`
	// Search selects the SKUs that match all of these space-separated words, ignoring case. Each word must occur
	// in the SKU name or in the product name (see [NameIn]). A word in ASCII also matches letters with accents.
	Search string `json:"search,omitempty"`
	// Filter selects the SKUs that meet all of these comma-separated conditions: "paused", "sold_out", "low"
	// (see [SKUSummary.LowStock]), "shortfall", "opens" (the sale opens in the future), "ends" (the sale has an end time),
	// "limited" (the SKU has a per-buyer or per-reservation limit) and "tracked". The prefix "not_" negates a condition.
	Filter string `json:"filter,omitempty"`
	// All selects all SKUs.
	All bool `json:"all,omitzero"`
	// Without lists SKUs to exclude from the selection.
	Without []string `json:"without,omitempty"`
	// Expect is the number of SKUs that you expect to be selected. If the actual number differs, the request
	// fails with status 412 and changes nothing. A retry of a change that has started ignores Expect.
	Expect *int64 `json:"expect,omitzero"`

	// Paused pauses the SKUs if it points to true, and resumes them if it points to false.
	Paused *bool `json:"paused,omitzero"`
	// Rules is a policy update for each SKU, as a JSON merge patch. It accepts the fields of PATCH
	// /v1/skus/{sku} except "components", "metadata" and "tracked".
	Rules json.RawMessage `json:"rules,omitempty"`
	// Delta is the number of units to add to each SKU, or a negative number to remove units. It requires an
	// Idempotency-Key.
	Delta int64 `json:"delta,omitzero"`
	// AllowNegative accepts a negative Delta that exceeds a SKU's available stock, and records the excess as a
	// shortfall. It requires Delta.
	AllowNegative bool `json:"allow_negative,omitzero"`
	// SoldBefore marks all units that were sold before this time as shipped. This action cannot be undone.
	SoldBefore Time `json:"sold_before,omitzero"`
	// Delete deletes the SKUs, under the same conditions as DELETE /v1/skus/{sku}. Selected bundles are deleted
	// before their components. This action cannot be undone.
	Delete bool `json:"delete,omitzero"`

	// Reference is the reason for the change or the delivery number, up to 255 bytes.
	Reference string `json:"reference,omitempty"`
	// HappenedAt is the time when the units of Delta arrived or were lost, or when those of SoldBefore left the warehouse.
	// The default is now. A retry uses the time of the first attempt.
	HappenedAt Time `json:"happened_at,omitzero"`
}

// Validate checks that the request has exactly one selection and one action.
func (r *BulkRequest) Validate() (errs []FieldError) {
	if countTrue(r.SKUs != nil, r.Prefix+strings.TrimSpace(r.Search)+r.Filter != "", r.All) != 1 {
		errs = append(errs, FieldAt("", "must select SKUs in exactly one way: by name (skus), by a query (prefix, search, filter), or with all"))
	}
	if countTrue(r.Paused != nil, len(r.Rules) > len("{}"), r.Delta != 0, r.SoldBefore != 0, r.Delete) != 1 {
		errs = append(errs, FieldAt("", "must have exactly one action: paused, rules, delta, sold_before or delete"))
	}
	if r.AllowNegative && r.Delta == 0 {
		errs = append(errs, FieldAt("/allow_negative", "requires delta"))
	}
	if r.HappenedAt != 0 && r.Delta == 0 && r.SoldBefore == 0 {
		errs = append(errs, FieldAt("/happened_at", "requires a change of the stock or a shipment"))
	}
	return errs
}

func countTrue(conditions ...bool) (n int) {
	for _, holds := range conditions {
		if holds {
			n++
		}
	}
	return n
}

// These response headers of an import have the values of [ImportSummary.ID] and [ImportSummary.CannotUndo].
const (
	// HeaderImportID is the header with the ID by which the import can be undone.
	HeaderImportID = "Import-Id"
	// HeaderCannotUndo is the header that explains why the import cannot be undone.
	HeaderCannotUndo = "Cannot-Undo"
)

// UndoRequest reverts a bulk change or an import.
type UndoRequest struct {
	// ID is the ID of the bulk change or the import, from its response or from the audit log.
	ID string `json:"id"`
}

// BulkResult reports the progress of a bulk change or of its undo.
type BulkResult struct {
	// ID is the ID with which you can undo the change. It is empty if the change cannot be undone.
	ID string `json:"id,omitempty"`
	// Done reports whether the request has processed all selected SKUs. It is false only in progress lines.
	Done bool `json:"done"`
	// Total is the number of selected SKUs.
	Total int `json:"total"`
	// Changed is the number of SKUs that were changed.
	Changed int `json:"changed"`
	// Same is the number of SKUs that needed no change.
	Same int `json:"same"`
	// Refused is the number of SKUs for which the change was rejected.
	Refused int `json:"refused"`
	// Retryable is the number of SKUs in Refused that failed with a temporary error. Send the same request with
	// the same Idempotency-Key to continue with them.
	Retryable int `json:"retryable,omitzero"`
	// SKUs lists the names of the first 10 selected SKUs.
	SKUs []string `json:"skus"`
	// Reasons lists the rejections, grouped by error code.
	Reasons []BulkReason `json:"reasons"`
	// Rejected lists up to 100,000 rejected SKUs with their reasons, sorted by SKU. It is set only in the final result,
	// and only if the request has the parameter list_rejected.
	Rejected []BulkRejection `json:"rejected,omitempty"`
	// Deleted is the number of SKUs in Changed that the undo of an import deleted, because the import had created them.
	Deleted int `json:"deleted,omitzero"`
	// Paused is the number of SKUs in Changed that an undo would pause. It is set only in the dry run of an undo.
	Paused int `json:"paused,omitzero"`
	// PartlyReverted is the number of SKUs in Refused that an undo would still change, for example by pausing them. It is
	// set only in the dry run of an undo.
	PartlyReverted int `json:"partly_reverted,omitzero"`
	// Shortfall is the number of reserved or sold units that are missing because a negative Delta or an undo has removed
	// them. It excludes the units that the safety stock covers. A dry run predicts the number.
	Shortfall int64 `json:"shortfall,omitzero"`
	// ReadyPreorderSKUs lists up to 100 SKUs that are left with such a shortfall, and that have ready pre-orders. Those
	// pre-orders stay ready, although their units may be missing. List them with preorders=ready. If the pre-orders
	// could not be read, the list includes SKUs that have none.
	ReadyPreorderSKUs []string `json:"ready_preorder_skus,omitempty"`
	// GoesOnSale describes the units that an undo would put on sale. It is set only in the dry run of an undo.
	GoesOnSale *GoesOnSale `json:"goes_on_sale,omitzero"`
	// Shipments describes the stock that SoldBefore would leave. It is set only in a dry run, if any of the SKUs has
	// committed units.
	Shipments *ShipmentReport `json:"shipments,omitzero"`
	// LastCount is the latest count of the SKUs that a Delta or a SoldBefore affects. It is nil in a retry.
	LastCount *LastCount `json:"last_count,omitzero"`
	// IncludedInCount is the number of SKUs whose stock on hand does not change, because their last count or their
	// initial stock includes the movement. It is 0 in a retry.
	IncludedInCount int `json:"included_in_count,omitzero"`
	// WaitlistEntries is the number of waitlist entries that the SKUs of a restock had before it. They are served first.
	// It is 0 in a retry.
	WaitlistEntries int64 `json:"waitlist_entries,omitzero"`
	// UnshippedUnits is the number of sold units that Delete discards, although they are not marked as shipped. It is 0 in
	// a retry.
	UnshippedUnits int64 `json:"unshipped_units,omitzero"`
	// Objections lists the objections that would reject the change or the undo. It is set only in a dry run.
	Objections []Objection `json:"objections,omitempty"`
	// Warning describes an effect of the change or the undo that you should know about. For example, it admits waiting buyers
	// as in [OpeningCheck]. The text is for people, and can change.
	Warning string `json:"warning,omitempty"`
	// Unchecked reports whether a dry run could not check one of its effects, which Warning then names.
	Unchecked bool `json:"unchecked,omitzero"`
	// Divergence is [OpeningCheck.Divergence] for the change or the undo. It is empty in a retry.
	Divergence string `json:"divergence,omitempty"`
	// OldWaitlist is [OpeningCheck.OldWaitlist] for the change or the undo. It is empty in a retry.
	OldWaitlist string `json:"old_waitlist,omitempty"`
	// OldWaitlistSKUs lists all SKUs to which OldWaitlist applies.
	OldWaitlistSKUs []string `json:"old_waitlist_skus,omitempty"`
	// InterruptedDraws is [OpeningCheck.InterruptedDraws] for an undo. It is set only in the dry run of an undo.
	InterruptedDraws []string `json:"interrupted_draws,omitempty"`
	// SideEffects lists results that may not be intended. It is set only in the dry run of a change.
	SideEffects *SideEffects `json:"side_effects,omitzero"`
	// PendingShards lists the shards that did not acknowledge a policy change, pause or resume in time. The
	// change is durable and reaches them when they are reachable again. It is set only in the response to such a
	// change.
	PendingShards []int `json:"pending_shards,omitempty"`
}

// BulkReason explains why a bulk change was rejected for a group of SKUs.
type BulkReason struct {
	// Code is the error code.
	Code string `json:"code"`
	// SKU is the first SKU in the group.
	SKU string `json:"sku"`
	// Detail is the error message for the first SKU.
	Detail string `json:"detail"`
	// Count is the number of SKUs in the group.
	Count int `json:"count"`
}

// BulkRejection explains why a bulk change or an undo was rejected for one SKU.
type BulkRejection struct {
	// SKU is the name of the SKU.
	SKU string `json:"sku"`
	// Code is the error code.
	Code string `json:"code"`
	// Detail says why the SKU was rejected, and what you can do about it.
	Detail string `json:"detail"`
	// NeedsPause reports that the deletion would not be rejected if the selected SKUs with this mark were paused first. It is set
	// only in the dry run of a deletion.
	NeedsPause bool `json:"needs_pause,omitzero"`
	// UnshippedUnits is the number of sold units that must be marked as shipped before the SKU can be deleted. It is set only in
	// the dry run of a deletion.
	UnshippedUnits int64 `json:"unshipped_units,omitzero"`
}

// GoesOnSale describes the units that buyers cannot reserve now, but can reserve immediately after an undo.
type GoesOnSale struct {
	// SKUs is the number of SKUs that go on sale, or that are on sale and gain available units.
	SKUs int `json:"skus"`
	// Units is the number of units that go on sale. It excludes bundles and untracked SKUs, which have no stock of
	// their own.
	Units int64 `json:"units"`
	// Examples lists up to 10 of the SKUs, those with the most units first.
	Examples []UnitsOnSale `json:"examples"`
}

// UnitsOnSale is the number of units of one SKU that an undo puts on sale.
type UnitsOnSale struct {
	// SKU is the name of the SKU.
	SKU string `json:"sku"`
	// Units is the number of units. It is 0 for a bundle and for an untracked SKU.
	Units int64 `json:"units"`
}

// OpeningCheck reports whether a change admits buyers who are waiting for a sale or for their turn in a draw.
type OpeningCheck struct {
	// SKUs is the number of SKUs whose waiting buyers are admitted.
	SKUs int `json:"skus"`
	// Units is the number of units that those buyers can reserve. It excludes bundles and untracked SKUs.
	Units int64 `json:"units"`
	// Warning describes the effect for people. It is empty if SKUs is 0.
	Warning string `json:"warning,omitempty"`
	// Objections lists the objections that would reject the change.
	Objections []Objection `json:"objections,omitempty"`
	// InterruptedDraws lists the SKUs that go back on sale after their draw has started. For a new draw, give them a
	// start in the future first.
	InterruptedDraws []string `json:"interrupted_draws,omitempty"`
	// Divergence warns that the change leaves the SKUs of a limit group with different limits, starts or draw lengths, or
	// that this could not be checked. It is independent of the other fields.
	Divergence string `json:"divergence,omitempty"`
	// OldWaitlist warns that the change schedules a new start for SKUs whose waitlists are then served ahead of all other
	// buyers. It is independent of the other fields.
	OldWaitlist string `json:"old_waitlist,omitempty"`
	// OldWaitlistSKUs lists all SKUs to which OldWaitlist applies.
	OldWaitlistSKUs []string `json:"old_waitlist_skus,omitempty"`
	// SideEffects lists results that may not be intended. It is independent of the other fields.
	SideEffects *SideEffects `json:"side_effects,omitzero"`
	// Emergency is true if the change is an emergency action, which should not wait for a confirmation. The other fields can
	// then be incomplete. Only POST /v1/bulk/check sets it.
	Emergency bool `json:"emergency,omitzero"`
}
