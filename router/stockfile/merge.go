package stockfile

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"stockade/router/api"
)

// repeatedSKUs describes the SKUs of a file that have a quantity in several rows.
type repeatedSKUs struct {
	count             int
	sameQuantityCount int                // The number of SKUs that have the same quantity in all their rows.
	options           []api.ImportOption // The effect of each value of the rows parameter on an example SKU.
	differing         []*column          // The columns in which the rows of some SKU differ.
	spansLocations    bool               // The units of some SKU are at several locations.
	anyRejected       bool
}

// mergeRows combines the rows of each SKU into the first one. If several rows of a SKU have a quantity, they are
// rejected unless the rows parameter or the locations parameter says how to combine them, or all ways agree.
func (t *table) mergeRows() error {
	rowsBySKU := make(map[string][]*Row, len(t.Rows))
	for _, r := range t.Rows {
		if r.SKU != "" && r.SkipReason == "" {
			rowsBySKU[r.SKU] = append(rowsBySKU[r.SKU], r)
		}
	}
	var repeated repeatedSKUs
	descriptive := t.descriptiveColumns()
	for _, first := range t.Rows {
		rows := rowsBySKU[first.SKU]
		if len(rows) < 2 || rows[0] != first {
			continue
		}
		withQuantity := filter(rows, func(r *Row) bool { return r.InitialOrRestockUnits != nil })
		if len(withQuantity) > 1 && !slices.ContainsFunc(withQuantity[1:], (*Row).mayHaveUnits) {
			withQuantity = withQuantity[:1] // The sum equals the first quantity.
		}
		for _, r := range withQuantity {
			repeated.spansLocations = repeated.spansLocations || r.location != withQuantity[0].location
		}
		ownDiffering := differingColumns(descriptive, withQuantity)
		isNew := func(c *column) bool { return !slices.Contains(repeated.differing, c) }
		repeated.differing = append(repeated.differing, filter(ownDiffering, isNew)...)
		if len(withQuantity) > 1 {
			repeated.count++
		}
		isSame := haveSameQuantity(withQuantity)
		if isSame {
			repeated.sameQuantityCount++
		}
		problem := t.checkMergeable(withQuantity, ownDiffering)
		// The example is the first SKU that is rejected, or else the first SKU with several quantities.
		if (len(withQuantity) > 1 && repeated.options == nil) || (problem != nil && !repeated.anyRejected) {
			repeated.options = rowsParameterOptions(rows, withQuantity[0], isSame)
		}
		if problem != nil {
			repeated.anyRejected = true
			for _, r := range rows {
				r.addSKUProblem(problem)
			}
			continue
		}
		if isSame && t.ExplicitParameters["rows"] != "first" {
			first.MergeWarning = sameQuantityWarning(ownDiffering)
		} else if len(ownDiffering) > 0 {
			first.MergeWarning = &api.ImportWarning{
				Code:   api.ImportWarningRowsDiffer,
				Detail: "The import combines rows that " + describeDifference(ownDiffering) + ". " + combineAdvice + ".",
			}
		}
		for _, r := range rows[1:] {
			first.mergeFrom(r, t.ExplicitParameters["rows"] == "first")
		}
		first.InitialOrRestockUnits = deduct(first.InitialOrRestockUnits, &first.excessReserved)
		first.Errors = withoutRepeatedErrors(first.Errors)
	}
	if err := t.resolveRowsParameter(&repeated); err != nil {
		return err
	}
	t.deleteMergedRows()
	return nil
}

// deleteMergedRows removes the rows that takeLinesAndName has emptied.
func (t *table) deleteMergedRows() {
	t.Rows = slices.DeleteFunc(t.Rows, func(r *Row) bool { return r.LineNumbers == nil })
}

// rowsParameterOptions returns the values of the rows parameter, each with the quantity that it yields for the rows of
// one SKU. first is the first of those rows that has a quantity. isSame says that the quantities are all the same.
func rowsParameterOptions(rows []*Row, first *Row, isSame bool) []api.ImportOption {
	var sum Row
	for _, r := range rows {
		sum.addUnitsOf(r)
	}
	total := deduct(sum.InitialOrRestockUnits, &sum.excessReserved)
	addRows := api.ImportOption{Value: "add", Result: fmt.Sprint(first.SKU, " has ", *total)}
	useFirst := api.ImportOption{Value: "first", Result: fmt.Sprint(first.SKU, " has ", *first.InitialOrRestockUnits)}
	if isSame { // The option stays, because two bins can hold equal quantities.
		addRows.Result += ", which is too many if each row repeats the total"
		return []api.ImportOption{useFirst, addRows}
	}
	return []api.ImportOption{addRows, useFirst}
}

