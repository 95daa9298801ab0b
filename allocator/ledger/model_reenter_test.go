package ledger_test

// This part of the reference model covers the stop of all sales, and the orders that are re-entered during a stop
// (docs/reference/backups.md).

import "stockade/allocator"

func (m *model) setSalesState(c *allocator.SetSalesState) {
	if c.Generation > m.salesGeneration {
		m.salesGeneration = c.Generation
		m.serveAllWaitlists()
	}
}

// isPaused reports whether a policy or a stop of all sales prevents new sales.
func (m *model) isPaused(p *allocator.Policy) bool { return p.Paused || m.salesGeneration.Stopped() }

// reenterOrder applies or replays a re-entered order. A replay shows the order as confirmed, like the first response.
func (m *model) reenterOrder(c *allocator.ReenterOrder, got allocator.Result) allocator.Result {
	r := m.applyIdempotently(newModelOp(c, c.Key, c.Fingerprint), got, func() allocator.Result {
		return m.sellWithoutPolicy((*allocator.Reserve)(c), got.Reservation.ID)
	})
	if r.Replayed {
		r.Reservation.Status, r.Reservation.Ended = allocator.StatusConfirmed, r.Reservation.Created
	}
	return r
}

// sellWithoutPolicy reserves and confirms all lines if sales are stopped and the units are available.
func (m *model) sellWithoutPolicy(c *allocator.Reserve, id allocator.ReservationID) allocator.Result {
	if !m.salesGeneration.Stopped() {
		return allocator.Result{Code: allocator.CodeSalesNotStopped}
	}
	v := &rejectionSet{}
	for _, l := range c.Lines {
		if m.buckets[l.SKU] == nil {
			m.rejectUnknownSKU(v, l)
		} else {
			m.validateAvailable(v, l)
		}
	}
	if v.Code != allocator.CodeOK {
		return v.result()
	}
	h := m.newReservation(c, id, allocator.StatusReserved, m.ttl(c))
	for _, l := range c.Lines {
		m.takeUnits(h, l)
		m.requestBackorderTicket(allocator.MessageBackorderReserved, h, l.SKU, h.backordered[l.SKU])
	}
	return m.confirm(&allocator.Confirm{ID: id})
}

// reenterOrders usually stops the sales of a shard, re-enters some orders, and usually resumes sales. It rarely
// upgrades a shard for that, so that older formats keep their share of the programs.
func (w *modelCluster) reenterOrders() {
	shard := w.pick(len(w.shards), "shard")
	if w.shards[shard].model.rules < allocator.Rules10 && w.pick(4, "upgrades") < 3 {
		return
	}
	w.applyAndCheck(shard, &allocator.RaiseRules{To: allocator.Rules10})
	w.setSalesStopped(shard, w.pick(8, "staysOpen") < 7)
	for range 1 + w.pick(3, "orders") {
		c := &allocator.ReenterOrder{Key: w.newKey(), Fingerprint: allocator.Fingerprint(w.pick(2, "body")), Lines: w.drawLines(3, 8)}
		if len(c.Lines) == 0 {
			c.Lines = []allocator.Line{{SKU: w.drawSKU(), Quantity: 1}}
		}
		if who := w.pick(3, "buyer"); who > 0 {
			c.Buyer, c.BuyerID = allocator.BuyerHash{byte(who)}, string([]byte{'b', byte('0' + who)})
			c.Reference = "order-" + c.BuyerID
		}
		w.keyedCommands = append(w.keyedCommands, c)
		w.applyAndCheck(shard, c)
	}
	w.setSalesStopped(shard, w.pick(4, "staysStopped") == 3)
}

// retryReenteredOrder repeats an order in any shard that has the rules for it.
func (w *modelCluster) retryReenteredOrder(c *allocator.ReenterOrder) {
	if shard := w.pick(len(w.shards), "shard"); w.shards[shard].model.rules >= allocator.Rules10 {
		w.applyAndCheck(shard, c)
	}
}

func (w *modelCluster) setSalesStopped(shard int, stopped bool) {
	if current := w.shards[shard].model.salesGeneration; current.Stopped() != stopped {
		w.applyAndCheck(shard, &allocator.SetSalesState{Generation: current + 1})
	}
}
