package clustersim

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"

	"stockade/router/api"
)

const (
	// shortTTLSeconds is the TTL of the reservations that expire during a script. All others outlast the script.
	shortTTLSeconds = 4
	// scriptWaitMS is the wait_ms of a request that joins the wait queue.
	scriptWaitMS = 300
	// maxCallsPerStep keeps a random step shorter than longestStep.
	maxCallsPerStep = 4
	// bundleSKU consists of one unit of the first SKU and two units of the second.
	bundleSKU = "kit"
	// largeCartsEvery says how often a script has large carts, which make it several times as slow.
	largeCartsEvery = 5
)

// jsonObject is a request body.
type jsonObject = map[string]any

// A callKind is one kind of random call.
type callKind struct {
	weight int
	// feature is the optional feature that the call needs, if any.
	feature string
	// build returns a call, or false if the state has nothing that the call could act on.
	build func(*callGenerator) (scriptCall, bool)
}

var callKinds = []callKind{
	{20, "", (*callGenerator).reserve},
	{16, "", (*callGenerator).confirm},
	{5, "", (*callGenerator).cancel},
	{1, "", (*callGenerator).extend},
	{5, "", (*callGenerator).change},
	{3, "login", (*callGenerator).changeBuyer},
	{10, "exchange", (*callGenerator).exchange},
	{8, "", (*callGenerator).ship},
	{2, "", (*callGenerator).shipSoldBefore},
	{10, "", (*callGenerator).cancelShipment},
	{9, "", (*callGenerator).returnUnits},
	{6, "", (*callGenerator).returnToOtherSKU},
	{12, "count", (*callGenerator).returnBeforeCount},
	{7, "", (*callGenerator).restock},
	{5, "", (*callGenerator).adjust},
	{7, "count", (*callGenerator).count},
	{3, "move", (*callGenerator).move},
	{6, "waitlist", (*callGenerator).joinWaitlist},
	{5, "", (*callGenerator).patch},
	{1, "limit", (*callGenerator).resetBuyer},
	{3, "pause", (*callGenerator).pauseOrDelete},
	{8, "pause", (*callGenerator).reopen},
	{3, "", (*callGenerator).retry},
}

// optionalFeatures are switched on or off for a whole script. A script with fewer features combines the remaining
// ones more often, and is less likely to end early at a documented difference.
var optionalFeatures = []string{
	"alternatives", "backorder", "count", "exchange", "expiry", "limit", "login", "move", "negative", "pause",
	"untracked", "waitlist",
}

// A callGenerator creates the steps of a random script. It looks at the state of the cluster with one shard, so that
// most calls are valid.
type callGenerator struct {
	rand     *rand.Rand
	features map[string]bool
	state    shopState    // before the current step
	calls    []scriptCall // created so far
	// largeCartLines is the number of lines of a large cart, or 0 if the script has none.
	largeCartLines int
}

func newCallGenerator(seed uint64) *callGenerator {
	g := &callGenerator{rand: rand.New(rand.NewPCG(seed, 0)), features: map[string]bool{}}
	for _, feature := range optionalFeatures {
		g.features[feature] = g.chance(60)
	}
	if seed%largeCartsEvery == 0 {
		g.largeCartLines = oneOf(g, 33, 127, 128, 256) // TestDifferentialLargeCarts also has the largest cart.
	}
	return g
}

// catalogStep returns the step that creates the SKUs. It also reports a shipment for each SKU, which counts require.
func (g *callGenerator) catalogStep() scriptStep {
	var step scriptStep
	for _, sku := range shopSKUs {
		step = append(step, g.withNumber(g.create(sku)))
		if g.chance(80) {
			call := postCall("/v1/skus/"+sku+"/ship", jsonObject{"sold_before": "2000-01-01T00:00:00Z"})
			step = append(step, g.withNumber(call))
		}
	}
	if g.largeCartLines > 0 { // The parts have more stock than a script can sell.
		call := newCall(http.MethodPut, "/v1/skus/"+firstParts(g.largeCartLines-1), jsonObject{"on_hand": 1000})
		step = append(step, g.withNumber(call))
	}
	components := []api.Line{{SKU: shopSKUs[0], Quantity: 1}, {SKU: shopSKUs[1], Quantity: 2}}
	return append(step, g.withNumber(newCall(http.MethodPut, "/v1/skus/"+bundleSKU, jsonObject{"components": components})))
}

