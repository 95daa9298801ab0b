package ledger

import (
	"bytes"
	"fmt"
	"testing"

	"stockade/allocator"
	"stockade/allocator/internal/records"
	"stockade/internal/testutil/suite"
	"stockade/raftfsm/format"
)

const overdueTestWindow = 10_000

func newShardWithShortWindow(t *testing.T, v format.Version) *testShard {
	c := newTestShardInFormat(t, v)
	c.mustApply(&allocator.SetReturnWindow{Window: overdueTestWindow})
	return c
}

// sellTo sells one unit of each SKU to a buyer, whose name is also the order's reference.
func (c *testShard) sellTo(name string, skus ...allocator.SKU) allocator.ReservationID {
	c.t.Helper()
	cmd := c.newReserveOfBuyer(name, skus...)
	id := c.mustApply(cmd).Reservation.ID
	c.mustApply(&allocator.Confirm{ID: id})
	return id
}

func (c *testShard) newReserveOfBuyer(name string, skus ...allocator.SKU) *allocator.Reserve {
	cmd := &allocator.Reserve{Key: c.nextKey(), BuyerID: name, Reference: name}
	copy(cmd.Buyer[:], name)
	for _, sku := range skus {
		cmd.Lines = append(cmd.Lines, allocator.Line{SKU: sku, Quantity: 1})
	}
	return cmd
}

// endReturnWindows lets all current return windows end, and then replaces the state with one from its snapshot.
func (c *testShard) endReturnWindows() {
	c.t.Helper()
	for range 3 {
		c.begin(c.LogTime() + overdueTestWindow/2)
	}
	c.checkInvariants()
	var before, after bytes.Buffer
	if err := c.WriteLiveSnapshot(&before); err != nil {
		c.t.Fatal(err)
	}
	restored, err := Restore(bytes.NewReader(before.Bytes()))
	if err != nil {
		c.t.Fatal(err)
	}
	if err := restored.WriteLiveSnapshot(&after); err != nil || !bytes.Equal(before.Bytes(), after.Bytes()) {
		c.t.Fatalf("the restored state has another snapshot, and the error %v", err)
	}
	c.State = restored
}

func (c *testShard) expectOutcome(cmd allocator.Command, want allocator.Code) {
	c.t.Helper()
	out, err := c.Apply(cmd.AppendTo(nil), nil)
	if err != nil || allocator.ResultCode(out) != want {
		c.t.Fatalf("%T%+v returned %v and the error %v, want %v", cmd, cmd, allocator.ResultCode(out), err, want)
	}
}

func (c *testShard) expectReceipts(all, overdue int) {
	c.t.Helper()
	if got := c.Stats(); got.Receipts != all || got.OverdueOrders != overdue {
		c.t.Fatalf("there are %d receipts and %d overdue orders, want %d and %d", got.Receipts, got.OverdueOrders, all, overdue)
	}
}

func refundOf(id allocator.ReservationID) *allocator.Return {
	return &allocator.Return{ID: id, From: allocator.FromUnshipped, AllowPurged: true, WithoutClientKey: true}
}

func TestOverdueOrderIsFoundAndRefunded(t *testing.T) {
	c := newShardWithShortWindow(t, format.Newest)
	c.mustApply(&allocator.PutSKU{SKU: "ticket", HasOnHand: true, OnHand: 2, Policy: allocator.Policy{MaxPerBuyer: 1}})
	c.mustApply(&allocator.Ship{ID: c.sellTo("First", "a")}) // This order supplies the key of the page's text hashes.
	id := c.sellTo("Ann", "ticket")
	c.endReturnWindows()
	c.endReturnWindows()
	c.expectReceipts(1, 1)

	for reference, want := range map[string]int{"Ann": 1, "First": 0} {
		found, _ := c.Freeze().SearchReservations(allocator.ReservationFilter{Reference: reference, IncludeSold: true}, 10, t.Context().Err)
		if len(found) != want {
			t.Errorf("a search for the reference %s found %+v, want %d orders", reference, found, want)
		}
	}
	c.expectOutcome(c.newReserveOfBuyer("Ann", "ticket"), allocator.CodeBuyerLimitExceeded)
	c.mustApply(refundOf(id))
	if got := c.FullBucketReport("ticket"); got.Available != 2 || got.Committed != 0 {
		t.Errorf("after the refund, %d tickets are available and %d committed, want 2 and 0", got.Available, got.Committed)
	}
	c.mustApply(c.newReserveOfBuyer("Ann", "ticket"))

	c.begin(c.LogTime() + overdueTestWindow/2)
	c.expectReceipts(1, 0)
	c.mustApply(refundOf(id)) // A retry needs no key.
	c.endReturnWindows()
	c.expectReceipts(0, 0)
}

