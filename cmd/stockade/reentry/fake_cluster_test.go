package reentry

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"stockade/cmd/stockade/admin"
	"stockade/raftfsm"
	"stockade/router/api"
)

// fakeCluster implements API with the rules of the routes that a re-entry uses. It applies the items of a batch in
// reverse, because a real batch has no order.
type fakeCluster struct {
	mu           sync.Mutex
	status       api.Cluster
	skus         map[string]*api.SKU
	reservations []*fakeReservation
	keys         map[string]storedRequest
	requests     int
	// intercept is optional. It replaces each request, and can call apply to let the request take effect.
	intercept func(r admin.Request, apply func() ([]byte, error)) ([]byte, error)
}

type fakeReservation struct {
	id, buyer, reference string
	status               api.Status
	unshipped, shipped   map[string]int64 // They exclude the returned units.
	returned             map[string]int64
}

type storedRequest struct {
	body string
	id   string
}

func newFakeCluster(backup *raftfsm.BackupHeader, onHand map[string]int64) *fakeCluster {
	c := &fakeCluster{skus: make(map[string]*api.SKU), keys: make(map[string]storedRequest)}
	c.status = api.Cluster{
		ClusterID:         "restored",
		RestoredBackupID:  fmt.Sprint(backup.BackupID),
		RestoredBackupAt:  api.Time(backup.EarliestLogTime()),
		ReturnsForSeconds: int64(14 * 24 * time.Hour / time.Second),
		SalesStopped:      &api.Sales{Stopped: true},
	}
	for sku, units := range onHand {
		c.skus[sku] = &api.SKU{SKU: sku, Sums: api.Sums{OnHand: units}}
	}
	return c
}

func (c *fakeCluster) add(id, buyer string, status api.Status, lines ...api.Line) *fakeReservation {
	r := &fakeReservation{
		id: id, buyer: buyer, status: status,
		unshipped: make(map[string]int64), shipped: make(map[string]int64), returned: make(map[string]int64),
	}
	for _, l := range lines {
		r.unshipped[l.SKU] = l.Quantity
	}
	c.reservations = append(c.reservations, r)
	return r
}

func (c *fakeCluster) find(id string) *fakeReservation {
	for _, r := range c.reservations {
		if r.id == id {
			return r
		}
	}
	return nil
}

func (c *fakeCluster) stock(sku string) api.SKU {
	stock := *c.skus[sku]
	for _, r := range c.reservations {
		switch r.status {
		case api.StatusReserved:
			stock.Reserved += r.unshipped[sku]
		case api.StatusConfirmed:
			stock.Committed += r.unshipped[sku]
		}
	}
	stock.Available = max(0, stock.OnHand-stock.Reserved-stock.Committed-stock.InTransit)
	if !api.IsTracked(stock.Tracked) {
		stock.Available = 1_000_000
	}
	return stock
}

// describe returns the state of the SKUs, and of the reservations by their old IDs. A replacement has "new-" before its
// old ID.
func (c *fakeCluster) describe() string {
	var lines []string
	for sku, stock := range c.skus {
		lines = append(lines, fmt.Sprintf("%s: %d on hand, paused=%t", sku, stock.OnHand, stock.Paused))
	}
	for _, r := range c.reservations {
		line := r.id + ": " + string(r.status)
		if r.buyer != "" {
			line += " for " + r.buyer
		}
		if len(r.shipped)+len(r.returned) > 0 {
			line += fmt.Sprintf(", shipped %v, returned %v", r.shipped, r.returned)
		}
		lines = append(lines, strings.ReplaceAll(line, "map[", "["))
	}
	slices.Sort(lines)
	return strings.Join(lines, "\n")
}

func (r *fakeReservation) document() api.Reservation {
	document := api.Reservation{ID: r.id, Status: r.status, BuyerID: r.buyer, Reference: r.reference}
	for _, sku := range slices.Sorted(maps.Keys(r.unshipped)) {
		document.Lines = append(document.Lines, api.Line{SKU: sku, Quantity: r.unshipped[sku] + r.shipped[sku]})
		document.Returned = append(document.Returned, api.Line{SKU: sku, Quantity: r.returned[sku]})
	}
	return document
}

