package allocator

import (
	"strings"
	"unicode/utf8"
)

// SKU is the name of an item for sale. It has 1 to MaxSKULen bytes. See ValidSKU.
type SKU string

// Clone returns a copy of the name with its own memory. Use it to keep a SKU that points into a decoder's input.
func (s SKU) Clone() SKU { return SKU(strings.Clone(string(s))) }

// Quantity is a number of units.
type Quantity int64

// ShardID identifies a shard. The shards of a cluster are numbered from zero.
type ShardID uint16

// Millis is a time or a duration in milliseconds. A time is log time since the Unix epoch, which comes from the
// timestamp that the shard's leader puts on each log entry.
type Millis int64

// Key is a 128-bit hash of an idempotency key and its scope, which is the buyer if there is one. The hash is keyed
// with the cluster's secret, so that clients cannot construct collisions. The zero value means that there is no
// key.
type Key [16]byte

// BuyerHash is a 128-bit keyed hash of a buyer ID. The zero value means that there is no buyer.
type BuyerHash [16]byte

// Fingerprint is a 64-bit hash of a request's body. It distinguishes a retry
// from another request with the same key.
type Fingerprint uint64

// Limits of the state machine. They bound the memory of a command, and keep sums
// far from overflow.
const (
	MaxSKULen              = 128                                 // Bytes in a SKU's name, which must fit a fixed-size record.
	MaxLines               = 2000                                // Lines in one cart, from format 6 on.
	MaxLinesFormat5        = 32                                  // Lines in one cart, up to format 5.
	MaxCandidates          = 32                                  // Alternatives of one line, or components of one bundle.
	MaxQuantity            = 1_000_000_000                       // Units in one line, restock or adjustment.
	MaxOnHand              = 1_000_000_000_000                   // Units of one SKU. This allows 1,000 maximal restocks.
	MaxBuyerIDLen          = 128                                 // Bytes in a buyer ID.
	MaxReferenceLen        = 255                                 // Bytes in a reference, whose length is stored in one byte.
	MaxLimitGroupLen       = 48                                  // Bytes in the name of a limit group.
	MaxMetadataLen         = 4096                                // Bytes in a SKU's metadata, as canonical JSON.
	MaxTTL                 = Millis(30 * 24 * 3600 * 1000)       // The longest TTL, which must fit 32 bits.
	MaxReturnWindow        = Millis(10 * 365 * 24 * 3600 * 1000) // The longest return window: ten years.
	MaxOverdueOrders       = 250_000                             // The total CartWeight of a shard's unshipped orders past their return window.
	MaxMessagesPerTransfer = 512                                 // Messages in one TransferIn.
	MaxShards              = 1024                                // Shards in a cluster.
	MaxCommandLen          = 1 << 20                             // Bytes in one encoded command.
)

// Limits of running totals, from format 7 on. See ledger/totals.go.
const (
	// MaxUnitsEverSold limits the current plus the returned units of one line, whose totals are stored in 32 bits.
	MaxUnitsEverSold = 1<<32 - 1
	// MaxSKUTotal limits each running total of a SKU, such as its restocked or its shipped units. Every shard gets an
	// equal share, so that the sum of several totals over all shards still fits a Quantity.
	MaxSKUTotal = 1_000_000_000_000_000_000
)

// CartWeight returns how many reservations a cart of the given number of lines counts as, wherever work is bounded by
// a number of reservations. Every cart that format 5 allows has the weight 1, so old logs keep their meaning.
func CartWeight(lines int) int { return max(1, (lines+MaxLinesFormat5-1)/MaxLinesFormat5) }

// UntrackedAvailable is the number of available units that is reported for a SKU with Policy.Untracked.
const UntrackedAvailable = 1_000_000_000

// maxQuantityDelta bounds the signed quantities that decoders accept. It has room for a book inventory, which is the
// sum of several totals of up to MaxSKUTotal.
const maxQuantityDelta = Quantity(1) << 62

// MaxLogTime is the highest log time, which is in the year 37,648. The sum of a time and a duration always fits an
// int64.
const MaxLogTime = Millis(1) << 50

// DefaultTTL is the lifetime of a reservation if neither the request nor the SKU
// has one.
const DefaultTTL = Millis(600 * 1000)

// DefaultRetention is the default retention period, during which an ended record is kept for retries.
const DefaultRetention = Millis(15 * 60 * 1000)

// MaxRetention is the longest retention period. It equals the longest TTL.
const MaxRetention = MaxTTL

// ValidSKU reports whether s is a well-formed SKU: UTF-8 without control characters and without leading or trailing
// spaces. The rule must be the same in all releases, so it does not use Unicode tables.
func ValidSKU(s SKU) bool { return validSKU(s) }

func validSKU[T ~string | ~[]byte](s T) bool {
	if len(s) == 0 || len(s) > MaxSKULen {
		return false
	}
	if hasOnlyPlainBytes(s) {
		return true
	}
	for _, r := range string(s) {
		if r < ' ' || r >= 0x7F && r < 0xA0 || r == utf8.RuneError {
			return false
		}
	}
	return s[0] != ' ' && s[len(s)-1] != ' '
}

func hasOnlyPlainBytes[T ~string | ~[]byte](s T) bool {
	for i := 0; i < len(s); i++ {
		if !isPlainSKUByte[s[i]] {
			return false
		}
	}
	return true
}

