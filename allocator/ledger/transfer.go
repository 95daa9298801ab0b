package ledger

import "stockade/allocator"

// transferOut is the first step of a transfer: the source gives up units. An
// invalid destination is refused like an unknown SKU: that is a mistake of the
// caller, which must not stop the replica.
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

// send puts a message with units into the outbox to a peer; without any it has the policy only.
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

// transferIn is the second step: the destination accepts the messages that
// follow the last one, skips duplicates, and refuses a gap.
func (s *State) transferIn(v *allocator.TransferIn) {
	if int(v.From) >= s.cfg.Shards || v.From == s.cfg.Shard {
		s.answer.Code = allocator.CodeTransferGap // no such source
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

// receive accepts one message. The anchor keeps its own policy, which is always
// the newest.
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
	if m.Kind == allocator.MessageBackordered && s.facts != 0 { // from before: the anchor has not counted them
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
	case s.keepsStockAtAnchor(b) && !b.anchor && from == allocator.Anchor(m.SKU, s.cfg.InUse): // others may have sent theirs before it was
		s.stock.edit(no).pulled += m.Quantity
	}
	if s.usesRules6() && !s.stock.at(no).policy.Deleted {
		s.noteUnsoldUnits(no, m)
	}
}

// hear takes in a message without units.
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

// follow takes over what a shard that is not the anchor hears of a policy, if that is newer.
func (s *State) follow(no uint32, policy allocator.Policy) {
	if b := s.stock.at(no); !b.anchor && policy.Version > b.policy.Version {
		before := b.policy.MaxPerBuyer
		s.stock.setPolicy(no, policy).updated = s.clock.now
		s.limited(no, before)
	}
}

// transferAck is the last step: the source drops acknowledged messages.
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