// split returns the step that activates all shards.
func (g *callGenerator) split() scriptStep { return scriptStep{g.withNumber(postCall(splitPath, nil))} }

// step returns the next random step.
func (g *callGenerator) step(state shopState) scriptStep {
	g.state = state
	call := g.randomCallOf(callKinds)
	if waiter, ok := g.waiterFor(call); ok && g.chance(50) {
		return scriptStep{g.withNumber(waiter), g.withNumber(call)}
	}
	step := scriptStep{g.withNumber(call)}
	for len(step) < maxCallsPerStep && g.takesEffectAtOnce(call) && g.chance(40) {
		call = g.randomCallOf(callKinds)
		step = append(step, g.withNumber(call))
	}
	return step
}

// takesEffectAtOnce reports whether the manual guarantees that the next request sees the whole effect of a call.
// There is no such guarantee for released units, for shipments, or for units that go to other reservations.
func (g *callGenerator) takesEffectAtOnce(call scriptCall) bool {
	for _, sku := range shopSKUs {
		if hasClaims(g.state.sku(sku)) {
			return false
		}
	}
	switch call.operation() {
	case "reservations":
		// Reservations that are created together would expire together, in no particular order. If the request is
		// rejected, the next one can miss the in-stock units that were transferred for it, and get backorders.
		return !strings.Contains(call.body, "ttl_seconds") && !g.features["backorder"]
	case "confirm":
		return call.body == ""
	case "adjust":
		return !strings.Contains(call.body, "allow_negative")
	case http.MethodPut:
		return !strings.Contains(call.body, `"on_hand":-`)
	case "extend", "restock", "move", "pause", "resume", http.MethodPatch:
		return true
	}
	return false
}

// waiterFor returns a request that waits for units which the given call might make available.
func (g *callGenerator) waiterFor(call scriptCall) (scriptCall, bool) {
	if !slices.Contains([]string{"cancel", "return", "restock", "count"}, call.operation()) {
		return scriptCall{}, false
	}
	reservation := g.state.reservation(call.reservation())
	for _, sku := range shopSKUs {
		if reservation.units("lines", sku) == 0 && !strings.HasPrefix(call.path, "/v1/skus/"+sku+"/") {
			continue
		}
		buyer := reservation["buyer_id"] // The same buyer waits in the shard that releases the units.
		if buyer == "" || g.chance(30) {
			buyer = g.buyer()
		}
		quantity := g.state.sku(sku).number("available") + 1
		lines := []api.Line{{SKU: sku, Quantity: int64(quantity)}}
		return postCall("/v1/reservations", jsonObject{"lines": lines, "buyer_id": buyer, "wait_ms": scriptWaitMS}), true
	}
	return scriptCall{}, false
}

func (g *callGenerator) randomCallOf(kinds []callKind) scriptCall {
	total := 0
	for _, kind := range kinds {
		total += kind.weight
	}
	for {
		index := 0
		for draw := g.rand.IntN(total); draw >= kinds[index].weight; index++ {
			draw -= kinds[index].weight
		}
		kind := kinds[index]
		if kind.feature != "" && !g.features[kind.feature] {
			continue
		}
		if call, ok := kind.build(g); ok {
			return call
		}
	}
}

// withNumber gives a call the next number, unless the call is a retry.
func (g *callGenerator) withNumber(call scriptCall) scriptCall {
	if call.number == 0 {
		call.number = len(g.calls) + 1
		g.calls = append(g.calls, call)
	}
	return call
}

