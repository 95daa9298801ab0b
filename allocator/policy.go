package allocator

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"strings"
)

// LateConfirmMode selects what happens when a client confirms an expired reservation.
type LateConfirmMode uint8

const (
	// LateConfirmIfAvailable sells the units if they are still available.
	LateConfirmIfAvailable LateConfirmMode = iota
	// LateConfirmReject rejects the confirmation with CodeReservationExpired.
	LateConfirmReject
)

// Policy contains the rules for selling a SKU. Every bucket has a copy. The anchor's copy is authoritative, and a
// higher Version replaces a lower one.
type Policy struct {
	// Version increases with each change. It starts at 1, or above the versions of the SKUs that were deleted at
	// the same anchor. Clients see PublicVersion instead.
	Version           uint64   `json:"Version"`
	SafetyStock       Quantity `json:"SafetyStock"`       // Units that the anchor keeps out of the sale.
	MaxPerReservation Quantity `json:"MaxPerReservation"` // Zero means no limit.
	MaxPerBuyer       Quantity `json:"MaxPerBuyer"`       // Zero means no limit.
	DefaultTTL        Millis   `json:"DefaultTTL"`
	MaxTTL            Millis   `json:"MaxTTL"`
	// MaxReservationLifetime limits the total lifetime of a reservation, including all extensions. It excludes the
	// time on a waitlist. Zero means no limit.
	MaxReservationLifetime Millis          `json:"MaxHold,omitzero"`
	SaleStarts             Millis          `json:"SaleStarts"` // The start of the sale window, or zero for none.
	SaleEnds               Millis          `json:"SaleEnds"`   // The exclusive end of the sale window, or zero for none.
	LateConfirm            LateConfirmMode `json:"LateConfirm"`
	Paused                 bool            `json:"Paused"`
	HasOwnMetrics          bool            `json:"Watch"`          // The SKU has its own metric series.
	RequirePurchaseToken   bool            `json:"RequireToken"`   // A reservation requires a purchase token.
	BuyerRequired          bool            `json:"BuyerRequired"`  // A reservation requires a buyer ID.
	BackorderLimit         Quantity        `json:"BackorderLimit"` // The most units that can be sold before they arrive.
	// RestockExpectedAt is the time at which the shop expects more units, or zero if it is not set.
	RestockExpectedAt Millis `json:"ExpectedAt"`
	// LowAt is the threshold of unsold stock for EventSKULow. Zero disables that event.
	LowAt Quantity `json:"LowAt"`
	// AnchorNeedsStock is set by the anchor while the SKU has a shortfall, a waitlist or unfilled backorders. Other
	// shards then send the units that become available to the anchor.
	AnchorNeedsStock bool `json:"Short"`
	Deleted          bool `json:"Deleted"`
	// IsBundle means that the SKU consists of other SKUs and has no stock. Only routers interpret its components.
	IsBundle bool `json:"Composed"`
	// Untracked means that the SKU never sells out. A shard creates the units that a reservation takes, and discards
	// the units that become free. The value is fixed when the SKU is created.
	Untracked bool `json:"Untracked,omitzero"`
	// Incarnation distinguishes this SKU from deleted SKUs with the same name. It is normally the SKU's creation
	// time. It is zero if no SKU had been deleted at the anchor when this one was created.
	Incarnation Millis `json:"Born"`
	// LimitGroup names the group of SKUs that share MaxPerBuyer.
	LimitGroup LimitGroup `json:"Group,omitzero"`
	// DrawLength is the time after SaleStarts over which the buyers' turns are spread, or zero if the sale has no draw.
	// See OpensFor.
	DrawLength Millis `json:"DrawLength,omitzero"`

	// InternalChanges counts the versions that changed only AnchorNeedsStock. Only the anchor keeps the count.
	InternalChanges uint64 `json:"InternalChanges,omitzero"`
}

// PublicVersion returns the version that clients see and send in If-Match. Only a user's edit changes it, whereas
// Version also orders the internal changes that the anchor replicates to the other shards.
func (p *Policy) PublicVersion() uint64 { return p.Version - p.InternalChanges }

// KeepsStockAtAnchor reports whether the SKU's available units belong at its anchor shard, because their status depends
// on the stock of all shards. See ledger/anchor_stock.go.
func (p *Policy) KeepsStockAtAnchor() bool { return p.AnchorNeedsStock || p.BackorderLimit > 0 }

// RequiresFormat5 reports whether the policy sets a field that format 5 introduced.
func (p *Policy) RequiresFormat5() bool {
	return p.RestockExpectedAt|p.MaxReservationLifetime != 0 || p.LimitGroup[0] != 0
}

// RequiresBuyer reports whether a command that takes units of the SKU must name a buyer under the given rules. Since
// format 12, a per-buyer limit implies BuyerRequired, because a request without a buyer would bypass the limit.
func (p *Policy) RequiresBuyer(rules RulesVersion) bool {
	return p.BuyerRequired || p.MaxPerBuyer != 0 && rules >= Rules12
}

// HasSaleEnded reports whether the sale window has ended at the given time.
func (p *Policy) HasSaleEnded(now Millis) bool { return p.SaleEnds != 0 && now >= p.SaleEnds }

