package allocator

// Code is the business outcome of a command. The order of the constants is their precedence: if several rejections
// apply, the ledger returns the lowest code. Encoded results and snapshots use other numbers. See codeByByte.
type Code uint8

// The result codes. Clients never see the codes that are described as internal.
const (
	CodeOK Code = iota
	// CodeKeyReused means that the idempotency key was already used for a different request.
	CodeKeyReused
	// CodeHomeShardChanged means that another shard processes this request since the cluster was split. It is
	// internal.
	CodeHomeShardChanged
	// CodeKeyExpired means that the time embedded in the idempotency key is older than the retained keys or than a
	// restore. The shard cannot know whether the key was used before.
	CodeKeyExpired
	// CodeSalesNotStopped means that an order cannot be re-entered, because sales are not stopped.
	CodeSalesNotStopped
	// CodeReservationNotFound means that the reservation does not exist or has been purged.
	CodeReservationNotFound
	// CodeReservationCanceled means that the reservation is already canceled. For a shipment, it means that all units were
	// returned before any had shipped.
	CodeReservationCanceled
	// CodeReservationConfirmed means that the reservation is already confirmed.
	CodeReservationConfirmed
	// CodeReservationWaiting means that the reservation is on a waitlist and has no units yet.
	CodeReservationWaiting
	// CodeReservationNotConfirmed means that the command, such as a return, requires a confirmed reservation.
	CodeReservationNotConfirmed
	// CodeReturnPeriodOver means that the reservation's return window has ended.
	CodeReturnPeriodOver
	// CodeLinesExceedReservation means that a line has more units than the reservation, or a SKU that is not in the
	// reservation. If the command has no lines, it asks for the shipped units of an order that has had no shipment.
	CodeLinesExceedReservation
	// CodeReturnSourceRequired means that a return could take shipped units, but does not say whether it concerns
	// shipped or unshipped units.
	CodeReturnSourceRequired
	// CodeKeyRequired means that a shipment or a return without an idempotency key could be the retry of an earlier one.
	CodeKeyRequired
	// CodeReservationBackordered means that the whole reservation cannot ship, because some units have not arrived.
	CodeReservationBackordered
	// CodeReservationShipped means that the reservation cannot be exchanged, because it has no unshipped units.
	CodeReservationShipped
	// CodeExchangeExceedsCartLimits means that an exchange would exceed MaxLines, or MaxQuantity or MaxUnitsEverSold
	// in one line.
	CodeExchangeExceedsCartLimits
	// CodeReservationExpired means that the reservation has expired. If the result has Shortages, a retry after a
	// transfer may succeed.
	CodeReservationExpired
	// CodeSKUNotFound means that the SKU does not exist at its anchor.
	CodeSKUNotFound
	// CodeNoBucket means that this shard has no bucket for the SKU and is not its anchor. The result always has
	// Shortages. It is internal.
	CodeNoBucket
	// CodePreconditionFailed means that a precondition, such as If-Match or If-None-Match, is not met.
	CodePreconditionFailed
	// CodeSKUUntracked means that the command changes or waits for the stock of a SKU with Policy.Untracked.
	CodeSKUUntracked
	// CodeBookedTooHigh means that an inventory count states a higher book inventory than the SKU has ever had.
	CodeBookedTooHigh
	// CodeCountTooOld means that the stock movements since the inventory count are no longer retained.
	CodeCountTooOld
	// CodeSKUExists means that the command sets the initial stock of a SKU that already exists.
	CodeSKUExists
	// CodeTrackingFixed means that the command would change Policy.Untracked of an existing SKU.
	CodeTrackingFixed
	// CodeSKUOnSale means that the SKU cannot be deleted, because its sale is neither paused nor over.
	CodeSKUOnSale
	// CodeNotWithinLimitGroup means that an exchange with WithinLimitGroup does not meet its conditions. Result.SKU is a
	// SKU outside the group. If it is empty, the exchange adds Requested units but removes only Available units.
	// It is internal.
	CodeNotWithinLimitGroup
	// CodeTokenRequired means that the SKU requires a purchase token, and that the request has no valid token for
	// it.
	CodeTokenRequired
	// CodeBuyerRequired means that the SKU requires a buyer ID, and that the request has none.
	CodeBuyerRequired
	// CodeSKUPaused means that the SKU's sale is paused, or that all sales are stopped.
	CodeSKUPaused
	// CodeSaleNotOpen means that the current time is outside the SKU's sale window, or before the buyer's turn in a
	// draw. See Result.Turn.
	CodeSaleNotOpen
	// CodeWouldBackorder means that a line in NoBackorder would have to be backordered. The router then tries the
	// next alternative. It is internal.
	CodeWouldBackorder
	// CodeQuantityLimitExceeded means that a line exceeds MaxPerReservation, that added stock would exceed MaxOnHand,
	// or that the SKU has reached MaxSKUTotal.
	CodeQuantityLimitExceeded
	// CodeTTLLimitExceeded means that the requested TTL exceeds the SKU's MaxTTL.
	CodeTTLLimitExceeded
	// CodeBuyerLimitExceeded means that the buyer would exceed MaxPerBuyer.
	CodeBuyerLimitExceeded
	// CodeBuyerCountedElsewhere means that the per-buyer limit cannot be checked. The reservation is assigned to a
	// buyer whose purchases another shard may have counted.
	CodeBuyerCountedElsewhere
	// CodeWaitlistFull means that the SKU's waitlist has reached its maximum length.
	CodeWaitlistFull
	// CodeSKUHasComponents means that the SKU is a bundle and has no stock of its own. The router reserves its
	// components instead.
	CodeSKUHasComponents
	// CodeInsufficientStock means that this shard has too few available units. The result has Shortages unless the
	// command contained a ClusterAvailable for the SKU.
	CodeInsufficientStock
	// CodeWouldSucceed means that a command with RejectOnly has no other rejection. The router then plans the cart
	// again. It is internal.
	CodeWouldSucceed
	// CodeTooFewAvailableToRemove means that an adjustment, a move, an inventory count or a higher safety stock needs
	// more units than are available in this shard. If the result has Shortages, a retry after a transfer may succeed.
	CodeTooFewAvailableToRemove
	// CodeBuyerHasOpenReservations means that a buyer cannot be erased, because the buyer has open reservations.
	CodeBuyerHasOpenReservations
	// CodeTransferGap means that messages before the first one in a TransferIn are missing. It is internal.
	CodeTransferGap
	// CodeOutboxFull means that the outbox for the destination shard is full. It is internal.
	CodeOutboxFull

	codeCount // The number of codes.
)

