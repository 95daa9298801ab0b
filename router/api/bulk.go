package api

import (
	"encoding/json"
	"strings"
)

// BulkRequest does one thing with many SKUs: those that are named, or those that a list with the same prefix, search and filter has.
// Its Idempotency-Key, which Delta needs, is the ID of the change.
type BulkRequest struct {
	SKUs    []string `json:"skus,omitempty"`
	Prefix  string   `json:"prefix,omitempty"`
	Search  string   `json:"search,omitempty"`
	Filter  string   `json:"filter,omitempty"`
	All     bool     `json:"all,omitzero"` // needed if nothing else selects
	Without []string `json:"without,omitempty"`
	Expect  *int64   `json:"expect,omitzero"` // nothing is done unless so many are selected

	Paused     *bool           `json:"paused,omitzero"`
	Rules      json.RawMessage `json:"rules,omitempty"`      // a merge patch of the policy, without components and metadata
	Delta      int64           `json:"delta,omitzero"`       // units that came in for each, or with a minus that are gone
	SoldBefore Time            `json:"sold_before,omitzero"` // all that was has left the house; this can't be undone

	Reference string `json:"reference,omitempty"` // why, or of the delivery
}

// Validate wants one selection and one act.
func (r *BulkRequest) Validate() (errs []FieldError) {
	if count(r.SKUs != nil, r.Prefix+strings.TrimSpace(r.Search)+r.Filter != "", r.All) != 1 {
		errs = append(errs, FieldAt("", "must select SKUs in one way: with skus, with prefix, search and filter, or with all"))
	}
	if count(r.Paused != nil, len(r.Rules) > len("{}"), r.Delta != 0, r.SoldBefore != 0) != 1 {
		errs = append(errs, FieldAt("", "must say one thing to do: paused, rules, delta or sold_before"))
	}
	return errs
}

func count(conditions ...bool) (n int) {
	for _, holds := range conditions {
		if holds {
			n++
		}
	}
	return n
}

// UndoRequest takes a change of many SKUs back.
type UndoRequest struct {
	ID string `json:"id"`
}

// BulkResult is how far a change of many SKUs is, or its undoing.
type BulkResult struct {
	ID            string       `json:"id,omitempty"` // to undo it with; absent if it can't be
	Done          bool         `json:"done"`
	Total         int          `json:"total"` // selected
	Changed       int          `json:"changed"`
	Same          int          `json:"same"` // they were like that already
	Refused       int          `json:"refused"`
	SKUs          []string     `json:"skus"` // the first ten that are selected
	Reasons       []BulkReason `json:"reasons"`
	PendingShards []int        `json:"pending_shards,omitempty"` // see Effect
}

// BulkReason is why some SKUs were refused.
type BulkReason struct {
	Code   string `json:"code"`
	SKU    string `json:"sku"` // the first of them
	Detail string `json:"detail"`
	Count  int    `json:"count"`
}

// Sales says whether all sales of a cluster are stopped.
type Sales struct {
	Stopped bool   `json:"stopped"`
	Since   Time   `json:"since,omitzero"`
	By      string `json:"by,omitempty"`
	Effect

	// BySKU is what was done instead by a cluster whose upgrade is not finished: it has paused each SKU, which an undo takes back.
	BySKU *BulkResult `json:"by_sku,omitempty"`
}
