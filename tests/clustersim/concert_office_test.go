package clustersim

import (
	"encoding/json"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"stockade/internal/testutil/testfile"
	"stockade/router/api"
)

const (
	ticketsPage = "../../docs/selling/tickets.md"

	floorSKU   = "shop:gig:floor"
	boxSKU     = "shop:gig:box"
	holdSKU    = "hold:gig:box"
	presaleSKU = "shop:gig:quota:presale"
	earlySKU   = "shop:gig:quota:early"
	regularSKU = "shop:gig:quota:regular"

	ticketBatchSize = 500
)

// ticketOrder is the shop's own record of an order.
type ticketOrder struct {
	number   string // the reference and the idempotency key
	buyer    string
	category string
	quantity int64
	turn     api.Time // the buyer's turn in the draw

	id         string
	quota      string // the presale or the phase, which determines the price
	isReserved bool
	isPaid     bool
	isRefunded bool
}

// boxOffice sends the requests that the page about tickets shows, and keeps its own books. It sends the requests of buyers
// in batches, where the API has them.
type boxOffice struct {
	*grownCluster
	supply map[string]int64 // the units that each SKU was given
	orders []*ticketOrder
}

// staffCommand matches a curl command that writes to the admin port. Its groups are the method, path, key and body.
var staffCommand = regexp.MustCompile(`curl -s (?:-X (PUT) )?http://127.0.0.1:8401(\S+) (?:-H 'Idempotency-Key: (\S+)' )?--json '([^']*)'`)

