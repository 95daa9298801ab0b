package ledger_test

// This part of the reference model covers SKUs, restocks, adjustments and transfers.

import (
	"slices"

	"stockade/allocator"
)

func (m *model) anchors(sku allocator.SKU) bool {
	return allocator.Anchor(sku, m.cfg.Shards) == m.cfg.Shard
}

// createBucket adds an empty bucket.
func (m *model) open(sku allocator.SKU, p allocator.Policy) *modelBucket {
	b := &modelBucket{
		m: m, no: len(m.buckets), tickets: map[allocator.MessageKind][]modelTicket{},
		sent:     map[allocator.ShardID]allocator.Quantity{},
		acked:    map[allocator.ShardID]allocator.Quantity{},
		received: map[allocator.ShardID]allocator.Quantity{},
	}
	b.BucketReport = allocator.BucketReport{
		Shard: m.cfg.Shard, SKU: sku, Known: true, Anchor: m.anchors(sku), Policy: p, Created: m.now,
	}
	m.buckets[sku] = b
	return b
}

func (m *model) putSKU(c *allocator.PutSKU) allocator.Result {
	b := m.buckets[c.SKU]
	v := &verdict{}
	if b == nil && !c.HasOnHand && !c.Policy.Composed {
		v.refuse(allocator.Result{Code: allocator.CodeSKUNotFound, SKU: c.SKU})
	}
	if c.IfNoneMatch && b != nil || c.IfMatch != 0 && (b == nil || b.Policy.Version != c.IfMatch) {
		v.refuse(allocator.Result{Code: allocator.CodePreconditionFailed, SKU: c.SKU})
	}
	if b != nil && c.HasOnHand {
		v.refuse(allocator.Result{Code: allocator.CodeSKUExists, SKU: c.SKU})
	}
	if b != nil && b.Policy.Composed != c.Policy.Composed {
		v.refuse(composed(c.SKU))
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
	if p.SafetyStock > c.OnHand {
		return belowReserved(allocator.Shortage{SKU: c.SKU, Requested: p.SafetyStock, Available: c.OnHand})
	}
	p.Version = 1 + m.deleted
	p.Paused = c.Paused
	p.Short = false
	p.Deleted = false
	p.Born = 0
	if m.deleted > 0 {
		p.Born = max(m.now, m.bornLast+1)
	}
	b := m.open(c.SKU, p)
	if p.Born != 0 {
		m.spread(c.SKU)
	}
	b.Deposited, b.cameIn = c.OnHand, c.OnHand
	b.Safety = p.SafetyStock
	b.Available = c.OnHand - p.SafetyStock
	b.Metadata = slices.Clone(c.Metadata)
	if p.BackorderLimit+p.LowAt > 0 {
		m.startReceipts()
	}
	if m.returnsFor != 0 {
		b.supply = alertLevelFor(p, b.Available+p.BackorderLimit)
	}
	return allocator.Result{Version: p.Version, Created: true}
}

func (m *model) updateSKU(b *modelBucket, c *allocator.PutSKU) allocator.Result {
	p := c.Policy
	more := p.SafetyStock - b.Safety
	if more > 0 && more > b.Available+b.kept-b.Short {
		return b.lacks(more)
	}
	p.Version = b.Policy.Version + 1
	p.Paused = b.Policy.Paused
	p.Short = b.Policy.Short
	p.Deleted = false
	p.Born = b.Policy.Born
	before := b.Policy.MaxPerBuyer
	b.Policy = p
	m.limited(b, before)
	b.Safety += more
	b.Available -= more
	b.Metadata = slices.Clone(c.Metadata)
	m.spread(c.SKU)
	if p.BackorderLimit+p.LowAt+b.Short > 0 {
		m.startReceipts()
	}
	m.settle([]allocator.SKU{c.SKU})
	return allocator.Result{Version: b.Policy.Version}
}

// notEnoughInStockResult returns the rejection for removing more available units than are in stock.
func (b *modelBucket) lacks(qty allocator.Quantity) allocator.Result {
	r := belowReserved(allocator.Shortage{SKU: b.SKU, Requested: qty + b.Short, Available: b.Available + b.kept, Known: true})
	r.Requested, r.Available = qty, max(0, b.Available+b.kept-b.Short)
	return r
}

func belowReserved(s allocator.Shortage) allocator.Result {
	return allocator.Result{
		Code: allocator.CodeBelowReserved, SKU: s.SKU, Requested: s.Requested, Available: s.Available,
		Shortages: []allocator.Shortage{s},
	}
}

// broadcastPolicy sends the policy of a SKU to every other shard.
func (m *model) spread(sku allocator.SKU) {
	for to := range m.outbox {
		if allocator.ShardID(to) != m.cfg.Shard {
			m.send(to, modelMessage{kind: allocator.MessagePolicy, sku: sku, name: sku})
		}
	}
}

func (m *model) send(to int, msg modelMessage) {
	m.vector.Sent[to]++
	msg.seq = m.vector.Sent[to]
	m.outbox[to] = append(m.outbox[to], msg)
}

func (m *model) setPaused(c *allocator.SetPaused) allocator.Result {
	b := m.buckets[c.SKU]
	if b == nil {
		return allocator.Result{Code: allocator.CodeSKUNotFound, SKU: c.SKU}
	}
	if b.Policy.Paused != c.Paused {
		b.Policy.Paused = c.Paused
		b.Policy.Version++
		m.spread(c.SKU)
	}
	return allocator.Result{Version: b.Policy.Version}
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

func (m *model) noteSupply(c *allocator.NoteSupply) allocator.Result {
	b := m.buckets[c.SKU]
	if b == nil {
		return allocator.Result{Code: allocator.CodeSKUNotFound, SKU: c.SKU}
	}
	m.startReceipts()
	if now := alertLevelFor(b.Policy, max(c.Left, b.Available+b.Reserved)); now > b.supply || now < b.supply && m.now >= b.quiet {
		if b.supply != 3 {
			b.quiet = m.now + 60_000
		}
		b.supply = now
	}
	return allocator.Result{}
}

// bundleRejection returns the rejection for a command that needs a SKU with its own stock.
func composed(sku allocator.SKU) allocator.Result {
	return allocator.Result{Code: allocator.CodeSKUComposed, SKU: sku}
}

func (m *model) deposit(c *allocator.Restock) allocator.Result {
	b := m.buckets[c.SKU]
	if b == nil {
		return allocator.Result{Code: allocator.CodeSKUNotFound, SKU: c.SKU}
	}
	if b.Policy.Composed {
		return composed(c.SKU)
	}
	b.Deposited += c.Quantity
	b.Available += c.Quantity
	b.quiet = 0
	m.goods(b, c.Quantity, c.At, true)
	return allocator.Result{Version: b.Policy.Version}
}

func (m *model) adjust(c *allocator.Adjust) allocator.Result {
	b := m.buckets[c.SKU]
	if b == nil {
		return allocator.Result{Code: allocator.CodeSKUNotFound, SKU: c.SKU}
	}
	if b.Policy.Composed {
		return composed(c.SKU)
	}
	if c.Delta < 0 && -c.Delta > b.Available+b.kept-b.Short && !m.counted(b, c.At) {
		return b.lacks(-c.Delta)
	}
	b.Adjusted += c.Delta
	b.Available += c.Delta
	m.goods(b, c.Delta, c.At, true)
	return allocator.Result{Version: b.Policy.Version}
}

func (m *model) transferOut(c *allocator.TransferOut) allocator.Result {
	b := m.buckets[c.SKU]
	if b == nil {
		v := &verdict{}
		m.judgeUnknown(v, allocator.Line{SKU: c.SKU, Quantity: c.Quantity})
		return v.result()
	}
	grant := min(b.Available, c.Quantity)
	switch {
	case grant > 0:
		b.Available -= grant
		b.sent[c.To] += grant
		backordered, kind := m.handOut(b, grant), allocator.MessageAhead
		if m.facts == 0 {
			kind = allocator.MessageBackordered
		}
		if grant > backordered {
			m.send(int(c.To), modelMessage{kind: allocator.MessageUnits, sku: c.SKU, name: c.SKU, qty: grant - backordered})
		}
		if backordered > 0 {
			m.send(int(c.To), modelMessage{kind: kind, sku: c.SKU, name: c.SKU, qty: backordered})
		}
		m.stats.Transfers++
		m.stats.UnitsSent += grant
	case c.Open:
		m.send(int(c.To), modelMessage{kind: allocator.MessagePolicy, sku: c.SKU, name: c.SKU})
	}
	return allocator.Result{Granted: grant}
}

func (m *model) transferIn(c *allocator.TransferIn) allocator.Result {
	last := &m.vector.Received[c.From]
	if c.First > *last+1 {
		return allocator.Result{Code: allocator.CodeTransferGap, Through: *last}
	}
	for i, msg := range c.Messages {
		if c.First+uint64(i) == *last+1 {
			m.receive(c.From, msg)
			*last++
		}
	}
	return allocator.Result{Through: *last}
}

func (m *model) receive(from allocator.ShardID, msg allocator.Message) {
	if msg.Kind >= allocator.MessageAhead || msg.Policy.ExpectedAt != 0 {
		m.beginFacts()
	}
	b := m.bucketOf(msg)
	if b != nil && msg.Kind == allocator.MessageWaits {
		m.hearWaits(b, from, msg)
		return
	}
	if b != nil && msg.Kind >= allocator.MessageHeldAhead {
		m.hearAhead(b, from, msg)
		return
	}
	left := msg.Kind == allocator.MessageGone || msg.Kind == allocator.MessageLeft
	if b == nil || left && b.Policy.Deleted {
		return
	}
	if left {
		if m.startReceipts(); msg.Kind == allocator.MessageLeft {
			m.beginFacts()
		}
		b.Shipping, b.Elsewhere = true, b.Elsewhere+msg.Quantity
		m.goods(b, -msg.Quantity, allocator.Millis(msg.Ticket), false)
		return
	}
	if msg.Policy.Deleted || msg.Policy.Born != 0 || msg.Policy.BackorderLimit+msg.Policy.LowAt != 0 || msg.Kind == allocator.MessageOffer || msg.Kind == allocator.MessageMoved {
		m.startReceipts()
	}
	m.follow(b, msg.Policy)
	b.Available += msg.Quantity
	b.received[from] += msg.Quantity
	if msg.Kind == allocator.MessageBackordered && m.facts != 0 {
		m.promise(b, msg.Quantity)
	}
	if msg.Kind == allocator.MessageBackordered || msg.Kind >= allocator.MessageAhead {
		m.handBack(b, msg.Quantity)
	}
	switch {
	case msg.Kind == allocator.MessageMoved && b.Policy.Deleted:
		m.turnBack(b, msg)
	case msg.Kind == allocator.MessageMoved:
		b.Elsewhere -= msg.Quantity
		m.hearMoved(b, msg.Quantity, msg.From, msg.BackAt)
	case msg.Kind == allocator.MessagePolicy:
		b.pulled = 0
	case msg.Kind == allocator.MessageOffer, msg.Kind == allocator.MessageOfferAhead:
		m.fulfil(b, msg.Ticket, msg.Quantity)
	case b.Policy.Short && !b.Anchor && from == allocator.Anchor(msg.SKU, m.cfg.Shards):
		b.pulled += msg.Quantity
	}
	if b.Policy.Deleted {
		m.leaveHouse(b)
	}
}

// adoptPolicyIfNewer stores a policy from another shard if its version is higher.
func (m *model) follow(b *modelBucket, p allocator.Policy) {
	if b.Anchor || p.Version <= b.Policy.Version {
		return
	}
	dies, before := p.Deleted && !b.Policy.Deleted, b.Policy.MaxPerBuyer
	b.Policy = p
	m.limited(b, before)
	if dies {
		m.bury(b)
	}
}

func (m *model) transferAck(c *allocator.TransferAck) allocator.Result {
	acked := max(m.vector.Acked[c.To], min(c.Through, m.vector.Sent[c.To]))
	m.vector.Acked[c.To] = acked
	box := m.outbox[c.To]
	gone := upTo(box, acked)
	m.outbox[c.To] = box[gone:]
	for _, msg := range box[:gone] {
		b := m.buckets[msg.sku]
		if !msg.tells() {
			b.acked[c.To] += msg.units()
			continue
		}
		b.telling = false
		m.reportGone(b, 0)
	}
	return allocator.Result{Through: acked}
}

// units returns the number of units that the message transfers.
func (msg *modelMessage) units() allocator.Quantity {
	if word(msg.kind) {
		return 0
	}
	return msg.qty
}

// isNotification reports whether messages of a kind carry neither units nor a policy.
func word(k allocator.MessageKind) bool {
	return k == allocator.MessageGone || k == allocator.MessageLeft || k == allocator.MessageWaits || k >= allocator.MessageHeldAhead
}

// reportsShipment reports whether the message informs the anchor of shipped units.
func (msg *modelMessage) tells() bool {
	return msg.kind == allocator.MessageGone || msg.kind == allocator.MessageLeft
}

// countMessagesThrough counts the messages of an outbox up to and including seq.
func upTo(box []modelMessage, seq uint64) int {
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
		r.Facts, r.Missing = m.facts != 0, b.missing()
		for peer := range allocator.ShardID(m.cfg.Shards) {
			if f := (allocator.Flow{Peer: peer, Sent: b.sent[peer], Acked: b.acked[peer], Received: b.received[peer]}); f.Sent+f.Received > 0 {
				r.Flows = append(r.Flows, f)
			}
		}
		r.Outbox = m.inTransit(sku)
	}
	r.Shard, r.Shards = m.cfg.Shard, m.cfg.Shards
	r.Vector, r.Stamp, r.Applied = m.vector, m.now, m.applied
	return r
}

func (m *model) inTransit(sku allocator.SKU) []allocator.InTransit {
	var all []allocator.InTransit
	for to, box := range m.outbox {
		for _, msg := range box {
			if msg.sku == sku && msg.units() > 0 {
				all = append(all, allocator.InTransit{To: allocator.ShardID(to), Seq: msg.seq, Quantity: msg.qty})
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
			next := allocator.Message{Kind: msg.kind, SKU: msg.name, Quantity: msg.qty, Ticket: msg.ticket, From: msg.from, BackAt: msg.backAt}
			next.Policy = m.buckets[msg.sku].Policy
			if word(msg.kind) {
				next.Policy = allocator.Policy{Born: next.Policy.Born}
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
		s.Safety += b.Safety
	}
	for _, box := range m.outbox {
		s.OutboxLen += len(box)
		for _, msg := range box {
			s.InTransit += msg.units()
		}
	}
	for _, h := range m.holds {
		if h.Status == allocator.StatusReserved {
			s.Live++
		}
		if h.Status == allocator.StatusWaiting {
			s.Waiting++
		}
	}
	for _, n := range m.bought {
		if n != 0 {
			s.Purchases++
		}
	}
	return s
}
