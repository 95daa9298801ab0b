// Package audittext describes audit log entries in plain words, for the CLI and the audit log workbook.
package audittext

import (
	"encoding/json"
	"fmt"
	"strings"

	"stockade/router/api"
)

// operationNames contains the operations whose names in the API are not clear without explanation.
var operationNames = map[string]string{
	"adjust":          "Stock adjustment",
	"count":           "Inventory count",
	"counts_batch":    "Inventory count",
	"delete_sku":      "Deletion",
	"handoff_shard":   "Leadership transfer",
	"import_skus":     "Import",
	"move":            "Stock move",
	"patch_sku":       "Policy change",
	"put_sku":         "Policy change",
	"put_token":       "Create or update token",
	"release":         "Release reservation",
	"reset_buyer":     "Reset buyer's limit",
	"set_returns_for": "Set return window",
	"ship_sku":        "Shipment",
	"split_cluster":   "Activate all shards",
	"undo_change":     "Undo",
}

// detail contains the fields of an entry's detail that describe a request for many SKUs.
type detail struct {
	Paused     *bool    `json:"paused"`
	Delta      int64    `json:"delta"`
	SoldBefore api.Time `json:"sold_before"`
	Delete     bool     `json:"delete"`
	SKUs       []string `json:"skus"`
	MoreSKUs   int      `json:"more_skus"`
}

func detailOf(entry *api.Note) (d detail) {
	_ = json.Unmarshal(entry.Detail, &d) // Many entries have no detail.
	return d
}

// IsCreation reports whether an entry records a request that created one SKU.
func IsCreation(entry *api.Note) bool {
	return entry.Operation == "put_sku" && len(entry.Before) == 0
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
	case d.Delta > 0:
		return "Bulk adjustment", fmt.Sprintf("on_hand increased by %d", d.Delta)
	case d.Delta < 0:
		return "Bulk adjustment", fmt.Sprintf("on_hand reduced by %d", -d.Delta)
	case d.SoldBefore != 0:
		return "Bulk shipment", "sold units marked as shipped"
	case d.Paused == nil:
		return "Bulk policy change", ""
	case *d.Paused:
		return "Bulk pause", "paused"
	}
	return "Bulk resume", "resumed"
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