// resolveRowsParameter adds the rows parameter to File.Reading, if a SKU has several quantities. If they are at
// different locations, it returns an error unless the caller has said how to treat them, because the other SKUs of a
// file that omits a location would have too little stock.
func (t *table) resolveRowsParameter(repeated *repeatedSKUs) error {
	if repeated.options == nil {
		return nil
	}
	detected, reason := "", "a SKU appears in more than one row"
	if len(repeated.differing) > 0 {
		reason = "the rows of a SKU " + describeDifference(repeated.differing)
	}
	if repeated.sameQuantityCount > 0 {
		reason += ". " + repeated.describeSameQuantities()
	} else if len(repeated.differing) > 0 {
		reason += ". " + combineAdvice
	}
	if t.ExplicitParameters["locations"] != "" && !repeated.anyRejected {
		detected, reason = "add", "the file includes all locations"
	}
	t.resolveAndRecordParameter("rows", detected, reason, repeated.options...)
	if !repeated.spansLocations || t.ExplicitParameters["rows"] != "" || t.ExplicitParameters["locations"] != "" {
		return nil
	}
	location := t.columnFor("place")
	var cautions []string
	if len(repeated.differing) > 0 {
		cautions = append(cautions, "The rows of a SKU also "+describeDifference(repeated.differing))
	}
	if repeated.sameQuantityCount > 0 {
		cautions = append(cautions, repeated.describeSameQuantities())
	}
	detail := fmt.Sprintf("lists stock by location (column %q). ", location.displayName()) +
		"To sell each location's stock separately, make the location a part of the SKU. "
	if cautions != nil {
		detail += "Otherwise, the file must include every location of its SKUs. " + strings.Join(cautions, ". ")
	} else {
		detail += "Otherwise, if the file includes every location of its SKUs, choose to add up the rows"
	}
	return Error{Detail: detail, Hint: t.skuPerLocationHint(location)}
}

// checkMergeable describes why the rows of a SKU cannot be merged, or returns nil if they can. The locations parameter
// allows merging only if no two rows have the same location and condition. differing contains the columns in which the
// rows differ.
func (t *table) checkMergeable(rows []*Row, differing []*column) *cellProblem {
	if len(rows) < 2 || t.ExplicitParameters["rows"] != "" {
		return nil
	}
	var lines []string
	distinctLabels := make(map[string]bool)
	for _, r := range rows {
		lines = append(lines, strconv.Itoa(r.LineNumbers[0]))
		distinctLabels[strings.Join(r.labels, "\n")] = true
	}
	if t.ExplicitParameters["locations"] != "" && len(distinctLabels) == len(rows) {
		return nil
	}
	lineList := abbreviate(strings.Join(lines, ", "), 60)
	if haveSameQuantity(rows) {
		return sameQuantityProblem(lineList, differing)
	}
	rowsHint := api.NewHint("rows", "add", "first")
	if len(differing) > 0 {
		return &cellProblem{
			text:  "which is in more than one row (" + lineList + "). The rows " + describeDifference(differing) + ". " + combineAdvice,
			cause: "repeated SKU with differences",
			hint:  &api.Hint{Options: append(api.NewHint("columns", "sku=HEADING").Options, rowsHint.Options...)},
		}
	}
	return &cellProblem{
		text:  "which is in more than one row (" + lineList + "): choose to add up the rows or to use the first row",
		cause: "repeated SKU",
		hint:  rowsHint,
	}
}

// takeLinesAndName takes the line numbers and a missing name from another row of the same SKU. It clears
// other.LineNumbers to mark that row for removal.
func (r *Row) takeLinesAndName(other *Row) {
	r.LineNumbers = append(r.LineNumbers, other.LineNumbers...)
	other.LineNumbers = nil
	if r.Name == "" && r.NameError == nil {
		r.Name, r.NameError = other.Name, other.NameError
	}
}