// codeNames contains the name of each code in the HTTP API.
var codeNames = [codeCount]string{
	CodeOK:                        "ok",
	CodeKeyReused:                 "idempotency-key-reused",
	CodeHomeShardChanged:          "moved",
	CodeKeyExpired:                "idempotency-key-expired",
	CodeSalesNotStopped:           "sales-not-stopped",
	CodeReservationNotFound:       "reservation-not-found",
	CodeReservationCanceled:       "reservation-canceled",
	CodeReservationConfirmed:      "reservation-confirmed",
	CodeReservationWaiting:        "reservation-waiting",
	CodeReservationNotConfirmed:   "reservation-not-confirmed",
	CodeReturnPeriodOver:          "return-period-over",
	CodeLinesExceedReservation:    "lines-exceed-reservation",
	CodeReturnSourceRequired:      "from-required",
	CodeKeyRequired:               "idempotency-key-required",
	CodeReservationBackordered:    "reservation-backordered",
	CodeReservationShipped:        "reservation-shipped",
	CodeExchangeExceedsCartLimits: "reservation-full",
	CodeReservationExpired:        "reservation-expired",
	CodeSKUNotFound:               "sku-not-found",
	CodeNoBucket:                  "sku-unknown",
	CodePreconditionFailed:        "precondition-failed",
	CodeSKUUntracked:              "sku-untracked",
	CodeBookedTooHigh:             "booked-too-high",
	CodeCountTooOld:               "count-too-old",
	CodeSKUExists:                 "sku-exists",
	CodeTrackingFixed:             "sku-tracking-fixed",
	CodeSKUOnSale:                 "sku-on-sale",
	CodeNotWithinLimitGroup:       "not-within-limit-group",
	CodeTokenRequired:             "purchase-token-required",
	CodeBuyerRequired:             "buyer-required",
	CodeSKUPaused:                 "sku-paused",
	CodeSaleNotOpen:               "sale-not-open",
	CodeWouldBackorder:            "not-there",
	CodeWouldSucceed:              "would-succeed",
	CodeQuantityLimitExceeded:     "quantity-limit-exceeded",
	CodeTTLLimitExceeded:          "ttl-limit-exceeded",
	CodeBuyerLimitExceeded:        "buyer-limit-exceeded",
	CodeBuyerCountedElsewhere:     "buyer-counted-elsewhere",
	CodeWaitlistFull:              "waitlist-full",
	CodeSKUHasComponents:          "sku-has-components",
	CodeInsufficientStock:         "insufficient-stock",
	CodeTooFewAvailableToRemove:   "below-reserved",
	CodeBuyerHasOpenReservations:  "buyer-has-reservations",
	CodeTransferGap:               "transfer-gap",
	CodeOutboxFull:                "outbox-full",
}

