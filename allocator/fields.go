package allocator

import "slices"

// An encoded command is one byte for its Kind, followed by its fields in the order of its codeFields method.
// Existing logs must stay readable. An added optional field therefore uses a free flag bit or goes at the end (see
// hasTrailingPart). Any other change of the layout needs another Kind.

// commandFactories has a function for each kind that returns a zeroed command of that kind.
var commandFactories = [...]func(old Command) Command{
	KindReserve:               zeroCommand[Reserve],
	KindConfirm:               zeroCommand[Confirm],
	KindCancel:                zeroCommand[Cancel],
	KindExtend:                zeroCommand[Extend],
	KindReturn:                zeroCommand[Return],
	KindPutSKU:                zeroCommand[PutSKU],
	KindSetPaused:             zeroCommand[SetPaused],
	KindRestock:               zeroCommand[Restock],
	KindAdjust:                zeroCommand[Adjust],
	KindTransferOut:           zeroCommand[TransferOut],
	KindTransferIn:            zeroCommand[TransferIn],
	KindTransferAck:           zeroCommand[TransferAck],
	KindVerifyStateHash:       zeroCommand[VerifyStateHash],
	KindCountBuyerUnits:       zeroCommand[CountBuyerUnits],
	KindSetReturnWindow:       zeroCommand[SetReturnWindow],
	KindShip:                  zeroCommand[Ship],
	KindShipSoldBefore:        zeroCommand[ShipSoldBefore],
	KindInventoryCount:        zeroCommand[InventoryCount],
	KindChange:                zeroCommand[Change],
	KindDeleteSKU:             zeroCommand[DeleteSKU],
	KindJoinWaitlist:          zeroCommand[JoinWaitlist],
	KindReportStockLevel:      zeroCommand[ReportStockLevel],
	KindEraseBuyer:            zeroCommand[EraseBuyer],
	KindMoveStock:             zeroCommand[MoveStock],
	KindEnableFormat5:         zeroCommand[EnableFormat5],
	KindActivateWaitlistEntry: zeroCommand[ActivateWaitlistEntry],
	KindExchange:              zeroCommand[Exchange],
	KindSetSalesState:         zeroCommand[SetSalesState],
	KindRaiseRules:            zeroCommand[RaiseRules],
	KindAppendBulkEntry:       zeroCommand[AppendBulkEntry],
	KindSealKey:               zeroCommand[SealKey],
	KindCancelShipment:        zeroCommand[CancelShipment],
	KindResetBuyerCounts:      zeroCommand[ResetBuyerCounts],
	KindClearWaitlist:         zeroCommand[ClearWaitlist],
	KindActivateShard:         zeroCommand[ActivateShard],
	KindReenterOrder:          zeroCommand[ReenterOrder],
}

