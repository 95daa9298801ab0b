package ledger_test

// This part of the reference model covers SKUs, restocks, adjustments and transfers.

import (
	"slices"

	"stockade/allocator"
)

func (m *model) anchors(sku allocator.SKU) bool {
	return allocator.AnchorShard(sku, m.cfg.Shards) == m.cfg.Shard
}

// createBucket adds an empty bucket.
func (m *model) createBucket(sku allocator.SKU, p allocator.Policy) *modelBucket {
	b := &modelBucket{
		m: m, index: len(m.buckets), tickets: map[allocator.MessageKind][]modelTicket{},
		lastSeqAtReset: map[allocator.BuyerHash]uint64{},
		sent:           map[allocator.ShardID]allocator.Quantity{},
		acked:          map[allocator.ShardID]allocator.Quantity{},
		received:       map[allocator.ShardID]allocator.Quantity{},
	}
	b.BucketReport = allocator.BucketReport{
		Shard: m.cfg.Shard, SKU: sku, HasBucket: true, IsAnchor: m.anchors(sku), Policy: p, Created: m.now,
	}
	m.buckets[sku] = b
	return b
}

func (m *model) putSKU(c *allocator.PutSKU) allocator.Result {
	b := m.buckets[c.SKU]
	v := &rejectionSet{}
	if b == nil && !c.HasOnHand && !c.Policy.IsBundle {
		v.reject(allocator.Result{Code: allocator.CodeSKUNotFound, SKU: c.SKU})
	}
	if c.IfNoneMatch && b != nil || c.IfMatch != 0 && (b == nil || b.Policy.PublicVersion() != c.IfMatch) {
		v.reject(allocator.Result{Code: allocator.CodePreconditionFailed, SKU: c.SKU})
	}
	if b != nil && c.HasOnHand {
		v.reject(allocator.Result{Code: allocator.CodeSKUExists, SKU: c.SKU})
	}
	if b != nil && b.Policy.IsBundle != c.Policy.IsBundle {
		v.reject(bundleRejection(c.SKU))
	}
	if v.Code != allocator.CodeOK {
		return v.result()
	}
	if b == nil {
		return m.createSKU(c)
	}
	return m.updateSKU(b, c)
}

func (m *model) createSKU(c *allocator.PutSKU) allocator.Result {
	p := c.Policy
	onHand := max(0, c.OnHand)
	if p.SafetyStock > onHand {
		return belowReservedResult(allocator.Shortage{SKU: c.SKU, Requested: p.SafetyStock, Available: onHand})
	}
	p.Version = 1 + m.maxDeletedVersion
	p.InternalChanges = m.maxDeletedVersion - m.maxDeletedPublicVersion
	p.Paused = c.Paused
	p.AnchorNeedsStock = false
	p.Deleted = false
	p.Incarnation = 0
	if m.maxDeletedVersion > 0 {
		p.Incarnation = max(m.now, m.maxDeletedIncarnation+1)
	}
	b := m.createBucket(c.SKU, p)
	if c.Paused && m.usesRules13() {
		b.LastPauseOrResume = allocator.PauseChange{PausedAt: m.now, ClosedSince: m.now}
	}
	if p.Incarnation != 0 {
		m.broadcastPolicy(c.SKU)
	}
	if c.CountedAt != 0 {
		m.recordCountTime(b, c.CountedAt)
	}
	b.hasUndatedStock = c.CountedAt == 0 && (c.OnHand != 0 || !m.usesRules13()) // Older rules do not record an empty creation.
	b.InitialAndRestocked, b.cameIn = onHand, onHand
	b.SafetyStock = p.SafetyStock
	b.Available = onHand - p.SafetyStock
	if c.OnHand < 0 {
		b.NotInWarehouse = -c.OnHand // The SKU starts with a shortfall.
	}
	b.Metadata = slices.Clone(c.Metadata)
	if p.BackorderLimit+p.LowAt > 0 {
		m.ensureReceiptsEnabled()
	}
	if m.returnWindow != 0 {
		b.alertLevel = alertLevelFor(p, max(0, b.Available-b.NotInWarehouse+p.BackorderLimit))
	}
	return allocator.Result{PolicyVersion: p.Version, InternalChanges: p.InternalChanges, CreatedSKU: true}
}

