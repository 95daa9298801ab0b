package main

import (
	"fmt"
	"slices"
)

// batch describes an operation whose items succeed or fail separately. Its method returns one outcome for each item
// instead of the response, because retries can spread the results over several responses.
type batch struct {
	// ResultField is the field of a successful result that has the item's value. If it is empty, the value is the whole result.
	ResultField string
	valueSchema string // valueSchema is the name of the schema of that value.
	summary     string // summary is the first paragraph of the method's documentation.
}

// batchesByOperationID lists the batch operations.
var batchesByOperationID = map[string]*batch{
	"reserve_batch": {
		ResultField: "reservation",
		valueSchema: "Reservation",
		summary: "Creates up to 1,000 independent reservations with one request. " +
			"If items have `wait_ms`, the call returns when the last item has finished waiting.",
	},
	"actions_batch": {
		ResultField: "reservation",
		valueSchema: "Returned",
		summary: "Performs up to 1,000 actions on existing reservations with one request. " +
			"Actions on the same reservation can take effect in any order.",
	},
	"counts_batch": {
		ResultField: "sku",
		valueSchema: "CountedSKU",
		summary:     "Records up to 1,000 inventory counts with one request.",
	},
	"movements_batch": {
		valueSchema: "MovementResult",
		summary: "Records up to 1,000 restocks, adjustments and moves that have already happened, with one request. " +
			"A removal is recorded even if it causes a shortfall.",
	},
}

// batchRulesDoc is the part of the documentation that all batch methods share.
const batchRulesDoc = "Returns one outcome for each item, in the order of the items. Check the `error` of every " +
	"outcome, because the method reports all failures there, even if the whole request fails.\n\n" +
	"Each item is retried like a single call. If an item needs an `idempotency_key` and has none, the client " +
	"generates one for its own retries."

// adaptToBatch changes an operation so that its response is the value of one item. It also makes the items'
// idempotency key optional, because the client generates a missing key.
func (api *spec) adaptToBatch(op *operation) error {
	op.Batch = batchesByOperationID[op.ID]
	if op.Batch == nil || len(op.Fields) != 1 {
		return fmt.Errorf("batch %s must be listed in batchesByOperationID, and have only its items as a field", op.ID)
	}
	op.Doc = op.Batch.summary + "\n\n" + batchRulesDoc
	op.Response = &schema{Ref: "#/components/schemas/" + op.Batch.valueSchema}
	item := api.resolve(op.Fields[0].Schema.Items)
	item.Required = slices.DeleteFunc(item.Required, func(name string) bool { return name == "idempotency_key" })
	return nil
}

// ItemsField returns the name of the field that has the items of a batch.
func (op operation) ItemsField() string {
	return op.Fields[0].Name
}