func (g *callGenerator) create(sku string) scriptCall {
	body := jsonObject{"on_hand": oneOf(g, 0, 1, 2, 4, 6, 10)}
	if g.uses("backorder", 60) {
		body["backorder_limit"] = oneOf(g, 2, 4, 6)
	}
	if g.uses("negative", 20) {
		body["on_hand"] = oneOf(g, -1, -3)
	}
	if g.uses("untracked", 25) {
		body = jsonObject{"tracked": false}
	}
	if g.uses("limit", 50) {
		body["max_per_buyer"] = oneOf(g, 2, 3, 5)
		if g.chance(50) {
			body["limit_group"] = "group"
		}
	}
	return newCall(http.MethodPut, "/v1/skus/"+sku, body)
}

func (g *callGenerator) reserve() (scriptCall, bool) {
	body := jsonObject{"lines": g.cart()}
	if g.chance(80) {
		body["buyer_id"] = g.buyer()
	}
	if g.uses("expiry", 30) {
		body["ttl_seconds"] = shortTTLSeconds
	}
	return postCall("/v1/reservations", body), true
}

// cart returns a small cart. In a script with large carts, it often adds parts.
func (g *callGenerator) cart() []api.Line {
	lines := g.smallCart()
	if g.largeCartLines > 0 && g.chance(40) {
		lines = append(lines, api.Line{SKU: firstParts(g.largeCartLines - len(lines)), Quantity: g.quantity()})
	}
	return lines
}

func (g *callGenerator) smallCart() []api.Line {
	first, second := g.twoSKUs()
	line := api.Line{SKU: first, Quantity: g.quantity()}
	switch {
	case g.chance(20):
		return []api.Line{line, {SKU: second, Quantity: g.quantity()}}
	case g.chance(8):
		line = api.Line{SKU: bundleSKU, Quantity: 1}
	case g.chance(15): // The request takes exactly what is in stock.
		line.Quantity = int64(max(1, g.state["availability "+first].number("in_stock")))
	case g.uses("alternatives", 30):
		line = api.Line{AnyOf: &[]string{first, second}, Quantity: g.quantity() + 1, Split: g.chance(50)}
		line.AtLeast = oneOf[int64](g, 0, 0, 1)
	case g.uses("alternatives", 10):
		line = api.Line{SKU: first, Quantity: 4, AtLeast: 1}
	}
	return []api.Line{line}
}

func (g *callGenerator) joinWaitlist() (scriptCall, bool) {
	sku := g.sku()
	quantity := oneOf(g, 1, 1, 1, 2, g.state.sku(sku).number("available")+1)
	return postCall("/v1/waitlist", jsonObject{"sku": sku, "quantity": quantity, "buyer_id": g.buyer()}), true
}

func (g *callGenerator) confirm() (scriptCall, bool) {
	number, ok := g.reservation("reserved", "expired")
	var body jsonObject
	if g.chance(15) {
		body = jsonObject{"lines": g.randomPartOf(number)}
	}
	return g.withRevision(reservationCall(number, "confirm", body)), ok
}

func (g *callGenerator) cancel() (scriptCall, bool) {
	number, ok := g.reservation("reserved", "waiting", "expired")
	if !ok || g.chance(80) {
		return reservationCall(number, "cancel", nil), ok
	}
	body := jsonObject{"idempotency_key": callKey(number)}
	if buyer := g.calls[number-1].request().BuyerID; buyer != "" {
		body["buyer_id"] = buyer
	}
	return postCall("/v1/reservations/cancel", body), true
}

func (g *callGenerator) extend() (scriptCall, bool) {
	number, ok := g.reservation("reserved")
	return reservationCall(number, "extend", jsonObject{"ttl_seconds": 900}), ok
}

