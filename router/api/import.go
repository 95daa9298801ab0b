package api

import "cmp"

// ImportSKU describes a SKU to create, as one line of an import.
type ImportSKU struct {
	// SKU is the name of the SKU.
	SKU string `json:"sku"`
	// OnHand is the initial stock of a new SKU, where a negative number is a shortfall. With the parameter
	// existing=count, it is the counted quantity of an existing SKU.
	OnHand int64 `json:"on_hand"`
	PatchSKURequest
}

// ImportOutcome is the outcome of importing one row.
type ImportOutcome string

// These constants are the possible outcomes of a row.
const (
	// ImportCreated means that the row created a SKU.
	ImportCreated ImportOutcome = "created"
	// ImportChanged means that the row updated an existing SKU.
	ImportChanged ImportOutcome = "changed"
	// ImportSame means that the row did not change its SKU.
	ImportSame ImportOutcome = "same"
	// ImportSkipped means that the row does not describe a SKU, for example because it is a total.
	ImportSkipped ImportOutcome = "skipped"
	// ImportRefused means that the row was rejected.
	ImportRefused ImportOutcome = "refused"
)

// ImportResult is the result of importing one row.
type ImportResult struct {
	// Line is the row's line number in the file, starting at 1. If several rows were summed, this is the line
	// number of the first one. It is 0 for a SKU that the file omits, and that the parameter missing sets to 0.
	Line int `json:"line"`
	// SKU is the SKU in the row.
	SKU string `json:"sku,omitempty"`
	// Status is an HTTP status for the row. It is 201 if the SKU was created, and 200 if the row of an existing
	// SKU was accepted. Otherwise, it is the status of Problem.
	Status int `json:"status"`
	// Outcome describes what happened to the row.
	Outcome ImportOutcome `json:"outcome"`
	// Problem describes why the row was rejected or skipped.
	Problem *Problem `json:"problem,omitempty"`
	// PartlyApplied reports that a rejected row has changed its SKU, because a concurrent change or an outage stopped
	// the row halfway. Before, After and Rules then describe the applied part.
	PartlyApplied bool `json:"partly_applied,omitzero"`

	// Before is the on-hand quantity of an existing SKU before the import.
	Before int64 `json:"before,omitzero"`
	// After is the on-hand quantity after the import. It is negative for a new SKU with a shortfall.
	After int64 `json:"after,omitzero"`
	// Rules is the set of policy fields that the import sets, as a JSON merge patch.
	Rules MergePatch `json:"rules,omitzero"`
	// Paused reports whether the new SKU is paused.
	Paused bool `json:"paused,omitzero"`
	// OpensAt is the time when the sale of the new SKU opens. It is set only if that time is in the future.
	OpensAt Time `json:"opens_at,omitzero"`

	// Warning describes something that you should check about a row. If a row has several warnings, this is the
	// first one, and the summary lists all of them.
	Warning *ImportWarning `json:"warning,omitempty"`
	// Opening is set if the row admits waiting buyers. The summary has one warning for all such rows.
	Opening *OpeningCheck `json:"opening,omitempty"`
	// Shortfall is the shortfall of the SKU after a row that creates, counts or restocks it, without any missing
	// safety stock. The summary has one warning for all such rows.
	Shortfall int64 `json:"shortfall,omitzero"`
	// Shipment is set if the parameter shipped applies to the row, because the row is the first count of a SKU with sales.
	Shipment *StockAfterShipment `json:"shipment,omitempty"`
	// RecountShipment is set if the row counts a SKU that has both reported shipments and committed units. Its Shipped is 0
	// unless the parameter recount_shipped marks orders as shipped.
	RecountShipment *StockAfterShipment `json:"recount_shipment,omitempty"`
	// CountDifference is set if stock has moved since the row's count, so that After differs from the counted quantity.
	CountDifference *CountDifference `json:"count_difference,omitempty"`
	// LastCountedAt is the time of the SKU's last count. It is set only if the row is a restock without a time.
	LastCountedAt Time `json:"last_counted_at,omitzero"`
	// Divergence is [OpeningCheck.Divergence] for the row's limit group. Only the first changed row of a group has it.
	Divergence string `json:"divergence,omitempty"`
	// WaitlistEntries is the length of the SKU's waitlist, if the row adds units. These entries are served first.
	WaitlistEntries int64 `json:"waitlist_entries,omitzero"`
	// OldWaitlistEntries is the length of the SKU's waitlist, if the row schedules a new start.
	OldWaitlistEntries int64 `json:"old_waitlist_entries,omitzero"`
	// SideEffects lists results of the row that may not be intended. Only the first row that joins a shared group lists it.
	SideEffects *SideEffects `json:"side_effects,omitzero"`
}

