package allocator

// Code is the business outcome of a command. The enum is closed, and its order
// is the precedence: if several refusals apply, the lowest is answered. Results
// and snapshots have other numbers, see encodedCodes.
type Code uint8

// Outcomes. Those marked "internal" never leave the cluster.
const (
	CodeOK Code = iota
	// CodeKeyReused: the key stands for a request with another body.
	CodeKeyReused
	// CodeMoved (internal): since a split another shard decides this.
	CodeMoved
	// CodeKeyExpired: the key tells its age and is older than the retention, or than
	// a restore, so whether it was used before can't be known any more.
	CodeKeyExpired
	// CodeReservationNotFound: no such reservation, or its retention is over.
	CodeReservationNotFound
	// CodeReservationCanceled: it was canceled before.
	CodeReservationCanceled
	// CodeReservationConfirmed: it was confirmed before.
	CodeReservationConfirmed
	// CodeReservationWaiting: it holds nothing yet.
	CodeReservationWaiting
	// CodeReservationNotConfirmed: only confirmed reservations can be returned.
	CodeReservationNotConfirmed
	// CodeReturnPeriodOver: it was sold too long ago to be returned.
	CodeReturnPeriodOver
	// CodeLinesExceedReservation: a line asks for more than is held, or for a
	// SKU that is not in the reservation.
	CodeLinesExceedReservation
	// CodeFromRequired: some of the units were shipped and some were not, and the return
	// does not say which come back.
	CodeFromRequired
	// CodeReservationBackordered: everything is to have left, and some units have not come.
	CodeReservationBackordered
	// CodeReservationShipped: nothing of it is in the house, so it can't be exchanged.
	CodeReservationShipped
	// CodeReservationFull: an exchange would give it more than MaxLines, or a line more than MaxQuantity.
	CodeReservationFull
	// CodeReservationExpired: too late. With Shortages, a retry after a transfer may succeed.
	CodeReservationExpired
	// CodeSKUNotFound: the anchor does not know the SKU.
	CodeSKUNotFound
	// CodeSKUUnknown (internal): this shard has no bucket of the SKU and is not
	// its anchor. Always with Shortages.
	CodeSKUUnknown
	// CodePreconditionFailed: If-Match or If-None-Match did not hold.
	CodePreconditionFailed
	// CodeBookedTooHigh: a count names more as booked than the SKU ever had.
	CodeBookedTooHigh
	// CodeCountTooOld: what has changed since a count is not known any more.
	CodeCountTooOld
	// CodeSKUExists: on_hand was given for a SKU that exists.
	CodeSKUExists
	// CodeSKUOnSale: a SKU can only be deleted when its sale is paused or over.
	CodeSKUOnSale
	// CodeTokenRequired: the SKU is reserved only with a purchase token, and the
	// request has no valid one for it.
	CodeTokenRequired
	// CodeBuyerRequired: the SKU is reserved only by a buyer, and the request names none.
	CodeBuyerRequired
	// CodeSKUPaused: the sale is paused.
	CodeSKUPaused
	// CodeSaleNotOpen: the sale has not begun or is over.
	CodeSaleNotOpen
	// CodeNotThere (internal): a line takes only units that are there, and would get others. Routers try the next SKU.
	CodeNotThere
	// CodeQuantityLimitExceeded: more than MaxPerReservation, or a deposit that
	// would exceed MaxOnHand.
	CodeQuantityLimitExceeded
	// CodeTTLLimitExceeded: longer than the SKU's MaxTTL.
	CodeTTLLimitExceeded
	// CodeBuyerLimitExceeded: more than MaxPerBuyer for this buyer.
	CodeBuyerLimitExceeded
	// CodeBuyerElsewhere: another shard may have counted what the buyer has, to whom a
	// reservation was given.
	CodeBuyerElsewhere
	// CodeWaitlistFull: MaxWaiting buyers wait for the SKU.
	CodeWaitlistFull
	// CodeSKUComposed: the SKU has no stock of its own, because it consists of others. Routers reserve those instead.
	CodeSKUComposed
	// CodeInsufficientStock: not enough units here. Always with Shortages.
	CodeInsufficientStock
	// CodeBelowReserved: an adjustment or a higher safety stock would take units
	// that are reserved or committed. With Shortages, a retry after a transfer
	// may succeed.
	CodeBelowReserved
	// CodeBuyerHolds: a buyer with open reservations can't be erased.
	CodeBuyerHolds
	// CodeTransferGap (internal): messages are missing before these.
	CodeTransferGap
	// CodeOutboxFull (internal): the outbox to that shard is full.
	CodeOutboxFull

	codeEnd // number of codes
)

