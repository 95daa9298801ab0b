package ledger

import "stockade/allocator"

// transferOut is the first step of a transfer, in which the source shard moves units from its bucket to the outbox.
// An invalid destination is rejected like an unknown SKU, because a caller's mistake must not stop the replica.
func (s *State) transferOut(v *allocator.TransferOut) {
	if int(v.To) >= s.cfg.Shards || v.To == s.cfg.Shard {
		s.refuseSKU(allocator.CodeSKUNotFound, v.SKU)
		return
	}
	no, known := s.stock.find(v.SKU)
	if !known {
		s.refuseUnknown(v)
		return
	}
	grant := min(s.stock.at(no).accounts[accountAvailable], v.Quantity)
	if grant == 0 && !v.Open {
		return
	}
	box := &s.outboxes[v.To]
	if box.full() {
		s.refuseSKU(allocator.CodeOutboxFull, v.SKU)
		return
	}
	s.send(no, v.To, grant, s.unsoldKinds())
	s.answer.Granted = grant
}

// sendUnits moves available units into the outbox for a peer. In-stock and backordered units go in separate
// messages. With zero units, it sends only the policy.
func (s *State) send(no uint32, to allocator.ShardID, units allocator.Quantity, kinds unitKinds) {
	late := s.handOut(no, units)
	if units > 0 {
		s.stock.send(no, to, units)
	}
	if late < units || units == 0 {
		s.outboxes[to].push(outboxEntry{kind: kinds.inStock, bucket: no, quantity: units - late})
	}
	if late > 0 {
		s.outboxes[to].push(outboxEntry{kind: kinds.backordered, bucket: no, quantity: late})
	}
}

func (s *State) refuseUnknown(v *allocator.TransferOut) {
	code := s.unknown(v.SKU)
	s.refuseSKU(code, v.SKU)
	if code == allocator.CodeSKUUnknown {
		s.answer.Shortages = append(s.answer.Shortages, allocator.Shortage{SKU: v.SKU, Requested: v.Quantity})
	}
}

// transferIn is the second step of a transfer. The destination shard accepts the messages that follow the last
// accepted one, skips duplicates, and rejects a gap.
func (s *State) transferIn(v *allocator.TransferIn) {
	if int(v.From) >= s.cfg.Shards || v.From == s.cfg.Shard {
		s.answer.Code = allocator.CodeTransferGap // The source shard does not exist.
		return
	}
	last := s.received[v.From]
	s.answer.Through = last
	if v.First > last+1 {
		s.answer.Code = allocator.CodeTransferGap
		return
	}
	for i := range v.Messages {
		if v.First+uint64(i) <= last {
			continue
		}
		s.receive(v.From, &v.Messages[i])
		last++
	}
	s.received[v.From] = last
	s.answer.Through = last
}

// receiveMessage applies one message from another shard. The anchor ignores the message's policy, because its own
// is always the newest.
func (s *State) receive(from allocator.ShardID, m *allocator.Message) {
	if m.Kind.Ahead() || m.Policy.NeedsFacts() {
		s.beginFacts()
	}
	if m.Kind.Word() {
		s.hear(from, m)
		return
	}
	if m.Policy.Deleted || m.Policy.Born != 0 || m.Policy.BackorderLimit|m.Policy.LowAt != 0 ||
		m.Kind == allocator.MessageOffer || m.Kind == allocator.MessageMoved {
		s.startReceipts()
	}
	no := s.bucketFor(m.SKU, m.Policy)
	if m.Quantity > 0 {
		s.stock.receive(no, from, m.Quantity)
	}
	// Format 4 sent these units without counting them as issued.
	if m.Kind == allocator.MessageBackordered && s.facts != 0 {
		s.promise(no, m.Quantity)
	}
	if m.Kind == allocator.MessageBackordered || m.Kind.Ahead() {
		s.handBack(no, m.Quantity)
	}
	switch b := s.stock.at(no); {
	case m.Kind == allocator.MessageMoved && b.policy.Deleted:
		s.turnBack(no, m)
	case m.Kind == allocator.MessageMoved:
		s.stock.edit(no).elsewhere -= m.Quantity
		s.hearMoved(no, m.Quantity, m.From, m.BackAt)
	case m.Kind == allocator.MessageOffer, m.Kind == allocator.MessageOfferAhead:
		s.fulfil(no, m.Ticket, m.Quantity)
	case m.Kind == allocator.MessageReturned && !b.policy.Deleted:
		s.hearGone(no, -m.Quantity, allocator.Millis(m.Ticket))
	case m.Kind == allocator.MessagePolicy:
		s.stock.edit(no).pulled = 0
	case s.keepsStockAtAnchor(b) && !b.anchor && from == allocator.Anchor(m.SKU, s.cfg.InUse):
		// Only units from the anchor count as pulled. Another shard may have sent its units before the policy changed.
		s.stock.edit(no).pulled += m.Quantity
	}
	if s.usesRules6() && !s.stock.at(no).policy.Deleted {
		s.noteUnsoldUnits(no, m)
	}
}

// receiveNotification applies a message that carries neither units nor a policy.
func (s *State) hear(from allocator.ShardID, m *allocator.Message) {
	no, known := s.stock.findBorn(m.SKU, m.Policy.Born)
	switch {
	case !known:
	case m.Kind == allocator.MessageWaits:
		s.hearWaits(no, from, m)
	case m.Kind.Ahead():
		s.hearAhead(no, from, m)
	case !s.stock.at(no).policy.Deleted:
		s.hearGone(no, m.Quantity, allocator.Millis(m.Ticket))
	}
}

// adoptPolicyIfNewer stores a policy from another shard if its version is higher. It has no effect at the anchor.
func (s *State) follow(no uint32, policy allocator.Policy) {
	if b := s.stock.at(no); !b.anchor && policy.Version > b.policy.Version {
		before := b.policy.MaxPerBuyer
		s.stock.setPolicy(no, policy).updated = s.clock.now
		s.limited(no, before)
	}
}

// transferAck is the last step of a transfer, in which the source shard removes the acknowledged messages from its
// outbox.
func (s *State) transferAck(v *allocator.TransferAck) {
	if int(v.To) >= s.cfg.Shards {
		return
	}
	box := &s.outboxes[v.To]
	for through := min(v.Through, box.sent); box.acked < through; {
		switch l := box.pop(); {
		case l.kind.Gone():
			s.stock.edit(l.bucket).telling = false
			s.reportGone(l.bucket, 0)
		case l.units() > 0:
			s.stock.arrived(l.bucket, v.To, l.quantity)
		}
	}
	s.answer.Through = box.acked
}
