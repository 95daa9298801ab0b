package imports

import (
	"fmt"

	"stockade/router"
	"stockade/router/api"
	"stockade/router/plan"
	"stockade/router/policy"
	"stockade/router/stockfile"
)

// An export does not keep the original values of its policy cells. A cell that differs from its SKU is therefore an edit if the
// SKU has not been updated since the export. Otherwise, it may be either.

var policyNotAppliedWarning = &api.ImportWarning{
	Code: api.ImportWarningPolicyNotApplied,
	Detail: "These SKUs may have been updated after the export, and keep their current policies and names. " +
		"If you have edited those columns, export the SKUs again, and import your edits as a policy update.",
}

// checkIgnoredPolicy returns an error if the import would drop an edit of the policy or the name in a row of an export.
func (im *Import) checkIgnoredPolicy(s *step, row *stockfile.Row, source *plan.Row) error {
	if im.UpdatesPolicies || row.ExportedAt == 0 || s.current == nil {
		return nil
	}
	wanted := s.current.Settings
	err := im.decodeRow(row, row.PatchJSON(), true, &wanted)
	edit := policy.Diff(&s.current.Settings, &wanted)
	switch {
	case err != nil || edit == "":
		return err
	case source.IsOutdated(s.current.State):
		if s.Warning == nil {
			s.Warning = policyNotAppliedWarning
		}
		return nil
	}
	const maxEditBytes = 200
	problem := row.CellError("sku", fmt.Sprintf("is %q, whose policy or name was edited to %.*s, but this import does not "+
		"update policies. Choose to update them too, or restore the cells", row.SKU, maxEditBytes, edit))
	problem.Cause = "dropped policy edit"
	problem.Hint = api.NewHint("existing", "policy")
	if im.RecordsInventoryCounts {
		problem.Hint = api.NewHint("existing", "policy,count")
	}
	return &router.Invalid{Errors: []api.FieldError{problem}}
}
