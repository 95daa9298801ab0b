package ledger

import "stockade/allocator"

// Preview decodes commands and predicts the outcome of a reservation without applying it. It reuses its buffers,
// because clearing them for each command would take longer than decoding the command. Each goroutine therefore
// needs its own Preview, but several of them may read one state concurrently.
//
// Leaders use a Preview for SKUs that are sold out or have waiting requests. A request that would be rejected for
// lack of units need not enter the log. A retry must enter it, to get the original result.
type Preview struct {
	decoder        allocator.CommandDecoder
	decodedReserve *allocator.Reserve // The command that was decoded last.
	decodedKind    allocator.Kind     // The kind of that command.
	linePlanBuf    []linePlan
}

// Prediction is the expected outcome of a command that creates a reservation.
type Prediction struct {
	// KeySeen is true if the idempotency key was used before, so that the command would replay its original result.
	KeySeen bool
	// Code is the outcome at this shard if the key is new.
	Code allocator.Code
	// BundleSKU names the bundle in the request if Code is allocator.CodeSKUHasComponents.
	BundleSKU allocator.SKU
	// ClosedSKU names the line or bundle whose sale is not open if Code is allocator.CodeSaleNotOpen. It shares memory with
	// the command.
	ClosedSKU allocator.SKU
	// Turn is the value of allocator.Result.Turn.
	Turn allocator.Millis
}

// DecodeReserve decodes a Reserve or ReenterOrder command for Predict, Lines and Bundles. The caller must not modify cmd
// while it uses those methods. DecodeReserve returns false for other commands and for invalid bytes.
func (p *Preview) DecodeReserve(cmd []byte) bool {
	p.decodedKind = allocator.CommandKind(cmd)
	if p.decodedKind != allocator.KindReserve && p.decodedKind != allocator.KindReenterOrder {
		return false
	}
	c, err := p.decoder.Decode(cmd)
	switch c := c.(type) {
	case *allocator.Reserve:
		p.decodedReserve = c
	case *allocator.ReenterOrder:
		p.decodedReserve = (*allocator.Reserve)(c)
	}
	return err == nil
}

// DecodeJoinWaitlist is like DecodeReserve for a JoinWaitlist command.
func (p *Preview) DecodeJoinWaitlist(cmd []byte) bool {
	c, err := p.decoder.Decode(cmd)
	join, isJoin := c.(*allocator.JoinWaitlist)
	if err != nil || !isJoin {
		return false
	}
	join.TTL = 0 // The policy's TTL limits do not apply to an offer.
	p.decodedReserve = (*allocator.Reserve)(join)
	p.decodedKind = allocator.KindJoinWaitlist
	return true
}

// Predict returns the outcome that the decoded command would have now. It uses now to decide whether the sale is open,
// because the state's log time is that of its last entry, which may be long ago.
func (p *Preview) Predict(s *State, now allocator.Millis) (prediction Prediction) {
	cmd := p.decodedReserve
	_, _, prediction.KeySeen = s.records.FindByKey(&cmd.Key)
	if prediction.KeySeen {
		return prediction
	}
	if s.reassignedToOtherHome(&cmd.Key, &cmd.Buyer) {
		prediction.Code = allocator.CodeHomeShardChanged
		return prediction
	}
	if s.keyMayHaveBeenPurged(allocator.KindReserve, cmd.KeyTime) {
		prediction.Code = allocator.CodeKeyExpired
		return prediction
	}
	lines := resize(&p.linePlanBuf, len(cmd.Lines))
	if p.decodedKind == allocator.KindReenterOrder {
		code, lineIndex := s.planReenteredOrder(cmd, lines)
		prediction.Code = code
		if code == allocator.CodeSKUHasComponents {
			prediction.BundleSKU = lines[lineIndex].SKU.Clone()
		}
		return prediction
	}
	for i := range lines {
		l := &lines[i]
		l.Line = cmd.Lines[i]
		l.buyerCounterRef = 0
		l.requireInStock = cmd.NoBackorder.Has(i)
		l.bucket, l.hasBucket = s.stock.find(l.SKU)
	}
	now = max(now, s.clock.now)
	code, lineIndex := s.validateLines(cmd, lines, now)
	rejected := &lines[lineIndex]
	if bundleCode, bundle := s.validateBundles(cmd, &waivers{}, now); outranks(bundleCode, code) {
		code, rejected = bundleCode, &bundle
	}
	if p.decodedKind == allocator.KindJoinWaitlist {
		code = s.validateWaitlistEntry(&lines[0], code)
	}
	prediction.Code = code
	switch code {
	case allocator.CodeSKUHasComponents:
		prediction.BundleSKU = rejected.SKU.Clone()
	case allocator.CodeSaleNotOpen:
		prediction.ClosedSKU = rejected.SKU
		prediction.Turn = awaitedTurn(&s.stock.at(rejected.bucket).policy, &cmd.Buyer, now)
	}
	return prediction
}

// Lines returns the lines of the decoded command. The slice is valid until the next command is decoded. The names share
// memory with the command.
func (p *Preview) Lines() []allocator.Line { return p.decodedReserve.Lines }

// Bundles is like Lines for the bundles of the decoded command.
func (p *Preview) Bundles() []allocator.Line { return p.decodedReserve.Bundles }