// ImportWarning describes something in a stock file that you should check. It does not cause a row to be rejected.
type ImportWarning struct {
	// Code identifies the kind of warning, such as [ImportWarningPossibleDeduction].
	Code string `json:"code"`
	// Column is the heading of the column that the warning is about, if there is one.
	Column string `json:"column,omitempty"`
	// Detail explains the warning, and what you can do about it.
	Detail string `json:"detail"`
	// Hint names the import parameters that Detail refers to.
	Hint *Hint `json:"hint,omitempty"`
}

// These constants are the codes of an [ImportWarning]. Later releases may add codes.
const (
	// ImportWarningPossibleDeduction means that an ignored column may contain reserved or available units.
	ImportWarningPossibleDeduction = "possible-deduction"
	// ImportWarningPossiblyUntracked means that an ignored yes/no column may mark items that never sell out.
	ImportWarningPossiblyUntracked = "possibly-untracked"
	// ImportWarningPossiblyNotStock means that a quantity may not be stock, because of text above its heading, because
	// a unit of measure stands beside it, or because its row may be a subtotal.
	ImportWarningPossiblyNotStock = "possibly-not-stock"
	// ImportWarningPossiblyNotForSale means that units go on sale although the file marks their rows, for example as
	// drafts or as expired.
	ImportWarningPossiblyNotForSale = "possibly-not-for-sale"
	// ImportWarningRowsDiffer means that the import combines rows of a SKU that differ in a column such as the size,
	// or adds up rows that all have the same quantity.
	ImportWarningRowsDiffer = "rows-differ"
	// ImportWarningUntracked means that new SKUs never sell out, because a column marks them as not tracked.
	ImportWarningUntracked = "untracked"
	// ImportWarningStillTracked means that a SKU is tracked although a column marks it as not tracked.
	ImportWarningStillTracked = "still-tracked"
	// ImportWarningQuantityNotApplied means that the quantity of a row was not used, although it differs from the stock
	// of its SKU or would have added to it.
	ImportWarningQuantityNotApplied = "quantity-not-applied"
	// ImportWarningPossiblyAlteredSKU means that the program that wrote the file may have changed a new SKU, by storing
	// it as a number or by escaping it for HTML.
	ImportWarningPossiblyAlteredSKU = "possibly-altered-sku"
	// ImportWarningAdmitsWaitingBuyers means that the import admits buyers who are waiting for a sale or for their turn.
	ImportWarningAdmitsWaitingBuyers = "admits-waiting-buyers"
	// ImportWarningShortfall means that SKUs have a shortfall after the import.
	ImportWarningShortfall = "shortfall"
	// ImportWarningLimitGroupDiverges means that the SKUs of a limit group get different limits, starts or draw lengths.
	ImportWarningLimitGroupDiverges = "limit-group-diverges"
	// ImportWarningOldWaitlist means that the import schedules a new start for SKUs that have a waitlist.
	ImportWarningOldWaitlist = "old-waitlist"
	// ImportWarningWaitlistServedFirst means that the import adds units to SKUs that have a waitlist.
	ImportWarningWaitlistServedFirst = "waitlist-served-first"
	// ImportWarningIncludedInCount means that a restock leaves the stock on hand unchanged, because a later count or the
	// initial stock has already included its units.
	ImportWarningIncludedInCount = "included-in-count"
	// ImportWarningShippedIgnored means that the parameter shipped does not apply to a SKU with committed units, because
	// the SKU has reported shipments.
	ImportWarningShippedIgnored = "shipped-ignored"
)