// codeNames are the codes as the API spells them.
var codeNames = [codeEnd]string{
	CodeOK:                      "ok",
	CodeKeyReused:               "idempotency-key-reused",
	CodeMoved:                   "moved",
	CodeKeyExpired:              "idempotency-key-expired",
	CodeReservationNotFound:     "reservation-not-found",
	CodeReservationCanceled:     "reservation-canceled",
	CodeReservationConfirmed:    "reservation-confirmed",
	CodeReservationWaiting:      "reservation-waiting",
	CodeReservationNotConfirmed: "reservation-not-confirmed",
	CodeReturnPeriodOver:        "return-period-over",
	CodeLinesExceedReservation:  "lines-exceed-reservation",
	CodeFromRequired:            "from-required",
	CodeReservationBackordered:  "reservation-backordered",
	CodeReservationShipped:      "reservation-shipped",
	CodeReservationFull:         "reservation-full",
	CodeReservationExpired:      "reservation-expired",
	CodeSKUNotFound:             "sku-not-found",
	CodeSKUUnknown:              "sku-unknown",
	CodePreconditionFailed:      "precondition-failed",
	CodeBookedTooHigh:           "booked-too-high",
	CodeCountTooOld:             "count-too-old",
	CodeSKUExists:               "sku-exists",
	CodeSKUOnSale:               "sku-on-sale",
	CodeTokenRequired:           "purchase-token-required",
	CodeBuyerRequired:           "buyer-required",
	CodeSKUPaused:               "sku-paused",
	CodeSaleNotOpen:             "sale-not-open",
	CodeNotThere:                "not-there",
	CodeQuantityLimitExceeded:   "quantity-limit-exceeded",
	CodeTTLLimitExceeded:        "ttl-limit-exceeded",
	CodeBuyerLimitExceeded:      "buyer-limit-exceeded",
	CodeBuyerElsewhere:          "buyer-counted-elsewhere",
	CodeWaitlistFull:            "waitlist-full",
	CodeSKUComposed:             "sku-has-components",
	CodeInsufficientStock:       "insufficient-stock",
	CodeBelowReserved:           "below-reserved",
	CodeBuyerHolds:              "buyer-has-reservations",
	CodeTransferGap:             "transfer-gap",
	CodeOutboxFull:              "outbox-full",
}

// encodedCodes are the codes by the byte that stands for them in results and
// snapshots. A new code comes last here, so that what is on disk keeps its meaning.
var encodedCodes = [codeEnd]Code{
	CodeOK, CodeKeyReused, CodeKeyExpired, CodeReservationNotFound, CodeReservationCanceled, CodeReservationConfirmed,
	CodeReservationNotConfirmed, CodeLinesExceedReservation, CodeReservationExpired, CodeSKUNotFound, CodeSKUUnknown,
	CodePreconditionFailed, CodeSKUExists, CodeSKUPaused, CodeSaleNotOpen, CodeQuantityLimitExceeded, CodeTTLLimitExceeded,
	CodeBuyerLimitExceeded, CodeInsufficientStock, CodeBelowReserved, CodeTransferGap, CodeOutboxFull, CodeTokenRequired,
	CodeReturnPeriodOver, CodeFromRequired, CodeBuyerRequired, CodeSKUOnSale,
	CodeMoved, CodeReservationWaiting, CodeWaitlistFull, CodeBuyerHolds, CodeSKUComposed, CodeBookedTooHigh, CodeCountTooOld, CodeBuyerElsewhere,
	CodeReservationBackordered, CodeNotThere, CodeReservationShipped, CodeReservationFull,
}

// codeBytes is the inverse of encodedCodes.
var codeBytes = func() (bytes [codeEnd]byte) {
	for b, c := range encodedCodes {
		bytes[c] = byte(b)
	}
	return bytes
}()

// decodeCode gives codeEnd for a byte that stands for no code.
func decodeCode(b byte) Code {
	if b < byte(codeEnd) {
		return encodedCodes[b]
	}
	return codeEnd
}

func (c Code) String() string {
	if c < codeEnd {
		return codeNames[c]
	}
	return "invalid"
}

// Codes lists every code in order of precedence.
func Codes() []Code {
	all := make([]Code, codeEnd)
	for i := range all {
		all[i] = Code(i)
	}
	return all
}

// Result is what applying a command returns. Which fields are set depends on the
// command and the code.
type Result struct {
	Code     Code
	Replayed bool   // the key was used before; this repeats its first answer
	At       Millis // log time of the batch

	// Reservation is set for OK results of Reserve, Confirm, Cancel, Extend and
	// Return, and for refusals that concern an existing reservation.
	Reservation Reservation

	// SKU, Limit, Requested and Available explain a refusal. Available is what
	// this shard had, or what the buyer may still take.
	SKU       SKU
	Limit     Quantity
	Requested Quantity
	Available Quantity

	// Shortages are the missing units that a transfer could bring. A result of the
	// log with shortages is not final: the home shard's leader gets units and
	// proposes the command again. When it refuses a cart for the whole cluster,
	// they are everything that the cart lacks in all shards together.
	Shortages []Shortage

	// Version is the SKU's policy version after PutSKU, SetPaused, Restock, Adjust.
	Version uint64
	// InternalChanges is the policy's field of that name. It is set only together with Version. Since format 6.
	InternalChanges uint64
	// Created: PutSKU created the SKU.
	Created bool
	// Granted is the units that a TransferOut sent or a CountBuyer counted, or how much an EraseBuyer has erased.
	Granted Quantity
	// Stock is what there is of a SKU after a Count, as its anchor knows it.
	Stock SKUStock
	// Through is the last message accepted (TransferIn) or dropped (TransferAck), or in how many parts a buyer is erased.
	// For a SealKey, it is the time at which the key was used.
	Through uint64
}

// PublicVersion returns the SKU version that clients see. See Policy.PublicVersion.
func (r *Result) PublicVersion() uint64 { return r.Version - r.InternalChanges }

// SKUStock is what there is of a SKU in the house.
type SKUStock struct {
	OnHand Quantity `json:"OnHand"`
	Booked Quantity `json:"Booked"` // what came in less what has left, without the corrections of counts
	Short  Quantity `json:"Short"`  // units that are held or sold as being there, and are not
}

// Shortage is what a command needs of a SKU in this shard's bucket.
type Shortage struct {
	SKU       SKU
	Requested Quantity
	Available Quantity
	Known     bool // this shard has a bucket of the SKU
}
