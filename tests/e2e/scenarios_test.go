package e2e

import (
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"stockade/allocator"
	"stockade/raftfsm/format"
	"stockade/router/api"
)

// scenario is a short sequence of requests that uses some features, with the stock that is expected after each step.
// The outcome must be the same in every format since the one that introduced the features.
type scenario struct {
	name  string
	since format.Version
	steps []func(r *scenarioRun)
}

// scenarios are run by the upgrade tests. The release fixtures contain unfinished runs, so regenerate the fixtures
// after you change the effect of a step. A finished run must leave no open reservation, which would keep the
// records of other runs from being purged.
var scenarios = []scenario{
	{"cart", format.OldestReleased, []func(*scenarioRun){
		func(r *scenarioRun) {
			r.create("@tee", `{"on_hand":10,"max_per_buyer":2,"metadata":{"name":"Tee"}}`)
			r.create("@mug", `{"on_hand":10,"safety_stock":1}`)
			r.reserve(`"lines":[{"sku":"@tee","quantity":2},{"sku":"@mug","quantity":3}],"buyer_id":"@ann","reference":"A1"`)
			r.expect("@tee", stockTotals{OnHand: 10, Reserved: 2})
			r.expect("@mug", stockTotals{OnHand: 10, Reserved: 3})
		},
		func(r *scenarioRun) {
			r.mustSucceed("POST /v1/reservations/$id/extend", "", `{"ttl_seconds":600}`)
			r.mustSucceed("POST /v1/reservations/$id/confirm", "", `{"lines":[{"sku":"@tee","quantity":2},{"sku":"@mug","quantity":2}]}`)
			r.expect("@tee", stockTotals{OnHand: 10, Committed: 2})
			r.expect("@mug", stockTotals{OnHand: 10, Committed: 2})
		},
		func(r *scenarioRun) {
			r.expectRejection(`{"sku":"@tee","quantity":1,"buyer_id":"@ann"}`, "buyer-limit-exceeded")
			r.post("/v1/reservations/$id/return", `{"lines":[{"sku":"@mug","quantity":1}]}`)
			r.expect("@mug", stockTotals{OnHand: 10, Committed: 1})
		},
	}},
	{"restock, adjustment and pause", format.OldestReleased, []func(*scenarioRun){
		func(r *scenarioRun) {
			r.create("@mug", `{"on_hand":5}`)
			r.post("/v1/skus/@mug/restock", `{"quantity":7,"reference":"receipt"}`)
			r.reserve(`"sku":"@mug","quantity":4`)
			r.mustSucceed("POST /v1/skus/@mug/pause", "", "")
			r.expect("@mug", stockTotals{OnHand: 12, Reserved: 4})
		},
		func(r *scenarioRun) {
			r.create("@mug", `{"on_hand":5}`) // Only a replay succeeds, because the SKU exists.
			r.expectRejection(`{"sku":"@mug","quantity":1}`, "sku-paused")
			r.post("/v1/skus/@mug/adjust", `{"delta":-3,"reason":"broken"}`)
			r.mustSucceed("PATCH /v1/skus/@mug", "", `{"max_per_reservation":2}`)
			r.expect("@mug", stockTotals{OnHand: 9, Reserved: 4})
		},
		func(r *scenarioRun) {
			r.mustSucceed("POST /v1/skus/@mug/resume", "", "")
			r.mustSucceed("POST /v1/reservations/$id/cancel", "", "")
			r.expectField("/v1/skus/@mug", "max_per_reservation", "2")
			r.expect("@mug", stockTotals{OnHand: 9})
		},
	}},
	{"cart change, shipment and count", format.Version4, []func(*scenarioRun){
		func(r *scenarioRun) {
			r.create("@tee", `{"on_hand":10,"low_at":8}`)
			r.create("@mug", `{"on_hand":10}`)
			r.reserve(`"sku":"@mug","quantity":1`)
			r.expect("@mug", stockTotals{OnHand: 10, Reserved: 1})
		},
		func(r *scenarioRun) {
			r.post("/v1/reservations/$id/change", `{"lines":[{"sku":"@mug","quantity":0},{"sku":"@tee","quantity":4}]}`)
			r.confirm()
			r.expect("@tee", stockTotals{OnHand: 10, Committed: 4})
			r.expect("@mug", stockTotals{OnHand: 10})
		},
		func(r *scenarioRun) {
			r.post("/v1/reservations/$id/ship", `{"lines":[{"sku":"@tee","quantity":3}]}`)
			r.post("/v1/skus/@tee/count", `{"counted":6,"booked":7}`)
			r.expect("@tee", stockTotals{OnHand: 6, Committed: 1})
		},
		func(r *scenarioRun) {
			r.post("/v1/reservations/$id/return", `{"lines":[{"sku":"@tee","quantity":1}],"from":"shipped"}`)
			r.mustSucceed("POST /v1/skus/@tee/ship", "", allSalesSoFar())
			r.expect("@tee", stockTotals{OnHand: 6})
		},
	}},
	{"waitlist", format.Version4, []func(*scenarioRun){
		func(r *scenarioRun) {
			r.create("@camera", `{"on_hand":0}`)
			r.Values["id"] = r.post("/v1/waitlist", `{"sku":"@camera","quantity":2,"buyer_id":"@ann"}`).field("id")
			r.expect("@camera", stockTotals{})
		},
		func(r *scenarioRun) {
			r.expectField("/v1/reservations/$id", "status", "waiting")
			r.post("/v1/skus/@camera/restock", `{"quantity":3}`)
			r.expectField("/v1/reservations/$id", "status", "reserved")
			r.expect("@camera", stockTotals{OnHand: 3, Reserved: 2})
		},
		func(r *scenarioRun) {
			r.confirm()
			r.expect("@camera", stockTotals{OnHand: 3, Committed: 2})
		},
	}},
	{"pre-order", format.Version4, []func(*scenarioRun){
		func(r *scenarioRun) {
			r.create("@game", `{"on_hand":0,"backorder_limit":5}`)
			r.reserve(`"sku":"@game","quantity":3`)
			r.confirm()
			r.expect("@game", stockTotals{Committed: 3})
		},
		func(r *scenarioRun) {
			r.post("/v1/skus/@game/restock", `{"quantity":1}`)
			r.expect("@game", stockTotals{OnHand: 1, Committed: 3})
		},
		func(r *scenarioRun) {
			r.post("/v1/skus/@game/restock", `{"quantity":4}`)
			if r.Format >= format.Version5 { // Format 4 does not assign incoming stock to orders.
				r.expectField("/v1/reservations/$id", "backordered", "<nil>")
			}
			r.expect("@game", stockTotals{OnHand: 5, Committed: 3})
		},
		func(r *scenarioRun) {
			r.post("/v1/reservations/$id/ship", `{"lines":[{"sku":"@game","quantity":3}]}`)
			r.expect("@game", stockTotals{OnHand: 2})
		},
	}},
	{"bundle, alternatives, move and deletion", format.Version4, []func(*scenarioRun){
		func(r *scenarioRun) {
			r.create("@cup", `{"on_hand":10}`)
			r.create("@outlet", `{"on_hand":0}`)
			r.create("@pair", `{"components":[{"sku":"@cup","quantity":2}]}`)
			r.reserve(`"sku":"@pair","quantity":1`)
			r.confirm()
			r.reserve(`"lines":[{"any_of":["@outlet","@cup"],"quantity":1}]`)
			r.expect("@cup", stockTotals{OnHand: 10, Reserved: 1, Committed: 2})
		},
		func(r *scenarioRun) {
			r.post("/v1/skus/@cup/move", `{"to_sku":"@outlet","quantity":4}`)
			r.confirm()
			r.expect("@cup", stockTotals{OnHand: 6, Committed: 3})
			r.expect("@outlet", stockTotals{OnHand: 4})
		},
		func(r *scenarioRun) {
			r.create("@typo", `{"on_hand":0}`)
			r.mustSucceed("POST /v1/skus/@typo/pause", "", "")
			r.mustSucceed("DELETE /v1/skus/@typo", "", "")
			r.mustSucceed("POST /v1/buyers/erase", "", `{"buyer_id":"@ann"}`)
		},
	}},
	{"dated count, shipments and returns", format.Version5, []func(*scenarioRun){
		func(r *scenarioRun) {
			r.create("@mug", `{"on_hand":20}`)
			r.reserve(`"sku":"@mug","quantity":8`)
			r.Values["sold"] = r.confirm().field("ended_at")
			r.post("/v1/reservations/$id/ship", `{"lines":[{"sku":"@mug","quantity":3}],"happened_at":"$sold"}`)
			r.expect("@mug", stockTotals{OnHand: 17, Committed: 5})
		},
		func(r *scenarioRun) {
			r.Values["counted"] = r.timeAfter("@mug", r.Values["sold"])
			r.post("/v1/skus/@mug/count", `{"counted":15,"counted_at":"$counted"}`)
			r.expect("@mug", stockTotals{OnHand: 15, Committed: 5})
		},
		func(r *scenarioRun) {
			// The count already includes these movements.
			r.post("/v1/reservations/$id/ship", `{"lines":[{"sku":"@mug","quantity":2}],"happened_at":"$sold"}`)
			r.post("/v1/reservations/$id/return", `{"lines":[{"sku":"@mug","quantity":1}],"from":"shipped","happened_at":"$sold"}`)
			r.post("/v1/skus/@mug/restock", `{"quantity":4,"happened_at":"$sold"}`)
			r.expect("@mug", stockTotals{OnHand: 15, Committed: 3})
		},
		func(r *scenarioRun) {
			r.Values["later"] = r.timeAfter("@mug", r.Values["counted"])
			r.post("/v1/reservations/$id/ship", `{"lines":[{"sku":"@mug","quantity":3}],"happened_at":"$later"}`)
			r.post("/v1/reservations/$id/return", `{"lines":[{"sku":"@mug","quantity":1}],"from":"shipped","happened_at":"$later"}`)
			r.expect("@mug", stockTotals{OnHand: 13})
		},
	}},
	{"partial line, limit group and exchange", format.Version5, []func(*scenarioRun){
		func(r *scenarioRun) {
			r.create("@small", `{"on_hand":3,"max_per_buyer":4,"limit_group":"@shoes"}`)
			r.create("@large", `{"on_hand":9,"max_per_buyer":4,"limit_group":"@shoes","max_hold_seconds":3600}`)
			r.reserve(`"sku":"@small","quantity":4,"at_least":1,"buyer_id":"@ann"`)
			r.confirm()
			r.expect("@small", stockTotals{OnHand: 3, Committed: 3})
		},
		func(r *scenarioRun) {
			r.post("/v1/reservations/$id/exchange",
				`{"lines":[{"sku":"@large","quantity":2}],"instead_of":[{"sku":"@small","quantity":2}]}`)
			r.expect("@small", stockTotals{OnHand: 3, Committed: 1})
			r.expect("@large", stockTotals{OnHand: 9, Committed: 2})
		},
		func(r *scenarioRun) {
			r.expectRejection(`{"sku":"@large","quantity":2,"buyer_id":"@ann"}`, "buyer-limit-exceeded")
			r.mustSucceed("POST /v1/reservations", "@lost", `{"sku":"@large","quantity":1,"buyer_id":"@ann"}`)
			r.mustSucceed("POST /v1/reservations/cancel", "", `{"idempotency_key":"@lost","buyer_id":"@ann"}`)
		},
	}},
	{bulkScenario, format.Version5, []func(*scenarioRun){
		func(r *scenarioRun) {
			r.create("@a", `{"on_hand":1}`)
			r.create("@b", `{"on_hand":2}`)
			r.mustSucceed("POST /v1/bulk", "@add", `{"prefix":"@","delta":5}`)
			r.mustSucceed("POST /v1/bulk", "@limit", `{"prefix":"@","rules":{"max_per_reservation":3}}`)
			r.expect("@a", stockTotals{OnHand: 6})
			r.expect("@b", stockTotals{OnHand: 7})
		},
		func(r *scenarioRun) {
			r.mustSucceed("POST /v1/bulk", "@add", `{"prefix":"@","delta":5}`) // A retry adds nothing.
			r.mustSucceed("POST /v1/bulk", "@pause", `{"prefix":"@","paused":true}`)
			r.expectField("/v1/skus/@a", "paused", "true")
		},
		func(r *scenarioRun) {
			r.mustSucceed("POST /v1/bulk/undo", "", `{"id":"@pause"}`)
			r.expectField("/v1/skus/@a", "paused", "false")
			r.expectField("/v1/skus/@b", "max_per_reservation", "3")
		},
		func(r *scenarioRun) {
			r.mustSucceed("POST /v1/bulk/undo", "", `{"id":"@limit"}`)
			r.mustSucceed("POST /v1/bulk/undo", "", `{"id":"@add"}`)
			r.expectField("/v1/skus/@b", "max_per_reservation", "0")
			r.expect("@a", stockTotals{OnHand: 1})
			r.expect("@b", stockTotals{OnHand: 2})
		},
	}},
	{"untracked SKU, negative stock and loss", format.Version6, []func(*scenarioRun){
		func(r *scenarioRun) {
			r.create("@wrap", `{"tracked":false}`)
			r.create("@vase", `{"on_hand":-2}`)
			r.post("/v1/skus/@vase/restock", `{"quantity":7}`)
			r.reserve(`"lines":[{"sku":"@vase","quantity":4},{"sku":"@wrap","quantity":900}]`)
			r.expect("@vase", stockTotals{OnHand: 5, Reserved: 4})
		},
		func(r *scenarioRun) {
			r.confirm()
			r.post("/v1/skus/@vase/adjust", `{"delta":-3,"allow_negative":true,"reason":"broken"}`)
			r.expectField("/v1/skus/@vase", "short", "2")
			r.expectField("/v1/skus/@wrap?consistency=strong", "committed", "900")
			r.expect("@vase", stockTotals{OnHand: 2, Committed: 4})
		},
		func(r *scenarioRun) {
			r.post("/v1/reservations/$id/return", `{"lines":[{"sku":"@vase","quantity":3},{"sku":"@wrap","quantity":100}]}`)
			r.expectField("/v1/skus/@vase", "short", "0")
			r.expectField("/v1/skus/@wrap?consistency=strong", "committed", "800")
			r.expect("@vase", stockTotals{OnHand: 2, Committed: 1})
		},
	}},
	{"canceled shipment and return to another SKU", format.Version6, []func(*scenarioRun){
		func(r *scenarioRun) {
			r.create("@desk", `{"on_hand":10}`)
			r.create("@used", `{"on_hand":0}`)
			r.reserve(`"sku":"@desk","quantity":4`)
			r.Values["sold"] = r.confirm().field("ended_at")
			r.post("/v1/reservations/$id/ship", `{"lines":[{"sku":"@desk","quantity":4}],"happened_at":"$sold"}`)
			r.expect("@desk", stockTotals{OnHand: 6})
		},
		func(r *scenarioRun) {
			r.post("/v1/reservations/$id/cancel-shipment", `{"lines":[{"sku":"@desk","quantity":1}],"happened_at":"$sold"}`)
			r.expect("@desk", stockTotals{OnHand: 7, Committed: 1})
		},
		func(r *scenarioRun) {
			// The other SKU can have another shard, by whose clock its creation followed the sale.
			r.Values["returned"] = r.timeAfter("@used", r.Values["sold"])
			r.post("/v1/reservations/$id/return",
				`{"lines":[{"sku":"@desk","quantity":2,"restock_sku":"@used"}],"from":"shipped","happened_at":"$returned"}`)
			r.expect("@used", stockTotals{OnHand: 2})
		},
	}},
	{"large cart", format.Version6, []func(*scenarioRun){
		func(r *scenarioRun) {
			r.mustSucceed("POST /v1/skus/import", "", largeCartRows(`"on_hand":3`))
			r.reserve(`"lines":` + largeCartRows(`"quantity":2`))
			r.expect("@part-33", stockTotals{OnHand: 3, Reserved: 2})
		},
		func(r *scenarioRun) {
			r.confirm()
			r.post("/v1/reservations/$id/ship", `{"lines":`+largeCartRows(`"quantity":1`)+`}`)
			r.expect("@part-33", stockTotals{OnHand: 2, Committed: 1})
		},
	}},
	{importScenario, format.Version6, []func(*scenarioRun){
		func(r *scenarioRun) {
			r.create("@pen", `{"on_hand":4}`)
			const count, creation = `[{"sku":"@pen","on_hand":9}]`, `[{"sku":"@ink","on_hand":5}]`
			r.Values["import"] = r.mustSucceed("POST /v1/skus/import?existing=count&booked=now", "", count).header.Get("Import-Id")
			r.Values["creation"] = r.mustSucceed("POST /v1/skus/import", "", creation).header.Get("Import-Id")
			r.expect("@pen", stockTotals{OnHand: 9})
		},
		func(r *scenarioRun) {
			r.expectField("/v1/skus/@ink", "on_hand", "5")
			r.mustSucceed("POST /v1/bulk/undo", "", `{"id":"$import"}`)
			if r.Values["creation"] != "" { // In the stored data of older releases, the count has also created the SKU.
				r.mustSucceed("POST /v1/bulk/undo", "", `{"id":"$creation"}`)
			}
			r.create("@ink", `{"on_hand":1}`) // The undo has deleted the imported SKU.
			r.expect("@pen", stockTotals{OnHand: 4})
			r.expect("@ink", stockTotals{OnHand: 1})
		},
	}},
	{"token, exchange and reset in a limit group", format.Version7, []func(*scenarioRun){
		func(r *scenarioRun) {
			const size = `{"on_hand":5,"max_per_buyer":1,"limit_group":"@boots","require_token":true}`
			r.create("@small", size)
			r.create("@large", size)
			r.create("@postage", `{"on_hand":5}`)
			r.buyWithGroupToken(`"lines":[{"sku":"@small","quantity":1},{"sku":"@postage","quantity":1}]`)
			r.expect("@small", stockTotals{OnHand: 5, Committed: 1})
			r.expect("@postage", stockTotals{OnHand: 5, Committed: 1})
		},
		func(r *scenarioRun) {
			r.post("/v1/reservations/$id/exchange",
				`{"lines":[{"sku":"@large","quantity":1}],"instead_of":[{"sku":"@small","quantity":1}],"within_limit_group":true}`)
			r.mustSucceed("DELETE /v1/skus/@small/buyers", "@reset", "")
			r.expect("@small", stockTotals{OnHand: 5})
			r.expect("@large", stockTotals{OnHand: 5, Committed: 1})
		},
		func(r *scenarioRun) {
			r.buyWithGroupToken(`"sku":"@large","quantity":1`) // Without the reset, this would exceed the limit.
			r.expect("@large", stockTotals{OnHand: 5, Committed: 2})
		},
	}},
	{"cleared waitlist and keyed shipment by time", format.Version7, []func(*scenarioRun){
		func(r *scenarioRun) {
			r.create("@lens", `{"on_hand":1}`)
			r.reserve(`"sku":"@lens","quantity":1`)
			r.Values["sold"] = r.confirm().field("ended_at")
			entry := r.mustSucceed("POST /v1/waitlist", "@join", `{"sku":"@lens","quantity":1,"buyer_id":"@ann"}`)
			r.Values["entry"] = entry.field("id")
			r.expect("@lens", stockTotals{OnHand: 1, Committed: 1})
		},
		func(r *scenarioRun) {
			r.mustSucceed("DELETE /v1/skus/@lens/waitlist", "@clear", "")
			r.expectField("/v1/reservations/$entry", "status", "canceled")
			r.timeAfter("@lens", r.Values["sold"]) // The shipment covers only earlier sales.
			r.post("/v1/skus/@lens/ship", allSalesSoFar())
			r.expect("@lens", stockTotals{})
		},
		func(r *scenarioRun) {
			// The canceled entry gets no offer, and retries of the shipment do not ship the new order.
			r.post("/v1/skus/@lens/restock", `{"quantity":2}`)
			r.reserve(`"sku":"@lens","quantity":1`)
			r.confirm()
			r.expect("@lens", stockTotals{OnHand: 2, Committed: 1})
		},
	}},
	{"search by SKU", format.Version8, []func(*scenarioRun){
		func(r *scenarioRun) {
			r.create("@cap", `{"on_hand":5}`)
			r.reserve(`"sku":"@cap","quantity":2`)
			r.confirm()
			r.expect("@cap", stockTotals{OnHand: 5, Committed: 2})
		},
		func(r *scenarioRun) {
			r.expectSearchFindsOrder("@cap")
			r.post("/v1/reservations/$id/ship", `{"lines":[{"sku":"@cap","quantity":1}]}`)
			r.expect("@cap", stockTotals{OnHand: 4, Committed: 1})
		},
		func(r *scenarioRun) {
			r.expectSearchFindsOrder("@cap")
		},
	}},
	{"unshipped units, removal and sellout", format.Version9, []func(*scenarioRun){
		func(r *scenarioRun) {
			r.create("@scarf", `{"on_hand":5}`)
			r.reserve(`"sku":"@scarf","quantity":3`)
			r.expectUnshipped(r.confirm(), 3)
			r.post("/v1/skus/@scarf/adjust", `{"delta":-2,"reason":"broken"}`) // This removes the last available units.
			r.expect("@scarf", stockTotals{OnHand: 3, Committed: 3})
		},
		func(r *scenarioRun) {
			r.expectUnshipped(r.post("/v1/reservations/$id/ship", `{"lines":[{"sku":"@scarf","quantity":1}]}`), 2)
			r.post("/v1/skus/@scarf/restock", `{"quantity":2}`)
			r.mustSucceed("PATCH /v1/skus/@scarf", "", `{"safety_stock":1}`)
			r.expect("@scarf", stockTotals{OnHand: 4, Committed: 2})
		},
		func(r *scenarioRun) {
			r.expectUnshipped(r.mustSucceed("GET /v1/reservations/$id", "", ""), 2)
			r.reserve(`"sku":"@scarf","quantity":1`) // This sells the SKU out.
			r.expectUnshipped(r.confirm(), 1)
			r.expect("@scarf", stockTotals{OnHand: 4, Committed: 3})
		},
	}},
	{"draw and extended offer", format.Version10, []func(*scenarioRun){
		func(r *scenarioRun) {
			r.create("@shoe", `{"on_hand":0,"sale_starts_at":"2100-01-01T00:00:00Z","draw_seconds":60,"max_hold_seconds":3600}`)
			r.Values["turn"] = r.mustSucceed("GET /v1/skus/@shoe/availability?buyer_id=@ann", "", "").field("opens_at")
			r.expect("@shoe", stockTotals{})
		},
		func(r *scenarioRun) {
			r.expectField("/v1/skus/@shoe/availability?buyer_id=@ann", "opens_at", r.Values["turn"])
			r.expectRejection(`{"sku":"@shoe","quantity":1,"buyer_id":"@ann"}`, "sale-not-open")
			// Only an open sale accepts a past start without the parameter allow, which older releases lack.
			r.mustSucceed("PATCH /v1/skus/@shoe", "", `{"sale_starts_at":null,"draw_seconds":null}`)
			r.mustSucceed("PATCH /v1/skus/@shoe", "", `{"sale_starts_at":"2020-01-01T00:00:00Z","draw_seconds":60}`)
			r.Values["id"] = r.post("/v1/waitlist", `{"sku":"@shoe","quantity":1,"buyer_id":"@ann"}`).field("id")
			r.expectField("/v1/skus/@shoe/availability", "waiting", "1")
		},
		func(r *scenarioRun) {
			r.post("/v1/skus/@shoe/restock", `{"quantity":1}`)
			r.expectField("/v1/reservations/$id", "status", "reserved")
			r.expect("@shoe", stockTotals{OnHand: 1, Reserved: 1})
		},
		func(r *scenarioRun) {
			r.mustSucceed("POST /v1/reservations/$id/extend", "", `{"ttl_seconds":1200}`)
			r.confirm()
			r.expectField("/v1/skus/@shoe", "draw_seconds", "60")
			r.expect("@shoe", stockTotals{OnHand: 1, Committed: 1})
		},
	}},
	{"re-entered orders", format.Version11, []func(*scenarioRun){
		func(r *scenarioRun) {
			r.create("@coat", `{"on_hand":4,"safety_stock":1,"max_per_buyer":1}`)
			r.create("@belt", `{"on_hand":0,"backorder_limit":1}`)
			r.mustSucceed("POST /v1/skus/@coat/pause", "", "")
			r.whileSalesStopped(func() { // The order ignores the pause and the buyer's limit.
				r.reenter("@first", `"lines":[{"sku":"@coat","quantity":2},{"sku":"@belt","quantity":1}],"buyer_id":"@ann","reference":"A1"`)
			})
			r.expect("@coat", stockTotals{OnHand: 4, Committed: 2})
			r.expect("@belt", stockTotals{Committed: 1})
		},
		func(r *scenarioRun) {
			r.expectReentryRejection("@second", twoCoats, "sales-not-stopped")
			r.mustSucceed("POST /v1/skus/@coat/resume", "", "")
			r.expectRejection(`{"sku":"@coat","quantity":1,"buyer_id":"@ann"}`, "buyer-limit-exceeded")
			r.post("/v1/reservations/$id/ship", `{"lines":[{"sku":"@coat","quantity":1}]}`)
			r.expect("@coat", stockTotals{OnHand: 3, Committed: 1})
		},
		func(r *scenarioRun) {
			r.whileSalesStopped(func() {
				r.expectReentryRejection("@first", twoCoats+`,"buyer_id":"@ann"`, "idempotency-key-reused")
				r.expectReentryRejection("@second", twoCoats, "insufficient-stock") // One of the two units is safety stock.
				r.post("/v1/reservations/$id/return", `{"lines":[{"sku":"@coat","quantity":1}],"from":"shipped"}`)
				r.reenter("@second", twoCoats)
			})
			r.expect("@coat", stockTotals{OnHand: 4, Committed: 3})
		},
	}},
	{datedBulkScenario, format.Version11, []func(*scenarioRun){
		func(r *scenarioRun) {
			r.create("@counted", `{"on_hand":1}`)
			r.create("@other", `{"on_hand":2}`)
			// A router only estimates as_of, which can therefore precede the creation. The initial stock would include that delivery.
			r.Values["arrived"] = r.mustSucceed("GET /v1/skus/@other?consistency=strong", "", "").field("created_at")
			r.Values["counted"] = r.timeAfter("@counted", r.Values["arrived"])
			r.post("/v1/skus/@counted/count", `{"counted":6,"counted_at":"$counted"}`)
			r.mustSucceed("POST /v1/bulk", "@add", `{"prefix":"@","delta":5,"happened_at":"$arrived"}`)
			r.expect("@counted", stockTotals{OnHand: 6}) // The count already includes the delivery.
			r.expect("@other", stockTotals{OnHand: 7})
		},
		func(r *scenarioRun) {
			r.mustSucceed("POST /v1/bulk", "@add", `{"prefix":"@","delta":5}`) // A retry keeps the stored time.
		},
		func(r *scenarioRun) {
			r.mustSucceed("POST /v1/bulk/undo", "", `{"id":"@add"}`)
			r.expect("@other", stockTotals{OnHand: 2})
		},
	}},
	{"retried PUT and PATCH", format.Version12, []func(*scenarioRun){
		func(r *scenarioRun) {
			r.changeOnce("PUT /v1/skus/@lamp", `{"on_hand":5,"low_at":1}`)
			r.changeOnce("PUT /v1/skus/@lamp", `{"low_at":2}`)
			r.changeOnce(`PUT /v1/skus/@lamp If-Match: "$version"`, `{"low_at":3,"metadata":{"name":"Lamp"}}`)
			r.changeOnce(`PATCH /v1/skus/@lamp If-Match: "$version"`, `{"low_at":4,"metadata":null}`)
			r.changeOnce("PATCH /v1/skus/@lamp", `{"low_at":5}`)
			r.changeOnce("PATCH /v1/skus/@lamp", `{"low_at":5}`) // This changes nothing, and neither does the next request.
			r.changeOnce("PUT /v1/skus/@lamp If-Match: *", `{"low_at":5}`)
			r.changeOnce("PUT /v1/skus/@shade If-None-Match: *", `{"on_hand":1}`)
			r.changeOnce("PUT /v1/skus/@wrap", `{"tracked":false}`)
			r.expect("@lamp", stockTotals{OnHand: 5})
		},
		func(r *scenarioRun) {
			r.mustSucceed("PATCH /v1/skus/@lamp", "", `{"low_at":6,"max_per_reservation":1}`)
		},
		func(r *scenarioRun) {
			r.expectError("PUT /v1/skus/@lamp", "@key-1", `{"low_at":7,"max_per_reservation":1}`, "idempotency-key-reused")
			r.expectError("PATCH /v1/skus/@lamp", "@key-4", `{"low_at":7}`, "idempotency-key-reused")
			r.expectField("/v1/skus/@lamp?consistency=strong", "low_at", "6")
		},
	}},
	{"retried resume and reset of one buyer", format.Version12, []func(*scenarioRun){
		func(r *scenarioRun) {
			r.create("@coupon", `{"on_hand":5,"max_per_buyer":1}`)
			r.Values["version"] = r.mustSucceed("POST /v1/skus/@coupon/pause", "", "").field("version")
			r.changeOnce(`POST /v1/skus/@coupon/resume If-Match: "$version"`, "")
			r.mustSucceed("POST /v1/skus/@coupon/pause", "", "")
			r.changeOnce("POST /v1/skus/@coupon/resume", "")
			r.reserve(`"sku":"@coupon","quantity":1,"buyer_id":"@ann"`)
			r.confirm()
			r.changeOnce("DELETE /v1/skus/@coupon/buyers/@ann", "")
			r.expect("@coupon", stockTotals{OnHand: 5, Committed: 1})
		},
		func(r *scenarioRun) {
			r.expectRejection(`{"sku":"@coupon","quantity":1}`, "buyer-required")
			r.reserve(`"sku":"@coupon","quantity":1,"buyer_id":"@ann"`)
			r.confirm()
			r.mustSucceed("POST /v1/skus/@coupon/pause", "", "")
			r.expect("@coupon", stockTotals{OnHand: 5, Committed: 2})
		},
		func(r *scenarioRun) {
			r.expectField("/v1/skus/@coupon?consistency=strong", "paused", "true")
			r.changeOnce("POST /v1/skus/@coupon/resume", "")
			r.expectRejection(`{"sku":"@coupon","quantity":1,"buyer_id":"@ann"}`, "buyer-limit-exceeded")
		},
	}},
	{"paused draws", format.Version12, []func(*scenarioRun){
		func(r *scenarioRun) {
			r.create("@later", `{"on_hand":1,"sale_starts_at":"2100-01-01T00:00:00Z","draw_seconds":60}`)
			r.mustSucceed("POST /v1/skus/@later/pause", "", "")
			r.createWithRunningDraw("@running")
			r.mustSucceed("POST /v1/skus/@running/pause", "", "")
			r.expect("@running", stockTotals{OnHand: 1})
		},
		func(r *scenarioRun) {
			r.timeAfter("@running", r.Values["start"])
			r.expectError("POST /v1/skus/@running/resume", "", "", "interrupted-draw")
			r.changeOnce("POST /v1/skus/@later/resume", "")
		},
		func(r *scenarioRun) {
			r.changeOnce("POST /v1/skus/@running/resume?allow=interrupted-draw", "")
			r.removeDraw("@running")
		},
	}},
	{bulkPauseScenario, format.Version12, []func(*scenarioRun){
		func(r *scenarioRun) {
			r.create("@edited", `{"on_hand":1}`)
			r.create("@paused", `{"on_hand":1}`)
			r.mustSucceed("POST /v1/skus/@paused/pause", "", "")
			r.createWithRunningDraw("@running")
			r.mustSucceed("POST /v1/bulk", "@pause", `{"prefix":"@","paused":true}`)
			r.expect("@running", stockTotals{OnHand: 1})
		},
		func(r *scenarioRun) {
			r.mustSucceed("POST /v1/bulk", "@pause", `{"prefix":"@","paused":true}`)
			r.mustSucceed("PATCH /v1/skus/@edited", "", `{"low_at":1}`)
			r.timeAfter("@running", r.Values["start"])
			r.expectError("POST /v1/bulk/undo", "", `{"id":"@pause"}`, "interrupted-draw")
		},
		func(r *scenarioRun) {
			r.mustSucceed("POST /v1/bulk/undo?allow=interrupted-draw", "", `{"id":"@pause"}`)
			r.expectField("/v1/skus/@running?consistency=strong", "paused", "false")
			r.expectField("/v1/skus/@edited?consistency=strong", "paused", "false")
			r.expectField("/v1/skus/@paused?consistency=strong", "paused", "true") // The bulk change had not paused this SKU.
			r.removeDraw("@running")
		},
	}},
	{"rejected returns and shipments", format.Version12, []func(*scenarioRun){
		func(r *scenarioRun) {
			r.create("@kettle", `{"on_hand":5}`)
			r.create("@voucher", `{"tracked":false}`)
			r.reserve(`"lines":[{"sku":"@kettle","quantity":2},{"sku":"@voucher","quantity":1}]`)
			r.confirm()
			r.expectError("POST /v1/reservations/$id/return", "@early", `{"from":"shipped"}`, "lines-exceed-reservation")
			r.post("/v1/reservations/$id/ship", `{"lines":[{"sku":"@kettle","quantity":1}]}`)
			r.expect("@kettle", stockTotals{OnHand: 4, Committed: 1})
		},
		func(r *scenarioRun) {
			r.expectError("POST /v1/reservations/$id/return", "@unclear", "{}", "from-required")
			r.post("/v1/reservations/$id/return", `{"from":"unshipped"}`)
			r.expectField("/v1/skus/@voucher?consistency=strong", "committed", "1") // The buyer keeps shipped goods.
			r.expect("@kettle", stockTotals{OnHand: 4})
		},
		func(r *scenarioRun) {
			r.mustSucceed("POST /v1/reservations/$id/return", "@early", `{"from":"shipped"}`)
			r.reserve(`"sku":"@kettle","quantity":1`)
			r.confirm()
			r.post("/v1/reservations/$id/return", `{"from":"unshipped"}`)
			r.expectError("POST /v1/reservations/$id/ship", "@late", "{}", "reservation-canceled")
			r.expect("@kettle", stockTotals{OnHand: 5})
		},
	}},
	{"delivery in either case, and re-entry with a first ID", format.Version12, []func(*scenarioRun){
		func(r *scenarioRun) {
			r.create("@vase", `{"on_hand":1}`)
			r.importDelivery("@note")
			r.reserve(`"sku":"@vase","quantity":1`)
			r.mustSucceed("POST /v1/reservations/$id/cancel", "", "")
			r.whileSalesStopped(func() { r.reenter("@order", `"lines":[{"sku":"@vase","quantity":1}],"first_id":"$id"`) })
			r.expect("@vase", stockTotals{OnHand: 4, Committed: 1})
		},
		func(r *scenarioRun) {
			r.importDelivery("@Note") // This is the same delivery.
		},
	}},
}

