package allocator

import (
	"bytes"
	"encoding/binary"
	"fmt"
)

// LateConfirm says what confirming an expired reservation does.
type LateConfirm uint8

const (
	// LateConfirmRetake takes the units again if there are any.
	LateConfirmRetake LateConfirm = iota
	// LateConfirmReject answers CodeReservationExpired.
	LateConfirmReject
)

// Policy has the settings of a SKU's sale. Every bucket has a copy; the anchor's
// is authoritative, and the highest Version wins.
type Policy struct {
	Version           uint64      `json:"Version"`           // 1 at creation, one more with each change; clients see PublicVersion
	SafetyStock       Quantity    `json:"SafetyStock"`       // withheld from sale, at the anchor
	MaxPerReservation Quantity    `json:"MaxPerReservation"` // 0: no limit
	MaxPerBuyer       Quantity    `json:"MaxPerBuyer"`       // 0: no limit
	DefaultTTL        Millis      `json:"DefaultTTL"`
	MaxTTL            Millis      `json:"MaxTTL"`
	MaxHold           Millis      `json:"MaxHold,omitzero"` // from when a reservation was made, over all extensions; 0: no limit. Since format 5
	SaleStarts        Millis      `json:"SaleStarts"`       // 0: no start
	SaleEnds          Millis      `json:"SaleEnds"`         // 0: no end; else the first moment after the sale
	LateConfirm       LateConfirm `json:"LateConfirm"`
	Paused            bool        `json:"Paused"`
	Watch             bool        `json:"Watch"`          // the SKU gets its own metric series
	RequireToken      bool        `json:"RequireToken"`   // reserved only with a purchase token
	BuyerRequired     bool        `json:"BuyerRequired"`  // reserved only by a buyer with an id
	BackorderLimit    Quantity    `json:"BackorderLimit"` // so many may be sold before they are there
	ExpectedAt        Millis      `json:"ExpectedAt"`     // when more units are to come, as the shop says; 0: it does not. Since format 5
	LowAt             Quantity    `json:"LowAt"`          // with so many left the SKU runs low; 0: no event tells that
	Short             bool        `json:"Short"`          // a count found fewer units than are held and sold, or buyers wait for some; see ledger/count.go
	Deleted           bool        `json:"Deleted"`
	Composed          bool        `json:"Composed"`       // the SKU consists of others and has no stock; routers know of which
	Born              Millis      `json:"Born"`           // 0: no SKU was deleted before this one was made; see ledger/delete.go
	Group             Group       `json:"Group,omitzero"` // of SKUs that share MaxPerBuyer; see ledger/group.go. Since format 5

	// InternalChanges counts the versions that changed only Short. Only the anchor keeps the count. Since format 6.
	InternalChanges uint64 `json:"InternalChanges,omitzero"`
}

// PublicVersion returns the version that clients see and send in If-Match. Only a user's edit changes it, whereas
// Version also orders the internal changes that the anchor replicates to the other shards.
func (p *Policy) PublicVersion() uint64 { return p.Version - p.InternalChanges }

// KeepsStockAtAnchor reports whether the SKU's available units belong at its anchor shard, because their status depends
// on the stock of all shards. See ledger/anchor_stock.go.
func (p *Policy) KeepsStockAtAnchor() bool { return p.Short || p.BackorderLimit > 0 }

// NeedsFacts reports whether the policy says something that is newer than format 4.
func (p *Policy) NeedsFacts() bool { return p.ExpectedAt|p.MaxHold != 0 || p.Group[0] != 0 }

// Ended reports whether the sale is over.
func (p *Policy) Ended(now Millis) bool { return p.SaleEnds != 0 && now >= p.SaleEnds }

// Group is the name of a group, filled up with zeros; all zeros: none.
type Group [MaxGroupLen]byte

// String is the name.
func (g Group) String() string { return string(g.name()) }

func (g *Group) name() []byte { return bytes.TrimRight(g[:], "\x00") }

// MarshalText implements encoding.TextMarshaler.
func (g Group) MarshalText() ([]byte, error) { return g.name(), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (g *Group) UnmarshalText(name []byte) error {
	if len(name) > len(g) {
		return fmt.Errorf("invalid group name length: %d bytes", len(name))
	}
	*g = GroupOf(string(name))
	return nil
}

// GroupOf is the group with a name of up to MaxGroupLen bytes.
func GroupOf(name string) (g Group) {
	copy(g[:], name)
	return g
}

// SalesTurn counts how often all sales of a cluster were stopped or resumed. The cluster's record has it, and each shard goes by the
// highest that it has heard of: so neither a late command nor a repeated one takes a newer one back.
type SalesTurn uint32

// Stopped reports whether nothing is sold: every SKU is as if it were paused.
func (t SalesTurn) Stopped() bool { return t%2 == 1 }

// PolicyBytes is the length of what AppendFixed writes.
const PolicyBytes = 8*8 + 3

// AppendFixed appends the fields of format 3, as snapshots and events have them.
func (p *Policy) AppendFixed(b []byte) []byte {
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
	b = appendBits(b, p.Paused, p.RequireToken, p.Short, p.Deleted)
	return appendBits(b, p.Watch, p.BuyerRequired, p.Composed)
}

// ReadFixed reads what AppendFixed wrote, and reports whether it is valid.
func (p *Policy) ReadFixed(b []byte) bool {
	c := cursor{b: b}
	c.fixedPolicy(p)
	return c.done() == ""
}

// fixedPolicy reads what AppendFixed wrote.
func (c *cursor) fixedPolicy(p *Policy) {
	p.Version = c.u64()
	p.SafetyStock, p.MaxPerReservation, p.MaxPerBuyer = Quantity(c.u64()), Quantity(c.u64()), Quantity(c.u64())
	p.DefaultTTL, p.MaxTTL = Millis(c.u64()), Millis(c.u64())
	p.SaleStarts, p.SaleEnds = Millis(c.u64()), Millis(c.u64())
	p.LateConfirm = LateConfirm(c.u8())
	bits, more := c.bits(4), c.bits(3)
	p.Paused, p.RequireToken, p.Short, p.Deleted = bits&1 != 0, bits&2 != 0, bits&4 != 0, bits&8 != 0
	p.Watch, p.BuyerRequired, p.Composed = more&1 != 0, more&2 != 0, more&4 != 0
	ok := p.SafetyStock >= 0 && p.MaxPerReservation >= 0 && p.MaxPerBuyer >= 0 && p.DefaultTTL >= 0 &&
		p.MaxTTL >= 0 && max(p.DefaultTTL, p.MaxTTL) <= MaxTTL && p.LateConfirm <= LateConfirmReject
	c.check(ok, "bad policy")
}

// AppendNewer appends what AppendFixed leaves out of format 5.
func (p *Policy) AppendNewer(b []byte) []byte {
	x := coder{writes: true, out: b}
	x.newerPolicy(p)
	return x.out
}

// ReadNewer reads what AppendNewer wrote, and reports whether it is valid.
func (p *Policy) ReadNewer(b []byte) bool {
	x := coder{cursor: cursor{b: b}}
	x.newerPolicy(p)
	return x.done() == ""
}
