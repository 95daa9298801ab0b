package recovery

import (
	"cmp"
	"iter"
	"maps"
	"slices"

	"stockade/allocator"
	"stockade/allocator/ledger"
	"stockade/raftfsm/events"
)

// newestState returns the replayed state of the shard, or its state in the backup if that is newer. It is zero if neither
// exists.
func (s *Shard) newestState() shardState {
	if s.newest != nil && s.Newest.Index > s.inBackup.header.Index {
		return s.newest.state()
	}
	return s.inBackup
}

// hasSurvived reports whether the directories have data of the shard from the backup on.
func (s *Shard) hasSurvived() bool {
	return s.newest != nil && s.Newest.Index >= s.inBackup.header.Index || len(s.eventsAfterState) > 0
}

// End is the last change of a shard that the lists include.
type End struct {
	Index uint64
	At    allocator.Millis
	// CompleteFrom is the index before which the lists may lack changes, or 0 if they lack none.
	CompleteFrom uint64
}

// End returns the end of the shard's surviving data. It returns false if that data does not reach the backup.
func (s *Shard) End() (End, bool) {
	end := End{CompleteFrom: s.endOfHoles}
	if state := s.newestState(); state.ledger != nil {
		end.Index = state.header.Index
		end.At = state.ledger.LogTime()
	}
	if n := len(s.eventsAfterState); n > 0 {
		end.Index = s.eventsAfterState[n-1].Position.Index
		end.At = s.eventsAfterState[n-1].At
	}
	return end, s.hasSurvived()
}

// find returns a reservation, or the zero value.
func (s shardState) find(id allocator.ReservationID) (found allocator.Reservation) {
	if s.ledger != nil {
		found, _ = s.ledger.ReservationOrReceipt(id)
	}
	return found
}

// Order is a confirmed reservation that the backup lacks, or has in an older state.
type Order struct {
	allocator.Reservation
	StatusInBackup allocator.Status // It is zero if the backup does not have the reservation.
}

// OrdersToReenter returns the orders by which the surviving data differs from the backup, in the order of their
// confirmation. Without a backup, it returns all orders.
func (r *Recovery) OrdersToReenter() (all []Order) {
	for _, s := range r.Shards {
		var orders []Order
		for sale := range s.possiblyChangedSales() {
			if saved := s.inBackup.find(sale.ID); saved.Status != allocator.StatusConfirmed || !haveSameUnits(&saved, &sale) {
				orders = append(orders, Order{Reservation: sale, StatusInBackup: saved.Status})
			}
		}
		addPurgedTexts(orders, s.eventsSince(r.startOfLists(), func(events.Range) {}))
		all = append(all, orders...)
	}
	slices.SortFunc(all, func(a, b Order) int {
		return cmp.Or(cmp.Compare(a.Ended, b.Ended), cmp.Compare(a.ID.Shard, b.ID.Shard), cmp.Compare(a.ID.Seq, b.ID.Seq))
	})
	return all
}

// possiblyChangedSales iterates over the newest version of each sale that can differ from the backup.
func (s *Shard) possiblyChangedSales() iter.Seq[allocator.Reservation] {
	return func(yield func(allocator.Reservation) bool) {
		state := s.newestState()
		changedLater := applyOrderEvents(state, s.eventsAfterState)
		if state.header.Index > s.inBackup.header.Index {
			for sale := range state.ledger.ConfirmedReservations() {
				if _, ok := changedLater[sale.ID]; !ok && !yield(sale) {
					return
				}
			}
		}
		maps.Values(changedLater)(yield)
	}
}

