package allocator

import (
	"strings"
	"unicode/utf8"
)

// SKU names an article for sale: text of 1 to MaxSKULen bytes, see ValidSKU.
type SKU string

// Clone copies a name that is in the memory of something else.
func (s SKU) Clone() SKU { return SKU(strings.Clone(string(s))) }

// Quantity counts units.
type Quantity int64

// ShardID numbers the shards of a cluster from zero.
type ShardID uint16

// Millis is a time or a duration in milliseconds. Times are log time since the
// Unix epoch: the stamp of the shard's leader on each batch.
type Millis int64

// Key is a 128-bit hash of an idempotency key and its scope (the buyer, if there
// is one). The hash is keyed with the cluster's secret, so that nobody outside
// can construct collisions. The zero Key means "none".
type Key [16]byte

// Buyer is a 128-bit keyed hash of a buyer id. The zero Buyer means "none".
type Buyer [16]byte

// Fingerprint is a 64-bit hash of a request's body. It distinguishes a retry
// from another request with the same key.
type Fingerprint uint64

// Limits of the state machine. They bound the memory of a command, and keep sums
// far from overflow.
const (
	MaxSKULen       = 128                                 // bytes of a SKU's name; fits a fixed-size record
	MaxLines        = 32                                  // lines of one cart
	MaxQuantity     = 1_000_000_000                       // units in one line, deposit or adjustment
	MaxOnHand       = 1_000_000_000_000                   // units of one SKU: 1,000 deposits of the largest size
	MaxBuyerLen     = 128                                 // bytes of a buyer id
	MaxReferenceLen = 255                                 // bytes of a reference; its length is stored in one byte
	MaxGroupLen     = 48                                  // bytes of the name of SKUs that share a limit
	MaxMetadataLen  = 4096                                // bytes of a SKU's metadata, canonical JSON
	MaxTTL          = Millis(30 * 24 * 3600 * 1000)       // the longest hold; fits 32 bits of milliseconds
	MaxReturnsFor   = Millis(10 * 365 * 24 * 3600 * 1000) // the longest time for returns: ten years
	MaxMessages     = 512                                 // messages in one TransferIn
	MaxShards       = 1024                                // shards of a cluster
	MaxCommandLen   = 256 * 1024                          // bytes of one encoded command
)

// maxChange bounds a difference of totals far above what a SKU can have, and far below an overflow.
const maxChange = Quantity(1) << 50

// MaxMoment is the maximum of log time, in the year 37,648. The sum of a time
// and a duration always fits an int64.
const MaxMoment = Millis(1) << 50

// DefaultTTL is the lifetime of a reservation if neither the request nor the SKU
// has one.
const DefaultTTL = Millis(600 * 1000)

// DefaultRetention is how long a finished record is kept for retries.
const DefaultRetention = Millis(15 * 60 * 1000)

// MaxRetention is as long as the longest reservation.
const MaxRetention = MaxTTL

// ValidSKU reports whether s is a well-formed SKU: UTF-8 without control characters and without spaces at its ends. The
// rule must be the same in all versions, so it depends on no tables of Unicode.
func ValidSKU(s SKU) bool { return validSKU(s) }

// PlainSKU reports whether s is a SKU in format 3 too: up to 64 letters, digits, dots, underscores, colons and hyphens.
func PlainSKU(s SKU) bool { return len(s) > 0 && len(s) <= maxPlainSKU && plain(s) }

const maxPlainSKU = 64

func validSKU[T ~string | ~[]byte](s T) bool {
	if len(s) == 0 || len(s) > MaxSKULen {
		return false
	}
	if plain(s) {
		return true
	}
	for _, r := range string(s) {
		if r < ' ' || r >= 0x7F && r < 0xA0 || r == utf8.RuneError {
			return false
		}
	}
	return s[0] != ' ' && s[len(s)-1] != ' '
}

func plain[T ~string | ~[]byte](s T) bool {
	for i := 0; i < len(s); i++ {
		if !skuByte[s[i]] {
			return false
		}
	}
	return true
}

// skuByte marks the alphabet of plain SKUs, which nearly all are.
var skuByte = func() (t [256]bool) {
	for _, c := range []byte("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789._:-") {
		t[c] = true
	}
	return t
}()

// Status is the state of a reservation.
type Status uint8

// A reservation starts as Reserved and ends as one of the others. Only a late
// confirm changes Expired to Confirmed.
const (
	StatusReserved Status = iota + 1
	StatusConfirmed
	StatusCanceled
	StatusExpired
	// StatusWaiting is that of a reservation that holds nothing yet: it is Reserved when its units have come.
	StatusWaiting
)

// Open reports whether a reservation with the status has not ended.
func (s Status) Open() bool { return s == StatusReserved || s == StatusWaiting }

// String gives the status as the API spells it.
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
	ID        ReservationID `json:"ID"`
	Status    Status        `json:"Status"`
	Lines     []Line        `json:"Lines"` // quantities still held or sold; 0 after a line was returned
	BuyerID   string        `json:"BuyerID"`
	Reference string        `json:"Reference"`
	Created   Millis        `json:"Created"`
	Expires   Millis        `json:"Expires"`
	Ended     Millis        `json:"Ended"` // 0 while reserved

	Revision uint64 `json:"Revision"` // 2 after the first change, one more with each; 0: it was not changed
	// What was shipped and what was returned so far of a reservation that was sold; nil: nothing.
	Shipped  []Line `json:"Shipped"`
	Returned []Line `json:"Returned"`
	// Backordered are the units that have not come yet.
	Backordered []Line `json:"Backordered"`
	// Ready is when the last of them came, if it was sold before; else 0.
	Ready Millis `json:"Ready"`

	// Place is where it stands on the waiting list of its SKU, from 1 on. It is not part of the state of its shard: routers
	// find it out.
	Place int `json:"Place"`

	// StatusNow is the current status, set when a repeated Reserve gets its
	// first answer again.
	StatusNow Status `json:"StatusNow"`
}

// ReadyAt returns when a pre-order became ready to ship. It returns 0 for an order that was canceled entirely before
// any unit shipped: such an order stops waiting, which sets Ready, but it has nothing to ship.
func (r *Reservation) ReadyAt() Millis {
	if r.Ready == 0 || len(r.Shipped) == 0 && !r.HasUnits() {
		return 0
	}
	return r.Ready
}

// HasUnits reports whether any line has units that were not removed or returned.
func (r *Reservation) HasUnits() bool {
	for _, l := range r.Lines {
		if l.Quantity > 0 {
			return true
		}
	}
	return false
}

// Receipt reports whether the reservation is a sale without a record. Nobody knows its texts any more, and instead of when it would have
// expired it says when it was sold.
func (r *Reservation) Receipt() bool {
	return r.Created == 0 || r.Status == StatusConfirmed && r.Expires == r.Ended
}

// MaxLoans is for how many times a SKU may have units that are to go back.
const MaxLoans = 100

// CountableFor is how long ago a count may have been made: an anchor keeps the changes of what is booked for so long.
const CountableFor = Millis(3 * 24 * 3600 * 1000)
