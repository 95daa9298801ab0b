package allocator

// TransferVector contains the sequence numbers of the last messages that a shard exchanged with each other shard.
// The slices are indexed by ShardID. Sequence numbers start at 1, so zero means that there was no message.
type TransferVector struct {
	LastSentSeq     []uint64 `json:"Sent"`     // The last message sent to each shard.
	LastAckedSeq    []uint64 `json:"Acked"`    // The last message that each shard acknowledged.
	LastReceivedSeq []uint64 `json:"Received"` // The last message accepted from each shard.
}

// TransferFlow contains the total units of one SKU that a shard has transferred to and from one peer.
type TransferFlow struct {
	Peer     ShardID  `json:"Peer"`
	Sent     Quantity `json:"Sent"`     // The total sent to Peer.
	Acked    Quantity `json:"Acked"`    // The part of Sent that Peer has acknowledged.
	Received Quantity `json:"Received"` // The total received from Peer.
}

// InTransitMessage describes an outbox message that carries units and has not been acknowledged yet.
type InTransitMessage struct {
	To       ShardID  `json:"To"`
	Seq      uint64   `json:"Seq"`
	Quantity Quantity `json:"Quantity"`
}

// BucketReport is one shard's state of one SKU, together with the shard's transfer vector at the same log index. If
// the shard has no bucket for the SKU, HasBucket is false and only the fields that describe the shard are set.
type BucketReport struct {
	Shard        ShardID `json:"Shard"`
	ActiveShards int     `json:"Shards"` // The number of active shards in the cluster.
	SKU          SKU     `json:"SKU"`
	HasBucket    bool    `json:"Known"`
	IsAnchor     bool    `json:"Anchor"` // This shard is the SKU's anchor.
	Policy       Policy  `json:"Policy"`
	Created      Millis  `json:"Created"`
	Updated      Millis  `json:"Updated"`

	LastPauseOrResume PauseChange `json:"LastPause,omitzero"` // Only the anchor knows it.
	Counts            CountState  `json:"Counts,omitzero"`    // Only the anchor knows it.
	// InitialStockAt is the time of the creation, while the initial stock includes all units that arrived before it. It is zero
	// after a count, for a SKU that was created empty, and before format 13. Only the anchor sets it.
	InitialStockAt Millis `json:"InitialStockAt,omitzero"`
	// ShipsOrders means that the shard has recorded the shipment of a single order, of any SKU. It describes the shard.
	ShipsOrders bool `json:"ShipsOrders,omitzero"`

	// EmptiedByRemovalAt is the log time at which the bucket's last available units were taken off sale, for example by an
	// adjustment or as safety stock. It is zero if a reservation has emptied the bucket since then. Only the anchor sets it.
	EmptiedByRemovalAt Millis `json:"EmptiedByRemovalAt,omitzero"`

	// InitialAndRestocked is the total of the initial stock and all restocks. Only the anchor sets it.
	InitialAndRestocked Quantity `json:"Deposited"`
	// NetAdjustment is the net change from adjustments, inventory counts, the backorder limit, and moves to and from
	// other SKUs. It may be negative.
	NetAdjustment Quantity `json:"Adjusted"`
	// CountCorrection is the stock on hand minus the book inventory, which is the net effect of inventory counts.
	// It may be negative. Only the anchor sets it.
	CountCorrection Quantity `json:"Counted"`
	// NotInWarehouse is the number of available, reserved or committed units that are not in the warehouse, because of
	// the backorder limit or a shortfall. A shard that is not the anchor counts only its available units.
	NotInWarehouse Quantity `json:"Short"`
	// ShortfallSinceFormat5 is the number of units that should be in the warehouse but are missing. It is not valid
	// in a state that was stored before format 5, so use the Shortfall method instead.
	ShortfallSinceFormat5 Quantity `json:"Missing"`
	UsesFormat5Rules      bool     `json:"Facts"` // The shard applies the rules of format 5.
	Shipped               Quantity `json:"Gone"`  // The units that this shard has shipped or written off, net of returns.
	// ShippedElsewhere is the sum of Shipped that the other shards have reported so far, minus the units that they
	// have moved into this SKU. Only the anchor sets it.
	ShippedElsewhere  Quantity `json:"Elsewhere"`
	ShipmentsReported bool     `json:"Shipping"` // A client has reported a shipment of the SKU.
	WaitlistEntries   int      `json:"Waiting"`  // The number of waitlist entries whose home is this shard.
	Available         Quantity `json:"Available"`
	Reserved          Quantity `json:"Reserved"`
	Committed         Quantity `json:"Committed"`
	SafetyStock       Quantity `json:"Safety"` // Only the anchor has safety stock.

	Flows  []TransferFlow     `json:"Flows"`  // The peers that have transferred the SKU, sorted by Peer.
	Outbox []InTransitMessage `json:"Outbox"` // The messages for this SKU, sorted by To and Seq.

	// ReceivedAllocations lists the units that the SKU has received from other SKUs and must move back. Only the anchor
	// sets it.
	ReceivedAllocations []TemporaryAllocation `json:"Loans"`
	// GrantedAllocations lists the units that the SKUs anchored in this shard must move back to this SKU. It is set only
	// on request, because it requires a scan.
	GrantedAllocations []TemporaryAllocation `json:"Granted,omitempty"`

	// BuyerLimitBackfillRunning means that the SKU has a per-buyer limit and that the shard is still counting the
	// reservations from before the limit was set.
	BuyerLimitBackfillRunning bool `json:"Counting"`

	Metadata []byte `json:"Metadata"` // Only the anchor stores the metadata.

	// DemandRate is the number of units per second that were recently requested from this shard. It is not part of the
	// replicated state. The shard's leader fills it in.
	DemandRate float64 `json:"Rate"`
	// RequestedUnits is the number of units that were requested from this shard during the leader's term. The leader
	// fills it in, like DemandRate.
	RequestedUnits int64 `json:"Asked"`

	TransferVector  TransferVector `json:"Vector"`
	LogTime         Millis         `json:"Stamp"`   // The shard's log time.
	AppliedCommands uint64         `json:"Applied"` // The number of commands that the shard has applied.
	StateHash       uint64         `json:"Hash"`    // The state hash after those commands.
}

