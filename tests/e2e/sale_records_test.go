package e2e

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"stockade/internal/testutil/await"
	"stockade/router/api"
)

// saleRecords is one system's account of the sale, in a form that can be compared with another system's.
type saleRecords struct {
	source  string
	entries map[string]string // descriptions, by ID
}

func newSaleRecords(source string) saleRecords { return saleRecords{source, make(map[string]string)} }

// compare returns an error that lists the first differences between two accounts of a subject.
func (a saleRecords) compare(subject string, b saleRecords) error {
	const maxListed = 5
	all := maps.Clone(a.entries)
	maps.Copy(all, b.entries)
	var differences []string
	for _, id := range slices.Sorted(maps.Keys(all)) {
		if a.entries[id] != b.entries[id] {
			differences = append(differences, fmt.Sprintf("%s: %q in %s, but %q in %s", id, a.entries[id], a.source, b.entries[id], b.source))
		}
	}
	if len(differences) == 0 {
		return nil
	}
	listed := strings.Join(differences[:min(len(differences), maxListed)], "\n")
	return fmt.Errorf("%d of %d %s differ:\n%s", len(differences), len(all), subject, listed)
}

// describeOrder returns the same text for equal orders. It omits lines without units.
func describeOrder(status api.Status, buyer, order string, lines []api.Line) string {
	var items []string
	for _, line := range lines {
		if line.Quantity != 0 {
			items = append(items, fmt.Sprintf("%d × %s", line.Quantity, line.SKU))
		}
	}
	slices.Sort(items)
	return fmt.Sprintf("%s %s of %s %v", status, order, buyer, items)
}

func describeReservation(r *api.Reservation) string {
	return describeOrder(r.Status, r.BuyerID, r.Reference, r.Lines)
}

func (c shopCheckout) cart(t *testing.T) (lines []api.Line) {
	t.Helper()
	if err := json.Unmarshal([]byte(c.Lines), &lines); err != nil {
		t.Fatalf("decode the cart of checkout %s: %v", c.ID, err)
	}
	return lines
}

// pricedCart is the content of a checkout at one time.
type pricedCart struct {
	checkoutID, lines string
	cents             int64
}

func (c shopCheckout) pricedCart() pricedCart { return pricedCart{c.ID, c.Lines, c.Cents} }

// checkRecordsAgree compares every system's records with those of the next: the buyers, the payment provider, the shop,
// Stockade, the destinations of the exporters, and the sales report.
func (s *wholeSale) checkRecordsAgree(t *testing.T) {
	checkouts := s.waitUntilShopIsIdle(t)
	outcomes := make(map[string]int)
	for _, c := range checkouts {
		outcomes[cmp.Or(c.Reason, c.State)]++
	}
	t.Logf("checkouts by outcome: %v", outcomes)
	reservations := s.findReservations(t, checkouts)
	for _, err := range []error{
		s.compareWithBuyers(checkouts),
		comparePayments(t, checkouts, s.shop.payments(t)),
		compareSales(t, checkouts, reservations),
	} {
		if err != nil {
			t.Error(err)
		}
	}
	checkBuyerLimits(t, checkouts)
	s.checkReservationsEnded(t, reservations)
	stock := s.checkStock(t, checkouts)
	s.checkExports(t, reservations, stock)
	s.checkSalesReport(t, stock)
}

// waitUntilShopIsIdle waits until every checkout has ended, including the abandoned ones, and returns all checkouts.
func (s *wholeSale) waitUntilShopIsIdle(t *testing.T) (checkouts []shopCheckout) {
	t.Helper()
	await.EventuallyWithin(t, "the shop has finished every checkout", s.patience(), func() error {
		checkouts = s.shop.checkouts(t)
		for _, c := range checkouts {
			if !slices.Contains([]string{"paid", "failed", "refunded"}, c.State) {
				return fmt.Errorf("a checkout is %+v", c)
			}
		}
		return nil
	})
	return checkouts
}

// findReservations returns every reservation of the shop's buyers, including any that the shop does not know.
func (s *wholeSale) findReservations(t *testing.T, checkouts []shopCheckout) (all []api.Reservation) {
	t.Helper()
	buyers := make(map[string]bool)
	for _, c := range checkouts {
		buyers[c.BuyerID] = true
	}
	for buyer := range buyers {
		all = append(all, s.cluster.reservationsOf(t, buyer)...)
	}
	return all
}

// compareWithBuyers returns an error if the shop has changed a result that it showed to a buyer, or has sold a cart
// for which the buyer did not click Pay.
func (s *wholeSale) compareWithBuyers(checkouts []shopCheckout) error {
	shop := newSaleRecords("the shop")
	for _, c := range checkouts {
		if c.State == "paid" && !s.consents[c.pricedCart()] {
			return fmt.Errorf("the shop sold %+v, but the buyer clicked Pay for another cart", c)
		}
		if s.shown[c.ID] != "" || c.State == "paid" {
			shop.entries[c.ID] = c.State
		}
	}
	return shop.compare("results", saleRecords{"the buyer's browser", s.shown})
}