func (m *model) updateSKU(b *modelBucket, c *allocator.PutSKU) allocator.Result {
	p := c.Policy
	more := p.SafetyStock - b.SafetyStock
	if more > 0 && more > b.Available+b.setAsideUnits-b.NotInWarehouse {
		return b.notEnoughInStockResult(more)
	}
	p.Version = b.Policy.Version + 1
	p.InternalChanges = b.Policy.InternalChanges
	p.Paused = b.Policy.Paused
	p.AnchorNeedsStock = b.Policy.AnchorNeedsStock
	p.Deleted = false
	p.Incarnation = b.Policy.Incarnation
	atOldVersion := p
	atOldVersion.Version--
	if c.OnlyIfChanged && atOldVersion == b.Policy && string(c.Metadata) == string(b.Metadata) {
		return allocator.Result{PolicyVersion: b.Policy.Version, InternalChanges: p.InternalChanges}
	}
	before := b.Policy.MaxPerBuyer
	b.Policy = p
	m.scheduleLimitBackfill(b, before)
	if more > 0 {
		b.releaseSetAsideUnits()
	}
	b.SafetyStock += more
	m.takeOffSale(b, more)
	b.Metadata = slices.Clone(c.Metadata)
	m.broadcastPolicy(c.SKU)
	if p.BackorderLimit+p.LowAt+b.NotInWarehouse > 0 {
		m.ensureReceiptsEnabled()
	}
	m.reconcile([]allocator.SKU{c.SKU})
	return b.result()
}

// takeOffSale removes available units. A negative number adds units.
func (m *model) takeOffSale(b *modelBucket, units allocator.Quantity) {
	b.Available -= units
	if m.rules >= allocator.Rules9 && units > 0 && b.Available == 0 {
		b.EmptiedByRemovalAt = m.now
	}
}

// reserve moves available units to the reserved ones.
func (b *modelBucket) reserve(units allocator.Quantity) {
	b.Available -= units
	b.Reserved += units
	if units > 0 && b.Available == 0 {
		b.EmptiedByRemovalAt = 0
	}
}

// result returns the result of a successful command on a SKU.
func (b *modelBucket) result() allocator.Result {
	return allocator.Result{PolicyVersion: b.Policy.Version, InternalChanges: b.Policy.InternalChanges}
}

func (b *modelBucket) resultWithStock() allocator.Result {
	r := b.result()
	r.Stock = b.stock()
	return r
}

// notEnoughInStockResult returns the rejection for removing more available units than are in stock.
func (b *modelBucket) notEnoughInStockResult(qty allocator.Quantity) allocator.Result {
	r := belowReservedResult(allocator.Shortage{SKU: b.SKU, Requested: qty + b.NotInWarehouse, Available: b.Available + b.setAsideUnits, HasBucket: true})
	r.Requested, r.Available = qty, max(0, b.Available+b.setAsideUnits-b.NotInWarehouse)
	return r
}

func belowReservedResult(s allocator.Shortage) allocator.Result {
	return allocator.Result{
		Code: allocator.CodeTooFewAvailableToRemove, SKU: s.SKU, Requested: s.Requested, Available: s.Available,
		Shortages: []allocator.Shortage{s},
	}
}

// broadcastPolicy sends the policy of a SKU to every other shard.
func (m *model) broadcastPolicy(sku allocator.SKU) {
	for to := range m.outbox {
		if allocator.ShardID(to) != m.cfg.Shard {
			m.send(to, modelMessage{kind: allocator.MessagePolicy, sku: sku, name: sku})
		}
	}
}

