package imports

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"stockade/internal/wording"
	"stockade/router/api"
	"stockade/router/stockfile"
)

// maxListedWarnings returns how many different texts with a code a summary lists.
func maxListedWarnings(code string) int {
	if code == api.ImportWarningIncludedInCount { // The texts differ only in their times, and correct files have many.
		return 2
	}
	return 10
}

// addWarnings gives each planned step its first warning.
func (im *Import) addWarnings() {
	for i := range im.steps {
		row, s := im.File.Rows[i], &im.steps[i]
		s.Warning = im.firstWarning(row, &s.ImportResult)
	}
}

// warningsOfRow returns the warning of a result, followed by those of the file's warnings that apply to its outcome.
func (im *Import) warningsOfRow(row *stockfile.Row, result *api.ImportResult) (warnings []*api.ImportWarning) {
	if result.Warning != nil {
		warnings = append(warnings, result.Warning)
	}
	if warning := im.unappliedQuantityWarning(row, result); warning != nil {
		warnings = append(warnings, warning)
	}
	if im.ignoresShipped(result) {
		warnings = append(warnings, shippedIgnoredWarning)
	}
	return append(warnings, im.warningsOfFile(row, result)...)
}

// warningsOfFile returns the warnings from the reading of the file that apply to the outcome of a row.
func (im *Import) warningsOfFile(row *stockfile.Row, result *api.ImportResult) (warnings []*api.ImportWarning) {
	isCreated := result.Outcome == api.ImportCreated
	addsUnits := result.Outcome == api.ImportChanged && putsUnitsOnSale(row, result)
	changesStock := addsUnits || result.Outcome == api.ImportChanged && result.Before != result.After
	isAccepted := result.Outcome == api.ImportChanged || result.Outcome == api.ImportSame
	countsUnits := im.RecordsInventoryCounts && isAccepted && row.Counted != nil && result.After > 0
	if isCreated || changesStock {
		warnings = append(warnings, im.File.QuantityWarnings...)
	}
	if isCreated {
		warnings = append(warnings, row.NewSKUWarnings...)
	}
	if isCreated || addsUnits || countsUnits {
		warnings = append(warnings, row.AddedUnitsWarnings...)
	}
	if row.MergeWarning != nil && (isCreated || changesStock) {
		warnings = append(warnings, row.MergeWarning)
	}
	return warnings
}

// keepsStockOfExistingSKU reports whether an accepted row leaves the stock of its SKU unchanged.
func keepsStockOfExistingSKU(result *api.ImportResult) bool {
	return (result.Outcome == api.ImportChanged || result.Outcome == api.ImportSame) && result.Before == result.After
}

// firstWarning returns the warning that the result of a row reports, or nil if there is none.
func (im *Import) firstWarning(row *stockfile.Row, result *api.ImportResult) *api.ImportWarning {
	return cmp.Or(im.warningsOfRow(row, result)...)
}

// stillTrackedWarning returns the warning for a row that marks an existing, tracked SKU as not tracked.
func stillTrackedWarning(row *stockfile.Row) *api.ImportWarning {
	return &api.ImportWarning{
		Code:   api.ImportWarningStillTracked,
		Column: row.TrackingColumn(),
		Detail: fmt.Sprintf("Column %q marks SKUs as not tracked, but they exist and stay tracked. "+
			"To change that, delete the SKUs and import them again.", row.TrackingColumn()),
	}
}

// summarizeWarnings adds the distinct warnings of all rows to a summary. It also adds the question of each doubt that
// affects the result, because the other doubts cannot matter.
func (im *Import) summarizeWarnings(s *api.ImportSummary, resultOf ResultFunc) {
	skusByWarning := make(map[api.ImportWarning][]string)
	countByCode := make(map[string]int)
	causesOfErrors := make(map[string]bool)
	for i := range im.File.Rows {
		result := resultOf(i)
		if result.Problem != nil {
			for _, err := range result.Problem.Errors {
				causesOfErrors[err.Cause] = true
			}
		}
		for _, warning := range im.warningsOfRow(im.File.Rows[i], &result) {
			skus, sku := skusByWarning[*warning], im.File.Rows[i].SKU
			if len(skus) == 0 || skus[len(skus)-1] != sku { // A row can have the same warning twice.
				skusByWarning[*warning] = append(skus, sku)
			}
			if len(skus) > 0 {
				continue
			}
			countByCode[warning.Code]++
			if countByCode[warning.Code] <= maxListedWarnings(warning.Code) {
				s.Warnings = append(s.Warnings, *warning)
			}
		}
	}
	omittedByCode := make(map[string]int)
	for warning, skus := range skusByWarning {
		if !slices.Contains(s.Warnings, warning) {
			omittedByCode[warning.Code] += len(skus)
		}
	}
	for i := range slices.Backward(s.Warnings) { // The last warning with each code says how many are not listed.
		warning := &s.Warnings[i]
		if slices.Contains(codesThatListSKUs, warning.Code) {
			warning.Detail = formatAffectedSKUs(skusByWarning[*warning]) + ": " + warning.Detail
		}
		if omitted := omittedByCode[warning.Code]; omitted > 0 {
			warning.Detail += fmt.Sprintf(" Further SKUs with this warning: %d.", omitted)
		}
		delete(omittedByCode, warning.Code)
	}
	s.Reading.Parts = slices.Clone(s.Reading.Parts)
	for _, doubt := range im.File.Doubts {
		if skusByWarning[*doubt.Warning] != nil || causesOfErrors[doubt.Warning.Detail] {
			s.Reading.Parts = append(s.Reading.Parts, doubt.Question)
		}
	}
}

// codesThatListSKUs are the codes of the warnings that a summary introduces with the affected SKUs.
var codesThatListSKUs = []string{
	api.ImportWarningUntracked, api.ImportWarningStillTracked, api.ImportWarningQuantityNotApplied,
	api.ImportWarningPossiblyAlteredSKU, api.ImportWarningRowsDiffer,
	api.ImportWarningIncludedInCount, api.ImportWarningShippedIgnored,
}

// formatAffectedSKUs returns the number of SKUs and the first names, such as `2 SKUs ("cap", "mug")`.
func formatAffectedSKUs(skus []string) string {
	const maxNames = 5
	var names []string
	for _, sku := range skus[:min(len(skus), maxNames)] {
		names = append(names, strconv.Quote(sku))
	}
	if len(skus) > maxNames {
		names = append(names, "…")
	}
	return fmt.Sprintf("%s (%s)", wording.Count(len(skus), "SKU"), strings.Join(names, ", "))
}
