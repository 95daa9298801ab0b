// Package audittext describes audit log entries in plain words, for the CLI and the audit log workbook.
package audittext

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"stockade/router/api"
	"stockade/router/problems"
)

// operationNames contains the operations whose names in the API are not clear without explanation.
var operationNames = map[string]string{
	"adjust":             "Stock adjustment",
	"advance_clock":      "Advance the test clock",
	"advance_time":       "Advance shard time",
	"count":              "Inventory count",
	"movements_batch":    "Stock movements",
	"counts_batch":       "Inventory count",
	"delete_sku":         "Deletion",
	"handoff_shard":      "Leadership transfer",
	"import_skus":        "Import",
	"move":               "Stock move",
	"patch_sku":          "Policy change",
	"put_sku":            "Policy change",
	"put_token":          "Create or update token",
	"reenter":            "Re-enter orders",
	"reenter_erasures":   "Repeat erasures",
	"reenter_stock":      "Re-enter stock changes",
	"release":            "Release reservation",
	"reset_buyer":        "Reset buyer's limit",
	"reset_buyers":       "Reset all buyers' limits",
	"set_reentry_status": "Set re-entry status",
	"set_returns_for":    "Set return window",
	"ship_sku":           "Shipment",
	"split_cluster":      "Split the cluster",
	"undo_change":        "Undo",
}

// detail contains the fields of an entry's detail that describe a request for many SKUs.
type detail struct {
	Paused     *bool    `json:"paused"`
	Delta      int64    `json:"delta"`
	SoldBefore api.Time `json:"sold_before"`
	Delete     bool     `json:"delete"`
	SKUs       []string `json:"skus"`
	MoreSKUs   int      `json:"more_skus"`

	Allow         string           `json:"allow"` // The codes of the overridden objections, separated by commas.
	AllowNegative bool             `json:"allow_negative"`
	Import        bool             `json:"import"` // Only the undo of an import has this field.
	Reasons       []api.BulkReason `json:"reasons"`
}

func detailOf(entry *api.Note) (d detail) {
	_ = json.Unmarshal(entry.Detail, &d) // Many entries have no detail.
	return d
}

// ReplayMark is the field of an entry's detail that marks a replay.
const ReplayMark = "replayed"

// HasReplayMark reports whether the detail of an entry marks it as a replay.
func HasReplayMark(detail json.RawMessage) bool {
	return bytes.Contains(detail, []byte(ReplayMark)) && ParseFields(detail)[ReplayMark] == "true"
}

// IsCreation reports whether an entry records a request that created one SKU.
func IsCreation(entry *api.Note) bool {
	if entry.Operation != "put_sku" || len(entry.Before) > 0 {
		return false
	}
	// An entry without values has the request in its detail, where only a creation has on_hand.
	return len(entry.Detail) == 0 || ParseFields(entry.Detail)["on_hand"] != ""
}

// IsImportUndo reports whether an entry records the undo of an import.
func IsImportUndo(entry *api.Note) bool {
	return detailOf(entry).Import
}

// Operation names the operation of an entry, such as "Import" or "Bulk pause".
func Operation(entry *api.Note) string {
	switch name, hasName := operationNames[entry.Operation]; {
	case IsCreation(entry):
		return "Creation"
	case entry.Operation == "change_skus":
		name, _ = describeBulkAction(entry)
		return name
	case hasName || entry.Operation == "":
		return name
	}
	words := strings.ReplaceAll(entry.Operation, "_", " ")
	return strings.ToUpper(words[:1]) + words[1:]
}

// BulkEffect says what a bulk change did to each of its SKUs, such as "paused". It returns "" for a policy change,
// whose old and new values describe it better, and for an entry that is not a bulk change.
func BulkEffect(entry *api.Note) string {
	if entry.Operation != "change_skus" && entry.Operation != "stop_sales" {
		return ""
	}
	_, effect := describeBulkAction(entry)
	return effect
}

func describeBulkAction(entry *api.Note) (name, effect string) {
	switch d := detailOf(entry); {
	case d.Delete:
		return "Bulk deletion", "deleted"
	case d.Delta != 0:
		return "Bulk adjustment", describeAdjustment(d.Delta, d.AllowNegative)
	case d.SoldBefore != 0:
		return "Bulk shipment", "sold units marked as shipped"
	case d.Paused == nil:
		return "Bulk policy change", ""
	case *d.Paused:
		return "Bulk pause", "paused"
	}
	return "Bulk resume", "resumed"
}

// describeAdjustment says what an adjustment requested. It does not name on_hand, which changes by less than delta
// if the adjustment causes or covers a shortfall.
func describeAdjustment(delta int64, allowsShortfall bool) string {
	units := fmt.Sprintf("%d units", max(delta, -delta))
	if delta == 1 || delta == -1 {
		units = "1 unit"
	}
	switch {
	case delta > 0:
		return units + " added"
	case allowsShortfall:
		return units + " removed (shortfall allowed)"
	}
	return units + " removed"
}

// RequestDetail returns the details of an entry, such as its counts, ID and reference. It omits the list of changed
// SKUs, which ChangedSKUs returns, and reduces the reasons for rejections to their error codes.
func RequestDetail(entry *api.Note) Fields {
	d := detailOf(entry)
	fields := ParseFields(entry.Detail)
	if count, ok := fields["refused"]; ok {
		fields["rejected"] = count + formatErrorCodes(d.Reasons)
	}
	if d.AllowNegative {
		fields["shortfall"] = "allowed"
	}
	if d.Allow != "" {
		fields[OverridesField] = describeOverrides(d.Allow)
	}
	if d.Import {
		fields["undo"] = "of import " + fields["undo"]
	}
	if len(d.SKUs) > 0 { // A restore has the number of SKUs under the same name.
		delete(fields, "skus")
	}
	for _, name := range []string{"refused", "reasons", "allow", "allow_negative", "import", "more_skus", ReplayMark} {
		delete(fields, name)
	}
	return fields
}

// OverridesField is the field of RequestDetail that lists the objections that a request has overridden.
const OverridesField = "objections overridden:"

// describeOverrides returns the console's words for a comma-separated list of objections.
func describeOverrides(codes string) string {
	var labels []string
	for code := range strings.SplitSeq(codes, ",") {
		labels = append(labels, problems.DescribeOverride(code))
	}
	return strings.Join(labels, " and ")
}

// formatErrorCodes returns a phrase such as " (insufficient-stock, sku-not-found)", or "" if there are no reasons.
func formatErrorCodes(reasons []api.BulkReason) string {
	if len(reasons) == 0 {
		return ""
	}
	var codes []string
	for _, reason := range reasons {
		codes = append(codes, reason.Code)
	}
	slices.Sort(codes)
	return " (" + strings.Join(slices.Compact(codes), ", ") + ")"
}

// ChangedSKUs lists the SKUs that a request for many SKUs has changed, as in "cap, hat and 20 more". It returns "" for
// other entries.
func ChangedSKUs(entry *api.Note) string {
	d := detailOf(entry)
	names := strings.Join(d.SKUs, ", ")
	if d.MoreSKUs > 0 {
		return fmt.Sprintf("%s and %d more", names, d.MoreSKUs)
	}
	return names
}
