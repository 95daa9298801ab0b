package ledger

import "stockade/allocator"

// transferOut is the first step of a transfer, in which the source shard moves units from its bucket to the outbox.
// An invalid destination is rejected like an unknown SKU, because a caller's mistake must not stop the replica.
func (s *State) transferOut(cmd *allocator.TransferOut) {
	if int(cmd.To) >= s.cfg.Shards || cmd.To == s.cfg.Shard {
		s.rejectWithSKU(allocator.CodeSKUNotFound, cmd.SKU)
		return
	}
	bucketNo, known := s.stock.find(cmd.SKU)
	if !known {
		s.rejectTransferOfUnknownSKU(cmd)
		return
	}
	grant := min(s.stock.at(bucketNo).accounts[accountAvailable], cmd.Quantity)
	if grant == 0 && !cmd.OpenBucket {
		return
	}
	box := &s.outboxes[cmd.To]
	if box.isFull() {
		s.rejectWithSKU(allocator.CodeOutboxFull, cmd.SKU)
		return
	}
	s.sendUnits(bucketNo, cmd.To, grant, s.messageKindsForAvailableUnits())
	s.result.UnitCount = grant
}

// sendUnits moves available units into the outbox for a peer. In-stock and backordered units go in separate
// messages. With zero units, it sends only the policy.
func (s *State) sendUnits(bucketNo uint32, to allocator.ShardID, units allocator.Quantity, kinds transferMessageKinds) {
	backordered := s.issueBackorderedPartOf(bucketNo, units)
	if units > 0 {
		s.stock.sendToPeer(bucketNo, to, units)
	}
	if backordered < units || units == 0 {
		s.outboxes[to].push(outboxEntry{kind: kinds.inStock, bucket: bucketNo, quantity: units - backordered})
	}
	if backordered > 0 {
		s.outboxes[to].push(outboxEntry{kind: kinds.backordered, bucket: bucketNo, quantity: backordered})
	}
}

func (s *State) rejectTransferOfUnknownSKU(cmd *allocator.TransferOut) {
	code := s.codeForUnknownSKU(cmd.SKU)
	s.rejectWithSKU(code, cmd.SKU)
	if code == allocator.CodeNoBucket {
		s.result.Shortages = append(s.result.Shortages, allocator.Shortage{SKU: cmd.SKU, Requested: cmd.Quantity})
	}
}

// transferIn is the second step of a transfer. The destination shard accepts the messages that follow the last
// accepted one, skips duplicates, and rejects a gap.
func (s *State) transferIn(cmd *allocator.TransferIn) {
	if int(cmd.From) >= s.cfg.Shards || cmd.From == s.cfg.Shard {
		s.result.Code = allocator.CodeTransferGap // The source shard does not exist.
		return
	}
	last := s.lastReceivedSeq[cmd.From]
	s.result.Scalar = last
	if cmd.FirstSeq > last+1 {
		s.result.Code = allocator.CodeTransferGap
		return
	}
	for i := range cmd.Messages {
		if cmd.FirstSeq+uint64(i) <= last {
			continue
		}
		s.receiveMessage(cmd.From, &cmd.Messages[i])
		last++
	}
	s.lastReceivedSeq[cmd.From] = last
	s.result.Scalar = last
}