// codeByByte maps each byte that is used in encoded results and snapshots to its code. Append an added code at
// the end, so that stored data keeps its meaning.
var codeByByte = [codeCount]Code{
	CodeOK, CodeKeyReused, CodeKeyExpired, CodeReservationNotFound, CodeReservationCanceled, CodeReservationConfirmed,
	CodeReservationNotConfirmed, CodeLinesExceedReservation, CodeReservationExpired, CodeSKUNotFound, CodeNoBucket,
	CodePreconditionFailed, CodeSKUExists, CodeSKUPaused, CodeSaleNotOpen, CodeQuantityLimitExceeded, CodeTTLLimitExceeded,
	CodeBuyerLimitExceeded, CodeInsufficientStock, CodeTooFewAvailableToRemove, CodeTransferGap, CodeOutboxFull, CodeTokenRequired,
	CodeReturnPeriodOver, CodeReturnSourceRequired, CodeBuyerRequired, CodeSKUOnSale,
	CodeHomeShardChanged, CodeReservationWaiting, CodeWaitlistFull, CodeBuyerHasOpenReservations, CodeSKUHasComponents,
	CodeBookedTooHigh, CodeCountTooOld, CodeBuyerCountedElsewhere,
	CodeReservationBackordered, CodeWouldBackorder, CodeReservationShipped, CodeExchangeExceedsCartLimits,
	CodeSKUUntracked, CodeTrackingFixed, CodeWouldSucceed, CodeNotWithinLimitGroup, CodeSalesNotStopped, CodeKeyRequired,
}

// byteByCode is the inverse of codeByByte.
var byteByCode = func() (bytes [codeCount]byte) {
	for b, c := range codeByByte {
		bytes[c] = byte(b)
	}
	return bytes
}()

// decodeCode returns the code for an encoded byte, or codeCount if the byte is unknown.
func decodeCode(b byte) Code {
	if b < byte(codeCount) {
		return codeByByte[b]
	}
	return codeCount
}

func (c Code) String() string {
	if c < codeCount {
		return codeNames[c]
	}
	return "invalid"
}

// Codes lists every code in order of precedence.
func Codes() []Code {
	all := make([]Code, codeCount)
	for i := range all {
		all[i] = Code(i)
	}
	return all
}

