package imports

import (
	"cmp"
	"maps"
	"slices"

	"stockade/router/api"
	"stockade/router/stockfile"
)

// An import can accept a row without using its quantity. These warnings give the reasons, so that nobody takes such a
// row as proof that the stock matches the file.
var (
	uneditedCountWarning = &api.ImportWarning{
		Code: api.ImportWarningQuantityNotApplied,
		Detail: "No count was recorded for these unedited rows, although the stock has changed since the export. " +
			"If you did not count these SKUs, do nothing. If you counted exactly the exported quantity, enter the time " +
			"of that count in a column “Counted at”. If an earlier import was wrong, undo it.",
	}
	supersededCountWarning = &api.ImportWarning{
		Code: api.ImportWarningQuantityNotApplied,
		Detail: "These counts were not applied, because Stockade has newer counts. If your counts are more recent, " +
			"enter their time in a column “Counted at”.",
	}
	skippedCountWarning = &api.ImportWarning{
		Code: api.ImportWarningQuantityNotApplied,
		Detail: "These SKUs keep their stock and stay on sale, because the count skips all their rows. " +
			"To count such a SKU, give it a row that is not skipped. If no units can be sold, enter 0 in that row.",
	}
	uneditedRestockWarning = &api.ImportWarning{
		Code: api.ImportWarningQuantityNotApplied,
		Detail: "No units were added, because these quantities are the unedited stock levels of an export. " +
			"To add stock, import a file that has only the SKUs and the received quantities.",
	}
)

// unappliedQuantityWarning returns the warning for an accepted row of an export whose quantity is not used, or nil. It
// needs only the row and its result, because the CLI does not send the exported quantities to the node.
func (im *Import) unappliedQuantityWarning(row *stockfile.Row, result *api.ImportResult) *api.ImportWarning {
	switch {
	case result.Problem != nil || row.ExportedOnHand == nil:
		return nil
	case row.RestockIsUnedited && !addsUnits(row):
		return uneditedRestockWarning
	case im.RestockReference != "" || !keepsStockOfExistingSKU(result):
		return nil
	case im.RecordsInventoryCounts && row.Counted == nil && *row.ExportedOnHand != result.Before:
		return uneditedCountWarning
	}
	return nil
}

// FindSkippedCounts finds the SKUs that keep their stock because a count skips all their rows, so that the results warn of
// them. findStocked returns those of the given SKUs that have units on hand.
//
// Such a SKU is not set to 0, because a hidden row or a skipped location says nothing about the units that can be sold.
func (im *Import) FindSkippedCounts(findStocked func(skus []string) []string) {
	if !im.RecordsInventoryCounts {
		return
	}
	skippedRows := make(map[string]*stockfile.Row)
	for _, row := range im.File.Rows {
		isCount := row.Counted != nil || row.HasEmptyCount() && !im.skipsEmptyCount(row)
		if row.SkipReason != "" && isCount {
			skippedRows[row.SKU] = cmp.Or(skippedRows[row.SKU], row)
		}
	}
	for _, row := range im.File.Rows {
		if row.SkipReason == "" {
			delete(skippedRows, row.SKU)
		}
	}
	im.isSkippedCount = make(map[*stockfile.Row]bool)
	for _, sku := range findStocked(slices.Collect(maps.Keys(skippedRows))) {
		im.isSkippedCount[skippedRows[sku]] = true
	}
}

// addsUnits reports whether a row of a delivery has units. An unedited row has some if another row was merged into it.
func addsUnits(row *stockfile.Row) bool {
	return row.InitialOrRestockUnits != nil && *row.InitialOrRestockUnits > 0
}