// mergeFrom merges another row of the same SKU into r. If keepFirst is set and both rows have a quantity, it takes only
// the line numbers and a missing name from the other row.
func (r *Row) mergeFrom(other *Row, keepFirst bool) {
	namesDiffer := r.Exported != nil && bothSetAndDifferent(r.Name, other.Name) // One of them is an edit.
	r.takeLinesAndName(other)
	if keepFirst && r.InitialOrRestockUnits != nil && other.InitialOrRestockUnits != nil {
		return
	}
	r.mergeRestockTime(other)
	r.trackingMarks |= other.trackingMarks
	r.trackingColumn = cmp.Or(r.trackingColumn, other.trackingColumn)
	r.AvailableWasEdited = r.AvailableWasEdited || other.AvailableWasEdited
	r.RestockIsUnedited = r.RestockIsUnedited || other.RestockIsUnedited
	r.ExportedOnHand = addOptional(r.ExportedOnHand, other.ExportedOnHand)
	r.NewSKUWarnings = append(r.NewSKUWarnings, other.NewSKUWarnings...)
	r.AddedUnitsWarnings = append(r.AddedUnitsWarnings, other.AddedUnitsWarnings...)
	if r.Counted != nil || other.Counted != nil { // A location that was not counted keeps its previous quantity.
		r.Counted = addOptional(cmp.Or(r.Counted, r.previousOnHand), cmp.Or(other.Counted, other.previousOnHand))
	}
	r.ExportedAt = cmp.Or(r.ExportedAt, other.ExportedAt)
	r.Exported = cmp.Or(r.Exported, other.Exported)
	r.Reserved = min(r.Reserved+other.Reserved, maxSum)
	r.addUnitsOf(other)
	if keepFirst { // Only the row with the quantity counts, and its own reserved units are already subtracted.
		r.excessReserved = 0
	}
	r.Booked = addOptional(r.Booked, other.Booked)
	r.previousOnHand = addOptional(r.previousOnHand, other.previousOnHand)
	r.Errors = append(r.Errors, other.Errors...)
	r.CountedFromOnHandColumn = r.CountedFromOnHandColumn && other.CountedFromOnHandColumn

	policiesDiffer := r.Policy != nil && other.Policy != nil && !reflect.DeepEqual(r.Policy, other.Policy)
	if policiesDiffer || namesDiffer || bothSetAndDifferent(r.CountedAt, other.CountedAt) || bothSetAndDifferent(r.metadata, other.metadata) {
		r.addSKUProblem(&cellProblem{text: "whose rows have different policy fields, metadata, or count times: " +
			"use the same values in every row"})
	}
	r.CountedAt = cmp.Or(r.CountedAt, other.CountedAt)
	if r.Policy == nil {
		r.Policy = other.Policy
	}
	r.metadata = cmp.Or(r.metadata, other.metadata)
}

// mergeRestockTime takes the time of the row that has units. An empty cell means the import's time, so it cannot be merged
// with another time either.
func (r *Row) mergeRestockTime(other *Row) {
	switch {
	case !other.mayHaveUnits():
	case !r.mayHaveUnits():
		r.HappenedAt = other.HappenedAt
		r.ArrivalDay, r.arrivalHasOffset = other.ArrivalDay, other.arrivalHasOffset
	case r.HappenedAt != other.HappenedAt:
		r.addSKUProblem(&cellProblem{text: "whose rows arrived at different times: use one restock reference for each time"})
	}
}

// addUnitsOf adds the quantity and the excess reserved units of another row of the SKU. The sum includes the safety
// stock only once.
func (r *Row) addUnitsOf(other *Row) {
	r.InitialOrRestockUnits = addOptional(r.InitialOrRestockUnits, other.InitialOrRestockUnits)
	if repeated := min(r.addedSafetyStock, other.addedSafetyStock); repeated > 0 {
		r.InitialOrRestockUnits = new(*r.InitialOrRestockUnits - repeated)
	}
	r.addedSafetyStock = max(r.addedSafetyStock, other.addedSafetyStock)
	r.excessReserved = min(r.excessReserved+other.excessReserved, maxSum)
}

// withoutRepeatedErrors removes the errors that have the same column and text as an earlier one.
func withoutRepeatedErrors(errs []api.FieldError) []api.FieldError {
	seen := make(map[[2]string]bool)
	return slices.DeleteFunc(errs, func(err api.FieldError) bool {
		key := [2]string{err.Column, err.Detail}
		isRepeated := seen[key]
		seen[key] = true
		return isRepeated
	})
}

// bothSetAndDifferent reports whether two values are both set and differ.
func bothSetAndDifferent[T comparable](a, b T) bool {
	var unset T
	return a != unset && b != unset && a != b
}