// applyOrderEvents returns the newest version of the sales that the events after a state have changed.
func applyOrderEvents(state shardState, later []events.Event) map[allocator.ReservationID]allocator.Reservation {
	sales := make(map[allocator.ReservationID]allocator.Reservation)
	for _, e := range later {
		sale := e.Reservation
		switch e.Kind {
		case allocator.EventConfirmed, allocator.EventShipped, allocator.EventReturned, allocator.EventExchanged:
			before := sales[sale.ID]
			sale.BuyerID = cmp.Or(sale.BuyerID, before.BuyerID) // The exchange of a receipt has no texts.
			sale.Reference = cmp.Or(sale.Reference, before.Reference)
			sales[sale.ID] = sale
		case allocator.EventShippedAfterPurge, allocator.EventReturnedAfterPurge, allocator.EventShipmentCanceled:
			before, ok := sales[sale.ID]
			if !ok {
				before = state.find(sale.ID)
			}
			if before.Status == allocator.StatusConfirmed {
				sales[sale.ID] = withTotals(before, &sale)
			}
		}
	}
	return sales
}

// withTotals returns a sale after an event that has only the totals of its shipments and returns.
func withTotals(sale allocator.Reservation, totals *allocator.Reservation) allocator.Reservation {
	newlyReturned := make(map[allocator.SKU]allocator.Quantity)
	for _, l := range totals.Returned {
		newlyReturned[l.SKU] += l.Quantity
	}
	for _, l := range sale.Returned {
		newlyReturned[l.SKU] -= l.Quantity
	}
	sale.Lines = slices.Clone(sale.Lines)
	for i := range sale.Lines {
		sale.Lines[i].Quantity -= newlyReturned[sale.Lines[i].SKU]
	}
	sale.Shipped, sale.Returned = totals.Shipped, totals.Returned
	sale.Unshipped, sale.UnshippedKnown = totals.Unshipped, totals.UnshippedKnown
	sale.Backordered = totals.Backordered
	return sale
}

func haveSameUnits(a, b *allocator.Reservation) bool {
	return slices.Equal(a.Lines, b.Lines) && slices.Equal(a.Shipped, b.Shipped) && slices.Equal(a.Returned, b.Returned)
}

// addPurgedTexts takes the buyer IDs and references that the ledger has purged from the events of the confirmations. A
// healthy shard purges them if it outlives the failure by the retention period.
func addPurgedTexts(orders []Order, shardEvents iter.Seq[events.Event]) {
	purged := make(map[allocator.ReservationID]*Order)
	for i := range orders {
		if orders[i].IsRebuiltFromReceipt() {
			purged[orders[i].ID] = &orders[i]
		}
	}
	if len(purged) == 0 {
		return
	}
	for e := range shardEvents {
		if order := purged[e.Reservation.ID]; order != nil && e.Kind == allocator.EventConfirmed {
			order.BuyerID = cmp.Or(order.BuyerID, e.Reservation.BuyerID)
			order.Reference = e.Reservation.Reference
		}
	}
}

// StockChange is a change of a SKU or its stock, of a kind that the operator must repeat if the backup lacks it.
type StockChange struct {
	events.Event
	Shard    allocator.ShardID
	InBackup bool
}

// stockOperations names the operation that causes each kind of StockChange.
var stockOperations = map[allocator.EventKind]string{
	allocator.EventSKUCreated:   "create",
	allocator.EventSKUChanged:   "update",
	allocator.EventSKUDeleted:   "delete",
	allocator.EventRestocked:    "restock",
	allocator.EventAdjusted:     "adjust",
	allocator.EventStockCounted: "count",
	allocator.EventStockMoved:   "move",
}

// Operation returns the name of the operation that made the change.
func (c *StockChange) Operation() string { return stockOperations[c.Kind] }

// StockChanges returns the surviving stock changes from clockMargin before the backup time on, oldest first. It returns
// nil if there is no backup.
func (r *Recovery) StockChanges() (all []StockChange) {
	if r.Header == nil {
		return nil
	}
	for i, s := range r.Shards {
		for _, e := range slices.Concat(s.eventsInState, s.eventsAfterState) {
			if isStockChange(&e.Event) {
				all = append(all, StockChange{Event: e, Shard: allocator.ShardID(i), InBackup: e.Position.Index <= s.inBackup.header.Index})
			}
		}
	}
	slices.SortStableFunc(all, func(a, b StockChange) int { return cmp.Compare(a.At, b.At) })
	return all
}

