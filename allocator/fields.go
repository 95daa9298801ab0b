package allocator

import "slices"

// An encoded command is one byte for its Kind, followed by its fields in the order of its codeFields method.
// Existing logs must stay readable. An added optional field therefore uses a free flag bit or goes at the end (see
// hasTrailingPart). Any other change of the layout needs another Kind.

// commandFactories has a function for each kind that returns a zeroed command of that kind.
var commands = [...]func(old Command) Command{
	KindReserve:         empty[Reserve],
	KindConfirm:         empty[Confirm],
	KindCancel:          empty[Cancel],
	KindExtend:          empty[Extend],
	KindReturn:          empty[Return],
	KindPutSKU:          empty[PutSKU],
	KindSetPaused:       empty[SetPaused],
	KindRestock:         empty[Restock],
	KindAdjust:          empty[Adjust],
	KindTransferOut:     empty[TransferOut],
	KindTransferIn:      empty[TransferIn],
	KindTransferAck:     empty[TransferAck],
	KindAudit:           empty[Audit],
	KindCountBuyer:      empty[CountBuyer],
	KindKeepReceipts:    empty[KeepReceipts],
	KindShip:            empty[Ship],
	KindShipSold:        empty[ShipSold],
	KindCount:           empty[Count],
	KindChange:          empty[Change],
	KindDeleteSKU:       empty[DeleteSKU],
	KindWait:            empty[Wait],
	KindNoteSupply:      empty[NoteSupply],
	KindEraseBuyer:      empty[EraseBuyer],
	KindMoveStock:       empty[MoveStock],
	KindBeginFacts:      empty[BeginFacts],
	KindTurn:            empty[Turn],
	KindExchange:        empty[Exchange],
	KindSetSales:        empty[SetSales],
	KindRaiseRules:      empty[RaiseRules],
	KindAppendBulkEntry: empty[AppendBulkEntry],
	KindSealKey:         empty[SealKey],
}

// zeroCommand returns a zeroed command of type T. It reuses the memory of old if old has that type.
func empty[T any, C interface {
	*T
	Command
}](old Command) Command {
	c, ok := old.(C)
	if !ok {
		c = new(T)
	}
	*c = *new(T)
	return c
}

// The bits of a Reserve's flags byte, which say which optional parts are present. Most requests use few of the
// parts, and Reserve is the command whose size matters most.
const (
	reserveKeyTime = 1 << iota
	reserveTTL
	reserveBuyer
	reserveBuyerID
	reserveReference
	reserveToken  // This flag has no payload.
	reserveChoice // This flag has no payload.
	reserveInStock
)

func (c *Reserve) fields(x *coder) {
	x.key(&c.Key, &c.Body)
	x.check(c.Key != Key{}, "missing idempotency key")
	has := x.has(c.KeyTime != 0, c.TTL != 0, c.Buyer != Buyer{}, c.BuyerID != "", c.Reference != "",
		c.Token, c.Choice, c.InStock != 0)
	optional(x, has&reserveKeyTime, &c.KeyTime, MaxMoment)
	optional(x, has&reserveTTL, &c.TTL, MaxTTL)
	if has&reserveBuyer != 0 {
		x.buyer(&c.Buyer)
	}
	if has&reserveBuyerID != 0 {
		x.text(&c.BuyerID, 1, MaxBuyerLen)
	}
	if has&reserveReference != 0 {
		x.text(&c.Reference, 1, MaxReferenceLen)
	}
	c.Token = has&reserveToken != 0
	c.Choice = has&reserveChoice != 0
	optional(x, has&reserveInStock, &c.InStock, 1<<MaxLines-1)
	x.lines(&c.Lines)
	x.check(len(c.Lines) > 0, "no lines")
	// A purchase token for several lines requires an extra byte. Routers before format 5 do not write it, so their
	// command is rejected here instead of reaching a replica of their release, which could not apply it.
	if c.Token && len(c.Lines) > 1 {
		x.check(x.has(true) == 1, "purchase token used with multiple SKUs")
	}
}

func (c *Wait) fields(x *coder) {
	(*Reserve)(c).fields(x)
	x.check(len(c.Lines) == 1 && c.TTL != 0 && c.Buyer != Buyer{} && !c.Choice && c.InStock == 0, "incomplete")
	x.when(&c.Behind)
}