// isPlainSKUByte is true for ASCII letters, digits, dots, underscores, colons and hyphens. Nearly all SKUs are plain.
var isPlainSKUByte = func() (t [256]bool) {
	for _, c := range []byte("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789._:-") {
		t[c] = true
	}
	return t
}()

// Status is the state of a reservation.
type Status uint8

// The statuses of a reservation. A reservation starts as reserved or waiting, and ends as confirmed, canceled or
// expired. An expired reservation can still be confirmed or canceled.
const (
	StatusReserved Status = iota + 1
	StatusConfirmed
	StatusCanceled
	StatusExpired
	// StatusWaiting is the status of a waitlist entry. The entry becomes reserved when units are offered to it.
	StatusWaiting
)

// IsOpen reports whether the status is reserved or waiting.
func (s Status) IsOpen() bool { return s == StatusReserved || s == StatusWaiting }

// String returns the name of the status in the HTTP API.
func (s Status) String() string {
	switch s {
	case StatusReserved:
		return "reserved"
	case StatusConfirmed:
		return "confirmed"
	case StatusCanceled:
		return "canceled"
	case StatusExpired:
		return "expired"
	case StatusWaiting:
		return "waiting"
	}
	return "invalid"
}

// Line is one SKU of a reservation with its quantity.
type Line struct {
	SKU      SKU      `json:"SKU"`
	Quantity Quantity `json:"Quantity"`
}

// Reservation is a reservation as its home shard sees it.
type Reservation struct {
	ID     ReservationID `json:"ID"`
	Status Status        `json:"Status"`
	// Lines lists the units that are reserved or sold. A fully returned line has the quantity zero.
	Lines     []Line `json:"Lines"`
	BuyerID   string `json:"BuyerID"`
	Reference string `json:"Reference"`
	Created   Millis `json:"Created"`
	Expires   Millis `json:"Expires"`
	Ended     Millis `json:"Ended"` // Zero while the reservation is open.

	// Revision is zero if the reservation was never changed. It is 2 after the first change, and then increases by one.
	Revision uint64 `json:"Revision"`
	// Shipped and Returned list the units of a confirmed reservation that have been shipped or returned so far.
	// Each is nil if there are no such units.
	Shipped  []Line `json:"Shipped"`
	Returned []Line `json:"Returned"`
	// Unshipped lists the units of a confirmed reservation that were neither shipped nor returned, including backordered
	// units. It is valid only if UnshippedKnown is true, which it is not for a purged sale, or in a result from before
	// format 9.
	Unshipped      []Line `json:"Unshipped"`
	UnshippedKnown bool   `json:"UnshippedKnown"`
	// Untracked lists the SKUs of the lines that are not goods. Only a read of a confirmed reservation has the list.
	// Results and events do not encode it.
	Untracked []SKU `json:"Untracked,omitempty"`
	// Backordered lists the units that have not arrived yet.
	Backordered []Line `json:"Backordered"`
	// PreorderFilledAt is the time at which the last backordered unit of a pre-order arrived. It is zero for other
	// reservations. See also PreorderReadyToShipAt.
	PreorderFilledAt Millis `json:"Ready"`

	// WaitlistPosition is the reservation's position on the SKU's waitlist, starting at 1. Only the SKU's anchor
	// shard knows it, so the router fills it in for the entries of other shards.
	WaitlistPosition int `json:"Place"`
	// NeverOffered marks a waitlist entry that ended without an offer. Only a read has the mark. Results and events do
	// not encode it.
	NeverOffered bool `json:"NeverOffered,omitempty"`

	// CurrentStatus is set only in the replay of a Reserve, where Status is the status from the original result.
	CurrentStatus Status `json:"StatusNow"`
}

// PreorderReadyToShipAt returns when a pre-order became ready to ship. It returns 0 for an order that was canceled
// entirely before any unit shipped. Such an order stops waiting, which sets PreorderFilledAt, but it has nothing to
// ship.
func (r *Reservation) PreorderReadyToShipAt() Millis {
	if r.PreorderFilledAt == 0 || len(r.Shipped) == 0 && !r.HasRemainingUnits() {
		return 0
	}
	return r.PreorderFilledAt
}

// HasRemainingUnits reports whether any line has units that were not removed or returned.
func (r *Reservation) HasRemainingUnits() bool {
	for _, l := range r.Lines {
		if l.Quantity > 0 {
			return true
		}
	}
	return false
}

// OmitUnshipped makes the unshipped units unknown.
func (r *Reservation) OmitUnshipped() {
	r.Unshipped = nil
	r.UnshippedKnown = false
}

// IsRebuiltFromReceipt reports whether the reservation was rebuilt from a receipt, because its record has been purged.
// It then has no buyer ID or reference, and Expires is the time of the sale.
func (r *Reservation) IsRebuiltFromReceipt() bool {
	return r.Created == 0 || r.Status == StatusConfirmed && r.Expires == r.Ended
}

// MaxAllocationsPerSKU is the maximum number of temporary allocations that one SKU can have received at a time.
const MaxAllocationsPerSKU = 100

// MaxInventoryCountAge is how far in the past an inventory count may be dated. An anchor retains stock movements
// for this long.
const MaxInventoryCountAge = Millis(3 * 24 * 3600 * 1000)