// ImportSummary summarizes the result of an import, or the expected result of a dry run.
type ImportSummary struct {
	// DryRun reports whether this was a dry run. If so, nothing was changed and the summary shows what would
	// happen.
	DryRun bool `json:"dry_run"`
	// Plan is a fingerprint of the changes that the import makes. Pass it as the "plan" parameter to apply
	// exactly these changes or none.
	Plan string `json:"plan"`
	// ID identifies the import in POST /v1/bulk/undo and in the audit log. It is empty in a dry run, if the import
	// changed nothing, and if it cannot be undone.
	ID string `json:"id,omitempty"`
	// CannotUndo explains why the import cannot be undone. It is empty if the import can be undone.
	CannotUndo string `json:"cannot_undo,omitempty"`
	// Created is the number of SKUs that were created.
	Created int `json:"created"`
	// Changed is the number of existing SKUs that were updated.
	Changed int `json:"changed"`
	// Same is the number of existing SKUs that the file did not change.
	Same int `json:"same"`
	// Skipped is the number of rows that are not SKUs, such as totals.
	Skipped int `json:"skipped"`
	// Refused is the number of rows that were rejected.
	Refused int `json:"refused"`
	// PartlyApplied is the number of rows in Refused that have changed their SKUs in part. Changes includes these rows.
	PartlyApplied int `json:"partly_applied,omitzero"`
	// Omitted is the number of tracked SKUs that an inventory count does not name. With the parameter missing, each of them
	// is also among the rows. Omitted is nil for other imports, and if the SKUs could not be listed.
	Omitted *int `json:"omitted,omitempty"`
	// Repeated is the number of SKUs that had already received the delivery. It is 0 in the CLI's summary of batches.
	Repeated int `json:"repeated,omitzero"`
	// DatedToday is the number of deliveries that have only today's date. A count of today that is entered later includes them.
	DatedToday int `json:"dated_today,omitzero"`
	// ShipsOrders reports that the cluster has recorded the shipment of a single order, so that a count needs no statement about
	// shipments. It is set only for a count that names an existing SKU, and is false in the CLI's summary of batches.
	ShipsOrders bool `json:"ships_orders,omitzero"`
	// SideEffects combines the side effects of all rows.
	SideEffects *SideEffects `json:"side_effects,omitzero"`

	// Units is the total initial stock of all new SKUs.
	Units int64 `json:"units"`
	// Short is the total shortfall of the new SKUs that have a negative quantity in the file.
	Short int64 `json:"short,omitzero"`
	// OnSale is the number of new SKUs that are on sale immediately.
	OnSale int `json:"on_sale"`
	// Paused is the number of new SKUs that are paused.
	Paused int `json:"paused"`
	// FirstOpening is the earliest sale start among the new SKUs that open later.
	FirstOpening Time `json:"first_opening,omitzero"`
	// LastOpening is the latest sale start among the new SKUs that open later.
	LastOpening Time `json:"last_opening,omitzero"`
	// New contains the new SKUs for review. Of more than 20, it contains the first SKUs, those with the most units,
	// and those with the most unusual names.
	New []ImportNew `json:"new"`

	// Reading describes how Stockade interpreted the file.
	Reading ImportReading `json:"reading"`
	// Changes lists up to 20 updated SKUs, those with the largest shortfalls and then those with the largest changes
	// in stock.
	Changes []ImportChange `json:"changes"`
	// Shipments describes the stock of the SKUs to which the parameter shipped applies. It is nil if there are none.
	Shipments *ShipmentReport `json:"shipments,omitempty"`
	// RecountShipments describes the stock of the SKUs to which the parameter recount_shipped applies, or would apply if
	// it were set. It is nil if there are none.
	RecountShipments *ShipmentReport `json:"recount_shipments,omitempty"`
	// CountDifferences explains the counts that leave another quantity than the file has. It is nil if there are none.
	CountDifferences *CountDifferences `json:"count_differences,omitempty"`
	// LastCount is the latest count of the SKUs whose restock has no time. It is nil if there is none.
	LastCount *LastCount `json:"last_count,omitzero"`
	// Reasons describes why rows were rejected or skipped, most frequent reason first.
	Reasons []ImportReason `json:"reasons"`
	// Warnings lists what you should check in the file, although it did not cause rows to be rejected.
	Warnings []ImportWarning `json:"warnings,omitempty"`
	// Ignored lists the headings of the columns that were not used.
	Ignored []string `json:"ignored_columns"`
	// Sheets lists the worksheets that were not read. An import reads only one worksheet.
	Sheets []string `json:"ignored_sheets"`
	// Similar lists pairs of SKU names that differ only in case.
	Similar []string `json:"similar_skus"`
}