// zeroCommand returns a zeroed command of type T. It reuses the memory of old if old has that type.
func zeroCommand[T any, C interface {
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
	reserveFlagKeyTime = 1 << iota
	reserveFlagTTL
	reserveFlagBuyer
	reserveFlagBuyerID
	reserveFlagReference
	reserveFlagPurchaseToken // This flag has no payload.
	reserveFlagAlternatives  // This flag has no payload.
	reserveFlagNoBackorder
)

func (c *Reserve) codeFields(x *coder) {
	c.codeFieldsSharedWithWaitlist(x)
	x.bundles(&c.Bundles)
	if hasScope := !c.TokenScope.IsZero(); x.hasTrailingPart(c.RejectOnly || hasScope) {
		x.boolFlags(&c.RejectOnly, &hasScope)
		x.check(c.RejectOnly || hasScope, "empty part")
		if hasScope {
			c.codeTokenScope(x)
		}
	}
}

func (c *Reserve) codeTokenScope(x *coder) {
	c.TokenScope.codeFields(x)
	x.check(!c.HasPurchaseToken, "two purchase tokens")
}

func (c *Reserve) codeFieldsSharedWithWaitlist(x *coder) {
	x.keyAndFingerprint(&c.Key, &c.Fingerprint)
	x.check(c.Key != Key{}, "missing idempotency key")
	has := x.presenceBits(c.KeyTime != 0, c.TTL != 0, c.Buyer != BuyerHash{}, c.BuyerID != "", c.Reference != "",
		c.HasPurchaseToken, c.HasAlternatives, !c.NoBackorder.IsZero())
	codeOptionalNumber(x, has&reserveFlagKeyTime, &c.KeyTime, MaxLogTime)
	codeOptionalNumber(x, has&reserveFlagTTL, &c.TTL, MaxTTL)
	if has&reserveFlagBuyer != 0 {
		x.buyer(&c.Buyer)
	}
	if has&reserveFlagBuyerID != 0 {
		x.text(&c.BuyerID, 1, MaxBuyerIDLen)
	}
	if has&reserveFlagReference != 0 {
		x.text(&c.Reference, 1, MaxReferenceLen)
	}
	c.HasPurchaseToken = has&reserveFlagPurchaseToken != 0
	c.HasAlternatives = has&reserveFlagAlternatives != 0
	x.optionalLineSet(has&reserveFlagNoBackorder, &c.NoBackorder)
	x.lines(&c.Lines)
	x.check(len(c.Lines) > 0, "no lines")
	// A purchase token for several lines requires an extra byte, which is part of the stored encoding.
	if c.HasPurchaseToken && len(c.Lines) > 1 {
		x.check(x.presenceBits(true) == 1, "purchase token used with multiple SKUs")
	}
}

func (c *JoinWaitlist) codeFields(x *coder) {
	(*Reserve)(c).codeFieldsSharedWithWaitlist(x)
	x.check(len(c.Lines) == 1 && c.TTL != 0 && c.Buyer != BuyerHash{}, "incomplete")
	x.check(!c.HasAlternatives && c.NoBackorder.IsZero(), "alternatives on a waitlist")
	if x.hasZeroPrefixedPart(!c.TokenScope.IsZero()) {
		(*Reserve)(c).codeTokenScope(x)
	}
	x.trailingTime(&c.EligibleAt)
}

func (c *ActivateWaitlistEntry) codeFields(x *coder) { x.reservationID(&c.ID) }

func (c *Confirm) codeFields(x *coder) {
	x.reservationID(&c.ID)
	x.lines(&c.Lines)
	if x.hasZeroPrefixedPart(c.IfMatch != 0) {
		codeNumber(x, &c.IfMatch, 1, 1<<64-1)
	}
	x.clusterAvailable(&c.ClusterAvailable)
}

func (c *Cancel) codeFields(x *coder) { x.reservationID(&c.ID) }

func (c *Extend) codeFields(x *coder) {
	x.reservationID(&c.ID)
	codeNumber(x, &c.TTL, 1, MaxTTL)
}

// The bits of a Change's flags byte, which say which optional parts are present.
const (
	changeFlagKeyTime = 1 << iota
	changeFlagIfMatch
	changeFlagTTL
	changeFlagBuyer
	changeFlagReference
	changeFlagAlternatives // This flag has no payload.
	changeFlagNoBackorder
	changeFlagRejectOnly // This flag has no payload.
)

func (c *Change) codeFields(x *coder) {
	x.keyAndFingerprint(&c.Key, &c.Fingerprint)
	x.check(c.Key != Key{}, "missing idempotency key")
	x.reservationID(&c.ID)
	has := x.presenceBits(c.KeyTime != 0, c.IfMatch != 0, c.TTL != 0, c.NewBuyer != BuyerHash{},
		c.HasNewReference, c.HasAlternatives, !c.NoBackorder.IsZero(), c.RejectOnly)
	codeOptionalNumber(x, has&changeFlagKeyTime, &c.KeyTime, MaxLogTime)
	codeOptionalNumber(x, has&changeFlagIfMatch, &c.IfMatch, 1<<64-1)
	codeOptionalNumber(x, has&changeFlagTTL, &c.TTL, MaxTTL)
	if has&changeFlagBuyer != 0 {
		x.buyer(&c.NewBuyer)
		x.text(&c.NewBuyerID, 1, MaxBuyerIDLen)
	}
	c.HasNewReference = has&changeFlagReference != 0
	if c.HasNewReference {
		x.text(&c.NewReference, 0, MaxReferenceLen)
	}
	c.HasAlternatives = has&changeFlagAlternatives != 0
	c.RejectOnly = has&changeFlagRejectOnly != 0
	x.optionalLineSet(has&changeFlagNoBackorder, &c.NoBackorder)
	x.lines(&c.Lines)
	x.bundles(&c.Bundles)
	x.clusterAvailable(&c.ClusterAvailable)
}

func (c *Exchange) codeFields(x *coder) {
	x.keyAndFingerprint(&c.Key, &c.Fingerprint)
	x.check(c.Key != Key{}, "missing idempotency key")
	x.reservationID(&c.ID)
	codeNumber(x, &c.KeyTime, 0, MaxLogTime)
	x.boolFlags(&c.HasAlternatives, &c.RejectOnly, &c.WithinLimitGroup)
	x.lineSet(&c.NoBackorder)
	x.linesUsing(&x.removedLineBuf, &c.RemovedLines)
	x.lines(&c.Lines)
	x.check(len(c.Lines)+len(c.RemovedLines) > 0, "no lines")
	x.check(!haveCommonSKU(c.Lines, c.RemovedLines), "SKU exchanged for itself")
	x.bundles(&c.Bundles)
	x.clusterAvailable(&c.ClusterAvailable)
}

// haveCommonSKU reports whether a SKU is in both lists, which must be sorted by SKU.
func haveCommonSKU(a, b []Line) bool {
	for len(a) > 0 && len(b) > 0 {
		switch {
		case a[0].SKU < b[0].SKU:
			a = a[1:]
		case a[0].SKU > b[0].SKU:
			b = b[1:]
		default:
			return true
		}
	}
	return false
}

func (c *Return) codeFields(x *coder) {
	x.keyAndFingerprint(&c.Key, &c.Fingerprint)
	x.reservationID(&c.ID)
	x.lines(&c.Lines)
	c.AllowPurged = x.hasTrailingPart(c.AllowPurged)
	if !c.AllowPurged {
		return
	}
	codeNumber(x, &c.KeyTime, 0, MaxLogTime)
	x.bytes(c.Buyer[:])
	if x.hasTrailingPart(c.WithoutClientKey || c.From != FromEither || c.WriteOff || c.At != 0 || c.ReplayOnly) {
		has := x.presenceBits(c.WithoutClientKey, c.From == FromUnshipped, c.From == FromShipped, c.WriteOff, c.At != 0,
			c.ReplayOnly)
		c.WithoutClientKey = has&1 != 0
		c.From = ReturnSource(has >> 1 & 3)
		c.WriteOff = has&8 != 0
		c.ReplayOnly = has&32 != 0
		x.check(has != 0 && c.From <= FromShipped, "unknown flag")
		codeOptionalNumber(x, has&16, &c.At, MaxLogTime)
	}
}

func (c *Ship) codeFields(x *coder) {
	x.keyAndFingerprint(&c.Key, &c.Fingerprint)
	x.reservationID(&c.ID)
	x.lines(&c.Lines)
	codeNumber(x, &c.KeyTime, 0, MaxLogTime)
	x.trailingTime(&c.At)
}

func (c *CancelShipment) codeFields(x *coder) {
	x.keyAndFingerprint(&c.Key, &c.Fingerprint)
	x.check(c.Key != Key{}, "missing idempotency key")
	x.reservationID(&c.ID)
	x.lines(&c.Lines)
	codeNumber(x, &c.KeyTime, 0, MaxLogTime)
	codeNumber(x, &c.At, 0, MaxLogTime)
}

func (c *ShipSoldBefore) codeFields(x *coder) {
	x.sku(&c.SKU)
	codeNumber(x, &c.Before, 0, MaxLogTime)
	if x.hasZeroPrefixedPart(c.Key != Key{}) {
		x.bytes(c.Key[:])
		x.check(c.Key != Key{}, "empty part")
	}
	x.trailingTime(&c.At)
}

func (c *PutSKU) codeFields(x *coder) {
	x.keyAndFingerprint(&c.Key, &c.Fingerprint)
	x.sku(&c.SKU)
	x.policy(&c.Policy)
	isNegative := c.OnHand < 0
	isPlanned := c.PlannedVersion != 0
	isCount := c.CountedAt != 0
	x.boolFlags(&c.HasOnHand, &c.IfNoneMatch, &c.Paused, &isNegative, &isPlanned, &c.PlannedAbsent, &c.OnlyIfChanged, &isCount)
	if isCount {
		codeNumber(x, &c.CountedAt, 1, MaxLogTime)
		x.check(c.HasOnHand && !c.Policy.IsBundle && !c.Policy.Untracked, "count without stock")
	}
	if isPlanned {
		codeNumber(x, &c.PlannedVersion, 1, 1<<64-1)
	}
	if isNegative {
		missing := -c.OnHand
		codeNumber(x, &missing, 1, MaxQuantity)
		c.OnHand = -missing
	} else {
		codeNumber(x, &c.OnHand, 0, MaxQuantity)
	}
	x.check(c.HasOnHand || c.OnHand == 0, "quantity set without the on-hand flag")
	hasNoStock := c.OnHand|c.Policy.SafetyStock|c.Policy.BackorderLimit == 0
	x.check(!c.Policy.IsBundle || hasNoStock, "stock set on a SKU with components")
	canBeUntracked := hasNoStock && c.Policy.LowAt == 0 && !c.Policy.IsBundle
	x.check(!c.Policy.Untracked || canBeUntracked, "stock or components set on an untracked SKU")
	codeNumber(x, &c.IfMatch, 0, 1<<64-1)
	x.blob(&c.Metadata, MaxMetadataLen, "metadata too long")
	x.clusterAvailable(&c.ClusterAvailable)
}

func (c *SetPaused) codeFields(x *coder) {
	x.sku(&c.SKU)
	hasKey := c.Key != Key{}
	isPlanned := c.PlannedVersion != 0
	hasJobAlone := c.hasJobAlone()
	continuesStop := c.StoppedSince != 0
	x.boolFlags(&c.Paused, &hasKey, &isPlanned, &hasJobAlone, &continuesStop)
	if hasKey {
		x.keyWithTime(&c.Key, &c.Fingerprint, &c.KeyTime)
	}
	if isPlanned {
		codeNumber(x, &c.PlannedVersion, 1, 1<<64-1)
	}
	if continuesStop {
		codeNumber(x, &c.StoppedSince, 1, MaxLogTime)
		x.check(c.Paused, "start of a stop set on a resume")
	}
	if hasJobAlone {
		x.fixedUint64(&c.Job)
		x.check(c.Job != 0, "empty part")
	} else if x.hasTrailingPart(c.IfMatch != 0) {
		codeNumber(x, &c.IfMatch, 1, 1<<64-1)
		x.fixedUint64(&c.Job)
	}
}

// hasJobAlone reports whether the command has a job without IfMatch, which format 12 cannot express.
func (c *SetPaused) hasJobAlone() bool { return c.Job != 0 && c.IfMatch == 0 }

func (c *Restock) codeFields(x *coder) {
	x.keyAndFingerprint(&c.Key, &c.Fingerprint)
	x.sku(&c.SKU)
	codeNumber(x, &c.Quantity, 1, MaxQuantity)
	x.text(&c.Reference, 0, MaxReferenceLen)
	if x.hasTrailingPart(c.hasOptionalFields()) {
		codeNumber(x, &c.At, 0, MaxLogTime)
		hasFormerKey := c.FormerKey != Key{}
		if x.hasZeroPrefixedPart(c.FollowsReturn || hasFormerKey) {
			x.boolFlags(&c.MayDiscard, &hasFormerKey)
			c.FollowsReturn = !hasFormerKey // The restock of a return has always had the same key.
			x.check(c.FollowsReturn || !c.MayDiscard, "former key on the restock of a return")
			if hasFormerKey {
				x.bytes(c.FormerKey[:])
				x.check(c.FormerKey != Key{}, "empty part")
			} else {
				codeNumber(x, &c.ReturnedAfter, 0, MaxLogTime)
			}
		}
		x.trailingTime(&c.KeyTime)
		x.check(c.hasOptionalFields(), "empty part")
	}
}

func (c *Restock) hasOptionalFields() bool {
	return c.At|c.KeyTime != 0 || c.FollowsReturn || c.FormerKey != Key{}
}

func (c *Adjust) codeFields(x *coder) {
	x.keyAndFingerprint(&c.Key, &c.Fingerprint)
	x.sku(&c.SKU)
	x.signedDelta(&c.Delta)
	x.check(c.Delta != 0 && c.Delta >= -MaxQuantity && c.Delta <= MaxQuantity, "quantity out of range")
	x.text(&c.Reason, 0, MaxReferenceLen)
	if x.hasZeroPrefixedPart(c.At != 0 || c.hasFormat6Fields()) {
		codeNumber(x, &c.At, 0, MaxLogTime)
		if x.hasZeroPrefixedPart(c.hasFormat6Fields()) {
			codeNumber(x, &c.KeyTime, 0, MaxLogTime)
			codeNumber(x, &c.FirstUndoAttemptAt, 0, MaxLogTime)
			c.codeShortfallAndOriginal(x)
			x.check(c.hasFormat6Fields(), "empty part")
		}
		x.check(c.At != 0 || c.hasFormat6Fields(), "empty part")
	}
	x.clusterAvailable(&c.ClusterAvailable)
}

// codeShortfallAndOriginal encodes or decodes AllowNegative and OriginalSentAt. Before format 13, a marker without a payload
// stood for AllowNegative. A second marker says that both fields follow.
func (c *Adjust) codeShortfallAndOriginal(x *coder) {
	switch {
	case !x.hasZeroPrefixedPart(c.AllowNegative || c.OriginalSentAt != 0):
	case !x.hasZeroPrefixedPart(c.OriginalSentAt != 0):
		c.AllowNegative = true
	default:
		x.boolFlags(&c.AllowNegative)
		codeNumber(x, &c.OriginalSentAt, 1, MaxLogTime)
		x.check(c.At != 0 && c.FirstUndoAttemptAt != 0, "time of an original without an undo")
	}
}

func (c *Adjust) hasFormat6Fields() bool {
	return c.KeyTime != 0 || c.FirstUndoAttemptAt != 0 || c.AllowNegative
}

func (c *InventoryCount) codeFields(x *coder) {
	x.keyAndFingerprint(&c.Key, &c.Fingerprint)
	x.sku(&c.SKU)
	codeNumber(x, &c.Counted, 0, MaxOnHand)
	x.signedDelta(&c.Booked)
	x.text(&c.Reason, 0, MaxReferenceLen)
	codeNumber(x, &c.KeyTime, 0, MaxLogTime)
	hasTime := c.At != 0
	isUndo := c.IsUndo()
	x.boolFlags(&c.ReplayOnly, &hasTime, &isUndo)
	if hasTime {
		codeNumber(x, &c.At, 1, MaxLogTime)
	}
	if isUndo {
		c.Undo.codeFields(x)
	}
	x.clusterAvailable(&c.ClusterAvailable)
}

func (c *DeleteSKU) codeFields(x *coder) {
	x.sku(&c.SKU)
	codeNumber(x, &c.IfMatch, 0, 1<<64-1)
	if x.hasTrailingPart(c.IfStockStamp != 0) {
		codeNumber(x, &c.IfStockStamp, 1, 1<<64-1)
	}
}

func (c *ReportStockLevel) codeFields(x *coder) {
	x.sku(&c.SKU)
	c.Unsold = min(c.Unsold, 2*MaxOnHand) // Returns can raise the stock further, which changes no alert level.
	codeNumber(x, &c.Unsold, 0, 2*MaxOnHand)
}

func (c *MoveStock) codeFields(x *coder) {
	x.keyAndFingerprint(&c.Key, &c.Fingerprint)
	x.sku(&c.SKU)
	x.sku(&c.To)
	x.check(c.SKU != c.To, "move to the same SKU")
	x.policy(&c.Policy)
	codeNumber(x, &c.Quantity, 1, MaxQuantity)
	x.moveBackTime(&c.BackAt)
	hasKeyTime := c.KeyTime != 0
	isDated := c.At != 0
	x.boolFlags(&c.EndsAllocation, &c.ReplayOnly, &hasKeyTime, &c.OnlyAllocated, &isDated)
	if hasKeyTime {
		codeNumber(x, &c.KeyTime, 1, MaxLogTime)
	}
	if isDated {
		codeNumber(x, &c.At, 1, MaxLogTime)
		x.check(c.BackAt == 0 && !c.OnlyAllocated && !c.EndsAllocation, "time set on an allocation")
	}
	x.clusterAvailable(&c.ClusterAvailable)
}

func (c *TransferOut) codeFields(x *coder) {
	x.sku(&c.SKU)
	codeNumber(x, &c.To, 0, MaxShards-1)
	codeNumber(x, &c.Quantity, 0, MaxOnHand)
	x.boolFlags(&c.OpenBucket)
}

func (c *TransferIn) codeFields(x *coder) {
	codeNumber(x, &c.From, 0, MaxShards-1)
	codeNumber(x, &c.FirstSeq, 1, MaxSeq)
	n := len(c.Messages)
	codeNumber(x, &n, 1, MaxMessagesPerTransfer)
	if !x.encoding {
		c.Messages = x.allocMessages(n)
	}
	for i := range c.Messages {
		c.Messages[i].codeFields(x)
	}
}

// allocMessages returns n zeroed messages to decode into. It fails if the remaining input is too short for n
// messages.
func (x *coder) allocMessages(n int) []Message {
	const minMessageLen = 5 // The minimum length of an encoded message.
	if n > (len(x.buf)-x.offset)/minMessageLen {
		x.fail("too short")
		return nil
	}
	if n > cap(x.messageBuf) {
		x.messageBuf = make([]Message, n)
	}
	clear(x.messageBuf[:n])
	return x.messageBuf[:n]
}

func (m *Message) codeFields(x *coder) {
	codeNumber(x, &m.Kind, MessageUnits, messageKindCount-1)
	x.sku(&m.SKU)
	switch m.Kind {
	case MessageShipped, MessageShippedAt, MessageBackorderTotalChanged:
		x.signedDelta(&m.Quantity)
		x.check(m.Quantity != 0, "quantity out of range")
		codeNumber(x, &m.Policy.Incarnation, 0, MaxLogTime)
		if m.Kind == MessageShippedAt {
			codeNumber(x, &m.ReservationSeqOrTime, 1, uint64(MaxLogTime))
		}
		return
	case MessageWaitlistJoinedOrLeft, MessageWaitlistOffer, MessageWaitlistBackorderOffer, MessageBackorderReserved, MessageBackorderSold, MessageBackorderFilled:
		codeNumber(x, &m.Quantity, 0, MaxQuantity)
		codeNumber(x, &m.ReservationSeqOrTime, 1, 1<<64-1)
		x.check(m.Quantity > 0 || !m.Kind.ConcernsBackorders(), "quantity out of range")
		if m.Kind.IsNotification() {
			codeNumber(x, &m.Policy.Incarnation, 0, MaxLogTime)
			return
		}
	case MessageStockMoved:
		codeNumber(x, &m.Quantity, 1, MaxOnHand)
		x.sku(&m.SourceSKU)
		codeNumber(x, &m.ReservationSeqOrTime, 0, uint64(MaxLogTime))
		x.moveBackTime(&m.BackAt)
	case MessageStockMovedAt:
		codeNumber(x, &m.Quantity, 1, MaxQuantity)
		x.sku(&m.SourceSKU)
		codeNumber(x, &m.ReservationSeqOrTime, 1, uint64(MaxLogTime))
	case MessageReturnedUnits:
		codeNumber(x, &m.Quantity, 1, MaxQuantity)
		codeNumber(x, &m.ReservationSeqOrTime, 1, uint64(MaxLogTime))
	case MessagePolicy:
		codeNumber(x, &m.Quantity, 0, 0)
	default:
		codeNumber(x, &m.Quantity, 1, MaxOnHand)
	}
	x.policy(&m.Policy)
}

func (c *TransferAck) codeFields(x *coder) {
	codeNumber(x, &c.To, 0, MaxShards-1)
	codeNumber(x, &c.ThroughSeq, 0, 1<<64-1)
}

func (c *VerifyStateHash) codeFields(x *coder) {
	codeNumber(x, &c.AppliedCommands, 0, 1<<64-1)
	x.fixedUint64(&c.Hash)
}

// countBuyerFlagKey is the bit of a CountBuyerUnits' flags byte that says that a key follows.
const countBuyerFlagKey = 1 << 1

func (c *CountBuyerUnits) codeFields(x *coder) {
	x.sku(&c.SKU)
	x.buyer(&c.Buyer)
	hasKey := c.Key != Key{}
	x.boolFlags(&c.Reset, &hasKey)
	if hasKey {
		x.keyWithTime(&c.Key, &c.Fingerprint, &c.KeyTime)
		x.check(c.Reset, "idempotency key on a read")
	}
	if x.hasTrailingPart(c.LimitGroup[0] != 0) {
		x.limitGroup(&c.LimitGroup)
		x.check(c.LimitGroup[0] != 0, "empty part")
	}
}

func (c *ResetBuyerCounts) codeFields(x *coder) {
	x.keyWithTime(&c.Key, &c.Fingerprint, &c.KeyTime)
	x.sku(&c.SKU)
	x.limitGroup(&c.LimitGroup)
}

func (c *ClearWaitlist) codeFields(x *coder) {
	x.keyWithTime(&c.Key, &c.Fingerprint, &c.KeyTime)
	x.sku(&c.SKU)
	codeNumber(x, &c.CanceledBefore, 0, MaxOnHand)
}

func (c *EraseBuyer) codeFields(x *coder) {
	x.buyer(&c.Buyer)
	x.text(&c.BuyerID, 1, MaxBuyerIDLen)
	codeNumber(x, &c.Part, 0, MaxSeq)
	codeNumber(x, &c.Parts, 0, MaxSeq)
	x.check(c.Part < max(c.Parts, 1), "no such part")
}

func (c *SetReturnWindow) codeFields(x *coder) { codeNumber(x, &c.Window, 1, MaxReturnWindow) }

func (c *EnableFormat5) codeFields(*coder) {}

func (c *SetSalesState) codeFields(x *coder) { codeNumber(x, &c.Generation, 0, 1<<32-1) }

// The following methods encode or decode parts that several commands share.

func (x *coder) keyAndFingerprint(k *Key, fingerprint *Fingerprint) {
	x.bytes(k[:])
	x.fixedUint64((*uint64)(fingerprint))
}

// keyWithTime encodes or decodes an idempotency key that is not zero, with its fingerprint and its creation time.
func (x *coder) keyWithTime(k *Key, fingerprint *Fingerprint, keyTime *Millis) {
	x.keyAndFingerprint(k, fingerprint)
	x.check(*k != Key{}, "missing idempotency key")
	codeNumber(x, keyTime, 0, MaxLogTime)
}

func (x *coder) reservationID(id *ReservationID) {
	codeNumber(x, &id.Shard, 0, MaxShards-1)
	codeNumber(x, &id.Seq, 1, MaxSeq)
}

func (x *coder) buyer(b *BuyerHash) {
	x.bytes(b[:])
	x.check(*b != BuyerHash{}, "empty buyer")
}

// lines encodes or decodes the field Lines of a command.
func (x *coder) lines(list *[]Line) { x.linesUsing(&x.lineBuf, list) }

// bundles encodes or decodes the field Bundles of a command. An empty list takes no bytes.
func (x *coder) bundles(list *[]Line) {
	if x.hasZeroPrefixedPart(len(*list) > 0) {
		x.linesUsing(&x.bundleBuf, list)
		x.check(len(*list) > 0, "empty part")
	}
}

// linesUsing encodes or decodes a list of lines, which must be sorted by SKU. A decoded list uses the memory of buf.
func (x *coder) linesUsing(buf, list *[]Line) {
	if x.encoding {
		x.out = appendLines(x.out, *list)
		return
	}
	n := x.lineCount("too many lines")
	if n == 0 {
		return
	}
	if n > cap(*buf) {
		*buf = make([]Line, n)
	}
	lines := (*buf)[:n]
	for i := range lines {
		l := &lines[i]
		l.SKU = SKU(x.toString(x.byteReader.sku()))
		l.Quantity = Quantity(x.uvarint())
		x.check(l.Quantity >= 1 && l.Quantity <= MaxQuantity, "quantity out of range")
		x.check(i == 0 || lines[i-1].SKU < l.SKU, "lines out of order")
	}
	*list = lines
}

// clusterAvailable encodes or decodes an optional ClusterAvailable at the end of a command.
func (x *coder) clusterAvailable(l *ClusterAvailable) {
	if x.hasTrailingPart(l.SKU != "") {
		x.sku(&l.SKU)
		l.Units = min(l.Units, MaxOnHand) // Returns can raise the stock further.
		codeNumber(x, &l.Units, 0, MaxOnHand)
	}
}

// hasZeroPrefixedPart reports whether an optional part follows, in a command that can end with another optional part. A
// ClusterAvailable, for example, must stay last, because leaders append it to the encoded command. A zero byte marks the
// optional part. The marker is unambiguous, because neither a ClusterAvailable nor a trailing time starts with zero.
func (x *coder) hasZeroPrefixedPart(present bool) bool {
	switch {
	case x.encoding && present:
		x.out = append(x.out, 0)
	case !x.encoding && x.offset < len(x.buf) && x.buf[x.offset] == 0:
		x.offset++
		return true
	}
	return present
}

// trailingTime encodes or decodes an optional time at the end of a command. A time of zero is omitted.
func (x *coder) trailingTime(v *Millis) {
	if x.hasTrailingPart(*v != 0) {
		codeNumber(x, v, 1, MaxLogTime)
	}
}

func (x *coder) moveBackTime(at *Millis) {
	codeNumber(x, at, 0, MaxBackAt)
	x.check(*at%BackAtResolution == 0, "back_at out of range")
}

// blob encodes or decodes up to maxLen opaque bytes.
func (x *coder) blob(b *[]byte, maxLen int, tooLong string) {
	if x.encoding {
		x.out = appendText(x.out, *b)
		return
	}
	*b = x.byteReader.text(maxLen, tooLong)
	if x.copyStrings {
		*b = append([]byte(nil), *b...)
	}
}

func (x *coder) policy(p *Policy) {
	codeNumber(x, &p.Version, 0, 1<<64-1)
	for _, q := range [...]*Quantity{&p.SafetyStock, &p.MaxPerReservation, &p.MaxPerBuyer} {
		codeNumber(x, q, 0, MaxOnHand)
	}
	codeNumber(x, &p.DefaultTTL, 0, MaxTTL)
	codeNumber(x, &p.MaxTTL, 0, MaxTTL)
	codeNumber(x, &p.SaleStarts, 0, MaxLogTime)
	codeNumber(x, &p.SaleEnds, 0, MaxLogTime)
	reject := p.LateConfirm == LateConfirmReject
	hasIncarnation := p.Incarnation != 0
	hasBackorderOrLowAt := p.BackorderLimit|p.LowAt != 0
	hasFormat5Fields := p.RequiresFormat5()
	hasDraw := p.DrawLength != 0
	x.boolFlags(&reject, &p.IsBundle, &hasFormat5Fields, &p.Untracked, &hasDraw)
	if hasFormat5Fields {
		x.format5Policy(p)
		x.check(p.RequiresFormat5(), "empty part")
	}
	if hasDraw {
		codeNumber(x, &p.DrawLength, 1, MaxDrawLength)
	}
	x.boolFlags(&p.Paused, &p.HasOwnMetrics, &p.RequirePurchaseToken, &p.AnchorNeedsStock, &p.BuyerRequired, &p.Deleted,
		&hasIncarnation, &hasBackorderOrLowAt)
	if reject && !x.encoding {
		p.LateConfirm = LateConfirmReject
	}
	if hasIncarnation {
		codeNumber(x, &p.Incarnation, 1, MaxLogTime)
	}
	if hasBackorderOrLowAt {
		codeNumber(x, &p.BackorderLimit, 0, MaxOnHand)
		codeNumber(x, &p.LowAt, 0, MaxOnHand)
		x.check(p.BackorderLimit|p.LowAt != 0, "empty part")
	}
}

// format5Policy encodes or decodes the policy fields that format 5 introduced.
func (x *coder) format5Policy(p *Policy) {
	codeNumber(x, &p.RestockExpectedAt, 0, MaxLogTime)
	codeNumber(x, &p.MaxReservationLifetime, 0, MaxTTL)
	x.limitGroup(&p.LimitGroup)
}

// format5AndLaterPolicy encodes or decodes the last part of a policy in a snapshot or an event.
func (x *coder) format5AndLaterPolicy(p *Policy) {
	x.format5Policy(p)
	if x.hasTrailingPart(p.DrawLength != 0) {
		codeNumber(x, &p.DrawLength, 1, MaxDrawLength)
	}
}

func (x *coder) limitGroup(g *LimitGroup) {
	if x.encoding {
		x.out = appendText(x.out, g.name())
		return
	}
	name := x.byteReader.text(MaxLimitGroupLen, "group name too long")
	x.check(!slices.Contains(name, 0), "malformed group name")
	copy(g[:], name)
}

// AppendTo appends l to an encoded Confirm, Change, Exchange, PutSKU, Adjust, InventoryCount or MoveStock that does
// not contain a ClusterAvailable yet. The field is always the last part of those commands. A zero value appends
// nothing.
func (l ClusterAvailable) AppendTo(command []byte) []byte {
	x := coder{encoding: true, out: command}
	x.clusterAvailable(&l)
	return x.out
}