func (m *model) send(to int, msg modelMessage) {
	m.vector.LastSentSeq[to]++
	msg.seq = m.vector.LastSentSeq[to]
	m.outbox[to] = append(m.outbox[to], msg)
}

func (m *model) setPaused(c *allocator.SetPaused) allocator.Result {
	b := m.buckets[c.SKU]
	if b == nil {
		return allocator.Result{Code: allocator.CodeSKUNotFound, SKU: c.SKU}
	}
	if b.Policy.Paused == c.Paused {
		return b.result()
	}
	b.Policy.Paused = c.Paused
	b.Policy.Version++
	if m.usesRules6() {
		b.LastPauseOrResume = allocator.PauseChange{Version: b.Policy.PublicVersion(), Job: c.Job}
	}
	m.broadcastPolicy(c.SKU)
	result := b.result()
	if c.Paused && m.usesRules13() {
		b.LastPauseOrResume.PausedAt = m.now
		b.LastPauseOrResume.ClosedSince = m.now
		if c.StoppedSince != 0 && c.StoppedSince < m.now {
			b.LastPauseOrResume.ClosedSince = c.StoppedSince
		}
		result.Scalar = 1
	}
	return result
}

// alertLevelFor returns 0 if a SKU has enough units, 1 if it is low, and 2 if it is sold out. The model also uses 3
// for an unknown level.
func alertLevelFor(p allocator.Policy, left allocator.Quantity) int {
	if left == 0 {
		return 2
	}
	if left <= p.LowAt {
		return 1
	}
	return 0
}

func (m *model) updateStockAlertLevel(c *allocator.ReportStockLevel) allocator.Result {
	b := m.buckets[c.SKU]
	if b == nil {
		return allocator.Result{Code: allocator.CodeSKUNotFound, SKU: c.SKU}
	}
	m.ensureReceiptsEnabled()
	if now := alertLevelFor(b.Policy, max(c.Unsold, b.Available+b.Reserved)); now > b.alertLevel || now < b.alertLevel && m.now >= b.alertQuietUntil {
		if b.alertLevel != 3 {
			b.alertQuietUntil = m.now + 60_000
		}
		b.alertLevel = now
	}
	return allocator.Result{}
}

// bundleRejection returns the rejection for a command that needs a SKU with its own stock.
func bundleRejection(sku allocator.SKU) allocator.Result {
	return allocator.Result{Code: allocator.CodeSKUHasComponents, SKU: sku}
}

func (m *model) restock(c *allocator.Restock) allocator.Result {
	if m.keyMayHaveBeenPurged(c.Kind(), c.KeyTime) {
		return allocator.Result{Code: allocator.CodeKeyExpired}
	}
	b := m.buckets[c.SKU]
	if b == nil {
		return allocator.Result{Code: allocator.CodeSKUNotFound, SKU: c.SKU}
	}
	if b.Policy.IsBundle {
		return bundleRejection(c.SKU)
	}
	b.InitialAndRestocked += c.Quantity
	b.Available += c.Quantity
	b.alertQuietUntil = 0
	m.recordStockMovement(b, c.Quantity, c.At, true)
	return b.result()
}

func (m *model) adjust(c *allocator.Adjust) allocator.Result {
	if m.keyMayHaveBeenPurged(c.Kind(), c.KeyTime) {
		return allocator.Result{Code: allocator.CodeKeyExpired}
	}
	b := m.buckets[c.SKU]
	if b == nil {
		return allocator.Result{Code: allocator.CodeSKUNotFound, SKU: c.SKU}
	}
	if b.Policy.IsBundle {
		return bundleRejection(c.SKU)
	}
	if c.AllowNegative {
		return m.recordLoss(b, c)
	}
	if c.Delta < 0 && !m.includedInLastCount(b, c.At) {
		if -c.Delta > b.Available+b.setAsideUnits-b.NotInWarehouse {
			return b.notEnoughInStockResult(-c.Delta)
		}
		b.releaseSetAsideUnits()
		m.takeOffSale(b, -c.Delta)
	} else {
		b.Available += c.Delta
	}
	b.NetAdjustment += c.Delta
	m.recordStockMovement(b, c.Delta, c.At, true)
	return b.result()
}