// TotalUnits returns the sum of the bucket's available, reserved and committed units and its safety stock.
func (r *BucketReport) TotalUnits() Quantity {
	return r.Available + r.Reserved + r.Committed + r.SafetyStock
}

// Shortfall returns the number of units that should be in the warehouse but are missing. It is meaningful only in
// the anchor's report.
func (r *BucketReport) Shortfall() Quantity {
	if r.UsesFormat5Rules {
		return r.ShortfallSinceFormat5
	}
	return max(0, r.NotInWarehouse-r.Policy.BackorderLimit)
}

// NetInflow returns the stock that this shard has added by deposits and adjustments, minus the units that it has
// shipped.
func (r *BucketReport) NetInflow() Quantity {
	return r.InitialAndRestocked + r.NetAdjustment - r.Shipped
}

// UnitsFromOtherShards returns the total units received from other shards.
func (r *BucketReport) UnitsFromOtherShards() (sum Quantity) {
	for _, f := range r.Flows {
		sum += f.Received
	}
	return sum
}

// SKUSummary is one row in a list of SKUs.
type SKUSummary struct {
	SKU     SKU    `json:"SKU"`
	Policy  Policy `json:"Policy"`
	Created Millis `json:"Created"`
	Updated Millis `json:"Updated"`
	SKUStock
	// Name is the product name. The code that builds the list extracts it from the SKU's metadata.
	Name string `json:"Name,omitempty"`
	// LowStock means that the SKU has a low-stock threshold, and that its last stock alert found it at or below that
	// threshold. Only lists set it.
	LowStock bool `json:"Low,omitzero"`
}

// Stats contains the totals of a shard, for metrics.
type Stats struct {
	SKUs             int // The number of buckets, including those of deleted SKUs.
	Available        Quantity
	Reserved         Quantity
	Committed        Quantity
	SafetyStock      Quantity
	InTransit        Quantity
	OpenReservations int                       // Reservations with the status reserved.
	Waitlisted       int                       // Reservations with the status waiting.
	Records          int                       // Records of reservations and idempotent operations.
	Receipts         int                       // Sales without a record that can still be returned.
	OverdueOrders    int                       // The use of MaxOverdueOrders.
	MemoryBytes      int64                     // The estimated memory of records, receipts, indexes and buckets.
	EndedByStatus    [StatusExpired + 1]uint64 // The total of ended reservations, by final status.
	LateConfirms     uint64                    // The total of expired reservations that were confirmed.
	Transfers        uint64                    // The total number of times that units were sent to another shard.
	UnitsSent        Quantity
	OutboxLen        int
	ExpiryLag        Millis // The age of the most overdue expiry.
	BuyerCounters    int    // The number of per-buyer limit counters in memory.
}

// TemporaryAllocation describes units that SKU has temporarily received from SourceSKU. Unsold units move back at
// BackAt.
type TemporaryAllocation struct {
	SKU       SKU      `json:"SKU"`
	SourceSKU SKU      `json:"Home"`
	BackAt    Millis   `json:"At"`
	Units     Quantity `json:"Units"`
}

// ShipmentState describes whether one shard's sales of a SKU have been shipped.
type ShipmentState struct {
	HasUnshipped      bool `json:"Unshipped"` // Some sold units have not been reported as shipped.
	ShipmentsReported bool `json:"Shipping"`  // A client has reported a shipment of the SKU, or of any single order.
}

// CountedStock is the quantity and the time of an inventory count.
type CountedStock struct {
	Units Quantity `json:"Units"`
	At    Millis   `json:"At"`
}

// WatchedSKUStock contains one shard's stock levels of a SKU that has its own metric series. See Policy.HasOwnMetrics.
type WatchedSKUStock struct {
	SKU                                                    SKU
	Available, Reserved, Committed, SafetyStock, InTransit Quantity
}
