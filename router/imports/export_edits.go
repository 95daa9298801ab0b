package imports

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"stockade/router"
	"stockade/router/api"
	"stockade/router/policy"
	"stockade/router/stockfile"
)

// This file applies the edits of an export. Package stockfile finds them, and compares them with the SKU.

// applyPolicyCells applies the cells of a row to the policy of its existing SKU. Of an export, it applies only the edited cells.
func (im *Import) applyPolicyCells(s *step, row *stockfile.Row, wanted *api.PatchSKURequest) error {
	if row.Exported == nil || !im.UpdatesPolicies {
		return im.decodeRow(row, row.PatchJSON(), true, wanted)
	}
	merge := row.MergeWith(&s.current.Settings)
	if merge == nil {
		return nil
	}
	s.conflicts = merge.Conflicts
	s.editedFields = merge.Fields
	if err := im.decodeRow(row, merge.Patch, true, wanted); err != nil || merge.Metadata == nil {
		return err
	}
	wanted.Metadata = nil
	if *merge.Metadata == "" {
		return nil
	}
	return im.decodeRow(row, []byte(`{"metadata":`+*merge.Metadata+`}`), false, wanted)
}

// These constants limit a message about edits, because metadata can be large.
const (
	maxNamedFields     = 20
	maxQuotedValueSize = 100
)

func describeConflicts(conflicts []api.FieldConflict) string {
	var fields []string
	for _, c := range conflicts[:min(len(conflicts), maxNamedFields)] {
		describe := func(value string) string {
			var at api.Time
			switch {
			case value == "":
				return "empty"
			case policy.ByName[c.Field].Kind == policy.Time && json.Unmarshal([]byte(value), &at) == nil:
				return at.String()
			}
			return shorten(value)
		}
		fields = append(fields, fmt.Sprintf("%s was %s, is now %s, and is %s in the file",
			shorten(policy.QuotedLabel(c.Field)), describe(c.Exported), describe(c.Current), describe(c.Edited)))
	}
	return strings.Join(fields, "; ")
}

func shorten(text string) string {
	if len(text) <= maxQuotedValueSize {
		return text
	}
	return strings.ToValidUTF8(text[:maxQuotedValueSize], "") + "…"
}

// setsBackorderLimit reports whether the import applies a row's backorder limit, even if the SKU already has that limit.
func (im *Import) setsBackorderLimit(row *stockfile.Row, s *step) bool {
	if row.Exported != nil {
		return slices.Contains(s.editedFields, "backorder_limit")
	}
	return im.UpdatesPolicies && row.Policy["backorder_limit"] != nil
}

// emptiesSchedule reports whether a step removes a start or a draw because its cell was emptied.
func (s *step) emptiesSchedule(row *stockfile.Row) bool {
	return slices.ContainsFunc(s.editedFields, func(field string) bool {
		return (field == "sale_starts_at" || field == "draw_seconds") && slices.Contains(row.Exported.EmptiedFields, field)
	})
}

// These texts end errors that name their SKU. They also serve as the causes by which a summary groups those errors.
const (
	rowOfOtherSKUAdvice     = "The row may be a copy, or only some columns were sorted. Export the SKUs again, and repeat your edits"
	droppedPolicyEditAdvice = "but this import does not update policies and names. Choose to update them too, or restore the cells"
)

// checkRowOfOtherSKU returns the error for a row whose exported_ cells are those of another SKU, so that its edits are unknown. It
// returns nil if the SKU is as the row would create it, because a repeated import finds its copied rows in that state.
func (im *Import) checkRowOfOtherSKU(row *stockfile.Row, current *currentSKU) error {
	var created step
	if im.RestockReference == "" && im.planCreate(&created, row) == nil && max(0, created.After) == current.levels.OnHand {
		settings := created.put.PatchSKURequest
		policy.FillDefaults(&settings)
		if stockfile.FormatExportedPolicy("", &settings) == stockfile.FormatExportedPolicy("", &current.Settings) {
			return nil
		}
	}
	problem := row.CellError(stockfile.ExportedPolicyField,
		fmt.Sprintf("belongs to SKU %q, but the row has the existing SKU %q. %s", shorten(row.Exported.SKU), row.SKU, rowOfOtherSKUAdvice))
	problem.Cause = rowOfOtherSKUAdvice
	return &router.Invalid{Errors: []api.FieldError{problem}}
}

// lacksExportedPolicy reports whether a row is from an export, but does not show which of its cells were edited.
func (im *Import) lacksExportedPolicy(row *stockfile.Row) bool {
	return row.ExportedAt != "" && row.Exported == nil && !im.ignoresExportedPolicy
}

const missingExportedPolicyDetail = "is missing, so the import cannot tell your edits from later changes of the SKU. " +
	"Export the SKUs again and repeat your edits, or apply all filled cells"

// missingExportedPolicyAdvice ends the detail of that problem.
const missingExportedPolicyAdvice = " To apply all filled cells, pass columns=exported_policy=."

// missingExportedPolicyError returns the error for such a row if it differs from its SKU.
func missingExportedPolicyError(row *stockfile.Row) api.FieldError {
	err := row.MissingColumnError(stockfile.ExportedPolicyField, missingExportedPolicyDetail)
	err.Hint = row.IgnoreExportedPolicyHint()
	return err
}

// checkIgnoredPolicy returns an error if the import would drop an edit of the policy or the name in a row of an export.
func (im *Import) checkIgnoredPolicy(s *step, row *stockfile.Row) error {
	if im.UpdatesPolicies || row.Exported == nil || s.current == nil || row.Exported.SKU != row.SKU {
		return nil
	}
	merge := row.MergeWith(&s.current.Settings)
	if merge == nil {
		return nil
	}
	var labels []string
	for _, field := range merge.Fields {
		labels = append(labels, policy.QuotedLabel(field))
	}
	fields := shorten(strings.Join(labels, ", "))
	problem := row.CellError("sku", fmt.Sprintf("is %q, whose row has edits (%s), %s", row.SKU, fields, droppedPolicyEditAdvice))
	problem.Cause = droppedPolicyEditAdvice
	problem.Hint = api.NewHint("existing", "policy")
	if im.RecordsInventoryCounts {
		problem.Hint = api.NewHint("existing", "policy,count")
	}
	return &router.Invalid{Errors: []api.FieldError{problem}}
}