func (m *model) transferOut(c *allocator.TransferOut) allocator.Result {
	b := m.buckets[c.SKU]
	if b == nil {
		v := &rejectionSet{}
		m.rejectUnknownSKU(v, allocator.Line{SKU: c.SKU, Quantity: c.Quantity})
		return v.result()
	}
	grant := min(b.Available, c.Quantity)
	switch {
	case grant > 0:
		m.sendUnits(b, c.To, grant, false)
	case c.OpenBucket:
		m.send(int(c.To), modelMessage{kind: allocator.MessagePolicy, sku: c.SKU, name: c.SKU})
	}
	return allocator.Result{UnitCount: grant}
}

// sendUnits transfers available units. released means that a reservation has just released them.
func (m *model) sendUnits(b *modelBucket, to allocator.ShardID, units allocator.Quantity, released bool) {
	inStockKind, backorderKind := allocator.MessageUnits, allocator.MessageBackorderUnits
	switch {
	case m.format5Since == 0:
		backorderKind = allocator.MessageBackorderUnitsFormat4
	case m.usesRules6() && released:
		inStockKind, backorderKind = allocator.MessageReleasedUnits, allocator.MessageReleasedBackorderUnits
	}
	m.takeForTransfer(b, to, units)
	backordered := m.issueBackorderedUnits(b, units)
	if units > backordered {
		m.send(int(to), modelMessage{kind: inStockKind, sku: b.SKU, name: b.SKU, qty: units - backordered})
	}
	if backordered > 0 {
		m.send(int(to), modelMessage{kind: backorderKind, sku: b.SKU, name: b.SKU, qty: backordered})
	}
}

func (m *model) takeForTransfer(b *modelBucket, to allocator.ShardID, units allocator.Quantity) {
	b.Available -= units
	b.sent[to] += units
	m.stats.Transfers++
	m.stats.UnitsSent += units
}

func (m *model) transferIn(c *allocator.TransferIn) allocator.Result {
	last := &m.vector.LastReceivedSeq[c.From]
	if c.FirstSeq > *last+1 {
		return allocator.Result{Code: allocator.CodeTransferGap, Scalar: *last}
	}
	for i, msg := range c.Messages {
		if c.FirstSeq+uint64(i) == *last+1 {
			m.receive(c.From, msg)
			*last++
		}
	}
	return allocator.Result{Scalar: *last}
}