// runStaffCommands sends the writes to the admin port that a section of the page shows, except those for the test clock.
// They must meet no objection and no warning.
func (b *boxOffice) runStaffCommands(heading string) {
	b.t.Helper()
	_, section, _ := strings.Cut(testfile.Read(b.t, ticketsPage), "\n## "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n## ")
	commands := slices.DeleteFunc(staffCommand.FindAllStringSubmatch(section, -1), func(command []string) bool {
		return strings.HasPrefix(command[2], "/v1/dev/")
	})
	if len(commands) == 0 {
		b.t.Fatalf("the section %q of %s has no commands for the admin port", heading, ticketsPage)
	}
	for _, command := range commands {
		req := httpRequest{admin: true, method: http.MethodPost, path: command[2], key: command[3], body: json.RawMessage(command[4])}
		want := http.StatusOK
		if command[1] == http.MethodPut {
			req.method, want = http.MethodPut, http.StatusCreated
		}
		var response struct {
			Warning string
			Refused int
		}
		b.mustSend(want, req, &response)
		if response.Warning != "" || response.Refused != 0 {
			b.t.Fatalf("%s returned %+v, want no warning and no rejected SKU", command[0], response)
		}
	}
}

// newOrder records an order that has not been sent yet.
func (b *boxOffice) newOrder(buyer, category string, quantity int64) *ticketOrder {
	o := &ticketOrder{number: fmt.Sprint("order-", len(b.orders)+1), buyer: buyer, category: category, quantity: quantity}
	b.orders = append(b.orders, o)
	return o
}

// tickets returns the line with the order's tickets.
func (o *ticketOrder) tickets() api.Line { return api.Line{SKU: o.category, Quantity: o.quantity} }

// heldCart, presaleCart and publicCart return the lines of the three kinds of orders.
func heldCart(o *ticketOrder) []api.Line { return []api.Line{o.tickets()} }

func presaleCart(o *ticketOrder) []api.Line {
	return []api.Line{o.tickets(), {SKU: presaleSKU, Quantity: o.quantity}}
}

func publicCart(o *ticketOrder) []api.Line {
	return []api.Line{o.tickets(), {AnyOf: &[]string{earlySKU, regularSKU}, Quantity: o.quantity}}
}

// sendBatch sends one item for each order, and repeats the items without a final result. It returns the results in the
// order of the orders. The argument field names the list in the request's body.
func (b *boxOffice) sendBatch(path, field string, orders []*ticketOrder, item func(*ticketOrder) any) []api.BatchResult {
	b.t.Helper()
	results := make([]api.BatchResult, len(orders))
	b.eventually("every item of "+path+" has a final result", retryTimeout, func() error {
		var pending []int
		for i := range results {
			if results[i].Status == 0 || isRetryableStatus(results[i].Status) {
				pending = append(pending, i)
			}
		}
		for indexes := range slices.Chunk(pending, ticketBatchSize) {
			var items []any
			for _, i := range indexes {
				items = append(items, item(orders[i]))
			}
			var response api.BatchAnswer
			b.mustSend(http.StatusOK, httpRequest{method: http.MethodPost, path: path, body: jsonObject{field: items}}, &response)
			for n, i := range indexes {
				results[i] = response.Results[n]
			}
		}
		if i := slices.IndexFunc(results, func(r api.BatchResult) bool { return isRetryableStatus(r.Status) }); i >= 0 {
			return fmt.Errorf("%s got %+v", orders[i].number, results[i].Problem)
		}
		return nil
	})
	return results
}

// reserve sends the carts of the orders, and returns the orders that got tickets and those that did not. Every rejection
// must have the code allowedRejection.
func (b *boxOffice) reserve(orders []*ticketOrder, cart func(*ticketOrder) []api.Line, allowedRejection string) (won, lost []*ticketOrder) {
	b.t.Helper()
	results := b.sendBatch("/v1/reservations/batch", "reservations", orders, func(o *ticketOrder) any {
		request := api.ReserveRequest{Lines: cart(o), BuyerID: o.buyer, Reference: o.number}
		return api.ReserveBatchItem{IdempotencyKey: o.number, ReserveRequest: request}
	})
	for i, o := range orders {
		switch r := results[i]; {
		case r.Problem == nil:
			b.recordReservation(o, r.Reservation, len(cart(o)))
			won = append(won, o)
		case r.Problem.Code == allowedRejection:
			lost = append(lost, o)
		default:
			b.t.Fatalf("reserving %+v returned %+v, want success or %q", o, r.Problem, allowedRejection)
		}
	}
	return won, lost
}

// recordReservation checks that a reservation has the order's tickets and the given number of lines, and records its quota.
func (b *boxOffice) recordReservation(o *ticketOrder, r *api.Reservation, lineCount int) {
	b.t.Helper()
	o.id, o.isReserved = r.ID, true
	if len(r.Lines) != lineCount || r.Lines[0] != o.tickets() || r.Lines[lineCount-1].Quantity != o.quantity || r.CreatedAt < o.turn {
		b.t.Fatalf("%+v got %+v, want its tickets with as many units of a quota, and not before its turn", o, r)
	}
	if lineCount > 1 {
		o.quota = r.Lines[1].SKU
	}
}

// act sends an action for each order, and returns the reservations. Every action must succeed.
func (b *boxOffice) act(orders []*ticketOrder, action func(*ticketOrder) api.Action) (reservations []*api.Reservation) {
	b.t.Helper()
	for i, r := range b.sendBatch("/v1/actions/batch", "actions", orders, func(o *ticketOrder) any { return action(o) }) {
		if r.Problem != nil {
			b.t.Fatalf("%+v for %+v returned %+v, want success", action(orders[i]), orders[i], r.Problem)
		}
		reservations = append(reservations, r.Reservation)
	}
	return reservations
}

// confirm confirms reserved orders.
func (b *boxOffice) confirm(orders []*ticketOrder) {
	b.t.Helper()
	b.act(orders, func(o *ticketOrder) api.Action { return api.Action{Op: api.ActionConfirm, ID: o.id} })
	for _, o := range orders {
		o.isReserved, o.isPaid = false, true
	}
}

// refund returns the tickets of paid orders, but not their quotas.
func (b *boxOffice) refund(orders []*ticketOrder) {
	b.t.Helper()
	b.act(orders, func(o *ticketOrder) api.Action {
		return api.Action{Op: api.ActionReturn, ID: o.id, IdempotencyKey: "refund", Lines: []api.Line{o.tickets()}, From: api.FromUnshipped}
	})
	for _, o := range orders {
		o.isRefunded = true
	}
}

// sendForEach sends one request per order, a hundred at a time, and decodes the responses. Each must have the status want.
func sendForEach[T any](b *boxOffice, orders []*ticketOrder, want int, request func(*ticketOrder) httpRequest) []T {
	b.t.Helper()
	const senders = 100
	responses := make([]T, len(orders))
	var running sync.WaitGroup
	for first := range senders {
		running.Go(func() {
			for i := first; i < len(orders); i += senders {
				resp, err := b.send(request(orders[i]))
				if err != nil || resp.status != want || json.Unmarshal(resp.body, &responses[i]) != nil {
					b.t.Errorf("%+v: error %v, status %d, want status %d: %s", request(orders[i]), err, resp.status, want, resp.body)
					return
				}
			}
		})
	}
	running.Wait()
	if b.t.Failed() {
		b.t.FailNow()
	}
	return responses
}

// readTurns reads the turn of each order's buyer.
func (b *boxOffice) readTurns(orders []*ticketOrder) {
	b.t.Helper()
	for i, a := range sendForEach[api.Availability](b, orders, http.StatusOK, func(o *ticketOrder) httpRequest {
		return httpRequest{method: http.MethodGet, path: "/v1/skus/" + regularSKU + "/availability?buyer_id=" + o.buyer}
	}) {
		orders[i].turn = a.OpensAt
	}
}

// joinWaitlist puts the orders on the waitlists of their categories.
func (b *boxOffice) joinWaitlist(orders []*ticketOrder) {
	b.t.Helper()
	for i, entry := range sendForEach[api.Reservation](b, orders, http.StatusCreated, func(o *ticketOrder) httpRequest {
		body := jsonObject{"sku": o.category, "quantity": o.quantity, "buyer_id": o.buyer, "reference": o.number}
		return httpRequest{method: http.MethodPost, path: "/v1/waitlist", key: o.number, body: body}
	}) {
		orders[i].id = entry.ID
	}
}

// sellOffers adds the phase to each waitlist entry that gets an offer, and confirms it, until isDone returns true.
func (b *boxOffice) sellOffers(entries []*ticketOrder, isDone func() bool) {
	b.t.Helper()
	waiting := slices.Clone(entries)
	b.eventually("the waitlist has received the tickets", time.Minute, func() error {
		time.Sleep(time.Second) // Reading all entries is too costly for the interval of eventually.
		var offered []*ticketOrder
		for i, r := range b.sendBatch("/v1/reads/batch", "reads", waiting, func(o *ticketOrder) any { return jsonObject{"id": o.id} }) {
			if r.Problem != nil {
				b.t.Fatalf("reading the entry of %+v returned %+v", waiting[i], r.Problem)
			}
			if r.Reservation.Status == api.StatusReserved {
				offered = append(offered, waiting[i])
			}
		}
		for i, r := range b.act(offered, func(o *ticketOrder) api.Action {
			return api.Action{Op: api.ActionChange, ID: o.id, IdempotencyKey: "phase", Lines: publicCart(o)}
		}) {
			b.recordReservation(offered[i], r, 2)
		}
		b.confirm(offered)
		waiting = slices.DeleteFunc(waiting, func(o *ticketOrder) bool { return o.isPaid })
		if !isDone() {
			return fmt.Errorf("%d entries wait, with the floor at %+v and the boxes at %+v", len(waiting), b.booksOf(floorSKU), b.booksOf(boxSKU))
		}
		return nil
	})
}

// expireUnpaid records that all unpaid reservations have expired.
func (b *boxOffice) expireUnpaid() {
	for _, o := range b.orders {
		o.isReserved = false
	}
}

// ticketLevels are the stock levels of a category or a quota.
type ticketLevels struct{ available, reserved, committed int64 }

// booksOf computes a SKU's stock levels from the shop's own records.
func (b *boxOffice) booksOf(sku string) (levels ticketLevels) {
	for _, o := range b.orders {
		switch hasUnits := o.quota == sku || o.category == sku && !o.isRefunded; {
		case hasUnits && o.isReserved:
			levels.reserved += o.quantity
		case hasUnits && o.isPaid:
			levels.committed += o.quantity
		}
	}
	levels.available = b.supply[sku] - levels.reserved - levels.committed
	return levels
}

// readLevels returns a SKU's stock levels in the cluster. Units in transit between shards count as available.
func (b *boxOffice) readLevels(sku string) ticketLevels {
	b.t.Helper()
	var s api.SKU
	b.mustSend(http.StatusOK, httpRequest{admin: true, method: http.MethodGet, path: "/v1/skus/" + sku + "?consistency=strong"}, &s)
	return ticketLevels{s.Available + s.InTransit, s.Reserved, s.Committed}
}

// checkBooks waits until the stock of every SKU equals the books, because expiries take a moment after a jump of the clocks.
func (b *boxOffice) checkBooks(when string) {
	b.t.Helper()
	for sku := range b.supply {
		want := b.booksOf(sku)
		b.eventually("the stock equals the books "+when, recoveryTimeout, func() error {
			if got := b.readLevels(sku); got != want {
				return fmt.Errorf("%s has %+v, want %+v", sku, got, want)
			}
			return nil
		})
	}
}