// twoCoats is the content of an order in the scenario "re-entered orders".
const twoCoats = `"lines":[{"sku":"@coat","quantity":2}]`

// allSalesSoFar returns the body of a shipment by time. Its cutoff is in the near future, which means now.
func allSalesSoFar() string {
	return fmt.Sprintf(`{"sold_before":%q}`, api.TimeOf(time.Now().Add(time.Minute)))
}

// expectUnshipped checks how many units are left to ship in a response that contains an order with one line.
func (r *scenarioRun) expectUnshipped(c recordedCall, want int64) {
	r.driver.t.Helper()
	var order api.Reservation
	noError(r.driver.t, json.Unmarshal(c.Response, &order))
	if len(order.Unshipped) != 1 || order.Unshipped[0].Quantity != want {
		r.driver.t.Errorf("%v: want %d unshipped units, but %v", r, want, c)
	}
}

// expectSearchFindsOrder waits until a search by SKU lists the latest reservation.
func (r *scenarioRun) expectSearchFindsOrder(sku string) {
	r.driver.t.Helper()
	r.await("/v1/reservations?sku="+sku, "data", func(orders string) bool { return strings.Contains(orders, r.Values["id"]) })
}

// buyWithGroupToken reserves and confirms units for the buyer "@ann", with a purchase token for the limit group "@boots".
func (r *scenarioRun) buyWithGroupToken(fields string) {
	r.driver.t.Helper()
	token := r.mustSucceed("POST /v1/tokens", "", `{"limit_group":"@boots","buyer_id":"@ann"}`).field("token")
	r.Values["id"] = r.mustSucceed("POST /v1/reservations", token, `{"buyer_id":"@ann",`+fields+`}`).field("id")
	r.confirm()
}