func (m *model) receive(from allocator.ShardID, msg allocator.Message) {
	msg.Policy.InternalChanges = 0 // Only the anchor keeps this count.
	if msg.Kind.ConcernsBackorders() || msg.Policy.RestockExpectedAt != 0 {
		m.enableFormat5()
	}
	b := m.findOrCreateBucket(msg)
	if b != nil && msg.Kind == allocator.MessageWaitlistJoinedOrLeft {
		m.onWaitlistMessage(b, from, msg)
		return
	}
	if b != nil && isBackorderNotification(msg.Kind) {
		m.onBackorderMessage(b, from, msg)
		return
	}
	left := msg.Kind == allocator.MessageShipped || msg.Kind == allocator.MessageShippedAt
	if b == nil || left && b.Policy.Deleted {
		return
	}
	if left {
		if m.ensureReceiptsEnabled(); msg.Kind == allocator.MessageShippedAt {
			m.enableFormat5()
		}
		b.ShipmentsReported = b.ShipmentsReported || !m.usesRules6() // The message may stem from a write-off.
		b.ShippedElsewhere += msg.Quantity
		m.recordStockMovement(b, -msg.Quantity, allocator.Millis(msg.ReservationSeqOrTime), false)
		return
	}
	if msg.Policy.Deleted || msg.Policy.Incarnation != 0 || msg.Policy.BackorderLimit+msg.Policy.LowAt != 0 || msg.Kind == allocator.MessageWaitlistOffer || msg.Kind == allocator.MessageStockMoved {
		m.ensureReceiptsEnabled()
	}
	m.adoptPolicyIfNewer(b, msg.Policy)
	b.Available += msg.Quantity
	b.received[from] += msg.Quantity
	if msg.Kind == allocator.MessageBackorderUnitsFormat4 && m.format5Since != 0 {
		m.adjustIssuedBackorders(b, msg.Quantity)
	}
	if msg.Kind == allocator.MessageBackorderUnitsFormat4 || msg.Kind.ConcernsBackorders() {
		m.releaseBackorderedUnits(b, msg.Quantity)
	}
	switch {
	case msg.Kind == allocator.MessageStockMoved && b.Policy.Deleted:
		m.returnMovedUnitsToSource(b, msg)
	case msg.Kind == allocator.MessageStockMoved:
		b.ShippedElsewhere -= msg.Quantity
		m.onMovedUnitsReceived(b, msg.Quantity, msg.SourceSKU, msg.BackAt)
	case msg.Kind == allocator.MessageStockMovedAt && !b.Policy.Deleted:
		b.ShippedElsewhere -= msg.Quantity
		m.recordStockMovement(b, msg.Quantity, allocator.Millis(msg.ReservationSeqOrTime), true)
	case msg.Kind == allocator.MessageReturnedUnits && !b.Policy.Deleted:
		b.ShippedElsewhere -= msg.Quantity
		m.recordStockMovement(b, msg.Quantity, allocator.Millis(msg.ReservationSeqOrTime), false)
	case msg.Kind == allocator.MessagePolicy:
		b.pulled = 0
	case msg.Kind == allocator.MessageWaitlistOffer, msg.Kind == allocator.MessageWaitlistBackorderOffer:
		m.applyWaitlistOffer(b, msg.ReservationSeqOrTime, msg.Quantity)
	case b.keepsStockAtAnchor() && !b.IsAnchor && from == allocator.AnchorShard(msg.SKU, m.cfg.Shards):
		b.pulled += msg.Quantity
	}
	if b.Policy.Deleted {
		m.writeOffDeletedStock(b)
	} else if m.usesRules6() {
		m.afterUnitsOrPolicyArrived(b, msg.Kind)
	}
}

// adoptPolicyIfNewer stores a policy from another shard if its version is higher.
func (m *model) adoptPolicyIfNewer(b *modelBucket, p allocator.Policy) {
	if b.IsAnchor || p.Version <= b.Policy.Version {
		return
	}
	dies, before := p.Deleted && !b.Policy.Deleted, b.Policy.MaxPerBuyer
	b.Policy = p
	m.scheduleLimitBackfill(b, before)
	if dies {
		m.retireBucket(b)
	}
}

func (m *model) transferAck(c *allocator.TransferAck) allocator.Result {
	acked := max(m.vector.LastAckedSeq[c.To], min(c.ThroughSeq, m.vector.LastSentSeq[c.To]))
	m.vector.LastAckedSeq[c.To] = acked
	box := m.outbox[c.To]
	gone := countMessagesThrough(box, acked)
	m.outbox[c.To] = box[gone:]
	for _, msg := range box[:gone] {
		b := m.buckets[msg.sku]
		if !msg.reportsShipment() {
			b.acked[c.To] += msg.units()
			continue
		}
		b.shipmentReportsInFlight--
		m.reportShippedUnits(b, 0)
	}
	return allocator.Result{Scalar: acked}
}

// units returns the number of units that the message transfers.
func (msg *modelMessage) units() allocator.Quantity {
	if isNotification(msg.kind) {
		return 0
	}
	return msg.qty
}

// isNotification reports whether messages of a kind carry neither units nor a policy.
func isNotification(k allocator.MessageKind) bool {
	return k == allocator.MessageShipped || k == allocator.MessageShippedAt || k == allocator.MessageWaitlistJoinedOrLeft || isBackorderNotification(k)
}