// receiveMessage applies one message from another shard. The anchor ignores the message's policy, because its own
// is always the newest.
func (s *State) receiveMessage(from allocator.ShardID, m *allocator.Message) {
	if m.Kind.ConcernsBackorders() || m.Policy.RequiresFormat5() {
		s.enableFormat5()
	}
	if m.Kind.IsNotification() {
		s.receiveNotification(from, m)
		return
	}
	if m.Policy.Deleted || m.Policy.Incarnation != 0 || m.Policy.BackorderLimit|m.Policy.LowAt != 0 ||
		m.Kind == allocator.MessageWaitlistOffer || m.Kind == allocator.MessageStockMoved {
		s.ensureReceiptsEnabled()
	}
	bucketNo := s.findOrCreateBucketAndAdoptPolicy(m.SKU, m.Policy)
	if m.Quantity > 0 {
		s.stock.receiveFromPeer(bucketNo, from, m.Quantity)
	}
	// Format 4 sent these units without counting them as issued.
	if m.Kind == allocator.MessageBackorderUnitsFormat4 && s.format5Since != 0 {
		s.adjustIssuedBackorders(bucketNo, m.Quantity)
	}
	if m.Kind == allocator.MessageBackorderUnitsFormat4 || m.Kind.ConcernsBackorders() {
		s.releaseBackorderedUnits(bucketNo, m.Quantity)
	}
	switch b := s.stock.at(bucketNo); {
	case m.Kind == allocator.MessageStockMoved && b.policy.Deleted:
		s.returnMovedUnitsToSource(bucketNo, m)
	case m.Kind == allocator.MessageStockMoved:
		s.stock.edit(bucketNo).shippedElsewhereLessMovedIn -= m.Quantity
		s.onMovedUnitsReceived(bucketNo, movement{units: m.Quantity}, m.SourceSKU, m.BackAt)
	case m.Kind == allocator.MessageStockMovedAt && !b.policy.Deleted:
		s.stock.edit(bucketNo).shippedElsewhereLessMovedIn -= m.Quantity
		arrival := movement{units: m.Quantity, at: allocator.Millis(m.ReservationSeqOrTime), isIncoming: true}
		s.onMovedUnitsReceived(bucketNo, arrival, m.SourceSKU, 0)
	case m.Kind == allocator.MessageWaitlistOffer, m.Kind == allocator.MessageWaitlistBackorderOffer:
		s.applyWaitlistOffer(bucketNo, m.ReservationSeqOrTime, m.Quantity)
	case m.Kind == allocator.MessageReturnedUnits && !b.policy.Deleted:
		s.onShipmentMessage(bucketNo, -m.Quantity, allocator.Millis(m.ReservationSeqOrTime))
	case m.Kind == allocator.MessagePolicy:
		s.stock.edit(bucketNo).unitsPulledFromAnchor = 0
	case s.keepsStockAtAnchor(b) && !b.isAnchor && from == allocator.AnchorShard(m.SKU, s.cfg.InUse):
		// Only units from the anchor count as pulled. Another shard may have sent its units before the policy changed.
		s.stock.edit(bucketNo).unitsPulledFromAnchor += m.Quantity
	}
	if s.usesRules6() && !s.stock.at(bucketNo).policy.Deleted {
		s.onUnitsOrPolicyReceived(bucketNo, m)
	}
}

// receiveNotification applies a message that carries neither units nor a policy.
func (s *State) receiveNotification(from allocator.ShardID, m *allocator.Message) {
	bucketNo, known := s.stock.findIncarnation(m.SKU, m.Policy.Incarnation)
	switch {
	case !known:
	case m.Kind == allocator.MessageWaitlistJoinedOrLeft:
		s.onWaitlistMessage(bucketNo, from, m)
	case m.Kind.ConcernsBackorders():
		s.onBackorderMessage(bucketNo, from, m)
	case !s.stock.at(bucketNo).policy.Deleted:
		s.onShipmentMessage(bucketNo, m.Quantity, allocator.Millis(m.ReservationSeqOrTime))
	}
}

// adoptPolicyIfNewer stores a policy from another shard if its version is higher. It has no effect at the anchor.
func (s *State) adoptPolicyIfNewer(bucketNo uint32, policy allocator.Policy) {
	if b := s.stock.at(bucketNo); !b.isAnchor && policy.Version > b.policy.Version {
		oldLimit := b.policy.MaxPerBuyer
		s.stock.setPolicy(bucketNo, policy).updated = s.clock.now
		s.scheduleLimitBackfill(bucketNo, oldLimit)
	}
}

// transferAck is the last step of a transfer, in which the source shard removes the acknowledged messages from its
// outbox.
func (s *State) transferAck(cmd *allocator.TransferAck) {
	if int(cmd.To) >= s.cfg.Shards {
		return
	}
	box := &s.outboxes[cmd.To]
	for through := min(cmd.ThroughSeq, box.lastQueuedSeq); box.lastAckedSeq < through; {
		switch entry := box.pop(); {
		case entry.kind.ReportsShipment():
			s.stock.edit(entry.bucket).shipmentReportInFlight = false
			s.reportShippedChangeToAnchor(entry.bucket, 0)
		case entry.transferredUnits() > 0:
			s.stock.acknowledgeTransfer(entry.bucket, cmd.To, entry.quantity)
		}
	}
	s.result.Scalar = box.lastAckedSeq
}