func (g *callGenerator) change() (scriptCall, bool) {
	number, ok := g.reservation("reserved")
	lines := g.cart()
	if g.chance(60) {
		lines = []api.Line{{SKU: g.skuOf(number), Quantity: g.quantity()}}
	}
	return g.withRevision(reservationCall(number, "change", jsonObject{"lines": lines})), ok
}

func (g *callGenerator) changeBuyer() (scriptCall, bool) {
	number, ok := g.reservation("reserved")
	return reservationCall(number, "change", jsonObject{"buyer_id": g.buyer()}), ok
}

func (g *callGenerator) exchange() (scriptCall, bool) {
	number, ok := g.reservation("confirmed")
	body := jsonObject{}
	if g.chance(85) {
		body["lines"] = g.cart()
	}
	if len(body) == 0 || g.chance(80) {
		body["instead_of"] = g.randomPartOf(number)
	}
	return reservationCall(number, "exchange", body), ok
}

func (g *callGenerator) ship() (scriptCall, bool) {
	number, ok := g.reservation("confirmed")
	body := jsonObject{}
	if g.chance(50) {
		body["lines"] = g.randomPartOf(number)
	}
	return reservationCall(number, "ship", g.maybeDated(body)), ok
}

// cancelShipment takes back units of a reservation that has shipped, whether by reservation or by time.
func (g *callGenerator) cancelShipment() (scriptCall, bool) {
	number, ok := g.reservation("confirmed")
	body := jsonObject{"happened_at": g.timePlaceholder()}
	if g.chance(60) {
		body["lines"] = g.randomPartOf(number)
	}
	shipped := len(skusIn(g.state.reservation(number), "shipped")) > 0
	return reservationCall(number, "cancel-shipment", body), ok && (shipped || g.chance(10))
}

// returnToOtherSKU returns shipped units into the stock of another SKU.
func (g *callGenerator) returnToOtherSKU() (scriptCall, bool) {
	number, ok := g.reservation("confirmed")
	lines := g.randomPartOf(number)
	lines[0].RestockSKU = g.sku()
	body := jsonObject{"lines": lines, "from": api.FromShipped, "happened_at": g.timePlaceholder()}
	return reservationCall(number, "return", body), ok && g.state.reservation(number).units("shipped", lines[0].SKU) > 0
}

func (g *callGenerator) returnUnits() (scriptCall, bool) {
	number, ok := g.reservation("confirmed")
	lines := g.randomPartOf(number)
	body := jsonObject{}
	if g.chance(80) {
		body["lines"] = lines
		body["from"] = api.FromUnshipped
		if g.state.reservation(number).units("shipped", lines[0].SKU) > 0 && g.chance(80) {
			body["from"] = api.FromShipped
		}
	}
	if g.chance(20) {
		body["disposition"] = api.DispositionWriteOff
	}
	return reservationCall(number, "return", g.maybeDated(body)), ok
}

// returnBeforeCount reports a return of shipped units that happened just before a count of their SKU.
func (g *callGenerator) returnBeforeCount() (scriptCall, bool) {
	number, ok := g.reservation("confirmed")
	sku := g.skuOf(number)
	for _, call := range slices.Backward(g.calls) {
		if call.path == "/v1/skus/"+sku+"/count" && g.state.reservation(number).units("shipped", sku) > 0 {
			body := jsonObject{
				"lines":       []api.Line{{SKU: sku, Quantity: 1}},
				"from":        api.FromShipped,
				"happened_at": fmt.Sprintf("<time:%d>", call.number-1),
			}
			return reservationCall(number, "return", body), ok
		}
	}
	return scriptCall{}, false
}

func (g *callGenerator) shipSoldBefore() (scriptCall, bool) {
	return postCall("/v1/skus/"+g.sku()+"/ship", g.maybeDated(jsonObject{"sold_before": g.timePlaceholder()})), true
}