func TestOverdueOrderHasOnlyUnshippedUnitsToReturn(t *testing.T) {
	c := newShardWithShortWindow(t, format.Newest)
	id := c.sellTo("ann", "a", "cart")
	shipped := []allocator.Line{{SKU: "a", Quantity: 1}}
	c.mustApply(&allocator.Ship{Key: c.nextKey(), ID: id, Lines: shipped})
	c.endReturnWindows()

	c.expectOutcome(&allocator.Return{Key: c.nextKey(), ID: id, From: allocator.FromShipped, AllowPurged: true}, allocator.CodeReturnPeriodOver)
	c.expectOutcome(&allocator.Return{Key: c.nextKey(), ID: id}, allocator.CodeReturnSourceRequired)
	c.expectOutcome(&allocator.CancelShipment{Key: c.nextKey(), ID: id}, allocator.CodeReturnPeriodOver)
	c.mustApply(&allocator.Exchange{Key: c.nextKey(), ID: id, Lines: shipped, RemovedLines: []allocator.Line{{SKU: "cart", Quantity: 1}}})
	c.endReturnWindows()
	c.expectReceipts(1, 1)

	c.mustApply(&allocator.Ship{ID: id})
	c.begin(c.LogTime() + overdueTestWindow/2)
	c.mustApply(&allocator.Return{Key: c.nextKey(), ID: id, From: allocator.FromShipped, AllowPurged: true})
	c.endReturnWindows()
	c.expectReceipts(0, 0)
}

func TestWhatOutlastsTheReturnWindow(t *testing.T) {
	c := newShardWithShortWindow(t, format.Newest)
	policies := map[allocator.SKU]allocator.Policy{
		"limited": {MaxPerBuyer: 1}, "reset": {MaxPerBuyer: 1}, "postage": {Untracked: true}, "deleted": {}, "by-time": {},
		"arrived": {BackorderLimit: 1}, "awaited": {BackorderLimit: 1},
	}
	for sku, policy := range policies {
		put := &allocator.PutSKU{SKU: sku, HasOnHand: true, Policy: policy}
		if policy.BackorderLimit == 0 && !policy.Untracked {
			put.OnHand = 1
		}
		c.mustApply(put)
	}
	cases := []struct {
		sku               allocator.SKU
		stays, keepsBuyer bool
		id                allocator.ReservationID
	}{
		{sku: "a", stays: true},
		{sku: "limited", stays: true, keepsBuyer: true},
		{sku: "reset", stays: true},
		{sku: "arrived", stays: true, keepsBuyer: true},
		{sku: "awaited", stays: true, keepsBuyer: true},
		{sku: "postage"},
		{sku: "deleted"},
		{sku: "by-time"},
	}
	for i := range cases {
		cases[i].id = c.sellTo(fmt.Sprint("Buyer ", i), cases[i].sku)
	}
	c.mustApply(&allocator.ResetBuyerCounts{Key: c.nextKey(), SKU: "reset"})
	c.mustApply(&allocator.Restock{Key: c.nextKey(), SKU: "arrived", Quantity: 1})
	if got := c.Freeze().CountSalesBefore(c.LogTime() + 1); got != 1 {
		t.Errorf("the preview counts %d purged sales, want only the untracked one", got)
	}
	c.endReturnWindows()
	c.expectReceipts(7, 6)
	c.mustApply(&allocator.SetPaused{SKU: "deleted", Paused: true})
	c.mustApply(&allocator.DeleteSKU{SKU: "deleted"})
	c.mustApply(&allocator.ShipSoldBefore{SKU: "by-time", Before: c.LogTime()})
	c.endReturnWindows()

	for _, want := range cases {
		_, stays := c.ReservationOrReceipt(want.id)
		if keepsBuyer := c.ReceiptHasBuyer(want.id); stays != want.stays || keepsBuyer != want.keepsBuyer {
			t.Errorf("the order of %s stays: %v, with its buyer: %v; want %v and %v", want.sku, stays, keepsBuyer, want.stays, want.keepsBuyer)
		}
	}
}

// TestOverdueOrderKeepsNoOtherKeys uses a till's receipt number again. A replay would leave the sold unit on sale.
func TestOverdueOrderKeepsNoOtherKeys(t *testing.T) {
	c := newShardWithShortWindow(t, format.Newest)
	c.sellOne("a")
	tillSale := &allocator.Adjust{Key: c.nextKey(), SKU: "cart", Delta: -1}
	c.mustApply(tillSale)
	c.endReturnWindows()
	c.expectReceipts(1, 1)
	if c.mustApply(tillSale).Replayed {
		t.Error("the key was replayed after the return window, want a new adjustment")
	}
}

