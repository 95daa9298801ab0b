package clients

import "net/http"

func orderStep(action, body string) retryStep {
	return retryStep{method: http.MethodPost, path: "/v1/reservations/$id/" + action, body: body}
}

func skuStep(method, subpath, body string) retryStep {
	return retryStep{isAdmin: true, method: method, path: "/v1/skus/$name" + subpath, body: body}
}

const (
	oneUnit    = `[{"sku":"$name","quantity":1}]`
	otherUnit  = `[{"sku":"$name:other","quantity":1}]`
	threeUnits = `{"sku":"$name","quantity":3,"buyer_id":"$name"}`
)

// These steps prepare the writes, or oppose them.
var (
	createSKUStep      = skuStep(http.MethodPut, "", `{"on_hand":100,"max_per_buyer":50}`)
	createSoldOutStep  = skuStep(http.MethodPut, "", `{"on_hand":0}`)
	createOtherSKUStep = skuStep(http.MethodPut, ":other", `{"on_hand":100}`)
	pauseStep          = skuStep(http.MethodPost, "/pause", "")
	patchStep          = skuStep(http.MethodPatch, "", `{"low_at":9}`)
	loseUnitsStep      = skuStep(http.MethodPost, "/adjust", `{"delta":-5,"reason":"lost"}`)
	findUnitsStep      = skuStep(http.MethodPost, "/adjust", `{"delta":5,"reason":"found"}`)
	addInBulkStep      = retryStep{isAdmin: true, method: http.MethodPost, path: "/v1/bulk", body: `{"skus":["$name"],"delta":5}`}
	reserveStep        = retryStep{method: http.MethodPost, path: "/v1/reservations", body: threeUnits}
	reserveWithKeyStep = retryStep{method: http.MethodPost, path: "/v1/reservations", body: threeUnits, key: "$name"}
	joinWaitlistStep   = retryStep{method: http.MethodPost, path: "/v1/waitlist", body: threeUnits}
	confirmStep        = orderStep("confirm", "")
	cancelStep         = orderStep("cancel", "")
	shipStep           = orderStep("ship", "")
	cancelShipmentStep = orderStep("cancel-shipment", `{"happened_at":"$now"}`)
	addUnitStep        = orderStep("exchange", `{"lines":`+oneUnit+`}`)

	withSKU          = []retryStep{createSKUStep}
	withPausedSKU    = []retryStep{createSKUStep, pauseStep}
	withCart         = []retryStep{createSKUStep, reserveStep}
	withOrder        = []retryStep{createSKUStep, reserveStep, confirmStep}
	withShippedOrder = []retryStep{createSKUStep, reserveStep, confirmStep, shipStep}
)