func isStockChange(e *allocator.Event) bool {
	// If the backup has the source's half of a move, the restored cluster completes the move.
	isArrivalOfMove := e.Kind == allocator.EventStockMoved && e.Units > 0
	return stockOperations[e.Kind] != "" && !isArrivalOfMove
}

// Erasure is the erasure of a buyer's personal data.
type Erasure struct {
	BuyerID string
	At      allocator.Millis
}

// Erasures returns the last erasure of each buyer that any shard of the backup may lack, oldest first. If a shard's
// surviving log ends before an erasure, only the other shards have an event for it.
func (r *Recovery) Erasures() (all []Erasure) {
	lastErasure := make(map[string]allocator.Millis)
	shardsWithErasure := make(map[string]int) // The active shards whose part of the backup has the buyer's last erasure.
	for i, s := range r.Shards {
		lastIndex := make(map[string]uint64)
		for _, e := range slices.Concat(s.eventsInState, s.eventsAfterState) {
			if buyerID := e.Reservation.BuyerID; e.Kind == allocator.EventBuyerErased {
				lastErasure[buyerID] = max(lastErasure[buyerID], e.At)
				lastIndex[buyerID] = e.Position.Index
			}
		}
		for buyerID, index := range lastIndex {
			if i < r.Cluster.ActiveShards() && index <= s.inBackup.header.Index {
				shardsWithErasure[buyerID]++
			}
		}
	}
	for buyerID, at := range lastErasure {
		if shardsWithErasure[buyerID] < r.Cluster.ActiveShards() {
			all = append(all, Erasure{buyerID, at})
		}
	}
	slices.SortFunc(all, func(a, b Erasure) int { return cmp.Or(cmp.Compare(a.At, b.At), cmp.Compare(a.BuyerID, b.BuyerID)) })
	return all
}

// Total is the stock on hand of a SKU after the last surviving change.
type Total struct {
	SKU    allocator.SKU
	OnHand allocator.Quantity
	Anchor allocator.ShardID
	Index  uint64 // The last entry of the anchor's log that OnHand includes.
}

// Totals returns the stock of the tracked SKUs, sorted by SKU. It omits the SKUs whose anchor shard has no surviving data
// from the backup on.
func (r *Recovery) Totals() (all []Total) {
	var ledgers []*ledger.State
	for _, s := range r.Shards {
		ledgers = append(ledgers, s.newestState().ledger)
	}
	// The states lack the shipments in later events, but an anchor may have received their messages.
	trustsOnlyAnchor := slices.ContainsFunc(r.Shards, func(s Shard) bool { return len(s.eventsAfterState) > 0 })
	for i, s := range r.Shards[:r.Cluster.AnchorShards()] {
		anchor, state := allocator.ShardID(i), s.newestState()
		totals := make(map[allocator.SKU]Total)
		if s.hasSurvived() && state.ledger != nil {
			for _, sku := range state.ledger.SKUs() {
				onHand, isTracked := ledger.SettledOnHand(ledgers, anchor, sku)
				if !isTracked || allocator.AnchorShard(sku, r.Cluster.AnchorShards()) != anchor {
					continue
				}
				if trustsOnlyAnchor {
					report := state.ledger.BriefBucketReport(sku)
					onHand = max(0, report.NetInflow()-report.ShippedElsewhere-report.NotInWarehouse)
				}
				totals[sku] = Total{SKU: sku, OnHand: onHand, Anchor: anchor, Index: state.header.Index}
			}
		}
		for _, e := range s.eventsAfterState {
			if sku := e.SKU.SKU; e.Kind == allocator.EventSKUDeleted || e.SKU.Policy.Untracked {
				delete(totals, sku)
			} else if e.Kind.HasSKUState() {
				totals[sku] = Total{SKU: sku, OnHand: e.SKU.OnHand, Anchor: anchor, Index: e.Position.Index}
			}
		}
		all = slices.AppendSeq(all, maps.Values(totals))
	}
	slices.SortFunc(all, func(a, b Total) int { return cmp.Compare(a.SKU, b.SKU) })
	return all
}