func TestScatteredOverdueOrdersKeepNoWholePages(t *testing.T) {
	const pages = 20
	c := newShardWithShortWindow(t, format.Newest)
	for range pages {
		for range records.RecordsPerPage - 1 {
			c.mustApply(&allocator.Ship{ID: c.sellOne("a")})
		}
		c.sellOne("a")
	}
	c.begin(c.LogTime() + 1000)
	view := c.Freeze()
	c.endReturnWindows()
	c.expectReceipts(pages, pages)
	if got, want := view.CountSalesBefore(c.LogTime()), pages*(records.RecordsPerPage-1); got != want {
		t.Errorf("the earlier view has %d shipped orders, want %d", got, want)
	}
}

// TestSparsePagesDoNotLengthenAnErasure has a quiet shop, in which each order has a page of its own.
func TestSparsePagesDoNotLengthenAnErasure(t *testing.T) {
	const orders = 2 * pagesPerEraseCommand
	for version, wantParts := range map[format.Version]uint64{format.Version12: 3, format.Newest: 1} {
		c := newTestShardInFormat(t, version)
		c.mustApply(&allocator.SetReturnWindow{Window: allocator.MaxReturnWindow})
		for range orders {
			c.sellTo("ann", "a")
			c.begin(c.LogTime() + 2*c.cfg.Retention)
		}
		c.expectReceipts(orders, 0)
		result := c.mustApply(&allocator.EraseBuyer{Buyer: allocator.BuyerHash{'a', 'n', 'n'}, BuyerID: "ann"})
		if got := result.EraseParts(); got != wantParts {
			t.Errorf("format %d: the erasure has %d parts, want %d", version, got, wantParts)
		}
	}
}

func TestOverdueOrdersNeedFormat13(t *testing.T) {
	c := newShardWithShortWindow(t, format.Version12)
	c.mustApply(&allocator.PutSKU{SKU: "awaited", HasOnHand: true, Policy: allocator.Policy{BackorderLimit: 1}})
	purged := c.sellOne("a")
	c.endReturnWindows()
	c.sellOne("awaited") // The pre-order keeps its whole page.
	c.mustApply(&allocator.Ship{ID: c.sellOne("a")})
	kept := c.sellOne("a")
	c.endReturnWindows()
	c.expectReceipts(3, 0)
	c.expectOutcome(refundOf(kept), allocator.CodeReturnPeriodOver)

	c.mustApply(&allocator.RaiseRules{To: allocator.Rules13})
	c.endReturnWindows()
	c.expectReceipts(2, 1)
	c.mustApply(refundOf(kept))
	c.expectOutcome(refundOf(purged), allocator.CodeReturnPeriodOver)
}

// TestOverdueOrdersAreLimited sells more than the limit, and ships nothing but one of the oldest orders.
func TestOverdueOrdersAreLimited(t *testing.T) {
	suite.Require(t, suite.Slow)
	const orders = allocator.MaxOverdueOrders + 10*records.RecordsPerPage
	c := newShardWithShortWindow(t, format.Newest)
	c.mustApply(&allocator.PutSKU{SKU: "awaited", HasOnHand: true, Policy: allocator.Policy{BackorderLimit: 1}})
	preorder, shippedLate, oldest := c.sellOne("awaited"), c.sellOne("cart"), c.sellOne("a")
	c.endReturnWindows()
	var newest allocator.ReservationID
	for range orders - 1 {
		newest = c.sellOne("a")
	}
	c.begin(c.LogTime() + overdueTestWindow/2)
	c.mustApply(&allocator.Ship{ID: shippedLate})
	predicted := c.Freeze().CountSalesBefore(c.LogTime())
	c.begin(c.LogTime() + overdueTestWindow/2 + 1000)
	for range 100 { // Each timestamp purges only a few pages.
		c.begin(c.LogTime() + 1)
	}
	c.checkInvariants()

	overdue := c.Stats().OverdueOrders
	if overdue > allocator.MaxOverdueOrders || overdue <= allocator.MaxOverdueOrders-records.RecordsPerPage {
		t.Errorf("there are %d overdue orders, want less than a page below the limit of %d", overdue, allocator.MaxOverdueOrders)
	}
	c.expectReceipts(overdue+2, overdue)
	if purged := orders - overdue; predicted < purged || predicted >= purged+records.RecordsPerPage {
		t.Errorf("the preview counted %d purged sales, want less than a page above %d", predicted, purged)
	}
	c.expectOutcome(refundOf(oldest), allocator.CodeReturnPeriodOver)
	c.mustApply(refundOf(newest))
	c.mustApply(refundOf(preorder))
	c.mustApply(&allocator.Return{ID: shippedLate, From: allocator.FromShipped, AllowPurged: true})
	c.mustApply(&allocator.ShipSoldBefore{SKU: "a", Before: c.LogTime()})
	if got := c.FullBucketReport("a"); got.Committed != 0 || got.Shipped != orders-1 {
		t.Errorf("a shipment by time left %d units committed and %d shipped, want 0 and %d", got.Committed, got.Shipped, orders-1)
	}
	c.checkInvariants()
}
