package clustersim

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"stockade/router/api"
)

// This file has the web shop of a chain, whose buyers collect their orders in a store.

const (
	nearbyStores = 3
	viralLimit   = 2
)

// storeOrder is a buyer's cart, and its outcome.
type storeOrder struct {
	key, buyer string
	stores     []int         // The stores near the buyer, the nearest first.
	units      map[int]int64 // By product.
	// restarts makes the shop forget its reservation, as in a crash, and start the order again at another store.
	restarts bool

	sold        *api.Reservation // It is nil if the order failed.
	isOverLimit bool
	occurrences []string
}

// linesAt returns the cart for one store, sorted like the lines of a reservation.
func (o *storeOrder) linesAt(store int) (lines []api.Line) {
	for product, units := range o.units {
		lines = append(lines, api.Line{SKU: storeSKU(store, product), Quantity: units})
	}
	slices.SortFunc(lines, func(a, b api.Line) int { return strings.Compare(a.SKU, b.SKU) })
	return lines
}

// fitsAt reports whether a store has the whole cart.
func (o *storeOrder) fitsAt(store int, unitsOf func(sku string) int64) bool {
	return !slices.ContainsFunc(o.linesAt(store), func(l api.Line) bool { return unitsOf(l.SKU) < l.Quantity })
}

func (c *chain) newOrder(buyer string) *storeOrder {
	o := &storeOrder{key: c.newDocument("order"), buyer: buyer, units: make(map[int]int64)}
	nearest := c.rand.IntN(storeCount)
	for distance := range nearbyStores {
		o.stores = append(o.stores, (nearest+distance)%storeCount)
	}
	return o
}

// drawOrders returns the carts of an ordinary morning. Some have a product that no nearby store carries.
func (c *chain) drawOrders() (orders []*storeOrder) {
	for i := range 40 {
		o := c.newOrder(fmt.Sprint("buyer-", i))
		for range 1 + c.rand.IntN(3) {
			o.units[1+c.rand.IntN(productCount-1)] = 1 + c.rand.Int64N(2)
		}
		if i%4 == 0 {
			o.units[viralProduct] = 1
		}
		o.restarts = i%3 == 0
		orders = append(orders, o)
	}
	return orders
}

// drawViralOrders returns more carts for the viral product than most stores can fill. Each buyer tries three neighborhoods.
func (c *chain) drawViralOrders() (orders []*storeOrder) {
	for i := range 450 {
		o := c.newOrder(fmt.Sprint("buyer-", i/3))
		o.units[viralProduct] = 1
		orders = append(orders, o)
	}
	return orders
}

// limitViralProduct sets one limit for all stores, while the product is on sale.
func (c *chain) limitViralProduct() {
	change := api.BulkRequest{Rules: fmt.Appendf(nil, `{"limit_group":"viral","max_per_buyer":%d}`, viralLimit)}
	for store := range storeCount {
		change.SKUs = append(change.SKUs, storeSKU(store, viralProduct))
	}
	var result api.BulkResult
	c.mustSend(http.StatusOK, httpRequest{admin: true, method: http.MethodPost, path: "/v1/bulk", key: "viral-limit", body: change}, &result)
	if result.Changed != storeCount {
		c.t.Fatalf("setting the limit returned %+v, want %d changed SKUs", result, storeCount)
	}
}

// takeOrders places the orders concurrently, enters the sales into the books, and checks each outcome against them. Nothing
// adds units meanwhile, so a cart that a store could still fill at the end was rejected wrongly.
func (c *chain) takeOrders(orders []*storeOrder, hasLimit bool) {
	var buyers sync.WaitGroup
	for _, o := range orders {
		buyers.Go(func() {
			if err := c.checkOut(o); err != nil {
				c.t.Errorf("%s failed: %v", o.key, err)
			}
		})
	}
	buyers.Wait()
	for _, o := range orders {
		for _, name := range o.occurrences {
			c.occurrences[name]++
		}
		if o.sold != nil {
			c.bookSale(o)
		}
	}
	for _, o := range orders {
		bought := c.viralUnits[o.buyer]
		switch {
		case hasLimit && bought > viralLimit:
			c.t.Errorf("%s has %d units of the viral product, want at most %d", o.buyer, bought, viralLimit)
		case o.isOverLimit && bought+o.units[viralProduct] <= viralLimit:
			c.t.Errorf("%s was rejected for the limit, but %s has only %d units", o.key, o.buyer, bought)
		case o.isOverLimit:
			c.occurrences[caseLimitExceeded]++
		case o.sold != nil:
		case slices.ContainsFunc(o.stores, func(store int) bool { return o.fitsAt(store, c.freeUnits) }):
			c.t.Errorf("%s found no store for the units %v, but one of the stores %v has them", o.key, o.units, o.stores)
		default:
			c.occurrences[caseNoStoreHasItAll]++
		}
	}
}

