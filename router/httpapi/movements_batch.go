package httpapi

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"

	"stockade/router"
	"stockade/router/api"
	"stockade/router/problems"
)

// movementBatchAuditDetail describes a batch of stock movements in the log and the audit log.
type movementBatchAuditDetail struct {
	Movements int `json:"movements"`
	Rejected  int `json:"refused,omitzero"`
	changedSKUs
}

// recordMovementBatch handles POST /v1/movements/batch.
func recordMovementBatch(c *call, body *api.MovementsRequest) error {
	items := body.Movements
	detail := &movementBatchAuditDetail{Movements: len(items)}
	c.record.auditDetail = detail
	if err := c.rejectRepeatedKeys(items); err != nil {
		return err
	}
	for i := range items {
		c.rejectItem(i, cmp.Or(c.authorizeSKU(items[i].SKU), c.authorizeSKU(cmp.Or(items[i].ToSKU, items[i].SKU))))
	}
	valid, indexes := admitValidItems(c, items)
	movements := make([]router.Movement, len(valid))
	for n := range valid {
		movements[n] = movementOf(&valid[n])
	}
	outcomes := make([]router.MovementOutcome, len(items))
	for i := range items {
		outcomes[i].Err = c.decoder.BatchItemErrors[i]
	}
	for n, outcome := range c.Router.RecordMovements(c.ctx, movements) {
		outcomes[indexes[n]] = outcome
	}
	results := make([]api.MovementResult, len(items))
	for i := range items {
		outcome, result := &outcomes[i], &results[i]
		result.Status, result.Problem = c.describeItem(string(items[i].Op), "/movements/", i, outcome.Err)
		if outcome.Err == nil {
			result.Replayed, result.Warning = outcome.Replayed, outcome.Warning
		}
	}
	detail.addResults(items, results)
	return c.writeJSONOrFail(&api.MovementsAnswer{Results: results}, nil)
}

// rejectRepeatedKeys rejects a batch in which one valid item would be the replay of another, such as two lines of one receipt
// for the same SKU.
func (c *call) rejectRepeatedKeys(items []api.Movement) error {
	type identity struct {
		op       api.MovementOp
		sku, key string
	}
	firstIndexes := make(map[identity]int, len(items))
	var errs []api.FieldError
	for i := range items {
		id := identity{items[i].Op, items[i].SKU, items[i].IdempotencyKey}
		if id.op == api.MovementRestock {
			id.key = strings.ToUpper(id.key)
		}
		switch first, isRepeated := firstIndexes[id]; {
		case c.decoder.BatchItemErrors[i] != nil:
		case isRepeated:
			errs = append(errs, api.FieldAtf("/movements/"+strconv.Itoa(i)+"/idempotency_key", "is also the key of item %d, which has "+
				"the same SKU and op. Add up the lines of one document, or append the line number to each key", first))
		default:
			firstIndexes[id] = i
		}
	}
	if errs != nil {
		return &router.Invalid{Errors: errs}
	}
	return nil
}

// movementOf returns the single request that equals a valid item.
func movementOf(item *api.Movement) router.Movement {
	m := router.Movement{SKU: item.SKU, Key: item.IdempotencyKey}
	switch item.Op {
	case api.MovementRestock:
		m.Restock = &api.RestockRequest{Quantity: item.Quantity, Reference: item.Reference, HappenedAt: item.HappenedAt}
	case api.MovementAdjust:
		m.Adjust = &api.AdjustRequest{Delta: item.Delta, Reason: item.Reason, HappenedAt: item.HappenedAt, AllowNegative: true}
	case api.MovementMove:
		m.Move = &api.MoveRequest{ToSKU: item.ToSKU, Quantity: item.Quantity, HappenedAt: item.HappenedAt}
	}
	return m
}

// skuMovements sums up the items of a batch that concern one SKU and were not rejected.
type skuMovements struct {
	delta             int64
	hasNewItem        bool
	hasUnknownOutcome bool
}

// addResults records each SKU that the batch has changed or may have changed, with the sum of its new movements.
func (d *movementBatchAuditDetail) addResults(items []api.Movement, results []api.MovementResult) {
	bySKU := make(map[string]skuMovements)
	add := func(sku string, delta int64, result *api.MovementResult) {
		sum := bySKU[sku]
		switch {
		case result.Problem != nil:
			sum.hasUnknownOutcome = true
		case !result.Replayed:
			sum.hasNewItem = true
			sum.delta += delta
		}
		bySKU[sku] = sum
	}
	for i := range items {
		switch item, result := &items[i], &results[i]; {
		case result.Problem != nil && result.Problem.Code != problems.UnknownOutcome:
			d.Rejected++
		case item.Op == api.MovementMove:
			add(item.SKU, -item.Quantity, result)
			add(item.ToSKU, item.Quantity, result)
		default:
			add(item.SKU, item.Quantity+item.Delta, result)
		}
	}
	for _, sku := range slices.Sorted(maps.Keys(bySKU)) {
		switch sum := bySKU[sku]; {
		case sum.hasUnknownOutcome:
			d.addWithUnknownOutcome(sku)
		case sum.hasNewItem:
			d.addWithValues(sku, nil, map[string]int64{"delta": sum.delta})
		default:
			d.add(sku)
			d.markLastAsReplay()
		}
	}
}
