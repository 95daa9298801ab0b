package allocator

// Vector has the numbers of a shard's last messages with every other shard,
// indexed by ShardID. Numbers start at 1; 0 means none yet.
type Vector struct {
	Sent     []uint64 `json:"Sent"`     // last message to that shard
	Acked    []uint64 `json:"Acked"`    // last message that it acknowledged
	Received []uint64 `json:"Received"` // last message accepted from it
}

// Flow is the total of one SKU's units exchanged with one other shard.
type Flow struct {
	Peer     ShardID  `json:"Peer"`
	Sent     Quantity `json:"Sent"`     // total sent to Peer
	Acked    Quantity `json:"Acked"`    // the part of Sent that Peer has acknowledged
	Received Quantity `json:"Received"` // total received from Peer
}

// InTransit is a message with units that was not acknowledged yet.
type InTransit struct {
	To       ShardID  `json:"To"`
	Seq      uint64   `json:"Seq"`
	Quantity Quantity `json:"Quantity"`
}

// BucketReport is everything one shard knows of one SKU, and its vector at the
// same log index. Without a bucket Known is false, and only Shard, Shards,
// Vector, Stamp, Applied and Hash are set.
type BucketReport struct {
	Shard   ShardID `json:"Shard"`
	Shards  int     `json:"Shards"` // of the cluster that sell
	SKU     SKU     `json:"SKU"`
	Known   bool    `json:"Known"`
	Anchor  bool    `json:"Anchor"` // this shard is the SKU's anchor
	Policy  Policy  `json:"Policy"`
	Created Millis  `json:"Created"`
	Updated Millis  `json:"Updated"`

	LastPause PauseChange `json:"LastPause,omitzero"` // Only the anchor knows it. Since format 6.

	Deposited Quantity `json:"Deposited"` // total of creation and restocks (anchor)
	Adjusted  Quantity `json:"Adjusted"`  // total of adjustments, counts and moves from and to other SKUs, may be negative
	Counted   Quantity `json:"Counted"`   // what counts have added to what was booked, may be negative (anchor)
	Short     Quantity `json:"Short"`     // units for sale, held or sold that are not there; see ledger/backorder.go
	Missing   Quantity `json:"Missing"`   // the part of Short that was not sold ahead (anchor), with Facts; see Lost
	Facts     bool     `json:"Facts"`     // the shard goes by ledger/facts.go
	Gone      Quantity `json:"Gone"`      // units that have left the house from here, less those that came back
	Elsewhere Quantity `json:"Elsewhere"` // the same of all other shards, as far as they have told (anchor)
	Shipping  bool     `json:"Shipping"`  // somebody has told that units were shipped
	Waiting   int      `json:"Waiting"`   // reservations on the waiting list that were made here
	Available Quantity `json:"Available"`
	Reserved  Quantity `json:"Reserved"`
	Committed Quantity `json:"Committed"`
	Safety    Quantity `json:"Safety"` // withheld from sale (anchor)

	Flows  []Flow      `json:"Flows"`  // by Peer, ascending; only peers that traded the SKU
	Outbox []InTransit `json:"Outbox"` // by (To, Seq), ascending; this SKU's messages only

	Loans []Loan `json:"Loans"` // what it has of other SKUs, and is to give back (anchor)

	Counting bool `json:"Counting"` // there is a limit for buyers, and not all that they had before counts yet

	Metadata []byte `json:"Metadata"` // anchor only

	// Rate is how many units a second were recently requested here. It is not
	// part of the state: the shard's leader fills it in.
	Rate float64 `json:"Rate"`
	// Asked is how many units were requested here since the leader's term began. It is not part of the state either.
	Asked int64 `json:"Asked"`

	Vector  Vector `json:"Vector"`
	Stamp   Millis `json:"Stamp"`   // the highest stamp applied
	Applied uint64 `json:"Applied"` // commands applied
	Hash    uint64 `json:"Hash"`    // rolling hash after them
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
	SKU     SKU    `json:"SKU"`
	Policy  Policy `json:"Policy"`
	Created Millis `json:"Created"`
	Updated Millis `json:"Updated"`
	SKUStock
	Name string `json:"Name,omitempty"` // of the product, which who lists finds in the metadata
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
	SKU   SKU      `json:"SKU"`
	Home  SKU      `json:"Home"`
	At    Millis   `json:"At"`
	Units Quantity `json:"Units"`
}

// Sales is what a shard knows of the sales of a SKU.
type Sales struct {
	Unshipped bool `json:"Unshipped"` // it has sold some that are still in the house, as far as it knows
	Shipping  bool `json:"Shipping"`  // somebody has told that units were shipped
}

// Counted is how many units were counted, and when.
type Counted struct {
	Units Quantity `json:"Units"`
	At    Millis   `json:"At"`
}

// Watched is the units of a SKU with its own metric series.
type Watched struct {
	SKU                                                  SKU
	Available, Reserved, Committed, SafetyStock, Transit Quantity
}
