package imports

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"stockade/allocator"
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
func (im *Import) addWarnings(ctx context.Context) {
	similar := im.findExistingSKUsInOtherCase(ctx)
	for i := range im.steps {
		row, s := im.File.Rows[i], &im.steps[i]
		if existing := similar[foldCase(row.SKU)]; existing != "" && existing != row.SKU && s.Outcome == api.ImportCreated {
			s.Warning = &api.ImportWarning{
				Code: api.ImportWarningSimilarSKU,
				Detail: "The new SKU " + row.SKU + " differs from the existing SKU " + existing +
					" only in case, and has its own stock.",
			}
		}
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
	if result.RecentCountAt != 0 {
		warnings = append(warnings, recentCountWarning)
	}
	if im.ignoresShipped(result) {
		warnings = append(warnings, shippedIgnoredWarning)
	}
	changesStock := result.Outcome == api.ImportChanged && result.Before != result.After
	if result.Outcome == api.ImportCreated || changesStock {
		warnings = append(warnings, im.File.QuantityWarnings...)
	}
	if result.Outcome == api.ImportCreated {
		warnings = append(warnings, row.NewSKUWarnings...)
	}
	if row.NotForSaleWarning != nil && (result.Outcome == api.ImportCreated || changesStock && result.After > result.Before) {
		warnings = append(warnings, row.NotForSaleWarning)
	}
	if row.AvailableWasEdited && keepsStockOfExistingSKU(result) {
		warnings = append(warnings, &api.ImportWarning{
			Code:   api.ImportWarningAvailableEdited,
			Column: "available",
			Detail: "The column available was edited for SKU " + row.SKU + ", but an import ignores it for an existing SKU. " +
				"To change the stock, edit the column on_hand instead, and import the file as an inventory count.",
		})
	}
	if row.MergeWarning != nil && (result.Outcome == api.ImportCreated || changesStock) {
		warnings = append(warnings, row.MergeWarning)
	}
	return warnings
}

// keepsStockOfExistingSKU reports whether a row leaves the stock of its SKU unchanged, either because it is accepted
// without such a change, or because the import does not update existing SKUs.
func keepsStockOfExistingSKU(result *api.ImportResult) bool {
	if result.Problem != nil {
		return result.Problem.Code == allocator.CodeSKUExists.String()
	}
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
	for i := range im.File.Rows {
		result := resultOf(i)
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
		if skusByWarning[*doubt.Warning] != nil {
			s.Reading.Parts = append(s.Reading.Parts, doubt.Question)
		}
	}
}

// codesThatListSKUs are the codes of the warnings that a summary introduces with the affected SKUs.
var codesThatListSKUs = []string{
	api.ImportWarningUntracked, api.ImportWarningStillTracked, api.ImportWarningQuantityNotApplied,
	api.ImportWarningPossiblyAlteredSKU, api.ImportWarningRowsDiffer,
	api.ImportWarningRecentCount, api.ImportWarningIncludedInCount, api.ImportWarningShippedIgnored,
	api.ImportWarningUntimedCount,
}

// codesDerivedFromResults are the codes of the warnings with a hint that warningsOfRow derives from a result.
var codesDerivedFromResults = []string{api.ImportWarningRecentCount, api.ImportWarningShippedIgnored}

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
