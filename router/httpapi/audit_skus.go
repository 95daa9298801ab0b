package httpapi

import (
	"encoding/json"
	"strconv"

	"stockade/router/api"
	"stockade/router/history"
	"stockade/router/problems"
)

// maxLoggedSKUs is the number of SKUs that a log line or an audit log entry names, for a request that changes many.
const maxLoggedSKUs = 100

// changedSKUs collects the SKUs that a request has changed. It is embedded in the audit detail, which names the first
// SKUs. The audit log stores the complete list separately, to filter its entries by SKU.
type changedSKUs struct {
	SKUs                []string `json:"skus,omitempty"`
	UnlistedCount       int      `json:"more_skus,omitzero"`
	UnknownOutcomeCount int      `json:"outcome_unknown,omitzero"` // The SKUs that may or may not have been changed.
	ReplayCount         int      `json:"replayed_skus,omitzero"`   // The SKUs that an earlier request had changed.

	changes []history.SKUChange
}

// skuChanger is an audit detail that embeds changedSKUs.
type skuChanger interface {
	skuChanges() []history.SKUChange
	hasOnlyReplays() bool
}

func (s *changedSKUs) skuChanges() []history.SKUChange { return s.changes }

func (s *changedSKUs) hasOnlyReplays() bool {
	return s.ReplayCount > 0 && s.ReplayCount == len(s.changes)
}

// markLastAsReplay records that an earlier request had made the change that was added last.
func (s *changedSKUs) markLastAsReplay() {
	s.changes[len(s.changes)-1].IsReplay = true
	s.ReplayCount++
}

// add records that a SKU was changed, for a request whose detail says how.
func (s *changedSKUs) add(sku string) { s.addWithValues(sku, nil, nil) }

// addWithUnknownOutcome records that a SKU may have been changed.
func (s *changedSKUs) addWithUnknownOutcome(sku string) {
	s.UnknownOutcomeCount++
	s.record(history.SKUChange{SKU: sku, OutcomeUnknown: true})
}

// addWithValues records the old and the new values of a SKU's changed fields. Each is a JSON object, or nil.
func (s *changedSKUs) addWithValues(sku string, before, after any) {
	s.record(history.SKUChange{SKU: sku, Before: jsonOrNil(before), After: jsonOrNil(after)})
}

// record adds a change to the complete list, and names its SKU in the audit detail if that has room.
func (s *changedSKUs) record(change history.SKUChange) {
	s.changes = append(s.changes, change)
	if len(s.SKUs) < maxLoggedSKUs {
		s.SKUs = append(s.SKUs, change.SKU)
	} else {
		s.UnlistedCount++
	}
}

// addImportResult records the SKU of an imported row, if the row has created or changed it, or may have.
// hasStockMoved says that the row's stock levels include another caller's change.
func (s *changedSKUs) addImportResult(row *api.ImportResult, hasStockMoved bool, delivered int64) {
	switch {
	case row.Outcome == api.ImportCreated || row.Outcome == api.ImportChanged || row.PartlyApplied:
		s.addImportedValues(row, hasStockMoved, delivered)
	case row.Problem != nil && row.Problem.Code == problems.UnknownOutcome:
		s.addWithUnknownOutcome(row.SKU)
	}
}

// addImportedValues records the values that an imported row has changed.
func (s *changedSKUs) addImportedValues(row *api.ImportResult, hasStockMoved bool, delivered int64) {
	after := make(map[string]json.RawMessage)
	if row.Rules != "" {
		_ = json.Unmarshal([]byte(row.Rules), &after) // The import has built this object.
	}
	changesStock := row.Outcome != api.ImportCreated && row.Before != row.After && !hasStockMoved
	if row.Outcome == api.ImportCreated || changesStock {
		after["on_hand"] = strconv.AppendInt(nil, row.After, 10)
	} else if delivered != 0 && row.Outcome == api.ImportChanged { // For example, a count already includes the delivery.
		after["received"] = strconv.AppendInt(nil, delivered, 10)
	}
	var before any
	if changesStock {
		before = onHandValue(row.Before)
	}
	s.addWithValues(row.SKU, before, sortedJSONObject(after))
}

// jsonOrNil encodes a document. It returns nil if document is nil.
func jsonOrNil(document any) json.RawMessage {
	if document == nil {
		return nil
	}
	return appendJSON(nil, document)
}