func (c *Turn) fields(x *coder) { x.id(&c.ID) }

func (c *Confirm) fields(x *coder) {
	x.id(&c.ID)
	x.lines(&c.Lines)
	if x.beforeLeft(c.IfMatch != 0) {
		number(x, &c.IfMatch, 1, 1<<64-1)
	}
	x.left(&c.Left)
}

func (c *Cancel) fields(x *coder) { x.id(&c.ID) }

func (c *Extend) fields(x *coder) {
	x.id(&c.ID)
	number(x, &c.TTL, 1, MaxTTL)
}

// The bits of a Change's flags byte, which say which optional parts are present.
const (
	changeKeyTime = 1 << iota
	changeIfMatch
	changeTTL
	changeBuyer
	changeReference
	changeChoice // This flag has no payload.
	changeInStock
)

func (c *Change) fields(x *coder) {
	x.key(&c.Key, &c.Body)
	x.check(c.Key != Key{}, "missing idempotency key")
	x.id(&c.ID)
	has := x.has(c.KeyTime != 0, c.IfMatch != 0, c.TTL != 0, c.Buyer != Buyer{},
		c.HasReference, c.Choice, c.InStock != 0)
	optional(x, has&changeKeyTime, &c.KeyTime, MaxMoment)
	optional(x, has&changeIfMatch, &c.IfMatch, 1<<64-1)
	optional(x, has&changeTTL, &c.TTL, MaxTTL)
	if has&changeBuyer != 0 {
		x.buyer(&c.Buyer)
		x.text(&c.BuyerID, 1, MaxBuyerLen)
	}
	c.HasReference = has&changeReference != 0
	if c.HasReference {
		x.text(&c.Reference, 0, MaxReferenceLen)
	}
	c.Choice = has&changeChoice != 0
	optional(x, has&changeInStock, &c.InStock, 1<<MaxLines-1)
	x.lines(&c.Lines)
	x.left(&c.Left)
}

func (c *Exchange) fields(x *coder) {
	x.key(&c.Key, &c.Body)
	x.check(c.Key != Key{}, "missing idempotency key")
	x.id(&c.ID)
	number(x, &c.KeyTime, 0, MaxMoment)
	x.flags(&c.Choice)
	number(x, &c.InStock, 0, 1<<MaxLines-1)
	x.lines(&c.InsteadOf)
	x.room, x.spare = x.spare, x.room // The second list must not overwrite the first.
	x.lines(&c.Lines)
	x.check(len(c.Lines)+len(c.InsteadOf) > 0, "no lines")
	for _, l := range c.Lines {
		x.check(!slices.ContainsFunc(c.InsteadOf, func(o Line) bool { return o.SKU == l.SKU }), "SKU exchanged for itself")
	}
	x.left(&c.Left)
}

func (c *Return) fields(x *coder) {
	x.key(&c.Key, &c.Body)
	x.id(&c.ID)
	x.lines(&c.Lines)
	c.Late = x.more(c.Late)
	if !c.Late {
		return
	}
	number(x, &c.KeyTime, 0, MaxMoment)
	x.bytes(c.Buyer[:])
	if x.more(c.Unkeyed || c.From != FromEither || c.WriteOff || c.At != 0) {
		has := x.has(c.Unkeyed, c.From == FromUnshipped, c.From == FromShipped, c.WriteOff, c.At != 0)
		c.Unkeyed = has&1 != 0
		c.From = ReturnFrom(has >> 1 & 3)
		c.WriteOff = has&8 != 0
		x.check(has != 0 && c.From <= FromShipped, "unknown flag")
		optional(x, has&16, &c.At, MaxMoment)
	}
}

func (c *Ship) fields(x *coder) {
	x.key(&c.Key, &c.Body)
	x.id(&c.ID)
	x.lines(&c.Lines)
	number(x, &c.KeyTime, 0, MaxMoment)
	x.when(&c.At)
}

func (c *ShipSold) fields(x *coder) {
	x.sku(&c.SKU)
	number(x, &c.Before, 0, MaxMoment)
	x.when(&c.At)
}

