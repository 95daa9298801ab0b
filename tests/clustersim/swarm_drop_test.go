package clustersim

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"sync"
	"time"

	"stockade/router/api"
)

const (
	// Every cart of the drop has equally many units of these two SKUs. The first has the limit and the pauses, and the
	// second has the draw.
	limitedSKU = "left-shoe"
	drawnSKU   = "right-shoe"

	dropClients     = 2
	buyersPerClient = 16
	// dropLeadTime is the time from the creation of the SKUs to the start of the draw.
	dropLeadTime = 5 * time.Second
)

// dropFeatures are the rules of a drop. A zero value switches a rule off.
type dropFeatures struct {
	limit       int64
	drawSeconds int
	pauses      bool
}

// A drop sells two scarce SKUs whose rules are set before the first sale and before any split. Its clients avoid the
// exceptions to those rules, such as resets and changes of the buyer, so its checks need to allow for none.
type drop struct {
	*swarm
	dropFeatures
	turns map[string]api.Time // by buyer; empty without a draw

	mu       sync.Mutex // guards the following fields
	accepted []acceptedCart
	paused   []period // in which the pause was certainly in effect on all shards
}

type period struct{ from, to time.Time }

// An acceptedCart is a new reservation, with the time from its first attempt to its response.
type acceptedCart struct {
	period
	api.Reservation
}

// newDrop creates the SKUs, and reads the turns of the buyers.
func (s *swarm) newDrop() *drop {
	d := &drop{swarm: s, dropFeatures: s.plan.drop, turns: map[string]api.Time{}}
	limited, drawn := jsonObject{"on_hand": 6}, jsonObject{"on_hand": 6}
	if d.limit > 0 {
		limited["max_per_buyer"] = d.limit
	}
	if d.drawSeconds > 0 {
		drawn["sale_starts_at"] = api.TimeOf(time.Now().Add(dropLeadTime))
		drawn["draw_seconds"] = d.drawSeconds
	}
	d.createSKU(limitedSKU, limited)
	d.createSKU(drawnSKU, drawn)
	if d.drawSeconds == 0 {
		return d
	}
	for number := range dropClients * buyersPerClient {
		buyer := dropBuyer(number)
		var availability api.Availability
		d.mustSend(httpRequest{method: http.MethodGet, path: "/v1/skus/" + drawnSKU + "/availability?buyer_id=" + buyer}, &availability)
		if availability.OpensAt == 0 {
			d.t.Fatalf("the availability for %s is %+v, want a turn", buyer, availability)
		}
		d.turns[buyer] = availability.OpensAt
	}
	return d
}

func dropBuyer(number int) string { return fmt.Sprint("fan-", number) }

// start starts the clients, which end when the simulation stops.
func (d *drop) start() {
	for client := range dropClients {
		bought := map[string]int64{}
		d.repeatUntilStopped(300*time.Millisecond, func(round int) { d.placeOrder(client, round, bought) })
	}
	d.repeatUntilStopped(4*time.Second, d.restock)
	if d.pauses {
		d.repeatUntilStopped(8*time.Second, d.pauseAndResume)
	}
}

// placeOrder places an order for one of a client's buyers. No other client uses those buyers, so bought has all the units
// that each of them has bought.
func (d *drop) placeOrder(client, round int, bought map[string]int64) {
	buyer := dropBuyer(client*buyersPerClient + d.rand.IntN(buyersPerClient))
	if len(bought) > 0 && d.rand.IntN(3) == 0 { // The stock is so scarce that a random buyer would rarely reach the limit.
		buyer = slices.MaxFunc(slices.Sorted(maps.Keys(bought)), func(a, b string) int { return cmp.Compare(bought[a], bought[b]) })
	}
	cart, ok := d.reserve(buyer, fmt.Sprintf("drop-%d-%d", client, round))
	if !ok {
		return
	}
	if total := bought[buyer] + cart.Lines[0].Quantity; d.limit > 0 && total > d.limit {
		d.t.Errorf("%s has %d units with the reservation %s, want at most the limit of %d", buyer, total, cart.ID, d.limit)
	}
	bought[buyer] += d.finish(cart)
}

// reserve requests a cart, and reports whether it was accepted.
func (d *drop) reserve(buyer, key string) (cart api.Reservation, ok bool) {
	body := jsonObject{"buyer_id": buyer, "lines": d.randomPairs(), "wait_ms": pick(d.rand, 0, 0, 0, 500)}
	sentAt := time.Now()
	resp := d.send(httpRequest{method: http.MethodPost, path: "/v1/reservations", key: key, body: body})
	if !resp.succeeded() {
		return cart, false
	}
	d.decode(resp, &cart)
	d.occurred.add("accepted cart")
	d.mu.Lock()
	defer d.mu.Unlock()
	d.accepted = append(d.accepted, acceptedCart{period{sentAt, time.Now()}, cart})
	return cart, d.checkWhole(cart)
}

func (d *drop) randomPairs() []api.Line {
	pairs := pick[int64](d.rand, 1, 1, 2)
	return []api.Line{{SKU: limitedSKU, Quantity: pairs}, {SKU: drawnSKU, Quantity: pairs}}
}