// comparePayments returns an error unless each sold order has one payment of the right amount, and every other payment
// was declined or voided.
func comparePayments(t *testing.T, checkouts []shopCheckout, payments []shopPayment) error {
	shop, provider := newSaleRecords("the shop"), newSaleRecords("the payment provider")
	prices := map[string]int64{socksSKU: socksCents}
	for _, size := range shoeSizes {
		prices[size] = shoeCents
	}
	orders := make(map[string]string) // by checkout
	for _, c := range checkouts {
		orders[c.ID] = c.OrderID
		var cents int64
		for _, line := range c.cart(t) {
			cents += line.Quantity * prices[line.SKU]
		}
		if status := map[string]string{"paid": "captured", "refunded": "refunded"}[c.State]; status != "" {
			shop.entries[c.OrderID] = fmt.Sprintf("[%s %d]", status, cents)
		}
	}
	for _, p := range payments {
		if p.Status != "declined" && p.Status != "voided" {
			provider.entries[orders[p.CheckoutID]] += fmt.Sprintf("[%s %d]", p.Status, p.Cents)
		}
	}
	return shop.compare("payments", provider)
}

// compareSales returns an error unless the shop's paid orders are exactly the sales in Stockade.
func compareSales(t *testing.T, checkouts []shopCheckout, reservations []api.Reservation) error {
	shop, stockade := newSaleRecords("the shop"), newSaleRecords("Stockade")
	for _, c := range checkouts {
		switch {
		case c.State == "paid":
			shop.entries[c.ReservationID] += describeOrder(api.StatusConfirmed, c.BuyerID, c.OrderID, c.cart(t))
		case c.State == "refunded" || c.Reason == "capture-declined": // The units were sold and returned.
			shop.entries[c.ReservationID] += describeOrder(api.StatusConfirmed, c.BuyerID, c.OrderID, nil)
		}
	}
	for _, r := range reservations {
		if r.Status == api.StatusConfirmed {
			stockade.entries[r.ID] = describeReservation(&r)
		}
	}
	return shop.compare("sales", stockade)
}

// checkBuyerLimits checks that no buyer bought more than the limit in one drop.
func checkBuyerLimits(t *testing.T, checkouts []shopCheckout) {
	t.Helper()
	pairs := make(map[string]int64)
	for _, c := range checkouts {
		drop, _, _ := strings.Cut(c.OrderID, "/")
		for _, line := range c.cart(t) {
			if (c.State == "paid" || c.State == "refunded") && line.SKU != socksSKU {
				pairs[c.BuyerID+" in "+drop] += line.Quantity
			}
		}
	}
	for buyer, bought := range pairs {
		if bought > pairsPerBuyer {
			t.Errorf("%s bought %d pairs, want at most %d", buyer, bought, pairsPerBuyer)
		}
	}
}

// checkReservationsEnded checks that no reservation is open, and that every active shard took part in the sale.
func (s *wholeSale) checkReservationsEnded(t *testing.T, reservations []api.Reservation) {
	t.Helper()
	statuses, shards := make(map[api.Status]int), make(map[int]bool)
	for _, r := range reservations {
		statuses[r.Status]++
		shards[shardOfID(r.ID)] = true
	}
	t.Logf("reservations by status: %v", statuses)
	if open := statuses[api.StatusReserved] + statuses[api.StatusWaiting]; open > 0 {
		t.Errorf("%d reservations are open, want none", open)
	}
	if len(shards) != s.cluster.activeShards {
		t.Errorf("%d shards have reservations, want %d", len(shards), s.cluster.activeShards)
	}
}

// checkStock compares Stockade's stock with the restocks and with the shop's orders, and checks that every shoe is
// sold. It returns the stock of each SKU.
func (s *wholeSale) checkStock(t *testing.T, checkouts []shopCheckout) map[string]api.Sums {
	t.Helper()
	sold := make(map[string]int64)
	for _, c := range checkouts {
		for _, line := range c.cart(t) {
			if c.State == "paid" {
				sold[line.SKU] += line.Quantity
			}
		}
	}
	t.Logf("units sold: %v", sold)
	stock := make(map[string]api.Sums)
	for sku, supplied := range s.supplied {
		var audit api.Audit
		s.cluster.mustGet(t, adminPort, "/v1/skus/"+sku+"/audit", &audit)
		stock[sku] = audit.Sums
		var problems []error
		if !audit.Balanced {
			problems = append(problems, fmt.Errorf("the stock reconciliation reports %v", audit.Problems))
		}
		if audit.OnHand != supplied || audit.Committed != sold[sku] || audit.Reserved != 0 {
			problems = append(problems, fmt.Errorf("its stock is %+v, want %d on hand, %d committed and none reserved", audit.Sums, supplied, sold[sku]))
		}
		if sku != socksSKU && sold[sku] != supplied {
			problems = append(problems, fmt.Errorf("the shop sold %d units, want all %d", sold[sku], supplied))
		}
		if err := errors.Join(problems...); err != nil {
			t.Errorf("%s: %v", sku, err)
		}
	}
	return stock
}
