package ledger

import (
	"slices"

	"stockade/allocator"
	"stockade/allocator/internal/records"
)

// An order is overdue if its return window has ended while it has unshipped units of a tracked SKU. From format 13 on, its
// receipt stays, and those units can still be returned or exchanged. An unfilled pre-order is never overdue, because its
// return window does not end (preorder.go).
//
// When the return window of a page of receipts ends, the page is trimmed to the orders that must stay. The keys of its
// operations are purged on time, because a till may use its receipt numbers again. Orders are shipped and refunded later, so
// a sweep keeps trimming these pages.
//
// A shop that reports no shipments has only overdue orders. Beyond allocator.MaxOverdueOrders, the oldest are purged.

// orderState says whether the receipt of an order must stay.
type orderState uint8

const (
	orderFinished orderState = iota // Nothing can be returned anymore.
	orderReturnable
	orderOverdue
)

// retainedOrder describes an order that has a record or a receipt.
type retainedOrder struct {
	windowStart       allocator.Millis
	isPreorder        bool
	awaitsUnits       bool
	hasUnshippedGoods bool
}

// addLine adds one of the order's lines.
func (o *retainedOrder) addLine(s *stock, line records.ReceiptLine, soldAt allocator.Millis, progress records.LineProgress) {
	o.isPreorder = o.isPreorder || progress.IsPreorder()
	hasUnshipped := s.netShippedUnits(line.Bucket, line.Units, soldAt, progress) < allocator.Quantity(line.Units)
	if hasUnshipped && s.tracksStock(line.Bucket) {
		o.hasUnshippedGoods = true
		o.awaitsUnits = o.awaitsUnits || progress.Backordered > 0
	}
}

// state returns the state of the order if the return windows that started before a time have ended.
func (o *retainedOrder) state(endedBefore allocator.Millis) orderState {
	switch {
	case o.windowStart >= endedBefore || o.awaitsUnits:
		return orderReturnable
	case o.hasUnshippedGoods:
		return orderOverdue
	}
	return orderFinished
}

// tracksStock reports whether a return to a bucket can make units available.
func (s *stock) tracksStock(bucketNo uint32) bool {
	return s.hasGoods(bucketNo) && !s.at(bucketNo).policy.Deleted
}

// orderOfReceipt describes the order of a receipt.
func (s *stock) orderOfReceipt(p *records.ReceiptPage, r *records.Receipt) retainedOrder {
	order := retainedOrder{windowStart: p.Progress.ReturnWindowStart(r.RecordIndex, p.BaseTime, p.SoldAt(r))}
	progress := readProgress(p.Progress, r.RecordIndex)
	for i, line := range p.LinesOf(r) {
		order.addLine(s, line, p.SoldAt(r), progress.line(i))
	}
	return order
}

// orderOfRecord describes the sold record at an index of a page.
func (s *stock) orderOfRecord(p *records.Page, at int) retainedOrder {
	r := &p.Records[at]
	order := retainedOrder{windowStart: p.Progress.ReturnWindowStart(uint8(at), p.BaseTime, r.Ended)}
	progress := readProgress(p.Progress, uint8(at))
	for i := range int(r.LineCount) {
		line := p.Line(r, i)
		order.addLine(s, records.ReceiptLine{Bucket: line.Bucket, Units: line.Units}, r.Ended, progress.line(i))
	}
	return order
}

// keepsUnshippedUnitsReturnable reports whether the unshipped units of a sale can be returned or exchanged at any time.
func (s *persistentState) keepsUnshippedUnitsReturnable(sale *loadedSale) bool {
	return s.usesRules13() && sale.hasLine(func(l saleLine) bool {
		return allocator.Quantity(*l.units) > l.shipped && s.stock.tracksStock(l.bucket)
	})
}

// restartEndedReturnWindow starts another return window with the return of a line, if the sale's window has ended. The order
// could otherwise be purged at once, and the retry of a refund without a key would be rejected.
func (s *State) restartEndedReturnWindow(sale *loadedSale, l *saleLine) {
	if s.usesRules13() && s.returnWindowExpired(sale.returnWindowStart) {
		l.progress.WindowRestartOffsetSeconds = sale.secondsAfterPageBase(s.clock.now)
	}
}