// ImportChange describes an existing SKU that an import updates. Before equals After if only the policy
// changes.
type ImportChange struct {
	// SKU is the name of the SKU.
	SKU string `json:"sku"`
	// Before is the number of on-hand units before the import.
	Before int64 `json:"before"`
	// After is the number of on-hand units after the import. It equals Before if only the policy changes.
	After int64 `json:"after"`

	// Rules is the set of policy fields that the import sets, as a JSON merge patch.
	Rules MergePatch `json:"rules,omitzero"`
	// Shortfall is the shortfall of the SKU after a count or a restock, without any missing safety stock.
	Shortfall int64 `json:"shortfall,omitzero"`
}

// ImportNew describes a SKU that an import creates.
type ImportNew struct {
	// SKU is the name of the SKU.
	SKU string `json:"sku"`
	// Name is the product name from the file.
	Name string `json:"name,omitempty"`
	// Units is the initial stock.
	Units int64 `json:"units"`
	// Rules is the set of policy fields that the import sets, as a JSON merge patch.
	Rules MergePatch `json:"rules,omitzero"`
	// Why describes why the SKU is in the sample. It is among the "first" in the file, has one of the "largest"
	// quantities, or has one of the most unusual names ("strangest").
	Why string `json:"why"`
}

// ImportReason explains why a group of rows was rejected or skipped.
type ImportReason struct {
	// Outcome is [ImportRefused] or [ImportSkipped].
	Outcome ImportOutcome `json:"outcome"`
	// Code is the error code.
	Code string `json:"code"`
	// Detail is the error message of the first row in the group. It names that line if the messages differ.
	Detail string `json:"detail"`
	// Hint names the import parameters that Detail refers to.
	Hint *Hint `json:"hint,omitempty"`
	// MatchesFile reports that the SKUs of the group exist exactly as their rows would create them, for example because
	// an earlier attempt has created them.
	MatchesFile bool `json:"matches_file,omitzero"`
	// Count is the number of rows in the group.
	Count int `json:"count"`
	// Lines contains the line numbers of the rows, such as "3, 7-12". A long list is truncated. Lines is empty
	// for the SKUs that the file omits.
	Lines string `json:"lines"`
}

// ImportReading describes how Stockade interpreted a stock file.
type ImportReading struct {
	// Parts lists the parsing settings that are relevant to this file.
	Parts []ImportPart `json:"parts,omitempty"`
	// Columns lists all columns of the file, in order.
	Columns []ImportColumn `json:"columns,omitempty"`
}

// ImportPart describes one decision about how to interpret a stock file. Each decision has an import
// parameter that overrides it.
type ImportPart struct {
	// Parameter is the query parameter that overrides this setting.
	Parameter string `json:"parameter"`
	// Value is the value that was detected or set.
	Value string `json:"value"`
	// Reason describes why this value was used, or why the setting is ambiguous.
	Reason string `json:"reason"`
	// Asked reports whether the setting is ambiguous. If so, the affected rows are rejected until you set the
	// parameter.
	Asked bool `json:"asked,omitzero"`
	// Doubtful reports whether another reading is plausible and would change the stock of some SKUs. The import
	// rejects the rows that would put units on sale, so an interactive client should ask before it imports. To
	// choose an option, set the parameter to its value. If your request already has columns, append the value after
	// a comma.
	Doubtful bool `json:"doubtful,omitzero"`
	// Options lists the values that you can choose from.
	Options []ImportOption `json:"options,omitempty"`
}

// ImportOption describes a possible value of an [ImportPart].
type ImportOption struct {
	// Value is the value to pass in the query parameter.
	Value string `json:"value"`
	// Result is an example of how the file is read with this value.
	Result string `json:"result,omitempty"`
}

// ImportColumn describes a column of a stock file.
type ImportColumn struct {
	// Heading is the column's heading.
	Heading string `json:"heading"`
	// Field is the field that the column is mapped to. It is empty if the column is ignored.
	Field string `json:"field,omitempty"`
	// Example is the first value in the column.
	Example string `json:"example,omitempty"`
}

// MergePatch is a JSON merge patch (RFC 7396). It is a string so that values can be compared with ==.
type MergePatch string

// MarshalJSON returns the patch as a JSON object. An empty patch is encoded as {}.
func (p MergePatch) MarshalJSON() ([]byte, error) { return []byte(cmp.Or(p, "{}")), nil }

// UnmarshalJSON stores the JSON text unchanged.
func (p *MergePatch) UnmarshalJSON(text []byte) error {
	*p = MergePatch(text)
	return nil
}
