package recovery

import (
	"cmp"
	"iter"
	"slices"
	"time"

	"stockade/allocator"
	"stockade/raftfsm/events"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/storage/eventstore"
)

// clockMargin is how far before the backup time the events are read. The operator compares the stock changes with
// records that have wall-clock times, which are ahead of a lagging log time.
const clockMargin = time.Hour

// Order is a confirmed reservation that the backup lacks, or has in an older state.
type Order struct {
	allocator.Reservation
	StatusInBackup allocator.Status // It is zero if the backup does not have the reservation.
}

// OrdersToReenter returns the orders by which the newest states differ from the backup, in the order of their
// confirmation. Without a backup, it returns all orders.
func (r *Recovery) OrdersToReenter() (all []Order) {
	for _, s := range r.Shards {
		if s.newest == nil {
			continue
		}
		orders := compareOrders(s.newest.state(), s.inBackup)
		addPurgedTexts(orders, s.eventsSince(r.startOfLists()))
		all = append(all, orders...)
	}
	slices.SortStableFunc(all, func(a, b Order) int { return cmp.Compare(a.Ended, b.Ended) })
	return all
}

// compareOrders returns the orders of newest that differ in backup, which may be zero.
func compareOrders(newest, backup shardState) (orders []Order) {
	if backup.header.Index >= newest.header.Index {
		return nil
	}
	for sale := range newest.ledger.ConfirmedReservations() {
		var saved allocator.Reservation
		if backup.ledger != nil {
			saved, _ = backup.ledger.ReservationOrReceipt(sale.ID)
		}
		if saved.Status != allocator.StatusConfirmed || !haveSameUnits(&saved, &sale) {
			orders = append(orders, Order{Reservation: sale, StatusInBackup: saved.Status})
		}
	}
	return orders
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
			order.BuyerID, order.Reference = e.Reservation.BuyerID, e.Reservation.Reference
		}
	}
}

// StockChange is a change of a SKU or its stock, of a kind that the operator must repeat if the backup lacks it.
type StockChange struct {
	allocator.Event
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
	for _, s := range r.Shards[:r.Cluster.AnchorShards()] {
		var found []events.Event
		for e := range s.eventsSince(r.startOfLists()) {
			if isStockChange(&e.Event) {
				found = append(found, e)
			}
		}
		slices.SortFunc(found, comparePositions)
		for _, e := range slices.CompactFunc(found, func(a, b events.Event) bool { return a.Position == b.Position }) {
			all = append(all, StockChange{Event: e.Event, InBackup: e.Position.Index <= s.inBackup.header.Index})
		}
	}
	slices.SortStableFunc(all, func(a, b StockChange) int { return cmp.Compare(a.At, b.At) })
	return all
}

func comparePositions(a, b events.Event) int {
	return cmp.Or(cmp.Compare(a.Position.Index, b.Position.Index), cmp.Compare(a.Position.NumberInEntry, b.Position.NumberInEntry))
}

func isStockChange(e *allocator.Event) bool {
	// If the backup has the source's half of a move, the restored cluster completes the move.
	isArrivalOfMove := e.Kind == allocator.EventStockMoved && e.Units > 0
	return stockOperations[e.Kind] != "" && !isArrivalOfMove
}

// startOfLists returns the time from which events are needed.
func (r *Recovery) startOfLists() time.Time {
	if r.Header == nil {
		return time.Time{}
	}
	return r.Header.TakenAt.Add(-clockMargin)
}

// eventsSince iterates over the shard's surviving events, without the IDs of erased buyers. The events come in no
// particular order, and can repeat.
func (s *Shard) eventsSince(since time.Time) iter.Seq[events.Event] {
	return func(yield func(events.Event) bool) {
		if s.newest == nil {
			return
		}
		for entries := range s.newest.encodedEvents(since) {
			for e, err := range events.Decode(entries, events.Position{}) {
				if err == nil && int64(e.At) >= since.UnixMilli() && !yield(e) {
					return
				}
			}
		}
	}
}

// encodedEvents iterates over the replica's event history since a time, and then over the events of the replay.
func (p *replay) encodedEvents(since time.Time) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		replayed := p.events.Retained()
		dir := clusterconfig.EventHistoryDir(p.replica.node.dir, int(p.replica.shard))
		for entries := range eventstore.ReadOffline(dir, since) {
			earlier := events.Range{Next: replayed.First}.Select(entries)
			if !yield(p.events.Erasures.Filter(earlier)) {
				return
			}
		}
		for at := (events.Position{Index: replayed.First}); at.Index < replayed.Next; {
			var entries []byte
			entries, at, _ = p.events.EntriesFrom(at) // A retained position causes no error.
			if !yield(entries) {
				return
			}
		}
	}
}