func (g *callGenerator) restock() (scriptCall, bool) {
	return postCall("/v1/skus/"+g.sku()+"/restock", g.maybeDated(jsonObject{"quantity": g.quantity()})), true
}

func (g *callGenerator) adjust() (scriptCall, bool) {
	body := jsonObject{"delta": oneOf(g, -2, -1, 1), "reason": "test"}
	if g.uses("negative", 60) {
		body["delta"], body["allow_negative"] = oneOf(g, -1, -3, -6), true
	}
	return postCall("/v1/skus/"+g.sku()+"/adjust", g.maybeDated(body)), true
}

func (g *callGenerator) count() (scriptCall, bool) {
	sku := g.sku()
	levels := g.state.sku(sku)
	body := jsonObject{"counted": max(0, levels.number("on_hand")+oneOf(g, -3, -1, 0, 1, 2))}
	if g.chance(70) {
		body["counted_at"] = g.timePlaceholder()
	} else {
		body["booked"] = levels.number("booked")
	}
	return postCall("/v1/skus/"+sku+"/count", body), true
}

func (g *callGenerator) move() (scriptCall, bool) {
	from, to := g.twoSKUs()
	return postCall("/v1/skus/"+from+"/move", jsonObject{"to_sku": to, "quantity": g.quantity()}), true
}

func (g *callGenerator) patch() (scriptCall, bool) {
	var body jsonObject
	switch {
	case g.uses("untracked", 10):
		body = jsonObject{"tracked": g.chance(50)}
	case g.uses("backorder", 35):
		body = jsonObject{"backorder_limit": oneOf(g, 0, 2, 4)}
	case g.uses("limit", 40):
		body = jsonObject{"max_per_buyer": oneOf(g, 2, 3), "limit_group": oneOf[any](g, "group", nil)}
	case g.uses("limit", 15):
		body = jsonObject{"max_per_buyer": nil, "limit_group": nil}
	case g.uses("expiry", 20):
		body = jsonObject{"late_confirm": oneOf(g, "retake", "reject")}
	default:
		body = jsonObject{"safety_stock": oneOf(g, 0, 1, 2)}
	}
	sku := g.sku()
	call := newCall(http.MethodPatch, "/v1/skus/"+sku, body)
	if g.chance(50) {
		call.ifMatch = g.etag(g.state.sku(sku).number("version"))
	}
	return call, true
}

func (g *callGenerator) resetBuyer() (scriptCall, bool) {
	return newCall(http.MethodDelete, "/v1/skus/"+g.sku()+"/buyers/"+g.buyer(), nil), true
}

// pauseOrDelete deletes a paused SKU if there is one, and otherwise pauses a SKU.
func (g *callGenerator) pauseOrDelete() (scriptCall, bool) {
	for _, sku := range shopSKUs {
		if g.state.sku(sku)["paused"] == "true" {
			return newCall(http.MethodDelete, "/v1/skus/"+sku+"?allow=sold-units", nil), true
		}
	}
	return postCall("/v1/skus/"+g.sku()+"/pause", nil), true
}

// reopen resumes a paused SKU, or creates a deleted SKU again.
func (g *callGenerator) reopen() (scriptCall, bool) {
	sku := g.sku()
	if !g.state.sku(sku).succeeded() {
		return g.create(sku), true
	}
	return postCall("/v1/skus/"+sku+"/resume", nil), g.state.sku(sku)["paused"] == "true"
}

// retry repeats an earlier call with the same idempotency key.
func (g *callGenerator) retry() (scriptCall, bool) {
	call := oneOf(g, g.calls...)
	return call, call.method == http.MethodPost && call.path != splitPath && !isWaiter(call)
}

// reservation picks a reservation, which usually has one of the given statuses.
func (g *callGenerator) reservation(statuses ...string) (number int, ok bool) {
	numbers := g.state.reservations()
	if g.chance(92) {
		numbers = slices.DeleteFunc(numbers, func(number int) bool {
			reservation := g.state.reservation(number)
			return !slices.Contains(statuses, reservation["status"]) || len(skusIn(reservation, "lines")) == 0
		})
	}
	if len(numbers) == 0 {
		return 0, false
	}
	return oneOf(g, numbers...), true
}