// finish sometimes changes a cart, and then confirms or cancels it. It returns the number of pairs that were bought.
func (d *drop) finish(cart api.Reservation) (bought int64) {
	path := "/v1/reservations/" + cart.ID
	if d.rand.IntN(4) == 0 {
		d.send(httpRequest{method: http.MethodPost, path: path + "/change", key: "change", body: jsonObject{"lines": d.randomPairs()}})
	}
	sleepUpTo(d.rand, 500*time.Millisecond)
	resp := d.send(httpRequest{method: http.MethodPost, path: path + pick(d.rand, "/confirm", "/cancel", "/cancel", "/cancel")})
	if !resp.succeeded() {
		return 0
	}
	var ended api.Reservation
	d.decode(resp, &ended)
	if !d.checkWhole(ended) || ended.Status != api.StatusConfirmed {
		return 0
	}
	return ended.Lines[0].Quantity
}

// restock adds units of one SKU, so that each of the two is sometimes the one that runs out.
func (d *drop) restock(round int) {
	path := "/v1/skus/" + pick(d.rand, limitedSKU, drawnSKU) + "/restock"
	d.send(httpRequest{admin: true, method: http.MethodPost, path: path, key: fmt.Sprint("restock-", round), body: jsonObject{"quantity": 2}})
}

// pauseAndResume pauses the sale for a few seconds. A delayed attempt of an earlier resume can end the pause, so the period
// counts only if the SKU still has the same version at its end.
func (d *drop) pauseAndResume(round int) {
	const path = "/v1/skus/" + limitedSKU
	// With a key, even a pause without any effect has an audit record.
	post := func(operation string) httpResponse {
		return d.send(httpRequest{admin: true, method: http.MethodPost, path: path + "/" + operation, key: fmt.Sprint(operation, round)})
	}
	defer post("resume")

	pause := post("pause")
	from := time.Now()
	sleepUpTo(d.rand, 4*time.Second)
	to := time.Now()
	read := d.send(adminGet(path + "?consistency=strong"))
	if !pause.succeeded() || !read.succeeded() {
		return
	}
	var before, after api.SKU
	d.decode(pause, &before)
	d.decode(read, &after)
	if before.Paused && before.EffectiveAt != 0 && before.Version == after.Version {
		d.occurred.add("effective pause")
		d.mu.Lock()
		defer d.mu.Unlock()
		d.paused = append(d.paused, period{from, to})
	}
}

// checkWhole checks that a cart has both of its lines in full, and reports whether it does.
func (d *drop) checkWhole(cart api.Reservation) bool {
	isWhole := len(cart.Lines) == 2 && cart.Lines[0].Quantity == cart.Lines[1].Quantity
	if !isWhole {
		d.t.Errorf("the cart %s has the lines %+v, want equally many units of two SKUs", cart.ID, cart.Lines)
	}
	return isWhole
}

// check checks the responses, and the final state. That state also has the reservations that no response has reported.
func (d *drop) check() {
	final := d.searchBySKU(limitedSKU)
	d.checkStockMatches(final)
	d.checkLimit(final)
	for _, cart := range final {
		d.checkTurn(cart)
	}
	for _, cart := range d.accepted {
		d.checkTurn(cart.Reservation)
		d.checkPause(cart)
	}
}

// checkStockMatches checks that no rejected or canceled cart has kept the units of one of its lines.
func (d *drop) checkStockMatches(carts []api.Reservation) {
	var pairs int64
	for _, cart := range carts {
		if d.checkWhole(cart) {
			pairs += cart.Lines[0].Quantity
		}
	}
	for _, sku := range []string{limitedSKU, drawnSKU} {
		if got := d.readReconciliation(sku); !got.Balanced || int64(got.Reserved+got.Committed) != pairs {
			d.t.Errorf("the stock reconciliation of %s is %+v, want it balanced with the %d units of the carts", sku, got, pairs)
		}
	}
}

func (d *drop) checkLimit(carts []api.Reservation) {
	units := map[string]int64{}
	for _, cart := range carts {
		units[cart.BuyerID] += cart.Lines[0].Quantity
		if d.limit > 0 && units[cart.BuyerID] > d.limit {
			d.t.Errorf("%s ends with %d units, want at most the limit of %d", cart.BuyerID, units[cart.BuyerID], d.limit)
		}
	}
}

// checkTurn compares in the time of the shard, because the clocks of the hosts jump.
func (d *drop) checkTurn(cart api.Reservation) {
	if turn := d.turns[cart.BuyerID]; cart.CreatedAt < turn {
		d.t.Errorf("%s got the reservation %s at %s, want none before the turn at %s", cart.BuyerID, cart.ID, cart.CreatedAt, turn)
	}
}

func (d *drop) checkPause(cart acceptedCart) {
	if slices.ContainsFunc(d.paused, func(p period) bool { return cart.from.After(p.from) && cart.to.Before(p.to) }) {
		d.t.Errorf("the reservation %s was first sent at %v and accepted at %v, want it rejected because of the pause",
			cart.ID, cart.from.Sub(d.startedAt), cart.to.Sub(d.startedAt))
	}
}
