package allocator

// Vector has the numbers of a shard's last messages with every other shard,
// indexed by ShardID. Numbers start at 1; 0 means none yet.
type Vector struct {
	Sent     []uint64 // last message to that shard
	Acked    []uint64 // last message that it acknowledged
	Received []uint64 // last message accepted from it
}

// Flow is the total of one SKU's units exchanged with one other shard.
type Flow struct {
	Peer     ShardID
	Sent     Quantity // total sent to Peer
	Acked    Quantity // the part of Sent that Peer has acknowledged
	Received Quantity // total received from Peer
}

// InTransit is a message with units that was not acknowledged yet.
type InTransit struct {
	To       ShardID
	Seq      uint64
	Quantity Quantity
}

// BucketReport is everything one shard knows of one SKU, and its vector at the
// same log index. Without a bucket Known is false, and only Shard, Shards,
// Vector, Stamp, Applied and Hash are set.
type BucketReport struct {
	Shard   ShardID
	Shards  int // of the cluster that sell
	SKU     SKU
	Known   bool
	Anchor  bool // this shard is the SKU's anchor
	Policy  Policy
	Created Millis
	Updated Millis

	LastPause PauseChange `json:",omitzero"` // Only the anchor knows it. Since format 6.

	Deposited Quantity // total of creation and restocks (anchor)
	Adjusted  Quantity // total of adjustments, counts and moves from and to other SKUs, may be negative
	Counted   Quantity // what counts have added to what was booked, may be negative (anchor)
	Short     Quantity // units for sale, held or sold that are not there; see ledger/backorder.go
	Missing   Quantity // the part of Short that was not sold ahead (anchor), with Facts; see Lost
	Facts     bool     // the shard goes by ledger/facts.go
	Gone      Quantity // units that have left the house from here, less those that came back
	Elsewhere Quantity // the same of all other shards, as far as they have told (anchor)
	Shipping  bool     // somebody has told that units were shipped
	Waiting   int      // reservations on the waiting list that were made here
	Available Quantity
	Reserved  Quantity
	Committed Quantity
	Safety    Quantity // withheld from sale (anchor)

	Flows  []Flow      // by Peer, ascending; only peers that traded the SKU
	Outbox []InTransit // by (To, Seq), ascending; this SKU's messages only

	Loans []Loan // what it has of other SKUs, and is to give back (anchor)

	Counting bool // there is a limit for buyers, and not all that they had before counts yet

	Metadata []byte // anchor only

	// Rate is how many units a second were recently requested here. It is not
	// part of the state: the shard's leader fills it in.
	Rate float64
	// Asked is how many units were requested here since the leader's term began. It is not part of the state either.
	Asked int64

	Vector  Vector
	Stamp   Millis // the highest stamp applied
	Applied uint64 // commands applied
	Hash    uint64 // rolling hash after them
}

// Held is the sum of units in the bucket itself.
func (r *BucketReport) Held() Quantity {
	return r.Available + r.Reserved + r.Committed + r.Safety
}

// Lost is how many units of the anchor's SKU count as there, and are not.
func (r *BucketReport) Lost() Quantity {
	if r.Facts {
		return r.Missing
	}
	return max(0, r.Short-r.Policy.BackorderLimit)
}

// Stocked is what came into the house here, less what left it.
func (r *BucketReport) Stocked() Quantity { return r.Deposited + r.Adjusted - r.Gone }

// Received is the total of units received from other shards.
func (r *BucketReport) Received() (sum Quantity) {
	for _, f := range r.Flows {
		sum += f.Received
	}
	return sum
}

// SKUSummary is one row of a listing.
type SKUSummary struct {
	SKU     SKU
	Policy  Policy
	Created Millis
	Updated Millis
	SKUStock
	Name string `json:",omitempty"` // of the product, which who lists finds in the metadata
}

// Stats are the totals of a shard, for metrics.
type Stats struct {
	SKUs      int // buckets
	Available Quantity
	Reserved  Quantity
	Committed Quantity
	Safety    Quantity
	InTransit Quantity
	Live      int                       // open reservations that hold units
	Waiting   int                       // reservations on waiting lists
	Records   int                       // records in memory: reservations and keyed operations
	Receipts  int                       // sold reservations without a record whose units can be returned
	Bytes     int64                     // memory of records, receipts, indexes and buckets, estimated
	EndedBy   [StatusExpired + 1]uint64 // total reservations ended, by final status
	Retaken   uint64                    // total late confirms that took units again
	Transfers uint64                    // total TransferOut commands that moved units
	UnitsSent Quantity
	OutboxLen int
	ExpiryLag Millis // age of the most overdue expiry
	Purchases int    // (buyer, SKU) counters in memory
}

// Loan is units that a SKU has of another one. Those that are not sold go back there at a time.
type Loan struct {
	SKU   SKU
	Home  SKU
	At    Millis
	Units Quantity
}

// Sales is what a shard knows of the sales of a SKU.
type Sales struct {
	Unshipped bool // it has sold some that are still in the house, as far as it knows
	Shipping  bool // somebody has told that units were shipped
}

// Counted is how many units were counted, and when.
type Counted struct {
	Units Quantity
	At    Millis
}

// Watched is the units of a SKU with its own metric series.
type Watched struct {
	SKU                                                  SKU
	Available, Reserved, Committed, SafetyStock, Transit Quantity
}