func conflict(code string) *api.Problem {
	return &api.Problem{Status: http.StatusConflict, Code: code, Detail: code, Kind: api.KindRejected}
}

func (c *fakeCluster) Do(ctx context.Context, r admin.Request) ([]byte, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	c.requests++
	apply := func() ([]byte, error) {
		response, problem := c.serve(r)
		if problem != nil {
			return nil, &admin.Problem{Problem: *problem}
		}
		return json.Marshal(response)
	}
	if c.intercept != nil {
		return c.intercept(r, apply)
	}
	return apply()
}

// respondFirst replaces the next requests to a path with one response each. A response is a problem or a document.
func (c *fakeCluster) respondFirst(path string, responses ...any) {
	c.intercept = func(r admin.Request, apply func() ([]byte, error)) ([]byte, error) {
		if r.Path != path || len(responses) == 0 {
			return apply()
		}
		response := responses[0]
		responses = responses[1:]
		if problem, ok := response.(*api.Problem); ok {
			return nil, &admin.Problem{Problem: *problem}
		}
		return json.Marshal(response)
	}
}

func (c *fakeCluster) serve(r admin.Request) (any, *api.Problem) {
	switch body := r.Body.(type) {
	case api.ActionsRequest:
		return serveBatch(body.Actions, false, c.act), nil
	case api.ReenterRequest:
		return serveBatch(body.Orders, body.InSequence, c.reenter), nil
	case api.ReenterStockRequest:
		return serveBatch(body.Changes, false, c.changeStock), nil
	case api.ReenterErasuresRequest:
		return serveBatch(body.Erasures, true, c.erase), nil
	case api.ReadsRequest:
		return c.readReservations(body.Reads), nil
	case api.AvailabilityRequest:
		return c.readSKUs(body.SKUs), nil
	case api.ReentryStatus:
		c.status.SalesStopped.AwaitsReentry = !body.Complete
		c.status.SalesStopped.HasReentryGap = !body.Complete && (body.HasGap || c.status.SalesStopped.HasReentryGap)
		return nil, nil
	}
	if r.Path == "/v1/cluster" {
		return c.status, nil
	}
	return c.listOpen(func(*fakeReservation) bool { return true }), nil
}

func (c *fakeCluster) readSKUs(skus []string) (list api.SKUList) {
	for _, sku := range skus {
		if c.skus[sku] != nil {
			list.Data = append(list.Data, c.stock(sku))
		}
	}
	return list
}

func (c *fakeCluster) readReservations(reads []api.ReadItem) (response api.ReadsAnswer) {
	for _, read := range reads {
		result := api.ReadResult{Problem: conflict("reservation-not-found")}
		if r := c.find(read.ID); r != nil {
			result = api.ReadResult{Reservation: new(r.document())}
		}
		response.Results = append(response.Results, result)
	}
	return response
}

func (c *fakeCluster) changeStock(change *api.ReenterStockChange) (string, *api.Problem) {
	sku := c.skus[change.SKU]
	if sku == nil {
		return "", conflict("sku-not-found")
	}
	return c.once(change.IdempotencyKey, *change, func() (string, *api.Problem) {
		sku.OnHand += change.Delta
		sku.Paused = sku.Paused || change.Op == api.StockPause
		return "", nil
	})
}

func (c *fakeCluster) listOpen(matches func(*fakeReservation) bool) (page api.ReservationPage) {
	for _, r := range c.reservations {
		if (r.status == api.StatusReserved || r.status == api.StatusWaiting) && matches(r) {
			page.Data = append(page.Data, r.document())
		}
	}
	return page
}

