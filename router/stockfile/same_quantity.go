package stockfile

import (
	"fmt"
	"slices"

	"stockade/internal/wording"
	"stockade/router/api"
)

// Some exports have one row per bin, and repeat the SKU's total in each of them. Adding up such rows would oversell, so
// no message advises that. The reading of the file does not change, because two bins can also hold equal quantities.

// useFirstRowHint is shared, so that a summary can group the warnings that have it.
var useFirstRowHint = api.NewHint("rows", "first")

// haveSameQuantity reports whether there are several rows, and all have the same quantity other than 0. Each row must
// have a quantity.
func haveSameQuantity(rows []*Row) bool {
	differs := func(r *Row) bool { return *r.InitialOrRestockUnits != *rows[0].InitialOrRestockUnits }
	return len(rows) > 1 && *rows[0].InitialOrRestockUnits != 0 && !slices.ContainsFunc(rows, differs)
}

// sameQuantityProblem returns the problem of a SKU whose rows all have the same quantity, and differ in the given columns.
func sameQuantityProblem(lineList string, differing []*column) *cellProblem {
	problem := &cellProblem{
		text: "which has the same quantity in more than one row (" + lineList + "). " +
			"If each row repeats the SKU's total, choose to use the first row",
		cause: "repeated SKU with the same quantity",
		hint:  useFirstRowHint,
	}
	if len(differing) > 0 {
		problem.text += ". The rows " + describeDifference(differing)
		problem.cause += " and differences"
		problem.hint = &api.Hint{Options: slices.Concat(useFirstRowHint.Options, api.NewHint("columns", "sku=HEADING").Options)}
	}
	return problem
}

// sameQuantityWarning returns the warning for a SKU whose rows are added up, although they all have the same quantity.
func sameQuantityWarning(differing []*column) *api.ImportWarning {
	detail := "The import adds up rows that all have the same quantity. If each row repeats the SKU's total, the sum is too high."
	if len(differing) > 0 {
		detail += " The rows " + describeDifference(differing) + "."
	}
	return &api.ImportWarning{Code: api.ImportWarningRowsDiffer, Detail: detail, Hint: useFirstRowHint}
}

// describeSameQuantities returns a sentence that says how many SKUs have the same quantity in all their rows. A few
// among many are probably a coincidence.
func (r *repeatedSKUs) describeSameQuantities() string {
	return fmt.Sprintf("For %d of %s, all rows have the same quantity, which may be the SKU's total",
		r.sameQuantityCount, wording.Count(r.count, "repeated SKU"))
}