func (c *PutSKU) fields(x *coder) {
	x.key(&c.Key, &c.Body)
	x.sku(&c.SKU)
	x.policy(&c.Policy)
	x.flags(&c.HasOnHand, &c.IfNoneMatch, &c.Paused)
	number(x, &c.OnHand, 0, MaxQuantity)
	x.check(c.HasOnHand || c.OnHand == 0, "quantity set without the on-hand flag")
	hasNoStock := c.OnHand|c.Policy.SafetyStock|c.Policy.BackorderLimit == 0
	x.check(!c.Policy.Composed || hasNoStock, "stock set on a SKU with components")
	number(x, &c.IfMatch, 0, 1<<64-1)
	x.blob(&c.Metadata, MaxMetadataLen, "metadata too long")
	x.left(&c.Left)
}

func (c *SetPaused) fields(x *coder) {
	x.sku(&c.SKU)
	x.flags(&c.Paused)
	if x.more(c.IfMatch != 0) {
		number(x, &c.IfMatch, 1, 1<<64-1)
		x.word(&c.Job)
	}
}

func (c *Restock) fields(x *coder) {
	x.key(&c.Key, &c.Body)
	x.sku(&c.SKU)
	number(x, &c.Quantity, 1, MaxQuantity)
	x.text(&c.Reference, 0, MaxReferenceLen)
	if x.more(c.At|c.KeyTime != 0) {
		number(x, &c.At, 0, MaxMoment)
		x.when(&c.KeyTime)
		x.check(c.At|c.KeyTime != 0, "empty part")
	}
}

func (c *Adjust) fields(x *coder) {
	x.key(&c.Key, &c.Body)
	x.sku(&c.SKU)
	x.difference(&c.Delta)
	x.check(c.Delta != 0 && c.Delta >= -MaxQuantity && c.Delta <= MaxQuantity, "quantity out of range")
	x.text(&c.Reason, 0, MaxReferenceLen)
	if x.beforeLeft(c.At|c.KeyTime|c.UndoSince != 0) {
		number(x, &c.At, 0, MaxMoment)
		if x.beforeLeft(c.KeyTime|c.UndoSince != 0) {
			number(x, &c.KeyTime, 0, MaxMoment)
			number(x, &c.UndoSince, 0, MaxMoment)
			x.check(c.KeyTime|c.UndoSince != 0, "empty part")
		}
		x.check(c.At|c.KeyTime|c.UndoSince != 0, "empty part")
	}
	x.left(&c.Left)
}

func (c *Count) fields(x *coder) {
	x.key(&c.Key, &c.Body)
	x.sku(&c.SKU)
	number(x, &c.Counted, 0, MaxOnHand)
	x.difference(&c.Booked)
	x.text(&c.Reason, 0, MaxReferenceLen)
	number(x, &c.KeyTime, 0, MaxMoment)
	dated := c.At != 0
	x.flags(&c.Repeat, &dated)
	if dated {
		number(x, &c.At, 1, MaxMoment)
	}
	x.left(&c.Left)
}

func (c *DeleteSKU) fields(x *coder) {
	x.sku(&c.SKU)
	number(x, &c.IfMatch, 0, 1<<64-1)
}

func (c *NoteSupply) fields(x *coder) {
	x.sku(&c.SKU)
	number(x, &c.Left, 0, 2*MaxOnHand)
}

func (c *MoveStock) fields(x *coder) {
	x.key(&c.Key, &c.Body)
	x.sku(&c.SKU)
	x.sku(&c.To)
	x.check(c.SKU != c.To, "move to the same SKU")
	x.policy(&c.Policy)
	number(x, &c.Quantity, 1, MaxQuantity)
	x.backAt(&c.BackAt)
	hasKeyTime := c.KeyTime != 0
	x.flags(&c.Back, &c.Repeat, &hasKeyTime)
	if hasKeyTime {
		number(x, &c.KeyTime, 1, MaxMoment)
	}
	x.left(&c.Left)
}

func (c *TransferOut) fields(x *coder) {
	x.sku(&c.SKU)
	number(x, &c.To, 0, MaxShards-1)
	number(x, &c.Quantity, 0, MaxOnHand)
	x.flags(&c.Open)
}

func (c *TransferIn) fields(x *coder) {
	number(x, &c.From, 0, MaxShards-1)
	number(x, &c.First, 1, MaxSeq)
	n := len(c.Messages)
	number(x, &n, 1, MaxMessages)
	if !x.writes {
		c.Messages = x.letters(n)
	}
	for i := range c.Messages {
		c.Messages[i].fields(x)
	}
}