func serveBatch[Item any](items []Item, inSequence bool, apply func(*Item) (string, *api.Problem)) api.BatchAnswer {
	results := make([]api.BatchResult, len(items))
	all := slices.Backward(items)
	if inSequence {
		all = slices.All(items)
	}
	for i := range all {
		id, problem := apply(&items[i])
		results[i].Problem = problem
		if problem == nil {
			results[i].Reservation = &api.Reservation{ID: id}
		}
	}
	return api.BatchAnswer{Results: results}
}

// once applies a request unless its key was used before. A rejection does not use the key.
func (c *fakeCluster) once(key string, body any, apply func() (string, *api.Problem)) (id string, problem *api.Problem) {
	stored, isRetry := c.keys[key]
	switch {
	case isRetry && stored.body != fmt.Sprint(body):
		return "", conflict("idempotency-key-reused")
	case isRetry:
		return stored.id, nil
	}
	id, problem = apply()
	if problem == nil && key != "" {
		c.keys[key] = storedRequest{fmt.Sprint(body), id}
	}
	return id, problem
}

func (c *fakeCluster) reenter(o *api.ReenterOrder) (string, *api.Problem) {
	return c.once(o.BuyerID+"/"+o.IdempotencyKey, *o, func() (string, *api.Problem) {
		if c.status.SalesStopped == nil {
			return "", conflict("sales-not-stopped")
		}
		for _, l := range o.Lines {
			if c.skus[l.SKU] == nil {
				return "", conflict("sku-not-found")
			}
			if c.stock(l.SKU).Available < l.Quantity {
				return "", conflict("insufficient-stock")
			}
		}
		r := c.add("new-"+strings.TrimPrefix(o.IdempotencyKey, "restore-"), o.BuyerID, api.StatusConfirmed, o.Lines...)
		r.reference = o.Reference
		return r.id, nil
	})
}

func (c *fakeCluster) act(a *api.Action) (string, *api.Problem) {
	r := c.find(a.ID)
	switch {
	case r == nil:
		return "", conflict("reservation-not-found")
	case a.Op == api.ActionShip || a.Op == api.ActionReturn:
		return c.once(a.IdempotencyKey, *a, func() (string, *api.Problem) { return r.id, c.move(r, a) })
	case a.Op == api.ActionCancel && r.status == api.StatusConfirmed:
		return "", conflict("reservation-confirmed")
	case a.Op == api.ActionCancel:
		r.status = api.StatusCanceled
	case r.status != api.StatusReserved && r.status != api.StatusConfirmed:
		return "", conflict("reservation-" + string(r.status))
	case !slices.ContainsFunc(r.document().Lines, func(l api.Line) bool { return l.Quantity > 0 }):
		return "", conflict("reservation-canceled") // All units were returned.
	default:
		r.status = api.StatusConfirmed
	}
	return r.id, nil
}

// move applies a shipment or a return.
func (c *fakeCluster) move(r *fakeReservation, a *api.Action) *api.Problem {
	from, to := r.unshipped, r.returned
	var onHandPerUnit int64
	if a.Op == api.ActionShip {
		to, onHandPerUnit = r.shipped, -1
	} else if a.From == api.FromShipped {
		from, onHandPerUnit = r.shipped, 1
	}
	if slices.ContainsFunc(a.Lines, func(l api.Line) bool { return l.Quantity > from[l.SKU] }) {
		return conflict("lines-exceed-reservation")
	}
	for _, l := range a.Lines {
		from[l.SKU] -= l.Quantity
		to[l.SKU] += l.Quantity
		c.skus[l.SKU].OnHand += onHandPerUnit * l.Quantity
	}
	return nil
}

func (c *fakeCluster) erase(erasure *api.EraseBuyerRequest) (string, *api.Problem) {
	buyer := erasure.BuyerID
	if len(c.listOpen(func(open *fakeReservation) bool { return open.buyer == buyer }).Data) > 0 {
		return "", conflict("buyer-has-reservations")
	}
	for _, r := range c.reservations {
		if r.buyer == buyer {
			r.buyer = ""
		}
	}
	return "", nil
}

var errConnectionBroke = errors.New("the connection broke")