// retryScenarios has the writes of the retry sweep. No call has a key, so each library must generate one, and keep it.
var retryScenarios = []retryScenario{
	{write: "reserve", setup: withSKU, arguments: threeUnits, opposite: cancelStep},
	{write: "reserve_batch", setup: withSKU, arguments: `{"reservations":[` + threeUnits + `]}`, opposite: cancelStep},
	{write: "join_waitlist", setup: []retryStep{createSoldOutStep}, arguments: threeUnits, opposite: cancelStep},
	{
		write: "extend", setup: withCart, arguments: `{"id":"$id","ttl_seconds":3600}`, opposite: cancelStep,
		rejectionAfterOpposite: "reservation-canceled",
		whyRetryActs:           "An extension counts from the time of each attempt, and moves no units.",
	},
	{
		write: "change", setup: withCart, arguments: `{"id":"$id","lines":` + oneUnit + `}`,
		opposite: orderStep("change", `{"lines":[{"sku":"$name","quantity":3}]}`),
	},
	{
		write: "confirm", setup: withCart, arguments: `{"id":"$id"}`, opposite: orderStep("return", `{"from":"unshipped"}`),
		rejectionAfterOpposite: "reservation-canceled",
	},
	{write: "cancel", setup: withCart, arguments: `{"id":"$id"}`, opposite: reserveStep},
	{
		write: "cancel_key", setup: []retryStep{createSKUStep, reserveWithKeyStep},
		arguments: `{"idempotency_key":"$name","buyer_id":"$name"}`, opposite: reserveStep,
	},
	{write: "release", isAdmin: true, setup: withCart, arguments: `{"sku":"$name","id":"$id","reason":"a bot"}`, opposite: reserveStep},
	{
		write: "exchange", setup: []retryStep{createSKUStep, createOtherSKUStep, reserveStep, confirmStep},
		arguments: `{"id":"$id","lines":` + otherUnit + `,"instead_of":` + oneUnit + `}`,
		opposite:  orderStep("exchange", `{"lines":`+oneUnit+`,"instead_of":`+otherUnit+`}`),
	},
	{write: "ship", setup: withOrder, arguments: `{"id":"$id"}`, opposite: cancelShipmentStep},
	{write: "ship", variant: "with lines", setup: withOrder, arguments: `{"id":"$id","lines":` + oneUnit + `}`, opposite: cancelShipmentStep},
	{write: "cancel_shipment", setup: withShippedOrder, arguments: `{"id":"$id","happened_at":"$now"}`, opposite: shipStep},
	{
		write: "cancel_shipment", variant: "with lines", setup: withShippedOrder,
		arguments: `{"id":"$id","happened_at":"$now","lines":` + oneUnit + `}`, opposite: shipStep,
	},
	{write: "return", setup: withShippedOrder, arguments: `{"id":"$id","from":"shipped"}`, opposite: reserveStep},
	{write: "return", variant: "with lines", setup: withOrder, arguments: `{"id":"$id","lines":` + oneUnit + `}`, opposite: addUnitStep},
	{
		write: "actions_batch", setup: withOrder,
		arguments: `{"actions":[{"op":"return","id":"$id","lines":` + oneUnit + `}]}`, opposite: addUnitStep,
	},

	{write: "ship_sku", isAdmin: true, setup: withOrder, arguments: `{"sku":"$name","sold_before":"$soon"}`, opposite: cancelShipmentStep},
	{write: "put_sku", isAdmin: true, arguments: `{"sku":"$name","on_hand":100,"low_at":3}`, opposite: patchStep},
	{write: "patch_sku", isAdmin: true, setup: withSKU, arguments: `{"sku":"$name","low_at":3}`, opposite: patchStep},
	{
		write: "delete_sku", isAdmin: true, setup: withPausedSKU, arguments: `{"sku":"$name"}`, opposite: createSKUStep,
		rejection: "sku-not-found", rejectionAfterOpposite: "sku-on-sale",
	},
	{
		write: "pause", isAdmin: true, setup: withSKU, arguments: `{"sku":"$name"}`,
		whyRetryOverrides: "A pause is unconditional, because it is the safe direction and must work in an emergency.",
	},
	{write: "resume", isAdmin: true, setup: withPausedSKU, arguments: `{"sku":"$name"}`, opposite: pauseStep},
	{
		write: "resume", variant: "with If-Match", isAdmin: true, setup: withPausedSKU,
		arguments: `{"sku":"$name","if_match":"\"$version\""}`, opposite: pauseStep,
	},
	{write: "restock", isAdmin: true, setup: withSKU, arguments: `{"sku":"$name","quantity":5}`, opposite: loseUnitsStep},
	{write: "adjust", isAdmin: true, setup: withSKU, arguments: `{"sku":"$name","delta":5,"reason":"found"}`, opposite: loseUnitsStep},
	{write: "count", isAdmin: true, setup: withSKU, arguments: `{"sku":"$name","counted":95,"booked":100}`, opposite: findUnitsStep},
	{
		write: "counts_batch", isAdmin: true, setup: withSKU,
		arguments: `{"counts":[{"sku":"$name","counted":95,"booked":100}]}`, opposite: findUnitsStep,
	},
	{
		write: "move", isAdmin: true, setup: []retryStep{createSKUStep, createOtherSKUStep},
		arguments: `{"sku":"$name","to_sku":"$name:other","quantity":5}`,
		opposite:  skuStep(http.MethodPost, ":other/move", `{"to_sku":"$name","quantity":5}`),
	},
	{
		write: "movements_batch", isAdmin: true, setup: withSKU,
		arguments: `{"movements":[{"op":"adjust","sku":"$name","delta":-5,"reason":"till","happened_at":"$now"}]}`, opposite: findUnitsStep,
	},
	{write: "change_skus", isAdmin: true, setup: withSKU, arguments: `{"skus":["$name"],"delta":5}`, opposite: loseUnitsStep},
	{
		write: "change_skus", variant: "that resumes", isAdmin: true, setup: withPausedSKU,
		arguments: `{"skus":["$name"],"paused":false}`, opposite: pauseStep,
	},
	{write: "undo_change", isAdmin: true, setup: []retryStep{createSKUStep, addInBulkStep}, arguments: `{"id":"$id"}`, opposite: findUnitsStep},
	{write: "reset_buyer", isAdmin: true, setup: withOrder, arguments: `{"sku":"$name","buyer":"$name"}`, opposite: reserveStep},
	{write: "reset_buyers", isAdmin: true, setup: withOrder, arguments: `{"sku":"$name"}`, opposite: reserveStep},
	{
		write: "clear_waitlist", isAdmin: true, setup: []retryStep{createSoldOutStep, joinWaitlistStep},
		arguments: `{"sku":"$name"}`, opposite: joinWaitlistStep,
	},
	{
		write: "erase_buyer", isAdmin: true, setup: withOrder, arguments: `{"buyer_id":"$name"}`,
		whyRetryOverrides: "An erasure has no key, and removes all data of the buyer that exists when it arrives.",
	},
}
