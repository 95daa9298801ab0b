package allocator

// ReenterOrder records a sale that a restored backup lacks. It reserves and confirms the lines atomically, and is
// accepted only while all sales are stopped.
//
// The sale has already happened, so the command ignores the policies of its SKUs. It still needs available units, and
// it counts them against the buyer's limit. It uses only Key, Fingerprint, Buyer, BuyerID, Reference, Lines and
// FirstID.
type ReenterOrder Reserve

// Kind implements Command.
func (*ReenterOrder) Kind() Kind { return KindReenterOrder }

// AppendTo implements Command.
func (c ReenterOrder) AppendTo(b []byte) []byte {
	x := newEncoder(b, c.Kind())
	c.codeFields(&x)
	return x.out
}

// codeFields uses the layout of Reserve, so that the functions in peek.go find the key and the buyer.
func (c *ReenterOrder) codeFields(x *coder) {
	(*Reserve)(c).codeFieldsSharedWithWaitlist(x)
	x.check(c.KeyTime == 0 && c.TTL == 0 && !c.HasPurchaseToken, "key time, TTL or purchase token on a re-entered order")
	x.check(!c.HasAlternatives && c.NoBackorder.IsZero(), "alternatives on a re-entered order")
	if x.hasTrailingPart(c.FirstID != ReservationID{}) {
		x.reservationID(&c.FirstID)
	}
}

// RequiredRules implements VersionedCommand. Format 11 has the rules of format 10.
func (c *ReenterOrder) RequiredRules() RulesVersion {
	return max(Rules10, rules12If(c.FirstID != ReservationID{}))
}

// SetFirstID records the FirstID of a ReenterOrder in its result, which is also the event of its confirmation.
func (r *Result) SetFirstID(id ReservationID) { r.Scalar = uint64(id.Shard)<<48 | id.Seq }

// FirstID returns the ID that SetFirstID has recorded, or zero.
func (r *Result) FirstID() ReservationID {
	return ReservationID{Shard: ShardID(r.Scalar >> 48), Seq: r.Scalar & MaxSeq}
}