// Result is the outcome of applying a command. The command and the code determine which fields are set.
type Result struct {
	Code     Code
	Replayed bool   // The command is a retry, and this is the result of its first attempt.
	At       Millis // The log time of the entry that contained the command.

	// Reservation is set when a command on a reservation succeeds, and when a rejection concerns an existing
	// reservation.
	Reservation Reservation

	// SKU, Limit, Requested and Available explain a rejection. Available is how many units the command could have
	// taken, such as the stock of this shard or the remainder of the buyer's limit. For CodeTTLLimitExceeded, Limit
	// and Requested are milliseconds.
	SKU       SKU
	Limit     Quantity
	Requested Quantity
	Available Quantity

	// Shortages lists the missing units that a transfer could supply. A result from the ledger that has shortages
	// is not final. The home shard's leader pulls units and proposes the command again. When the leader rejects a
	// cart for the whole cluster, Shortages lists all units that the cart lacks in all shards together.
	Shortages []Shortage

	// PolicyVersion is the SKU's policy version after a PutSKU, SetPaused, DeleteSKU, Restock, Adjust, InventoryCount
	// or MoveStock.
	PolicyVersion uint64
	// InternalChanges is the policy's field of that name. It is set only together with PolicyVersion.
	InternalChanges uint64
	// CreatedSKU is true if a PutSKU created the SKU.
	CreatedSKU bool
	// UnitCount is the number of units that a TransferOut sent or a CountBuyerUnits counted. For an EraseBuyer, it is
	// the number of erased items. For a ClearWaitlist, it is the number of entries that the request has canceled so far.
	UnitCount Quantity
	// Stock is the SKU's stock after an InventoryCount, according to its anchor.
	Stock SKUStock
	// Scalar is a number whose meaning depends on the command. The meanings share one field of the stored encoding. Read
	// it with TransferSeq, EraseParts, KeyUsedAt, RemainingEntries, HasPaused, Turn or FirstID.
	Scalar uint64
}

// TransferSeq returns the sequence number of the last message that a TransferIn accepted or a TransferAck removed.
func (r *Result) TransferSeq() uint64 { return r.Scalar }

// EraseParts returns the number of parts of an EraseBuyer.
func (r *Result) EraseParts() uint64 { return r.Scalar }

// KeyUsedAt returns the time at which the key of a SealKey was used. It returns zero if the key was not used.
func (r *Result) KeyUsedAt() Millis { return Millis(r.Scalar) }

// RemainingEntries returns the number of waitlist entries that a ClearWaitlist has yet to cancel.
func (r *Result) RemainingEntries() uint64 { return r.Scalar }

// HasPaused reports whether a SetPaused has paused a SKU that was not paused yet. It is always false before format 13.
func (r *Result) HasPaused() bool { return r.Scalar != 0 }

// Turn returns the buyer's turn in the draw of SKU, if the command was rejected with CodeSaleNotOpen because that turn had
// not come. Otherwise it returns zero.
func (r *Result) Turn() Millis {
	if r.Code != CodeSaleNotOpen {
		return 0
	}
	return Millis(r.Scalar)
}

// PublicVersion returns the SKU version that clients see. See Policy.PublicVersion.
func (r *Result) PublicVersion() uint64 { return r.PolicyVersion - r.InternalChanges }

// SKUStock contains the physical stock levels of a SKU.
type SKUStock struct {
	OnHand    Quantity `json:"OnHand"`
	Booked    Quantity `json:"Booked"` // The book inventory, which inventory counts do not change.
	Shortfall Quantity `json:"Short"`  // The units that should be in the warehouse but are missing.
}

// Shortage describes a SKU of which a command needs more units than this shard's bucket has.
type Shortage struct {
	SKU       SKU
	Requested Quantity
	Available Quantity
	HasBucket bool // This shard has a bucket for the SKU.
}