// sweepOverduePages trims one overdue page for each second since the previous timestamp, up to the limit for one timestamp.
func (s *State) sweepOverduePages(previous allocator.Millis) {
	receipts := &s.records.Receipts
	second := s.clock.now / 1000
	for remaining := min(second-previous/1000, allocator.Millis(receipts.OverduePages)); remaining > 0; remaining-- {
		if receipts.OverduePages == 0 || s.clock.numPagesPurgedAtTimestamp == maxPagePurgesPerTimestamp {
			return
		}
		s.trimOverduePage(int(second % allocator.Millis(receipts.OverduePages)))
		second--
	}
}

// trimOverduePage trims the page at an index. If the shard then has too many overdue orders, it purges those of the oldest pages.
func (s *State) trimOverduePage(at int) {
	receipts := &s.records.Receipts
	s.trimReceiptPage(at, records.FateKeep)
	for receipts.OverdueWeight() > allocator.MaxOverdueOrders {
		oldest := slices.IndexFunc(receipts.Pages, func(p *records.ReceiptPage) bool { return p.OverdueWeight() > 0 })
		s.trimReceiptPage(oldest, records.FatePurge)
	}
}

// trimReceiptPage purges the finished orders of a page, and keeps or purges its overdue orders.
func (s *State) trimReceiptPage(at int, overdueFate records.ReceiptFate) {
	p := s.records.Receipts.Pages[at]
	countWork(&s.clock.numPagesPurgedAtTimestamp, receiptPageWeight(p), maxPagePurgesPerTimestamp)
	trim := records.PageTrim{PurgesOperations: s.returnWindowExpired(p.LastReturnWindowStart)}
	if trim.PurgesOperations {
		trim.PurgedUntil = p.LastReturnWindowStart
	}
	for i := range p.Receipts {
		r := &p.Receipts[i]
		order := s.stock.orderOfReceipt(p, r)
		switch state := order.state(s.clock.now - s.ReturnWindow()); {
		case state == orderReturnable:
			trim.Fates[r.RecordIndex] = records.FateKeep
		case state == orderOverdue && overdueFate == records.FateKeep:
			trim.OverdueWeight += allocator.CartWeight(int(r.LineCount))
			trim.Fates[r.RecordIndex] = records.FateKeep
			if r.Buyer != (allocator.BuyerHash{}) && !order.isPreorder && !s.countsTowardBuyerLimit(p, r) {
				trim.Fates[r.RecordIndex] = records.FateKeepWithoutBuyer
			}
		default:
			trim.Fates[r.RecordIndex] = records.FatePurge
			trim.PurgedUntil = max(trim.PurgedUntil, order.windowStart)
			s.markReceiptAsPurged(p, r)
		}
	}
	s.records.TrimReceiptPage(at, &trim)
}

// countsTowardBuyerLimit reports whether a per-buyer limit counts units of a receipt, so that a return needs its buyer.
func (s *persistentState) countsTowardBuyerLimit(p *records.ReceiptPage, r *records.Receipt) bool {
	counters := &s.buyerCounters
	return slices.ContainsFunc(p.LinesOf(r), func(l records.ReceiptLine) bool {
		policy := &s.stock.at(l.Bucket).policy
		if l.Units == 0 || policy.MaxPerBuyer == 0 || policy.Deleted {
			return false
		}
		return !counters.predatesReset(&r.Buyer, l.Bucket, p.Seq(r)) || counters.addedUnits(&r.Buyer, l.Bucket, p.Seq(r)) > 0
	})
}

// CountSalesBefore returns an upper bound for the sales that would be purged if the return windows that started before the given
// time had ended.
func (v *View) CountSalesBefore(before allocator.Millis) int {
	var finished, overdue, overdueWeight int
	count := func(order retainedOrder, lines uint16) {
		switch order.state(before) {
		case orderFinished:
			finished++
		case orderOverdue:
			overdue++
			overdueWeight += allocator.CartWeight(int(lines))
		}
	}
	for _, p := range v.records.Receipts.Pages {
		for i := range p.Receipts {
			if r := &p.Receipts[i]; p.SoldAt(r) < before {
				count(v.stock.orderOfReceipt(p, r), r.LineCount)
			}
		}
	}
	for _, p := range v.records.SortedPages() {
		for i := range p.Count {
			if r := &p.Records[i]; r.IsSold() && r.Ended < before {
				count(v.stock.orderOfRecord(p, i), r.LineCount)
			}
		}
	}
	if !(*persistentState)(v).usesRules13() {
		return finished + overdue
	}
	if excess := overdueWeight - allocator.MaxOverdueOrders; excess > 0 {
		return finished + min(overdue, excess+records.RecordsPerPage-1) // The limit purges the orders of whole pages.
	}
	return finished
}
