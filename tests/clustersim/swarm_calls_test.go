package clustersim

import (
	"fmt"
	"net/http"
)

// swarmOnlyPercent is the share of the shoppers' calls that come from swarmCallKinds.
const swarmOnlyPercent = 20

// swarmCallKinds are the calls that the differential test lacks, because it cannot compare their responses.
var swarmCallKinds = []callKind{
	{8, "", (*callGenerator).read},
	{2, "", (*callGenerator).reserveBatch},
	{2, "", (*callGenerator).actionsBatch},
	{1, "", (*callGenerator).release},
	{3, "", (*callGenerator).bulkChange},
	{1, "limit", (*callGenerator).resetAllBuyers},
	{1, "waitlist", (*callGenerator).clearWaitlist},
	{1, "login", (*callGenerator).eraseBuyer},
}

func (g *callGenerator) randomSwarmCall() scriptCall {
	if g.chance(swarmOnlyPercent) {
		return g.randomCallOf(swarmCallKinds)
	}
	return g.randomCallOf(callKinds)
}

func (g *callGenerator) read() (scriptCall, bool) {
	sku := "/v1/skus/" + g.sku()
	path := oneOf(g,
		"/v1/skus",
		"/v1/skus?prefix="+g.sku(),
		"/v1/sales",
		"/v1/reservations?buyer="+g.buyer(),
		"/v1/reservations?ended=true&key="+callKey(1+g.rand.IntN(len(g.calls))),
		"/v1/reservations?preorders=true&sku="+g.sku(),
		sku+"/availability",
		sku+"/buyers/"+g.buyer(),
		sku+"/history",
		sku+"/reservations",
	)
	return newCall(http.MethodGet, path, nil), true
}

func (g *callGenerator) reserveBatch() (scriptCall, bool) {
	var items []jsonObject
	for item := range 3 {
		key := fmt.Sprintf("%s-item-%d", callKey(len(g.calls)+1), item)
		items = append(items, jsonObject{"idempotency_key": key, "buyer_id": g.buyer(), "lines": g.cart(), "ttl_seconds": shortTTLSeconds})
	}
	return postCall("/v1/reservations/batch", jsonObject{"reservations": items}), true
}

func (g *callGenerator) actionsBatch() (scriptCall, bool) {
	var items []jsonObject
	for range 2 {
		if number, ok := g.reservation("reserved"); ok {
			items = append(items, jsonObject{"op": oneOf(g, "confirm", "cancel"), "id": fmt.Sprintf("<id:%d>", number)})
		}
	}
	return postCall("/v1/actions/batch", jsonObject{"actions": items}), len(items) > 0
}

func (g *callGenerator) release() (scriptCall, bool) {
	number, ok := g.reservation("reserved", "waiting")
	path := fmt.Sprintf("/v1/skus/%s/reservations/<id:%d>/release", g.skuOf(number), number)
	return postCall(path, jsonObject{"reason": "test"}), ok
}

func (g *callGenerator) bulkChange() (scriptCall, bool) {
	first, second := g.twoSKUs()
	body := jsonObject{"skus": []string{first, second}}
	switch {
	case g.uses("pause", 30):
		body["paused"] = g.chance(30)
	case g.chance(50):
		body["rules"] = jsonObject{"safety_stock": oneOf(g, 0, 1), "low_at": oneOf(g, 0, 3)}
	default:
		body["delta"] = oneOf(g, -1, 2)
	}
	return postCall("/v1/bulk", body), true
}

func (g *callGenerator) resetAllBuyers() (scriptCall, bool) {
	return newCall(http.MethodDelete, "/v1/skus/"+g.sku()+"/buyers", nil), true
}

func (g *callGenerator) clearWaitlist() (scriptCall, bool) {
	return newCall(http.MethodDelete, "/v1/skus/"+g.sku()+"/waitlist", nil), true
}

func (g *callGenerator) eraseBuyer() (scriptCall, bool) {
	return postCall("/v1/buyers/erase", jsonObject{"buyer_id": g.buyer()}), true
}