// LimitGroup is the zero-padded name of a group of SKUs that share a per-buyer limit. The zero value means no
// group.
type LimitGroup [MaxLimitGroupLen]byte

// String returns the name without its padding.
func (g LimitGroup) String() string { return string(g.name()) }

func (g *LimitGroup) name() []byte { return bytes.TrimRight(g[:], "\x00") }

// MarshalText implements encoding.TextMarshaler.
func (g LimitGroup) MarshalText() ([]byte, error) { return g.name(), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (g *LimitGroup) UnmarshalText(name []byte) error {
	if len(name) > len(g) {
		return fmt.Errorf("invalid group name length: %d bytes", len(name))
	}
	*g = NewLimitGroup(string(name))
	return nil
}

// NewLimitGroup returns the limit group with the given name, which must have at most MaxLimitGroupLen bytes.
func NewLimitGroup(name string) (g LimitGroup) {
	copy(g[:], name)
	return g
}

// FoldLimitGroup returns a text that is equal for the names of limit groups that differ only in case.
func FoldLimitGroup(name string) string { return strings.ToLower(name) }

// SalesGeneration counts how often all sales of the cluster have been stopped or resumed. An odd value means that
// sales are stopped. The cluster configuration stores the value, and each shard uses the highest value that it has
// seen. A delayed or retried command therefore cannot undo a later one.
type SalesGeneration uint32

// Stopped reports whether all sales are stopped. Every SKU then behaves as if it were paused.
func (t SalesGeneration) Stopped() bool { return t%2 == 1 }

// FixedPolicyLen is the number of bytes that AppendFixedFields appends.
const FixedPolicyLen = 8*8 + 3

// AppendFixedFields appends the fixed-size encoding of the policy that snapshots and events use. It contains the
// numbers of format 3 and all flags.
func (p *Policy) AppendFixedFields(b []byte) []byte {
	le := binary.LittleEndian
	b = le.AppendUint64(b, p.Version)
	b = le.AppendUint64(b, uint64(p.SafetyStock))
	b = le.AppendUint64(b, uint64(p.MaxPerReservation))
	b = le.AppendUint64(b, uint64(p.MaxPerBuyer))
	b = le.AppendUint64(b, uint64(p.DefaultTTL))
	b = le.AppendUint64(b, uint64(p.MaxTTL))
	b = le.AppendUint64(b, uint64(p.SaleStarts))
	b = le.AppendUint64(b, uint64(p.SaleEnds))
	b = append(b, byte(p.LateConfirm))
	b = appendBits(b, p.Paused, p.RequirePurchaseToken, p.AnchorNeedsStock, p.Deleted)
	return appendBits(b, p.HasOwnMetrics, p.BuyerRequired, p.IsBundle, p.Untracked)
}

// ReadFixedFields decodes the output of AppendFixedFields into p, and reports whether it is valid.
func (p *Policy) ReadFixedFields(b []byte) bool {
	c := byteReader{buf: b}
	c.fixedPolicy(p)
	return c.finalFailure() == ""
}

// fixedPolicy reads the output of Policy.AppendFixedFields.
func (c *byteReader) fixedPolicy(p *Policy) {
	p.Version = c.u64()
	p.SafetyStock = Quantity(c.u64())
	p.MaxPerReservation = Quantity(c.u64())
	p.MaxPerBuyer = Quantity(c.u64())
	p.DefaultTTL = Millis(c.u64())
	p.MaxTTL = Millis(c.u64())
	p.SaleStarts = Millis(c.u64())
	p.SaleEnds = Millis(c.u64())
	p.LateConfirm = LateConfirmMode(c.u8())

	bits := c.bits(4)
	p.Paused = bits&1 != 0
	p.RequirePurchaseToken = bits&2 != 0
	p.AnchorNeedsStock = bits&4 != 0
	p.Deleted = bits&8 != 0

	bits = c.bits(4)
	p.HasOwnMetrics = bits&1 != 0
	p.BuyerRequired = bits&2 != 0
	p.IsBundle = bits&4 != 0
	p.Untracked = bits&8 != 0

	ok := p.SafetyStock >= 0 && p.MaxPerReservation >= 0 && p.MaxPerBuyer >= 0 && p.DefaultTTL >= 0 &&
		p.MaxTTL >= 0 && max(p.DefaultTTL, p.MaxTTL) <= MaxTTL && p.LateConfirm <= LateConfirmReject
	c.check(ok, "bad policy")
}

// AppendFormat5Fields appends the policy fields that format 5 introduced, followed by those of later formats that are
// set. AppendFixedFields omits those fields.
func (p *Policy) AppendFormat5Fields(b []byte) []byte {
	x := coder{encoding: true, out: b}
	x.format5AndLaterPolicy(p)
	return x.out
}

// ReadFormat5Fields decodes the output of AppendFormat5Fields into p, and reports whether it is valid.
func (p *Policy) ReadFormat5Fields(b []byte) bool {
	x := coder{byteReader: byteReader{buf: b}}
	x.format5AndLaterPolicy(p)
	return x.finalFailure() == ""
}