// skuOf picks one of the SKUs that a reservation has units of, or any SKU if it has none.
func (g *callGenerator) skuOf(number int) string {
	skus := skusIn(g.state.reservation(number), "lines")
	if len(skus) == 0 {
		return g.sku()
	}
	return oneOf(g, skus...)
}

// randomPartOf returns lines with some units of a reservation.
func (g *callGenerator) randomPartOf(number int) []api.Line {
	lines := []api.Line{{SKU: g.skuOf(number), Quantity: oneOf[int64](g, 1, 1, 1, 2)}}
	parts := 0
	for g.state.reservation(number).units("lines", partName(parts+1)) > 0 {
		parts++
	}
	if parts > 0 && g.chance(70) {
		lines = append(lines, api.Line{SKU: firstParts(oneOf(g, parts, parts/2+1)), Quantity: 1})
	}
	return lines
}

// withRevision sometimes makes a call conditional on the revision of its reservation.
func (g *callGenerator) withRevision(call scriptCall) scriptCall {
	if g.chance(20) {
		call.ifMatch = g.etag(max(1, g.state.reservation(call.reservation()).number("revision")))
	}
	return call
}

// etag returns an ETag that usually matches the given version.
func (g *callGenerator) etag(version int) string {
	return fmt.Sprintf(`"%d"`, version+oneOf(g, 0, 0, 0, 1))
}

// maybeDated sometimes adds happened_at to the body of a stock movement.
func (g *callGenerator) maybeDated(body jsonObject) jsonObject {
	if g.uses("count", 50) {
		body["happened_at"] = g.timePlaceholder()
	}
	return body
}

// timePlaceholder returns a placeholder for the present or the recent past.
func (g *callGenerator) timePlaceholder() string {
	return fmt.Sprintf("<time:%d>", max(1, len(g.calls)+1-oneOf(g, 0, 0, 2, 5, 10, 20)))
}

func (g *callGenerator) sku() string { return oneOf(g, shopSKUs...) }

func (g *callGenerator) twoSKUs() (first, second string) {
	order := g.rand.Perm(len(shopSKUs))
	return shopSKUs[order[0]], shopSKUs[order[1]]
}

func (g *callGenerator) buyer() string { return oneOf(g, shopBuyers...) }

func (g *callGenerator) quantity() int64 { return oneOf[int64](g, 1, 1, 2, 3) }

func (g *callGenerator) chance(percent int) bool { return g.rand.IntN(100) < percent }

// uses reports whether this call should use an optional feature.
func (g *callGenerator) uses(feature string, percent int) bool {
	return g.features[feature] && g.chance(percent)
}

func oneOf[T any](g *callGenerator, values ...T) T { return pick(g.rand, values...) }

// skusIn returns the SKUs that have units in a list of lines.
func skusIn(d document, list string) []string {
	return slices.DeleteFunc(slices.Clone(shopSKUs), func(sku string) bool { return d.units(list, sku) == 0 })
}

func newCall(method, path string, body jsonObject) scriptCall {
	call := scriptCall{method: method, path: path}
	if len(body) > 0 {
		var text strings.Builder
		encoder := json.NewEncoder(&text)
		encoder.SetEscapeHTML(false) // Placeholders contain angle brackets.
		_ = encoder.Encode(body)
		call.body = strings.TrimSpace(text.String())
	}
	return call
}

func postCall(path string, body jsonObject) scriptCall { return newCall(http.MethodPost, path, body) }

func reservationCall(number int, operation string, body jsonObject) scriptCall {
	return postCall(fmt.Sprintf("/v1/reservations/<id:%d>/%s", number, operation), body)
}
