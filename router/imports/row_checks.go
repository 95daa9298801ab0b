package imports

import (
	"slices"
	"strings"

	"stockade/router"
	"stockade/router/api"
	"stockade/router/stockfile"
)

// These checks reject a valid row because of what it would do. They need only the row and its planned result. The CLI can
// therefore apply them to a dry run of a batch, whose rows no longer show what the rest of the file has revealed.

// codesOfDoubts are the codes of the warnings that reject a row if it puts units on sale. A row that lowers the stock keeps the
// warning, because its rejection would oversell.
var codesOfDoubts = []string{
	api.ImportWarningPossibleDeduction, api.ImportWarningPossiblyNotStock, api.ImportWarningPossiblyNotForSale,
}

// checkPlannedRow returns the error for a row whose planned result must not be applied, or nil.
func (im *Import) checkPlannedRow(row *stockfile.Row, result *api.ImportResult) error {
	var errs []api.FieldError
	if result.Outcome == api.ImportCreated && row.NameError != nil {
		errs = append(errs, *row.NameError)
	}
	if putsUnitsOnSale(row, result) {
		for _, warning := range im.warningsOfFile(row, result) {
			if isDoubt(warning) && !slices.ContainsFunc(errs, isCausedBy(warning)) {
				errs = append(errs, doubtError(warning))
			}
		}
	}
	if dropped := im.droppedStockEdit(row, result); dropped != nil {
		errs = append(errs, *dropped)
	}
	if errs == nil {
		return nil
	}
	return &router.Invalid{Errors: errs}
}

// NeedsPlannedResult reports whether ResultIfPlanIsRejected can reject a row.
func (im *Import) NeedsPlannedResult(index int) bool {
	row := im.File.Rows[index]
	mayBeDoubted := slices.ContainsFunc(im.warningsOfFile(row, &api.ImportResult{Outcome: api.ImportCreated}), isDoubt)
	return mayBeDoubted || row.NameError != nil || row.AvailableWasEdited || hasEditedCount(row) && !im.RecordsInventoryCounts
}

// ResultIfPlanIsRejected reports whether a row is rejected because of the result of its dry run. If so, it also returns the
// row's result.
func (im *Import) ResultIfPlanIsRejected(index int, planned *api.ImportResult) (api.ImportResult, bool) {
	if planned.Problem != nil {
		return api.ImportResult{}, false
	}
	s := step{err: im.checkPlannedRow(im.File.Rows[index], planned)}
	return im.rowResult(index, &s), s.err != nil
}

func isDoubt(warning *api.ImportWarning) bool { return slices.Contains(codesOfDoubts, warning.Code) }

// doubtError returns the error for a row that would put doubtful units on sale.
func doubtError(doubt *api.ImportWarning) api.FieldError {
	err := api.FieldAt("/on_hand", "raises the doubt "+doubt.Code+", and the row would put units on sale. "+strings.TrimSuffix(doubt.Detail, "."))
	err.Column = doubt.Column
	err.Cause = doubt.Detail
	err.Hint = doubt.Hint
	return err
}

// isCausedBy returns a function that recognizes the doubtError of a warning.
func isCausedBy(doubt *api.ImportWarning) func(api.FieldError) bool {
	return func(err api.FieldError) bool { return err.Cause == doubt.Detail }
}

// putsUnitsOnSale reports whether buyers can get more units after a row than before it.
func putsUnitsOnSale(row *stockfile.Row, result *api.ImportResult) bool {
	if result.Outcome == api.ImportCreated && row.SellsWithoutStock() {
		return true
	}
	return result.After+shippedUnitsOf(result) > result.Before
}

// droppedStockEdit returns the error for a row of an export with an edited quantity that the import would not use, or nil.
func (im *Import) droppedStockEdit(row *stockfile.Row, result *api.ImportResult) *api.FieldError {
	var err api.FieldError
	switch {
	case result.Outcome == api.ImportCreated || im.RestockReference != "":
		return nil
	case hasEditedCount(row) && !im.RecordsInventoryCounts && *row.Counted != result.Before:
		err = row.CountError("was edited, but this import updates only policies. Import the file as an inventory count too")
		err.Hint = api.NewHint("existing", "policy,count")
	case row.AvailableWasEdited && !hasEditedCount(row) && keepsStockOfExistingSKU(result) && *row.InitialOrRestockUnits != result.After:
		err = row.CellError("available", "was edited, but an import cannot set it for an existing SKU. "+
			"Restore the cell, edit the column on_hand instead, and import the file as an inventory count")
	default:
		return nil
	}
	return &err
}

// hasEditedCount reports whether a row of an export has a count that differs from its exported stock.
func hasEditedCount(row *stockfile.Row) bool {
	return row.Counted != nil && row.ExportedOnHand != nil && *row.Counted != *row.ExportedOnHand
}