func isBackorderNotification(k allocator.MessageKind) bool {
	return k >= allocator.MessageBackorderReserved && k <= allocator.MessageBackorderTotalChanged
}

// reportsShipment reports whether the message informs the anchor of shipped units.
func (msg *modelMessage) reportsShipment() bool {
	return msg.kind == allocator.MessageShipped || msg.kind == allocator.MessageShippedAt
}

// countMessagesThrough counts the messages of an outbox up to and including seq.
func countMessagesThrough(box []modelMessage, seq uint64) int {
	n := 0
	for n < len(box) && box[n].seq <= seq {
		n++
	}
	return n
}

// report returns the expected report of a SKU's bucket.
func (m *model) report(sku allocator.SKU) allocator.BucketReport {
	r := allocator.BucketReport{}
	if b := m.buckets[sku]; b != nil {
		r = b.BucketReport
		if m.usesRules6() && b.IsAnchor {
			r.Counts = allocator.CountState{Correction: b.CountCorrection, TimedAt: b.lastCountAt}
		}
		r.InitialStockAt = m.initialStockAt(b)
		r.UsesFormat5Rules, r.ShortfallSinceFormat5 = m.format5Since != 0, b.shortfall()
		for peer := range allocator.ShardID(m.cfg.Shards) {
			if f := (allocator.TransferFlow{Peer: peer, Sent: b.sent[peer], Acked: b.acked[peer], Received: b.received[peer]}); f.Sent+f.Received > 0 {
				r.Flows = append(r.Flows, f)
			}
		}
		r.Outbox = m.inTransit(sku)
	}
	r.Shard, r.ActiveShards = m.cfg.Shard, m.cfg.Shards
	r.ShipsOrders = m.shipsOrders
	r.TransferVector, r.LogTime, r.AppliedCommands = m.vector, m.now, m.applied
	return r
}

func (m *model) inTransit(sku allocator.SKU) []allocator.InTransitMessage {
	var all []allocator.InTransitMessage
	for to, box := range m.outbox {
		for _, msg := range box {
			if msg.sku == sku && msg.units() > 0 {
				all = append(all, allocator.InTransitMessage{To: allocator.ShardID(to), Seq: msg.seq, Quantity: msg.qty})
			}
		}
	}
	return all
}

// messages returns the messages that the outbox must deliver after a sequence number.
func (m *model) messages(to allocator.ShardID, after uint64, most int) []allocator.Message {
	var all []allocator.Message
	for _, msg := range m.outbox[to] {
		if msg.seq > after && len(all) < most {
			next := allocator.Message{Kind: msg.kind, SKU: msg.name, Quantity: msg.qty, ReservationSeqOrTime: msg.ticket, SourceSKU: msg.from, BackAt: msg.backAt}
			next.Policy = m.buckets[msg.sku].Policy
			if isNotification(msg.kind) {
				next.Policy = allocator.Policy{Incarnation: next.Policy.Incarnation}
			}
			all = append(all, next)
		}
	}
	return all
}

// totals returns the expected statistics. The fields that the specification leaves open are zero.
func (m *model) totals() allocator.Stats {
	s := m.stats
	s.SKUs = len(m.buckets)
	for _, b := range m.buckets {
		s.Available += b.Available
		s.Reserved += b.Reserved
		s.Committed += b.Committed
		s.SafetyStock += b.SafetyStock
	}
	for _, box := range m.outbox {
		s.OutboxLen += len(box)
		for _, msg := range box {
			s.InTransit += msg.units()
		}
	}
	for _, h := range m.reservations {
		if h.Status == allocator.StatusReserved {
			s.OpenReservations++
		}
		if h.Status == allocator.StatusWaiting {
			s.Waitlisted++
		}
	}
	for _, n := range m.bought {
		if n != 0 {
			s.BuyerCounters++
		}
	}
	return s
}
