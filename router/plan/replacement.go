package plan

import (
	"fmt"

	"stockade/router/api"
	"stockade/router/policy"
)

// DroppedRules is the error for a PUT that would remove rules by omitting them. Its sender probably wanted to change one field.
type DroppedRules struct {
	OpensSale bool   // The request drops a start or a draw that keeps buyers waiting.
	Detail    string // The summary, without its final period.
}

// Error implements error.
func (e *DroppedRules) Error() string { return e.Detail }

// CheckReplacement returns a *DroppedRules if replacing the policy of a SKU would remove rules by accident. isNamed reports
// whether the request has a field. Such a field was meant to change, even if it is set to its default.
func CheckReplacement(before *State, next *api.PatchSKURequest, isNamed func(field string) bool, now api.Time) error {
	if mistake := describeDroppedStart(before, next, now); mistake != "" {
		return &DroppedRules{OpensSale: true, Detail: mistake}
	}
	var dropped []string
	for i := range policy.Fields {
		if f := &policy.Fields[i]; !isNamed(f.Name) && !f.HasDefault(&before.Settings) {
			dropped = append(dropped, fmt.Sprintf("%s (%v)", policy.QuotedLabel(f.Name), f.In(&before.Settings)))
		}
	}
	if !isNamed("metadata") && before.Settings.Metadata != nil {
		dropped = append(dropped, "metadata")
	}
	if dropped == nil {
		return nil
	}
	return &DroppedRules{Detail: fmt.Sprintf("this request replaces the whole policy of SKU %s, and would remove %s",
		before.SKU, joinWithAnd(dropped))}
}

// describeDroppedStart says how a new policy drops the start or the draw of a sale that is not open to all buyers yet. It returns
// "" if the policy has both.
func describeDroppedStart(before *State, next *api.PatchSKURequest, now api.Time) string {
	var mistake string
	switch {
	case before.openToAllAt() <= now:
		return ""
	case next.SaleStartsAt == 0:
		mistake = "omits " + policy.QuotedLabel("sale_starts_at") + " and would open it immediately"
	case next.DrawSeconds == 0 && before.hasDraw():
		mistake = "has no " + policy.QuotedLabel("draw_seconds") + " and would open it for all buyers at once"
	default:
		return ""
	}
	opening := "at " + before.Settings.SaleStartsAt.String()
	if before.hasDraw() {
		opening = fmt.Sprintf("in a draw from %s to %s", before.Settings.SaleStartsAt, before.openToAllAt())
	}
	return fmt.Sprintf("the sale of SKU %s is scheduled to open %s, but this request %s", before.SKU, opening, mistake)
}