// createWithRunningDraw creates a SKU whose draw has just begun. The start then replaces "$start".
func (r *scenarioRun) createWithRunningDraw(sku string) {
	r.driver.t.Helper()
	r.create(sku, `{"on_hand":1}`)
	r.Values["start"] = r.mustSucceed("GET /v1/skus/"+sku+"?consistency=strong", "", "").field("as_of")
	r.mustSucceed("PATCH /v1/skus/"+sku, "", `{"sale_starts_at":"$start","draw_seconds":3600}`)
}

// removeDraw opens a SKU to all buyers. Otherwise, the next stop of all sales would leave the SKU paused.
func (r *scenarioRun) removeDraw(sku string) {
	r.driver.t.Helper()
	r.mustSucceed("PATCH /v1/skus/"+sku, "", `{"sale_starts_at":null,"draw_seconds":null}`)
}

// importDelivery imports a delivery of three units of "@vase".
func (r *scenarioRun) importDelivery(reference string) {
	r.driver.t.Helper()
	r.mustSucceed("POST /v1/skus/import?allow=may-be-counted&delivery="+reference, "", `[{"sku":"@vase","quantity":3}]`)
}

// These scenarios undo a bulk job.
const (
	bulkScenario      = "bulk change and undo"
	datedBulkScenario = "dated bulk change and undo"
	bulkPauseScenario = "bulk pause of a draw, and undo"
	importScenario    = "import and undo"
)

// largeCartRows returns a JSON array with one SKU more than a cart of format 5 can have. Each object has the given fields.
func largeCartRows(fields string) string {
	var rows []string
	for i := range allocator.MaxLinesFormat5 + 1 {
		rows = append(rows, fmt.Sprintf(`{"sku":"@part-%02d",%s}`, i+1, fields))
	}
	return "[" + strings.Join(rows, ",") + "]"
}

// longestScenario returns the largest number of steps in a scenario.
func longestScenario() (steps int) {
	for _, s := range scenarios {
		steps = max(steps, len(s.steps))
	}
	return steps
}