// allocMessages returns n zeroed messages to decode into. It fails if the remaining input is too short for n
// messages.
func (x *coder) letters(n int) []Message {
	const least = 5 // The minimum length of an encoded message.
	if n > (len(x.b)-x.at)/least {
		x.fail("too short")
		return nil
	}
	if n > cap(x.messages) {
		x.messages = make([]Message, n)
	}
	clear(x.messages[:n])
	return x.messages[:n]
}

func (m *Message) fields(x *coder) {
	number(x, &m.Kind, MessageUnits, messageEnd-1)
	x.sku(&m.SKU)
	switch m.Kind {
	case MessageGone, MessageLeft, MessagePromised:
		x.difference(&m.Quantity)
		x.check(m.Quantity != 0, "quantity out of range")
		number(x, &m.Policy.Born, 0, MaxMoment)
		if m.Kind == MessageLeft {
			number(x, &m.Ticket, 1, uint64(MaxMoment))
		}
		return
	case MessageWaits, MessageOffer, MessageOfferAhead, MessageHeldAhead, MessageSoldAhead, MessageCame:
		number(x, &m.Quantity, 0, MaxQuantity)
		number(x, &m.Ticket, 1, 1<<64-1)
		x.check(m.Quantity > 0 || !m.Kind.Ahead(), "quantity out of range")
		if m.Kind.Word() {
			number(x, &m.Policy.Born, 0, MaxMoment)
			return
		}
	case MessageMoved:
		number(x, &m.Quantity, 1, MaxOnHand)
		x.sku(&m.From)
		number(x, &m.Ticket, 0, uint64(MaxMoment))
		x.backAt(&m.BackAt)
	case MessageReturned:
		number(x, &m.Quantity, 1, MaxQuantity)
		number(x, &m.Ticket, 1, uint64(MaxMoment))
	case MessagePolicy:
		number(x, &m.Quantity, 0, 0)
	default:
		number(x, &m.Quantity, 1, MaxOnHand)
	}
	x.policy(&m.Policy)
}

func (c *TransferAck) fields(x *coder) {
	number(x, &c.To, 0, MaxShards-1)
	number(x, &c.Through, 0, 1<<64-1)
}

func (c *Audit) fields(x *coder) {
	number(x, &c.Applied, 0, 1<<64-1)
	x.word(&c.Hash)
}

func (c *CountBuyer) fields(x *coder) {
	x.sku(&c.SKU)
	x.buyer(&c.Buyer)
	x.flags(&c.Reset)
	if x.more(c.Group[0] != 0) {
		x.group(&c.Group)
		x.check(c.Group[0] != 0, "empty part")
	}
}

func (c *EraseBuyer) fields(x *coder) {
	x.buyer(&c.Buyer)
	x.text(&c.BuyerID, 1, MaxBuyerLen)
	number(x, &c.Part, 0, MaxSeq)
	number(x, &c.Parts, 0, MaxSeq)
	x.check(c.Part < max(c.Parts, 1), "no such part")
}

func (c *KeepReceipts) fields(x *coder) { number(x, &c.For, 1, MaxReturnsFor) }

func (c *BeginFacts) fields(*coder) {}

func (c *SetSales) fields(x *coder) { number(x, &c.Turn, 0, 1<<32-1) }

// The following methods encode or decode parts that several commands share.

func (x *coder) key(k *Key, body *Fingerprint) {
	x.bytes(k[:])
	x.word((*uint64)(body))
}

func (x *coder) id(id *ReservationID) {
	number(x, &id.Shard, 0, MaxShards-1)
	number(x, &id.Seq, 1, MaxSeq)
}

func (x *coder) buyer(b *Buyer) {
	x.bytes(b[:])
	x.check(*b != Buyer{}, "empty buyer")
}

// lines encodes or decodes a list of lines, which must be sorted by SKU.
func (x *coder) lines(all *[]Line) {
	if x.writes {
		x.out = appendLines(x.out, *all)
		return
	}
	n := int(x.upTo(MaxLines, "too many lines"))
	if n == 0 {
		return
	}
	if n > cap(x.room) {
		x.room = make([]Line, n)
	}
	lines := x.room[:n]
	for i := range lines {
		l := &lines[i]
		l.SKU = SKU(x.lend(x.cursor.sku()))
		l.Quantity = Quantity(x.uvarint())
		x.check(l.Quantity >= 1 && l.Quantity <= MaxQuantity, "quantity out of range")
		x.check(i == 0 || lines[i-1].SKU < l.SKU, "lines out of order")
	}
	*all = lines
}