// bookSale sets the units of an order aside.
func (c *chain) bookSale(o *storeOrder) {
	at := slices.IndexFunc(o.stores, func(store int) bool { return slices.Equal(o.sold.Lines, o.linesAt(store)) })
	if at < 0 || !o.fitsAt(o.stores[at], c.freeUnits) {
		c.t.Errorf("%s sold %v, want the units %v from one of the stores %v that has them", o.key, o.sold.Lines, o.units, o.stores)
	}
	for _, line := range o.sold.Lines {
		c.setAside[line.SKU] += line.Quantity
	}
	c.viralUnits[o.buyer] += o.units[viralProduct]
	c.uncollected = append(c.uncollected, *o.sold)
}

// checkOut reserves a cart at the nearest store that has everything, and confirms it.
func (c *chain) checkOut(o *storeOrder) error {
	stores, err := c.findStores(o)
	if err != nil {
		return err
	}
	held, err := c.reserveAtFirst(o, stores)
	if err != nil || held == nil {
		return err
	}
	if o.restarts {
		slices.Reverse(stores)
		again, err := c.reserveAtFirst(o, stores)
		if err != nil {
			return err
		}
		if again == nil || again.ID != held.ID {
			return fmt.Errorf("the restarted order got %+v, want its reservation %s", again, held.ID)
		}
	}
	o.sold = new(api.Reservation)
	return c.post(httpRequest{path: "/v1/reservations/" + held.ID + "/confirm"}, o.sold)
}

// findStores returns the nearby stores that have the whole cart.
func (c *chain) findStores(o *storeOrder) ([]int, error) {
	var skus []string
	for _, store := range o.stores {
		for _, line := range o.linesAt(store) {
			skus = append(skus, line.SKU)
		}
	}
	var list api.AvailabilityList
	if err := c.post(httpRequest{path: "/v1/availability", body: map[string]any{"skus": skus}}, &list); err != nil {
		return nil, err
	}
	available := make(map[string]int64)
	for _, level := range list.Data {
		available[level.SKU] = level.Available
	}
	lacksUnits := func(store int) bool { return !o.fitsAt(store, func(sku string) int64 { return available[sku] }) }
	return slices.DeleteFunc(slices.Clone(o.stores), lacksUnits), nil
}

// reserveAtFirst tries the stores in turn, with the same key and buyer. It returns nil if no store reserves the cart.
func (c *chain) reserveAtFirst(o *storeOrder, stores []int) (*api.Reservation, error) {
	for attempt, store := range stores {
		cart := api.ReserveRequest{BuyerID: o.buyer, Lines: o.linesAt(store)}
		resp, err := c.send(httpRequest{method: http.MethodPost, path: "/v1/reservations", key: o.key, body: cart})
		if err != nil {
			return nil, err
		}
		if resp.status == http.StatusCreated {
			if attempt > 0 {
				o.occurrences = append(o.occurrences, caseNextStore)
			}
			held := new(api.Reservation)
			return held, json.Unmarshal(resp.body, held)
		}
		var problem api.Problem
		if err := json.Unmarshal(resp.body, &problem); err != nil {
			return nil, err
		}
		switch problem.Code {
		case "insufficient-stock":
		case "buyer-limit-exceeded":
			o.isOverLimit = true
			return nil, nil
		case "idempotency-key-reused":
			o.occurrences = append(o.occurrences, caseRestartedOrder)
			return problem.Reservation, nil
		default:
			return nil, fmt.Errorf("the reservation returned %d: %s", resp.status, resp.body)
		}
	}
	return nil, nil
}

// handOverOrders gives two of three uncollected orders to their buyers, and reports the shipments.
func (c *chain) handOverOrders(at time.Time) {
	var waiting []api.Reservation
	var reports sync.WaitGroup
	for i, order := range c.uncollected {
		if i%3 == 2 {
			waiting = append(waiting, order)
			continue
		}
		for _, line := range order.Lines {
			c.shelves[line.SKU] -= line.Quantity
			c.setAside[line.SKU] -= line.Quantity
		}
		req := httpRequest{path: "/v1/reservations/" + order.ID + "/ship", key: c.newDocument("collection"), body: api.ShipRequest{HappenedAt: api.TimeOf(at)}}
		reports.Go(func() {
			if err := c.post(req, new(api.Reservation)); err != nil {
				c.t.Error(err)
			}
		})
	}
	reports.Wait()
	c.uncollected = waiting
}

// post sends a request to the data port, and decodes the response. It returns an error unless the status is 200.
func (c *chain) post(req httpRequest, into any) error {
	req.method = http.MethodPost
	resp, err := c.send(req)
	if err != nil {
		return err
	}
	if resp.status != http.StatusOK {
		return fmt.Errorf("%s returned %d, want 200: %s", req.path, resp.status, resp.body)
	}
	return json.Unmarshal(resp.body, into)
}
