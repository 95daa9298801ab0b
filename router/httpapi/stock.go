package httpapi

import (
	"stockade/router"
	"stockade/router/api"
)

// This file has the handlers that change the stock of one SKU.

// restockSKU handles POST /v1/skus/{sku}/restock. A live feed means now, so only a request with the parameter allow is asked
// about its time.
func restockSKU(c *call, body *api.RestockRequest) error {
	c.record.auditDetail = body
	movement := router.Movement{Restock: body, IsDelivery: c.query.Has("allow"), Allowed: c.allowed()}
	return c.recordMovement(movement, stockEffect{restocked: body.Quantity})
}

// adjustStock handles POST /v1/skus/{sku}/adjust.
func adjustStock(c *call, body *api.AdjustRequest) error {
	c.record.auditDetail = body
	return c.recordMovement(router.Movement{Adjust: body}, stockEffect{adjusted: body.Delta})
}

// moveStock handles POST /v1/skus/{sku}/move.
func moveStock(c *call, body *api.MoveRequest) error {
	c.record.auditDetail = body
	if err := c.authorizeSKU(body.ToSKU); err != nil {
		return err
	}
	return c.recordMovement(router.Movement{Move: body}, stockEffect{adjusted: -body.Quantity})
}

// recordMovement records a movement of the path's SKU under the request's key.
func (c *call) recordMovement(movement router.Movement, effect stockEffect) error {
	movement.SKU, movement.Key = c.pathArgs[0], c.idempotencyKey
	result, err := c.Router.RecordMovement(c.ctx, &movement)
	return c.finishStockChange(effect, result, err)
}

// finishStockChange records the values that a request has changed, and responds like readBackAndWriteSKU.
func (c *call) finishStockChange(effect stockEffect, result router.SKUChangeResult, err error) error {
	if err == nil && !result.Replayed {
		c.noteStockChange(result.Previous, effect)
	}
	return c.readBackAndWriteSKU(result, err)
}

// recordInventoryCount handles POST /v1/skus/{sku}/count.
func recordInventoryCount(c *call, body *api.CountRequest) error {
	c.record.auditDetail = body
	item := api.CountItem{SKU: c.pathArgs[0], IdempotencyKey: c.idempotencyKey, CountRequest: *body}
	result, err := c.Router.RecordCount(c.ctx, router.CountItem{CountItem: item, OriginalCountedAt: c.decoder.UnroundedMovementTime(0)})
	if err == nil && !result.Replayed && !c.noteStockChange(result.Previous, stockEffect{isCount: true}) {
		c.noteValues(nil, onHandValue(result.OnHand))
	}
	return c.readBackAndWriteSKU(result, err)
}

// shipSoldUnitsOfSKU handles POST /v1/skus/{sku}/ship.
func shipSoldUnitsOfSKU(c *call, body *api.ShipSKURequest) error {
	c.record.auditDetail = body
	began := c.Router.LogTime()
	result, units, err := c.Router.ShipSKU(c.ctx, c.pathArgs[0], c.idempotencyKey, body)
	var effect stockEffect
	if units != nil {
		effect.shipped = *units
	}
	// The shards store no key for a cutoff in the past, so only the units show that such a request is a retry.
	hadShipped := units != nil && *units == 0 && result.Previous != nil && result.Previous.ShipmentsReported
	c.markIfRetry(err == nil && hadShipped && body.SoldBefore.Time().Before(began))
	return c.finishStockChange(effect, result, err)
}

// readBackAndWriteSKU is writeChangedSKU for a change whose result lacks the stock.
func (c *call) readBackAndWriteSKU(res router.SKUChangeResult, err error) error {
	if err == nil {
		res.Stock = c.Router.ReadBack(c.ctx, c.pathArgs[0])
	}
	return c.writeChangedSKU(&res, err)
}