// clusterAvailable encodes or decodes an optional ClusterAvailable at the end of a command.
func (x *coder) left(l *Left) {
	if x.more(l.SKU != "") {
		x.sku(&l.SKU)
		number(x, &l.Units, 0, MaxOnHand)
	}
}

// hasMarkedPart reports whether an optional part follows, in a command that can end with a ClusterAvailable. That
// field must stay last, because leaders append it to the encoded command. A zero byte marks the optional part. The
// marker is unambiguous, because a ClusterAvailable starts with the length of a SKU, which is never zero.
func (x *coder) beforeLeft(there bool) bool {
	switch {
	case x.writes && there:
		x.out = append(x.out, 0)
	case !x.writes && x.at < len(x.b) && x.b[x.at] == 0:
		x.at++
		return true
	}
	return there
}

// trailingTime encodes or decodes an optional time at the end of a command. A time of zero is omitted.
func (x *coder) when(v *Millis) {
	if x.more(*v != 0) {
		number(x, v, 1, MaxMoment)
	}
}

func (x *coder) backAt(at *Millis) {
	number(x, at, 0, MaxBackAt)
	x.check(*at%BackAtUnit == 0, "back_at out of range")
}

// blob encodes or decodes up to maxLen opaque bytes.
func (x *coder) blob(b *[]byte, maxLen int, tooLong string) {
	if x.writes {
		x.out = appendText(x.out, *b)
		return
	}
	*b = x.cursor.text(maxLen, tooLong)
	if x.copies {
		*b = append([]byte(nil), *b...)
	}
}

func (x *coder) policy(p *Policy) {
	number(x, &p.Version, 0, 1<<64-1)
	for _, q := range [...]*Quantity{&p.SafetyStock, &p.MaxPerReservation, &p.MaxPerBuyer} {
		number(x, q, 0, MaxOnHand)
	}
	number(x, &p.DefaultTTL, 0, MaxTTL)
	number(x, &p.MaxTTL, 0, MaxTTL)
	number(x, &p.SaleStarts, 0, MaxMoment)
	number(x, &p.SaleEnds, 0, MaxMoment)
	reject := p.LateConfirm == LateConfirmReject
	born := p.Born != 0
	ahead := p.BackorderLimit|p.LowAt != 0
	newer := p.NeedsFacts()
	x.flags(&reject, &p.Composed, &newer)
	if newer {
		x.newerPolicy(p)
		x.check(p.NeedsFacts(), "empty part")
	}
	x.flags(&p.Paused, &p.Watch, &p.RequireToken, &p.Short, &p.BuyerRequired, &p.Deleted, &born, &ahead)
	if reject && !x.writes {
		p.LateConfirm = LateConfirmReject
	}
	if born {
		number(x, &p.Born, 1, MaxMoment)
	}
	if ahead {
		number(x, &p.BackorderLimit, 0, MaxOnHand)
		number(x, &p.LowAt, 0, MaxOnHand)
		x.check(p.BackorderLimit|p.LowAt != 0, "empty part")
	}
}

// format5Policy encodes or decodes the policy fields that format 5 introduced.
func (x *coder) newerPolicy(p *Policy) {
	number(x, &p.ExpectedAt, 0, MaxMoment)
	number(x, &p.MaxHold, 0, MaxTTL)
	x.group(&p.Group)
}

func (x *coder) group(g *Group) {
	if x.writes {
		x.out = appendText(x.out, g.name())
		return
	}
	name := x.cursor.text(MaxGroupLen, "group name too long")
	x.check(!slices.Contains(name, 0), "malformed group name")
	copy(g[:], name)
}

// AppendTo appends l to an encoded Confirm, Change, Exchange, PutSKU, Adjust, InventoryCount or MoveStock that does
// not contain a ClusterAvailable yet. The field is always the last part of those commands. A zero value appends
// nothing.
func (l Left) AppendTo(command []byte) []byte {
	x := coder{writes: true, out: command}
	x.left(&l)
	return x.out
}
