package allocator

// ReenterOrder records a sale that a restored backup lacks. It reserves and confirms the lines atomically, and is
// accepted only while all sales are stopped.
//
// The sale has already happened, so the command ignores the policies of its SKUs. It still needs available units, and
// it counts them against the buyer's limit. It uses only Key, Fingerprint, Buyer, BuyerID, Reference and Lines.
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
}

// RequiredRules implements VersionedCommand. Format 11 has the rules of format 10.
func (*ReenterOrder) RequiredRules() RulesVersion { return Rules10 }
