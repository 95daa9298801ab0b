package api

// Audit is the result of a stock reconciliation, which verifies that no unit of a SKU was lost or duplicated.
// It checks that In - Out = Held + Sold in every shard. It also checks that every unit that a shard has sent
// was received or is still in the sender's outbox.
type Audit struct {
	// SKU is the name of the SKU.
	SKU string `json:"sku"`
	// Balanced reports whether all checks passed.
	Balanced bool `json:"balanced"`
	// Problems lists the discrepancies that were found. It is set only if Balanced is false.
	Problems []string `json:"problems,omitempty"`
	// SoldOut reports whether no unit is available or in transit, and the wait queue is empty.
	SoldOut bool `json:"sold_out"`
	Sums
	// Shards lists the figures of each shard.
	Shards []AuditShard `json:"shards"`
	// AsOf is the time when the data was read.
	AsOf Time `json:"as_of"`
}

// Sums contains the stock levels of a SKU, totaled over all shards. For a tracked SKU, they satisfy this equation:
//
//	OnHand = Available + Reserved + Committed + InTransit + SafetyStock
//	         - max(Policy.BackorderLimit, Backordered + Short)
type Sums struct {
	// Booked is the book inventory: all units received minus all units shipped, without corrections from
	// inventory counts. You can send this value with an inventory count instead of a time.
	Booked int64 `json:"booked"`
	// Short is the shortfall: units that should be in stock but are missing. A shortfall arises when an
	// inventory count finds too few units, or when units ship before their restock is recorded. Incoming and
	// released units cover the shortfall first.
	Short int64 `json:"short"`
	// OnHand is the number of units in the warehouse, including reserved units, committed units and safety
	// stock.
	OnHand int64 `json:"on_hand"`
	// Available is the number of units that are for sale, including units that can be backordered. A pause or
	// the sale window does not affect this number.
	Available int64 `json:"available"`
	// Reserved is the number of units in open reservations.
	Reserved int64 `json:"reserved"`
	// Committed is the number of units that are confirmed and not yet shipped.
	Committed int64 `json:"committed"`
	// InTransit is the number of units that are being transferred between shards.
	InTransit int64 `json:"in_transit"`
	// SafetyStock is the number of units that are withheld from sale.
	SafetyStock int64 `json:"safety_stock"`
	// Backordered is the number of reserved or sold units that are not in stock yet. Incoming stock goes to
	// confirmed orders first, in the order of their sale.
	Backordered int64 `json:"backordered"`
}

// AuditShard contains one shard's figures in a stock reconciliation.
type AuditShard struct {
	// Shard is the number of the shard.
	Shard int `json:"shard"`
	// Anchor reports whether this is the SKU's anchor shard, which owns the policy and receives new stock.
	Anchor bool `json:"anchor"`

	Books

	// Flows lists the cumulative transfers between this shard and each other shard.
	Flows []Flow `json:"flows"`
	// Outbox lists the transfers that this shard has sent and that have not been acknowledged yet.
	Outbox []Message `json:"outbox"`
	// Vector contains the sequence numbers of the latest messages exchanged with each other shard.
	Vector Vector `json:"vector"`

	// Waiting is the number of requests in the shard's wait queue.
	Waiting int `json:"waiting"`

	// Applied is the number of commands that the shard had applied at the time of the read.
	Applied uint64 `json:"applied"`
	// Hash is the rolling hash of the shard's first Applied commands and their results, in hexadecimal.
	Hash string `json:"hash"`
	// AsOf is the shard's clock at the time of the read, as recorded in its replicated log.
	AsOf Time `json:"as_of"`
}

// Books contains one shard's totals for a SKU. The totals are balanced if In - Out = Held + Sold.
type Books struct {
	// In is the total number of units that have entered the shard. This includes initial stock, restocks,
	// adjustments and transfers from other shards.
	In int64 `json:"in"`
	// Out is the total number of units that have left the shard through shipments and transfers to other shards.
	Out int64 `json:"out"`
	// Held is the number of unsold units in the shard: Available + Reserved + SafetyStock. It is not the number
	// of reserved units.
	Held int64 `json:"held"`
	// Sold is the number of units that are confirmed and not yet shipped. It equals Committed.
	Sold int64 `json:"sold"`

	// Deposited is the total number of units that were added as initial stock and by restocks.
	Deposited int64 `json:"deposited"`
	// Adjusted is the net total of all stock corrections, such as adjustments and inventory counts.
	Adjusted int64 `json:"adjusted"`
	// Shipped is the total number of units that were shipped or written off, minus the shipped units that were
	// returned.
	Shipped int64 `json:"shipped"`
	// Available is the number of available units in the shard.
	Available int64 `json:"available"`
	// Reserved is the number of units in the shard's open reservations.
	Reserved int64 `json:"reserved"`
	// Committed is the number of units in the shard that are confirmed and not yet shipped.
	Committed int64 `json:"committed"`
	// SafetyStock is the number of units in the shard that are withheld from sale.
	SafetyStock int64 `json:"safety_stock"`
}

// Flow contains the total units of a SKU that a shard has exchanged with one other shard.
type Flow struct {
	// Peer is the number of the other shard.
	Peer int `json:"peer"`
	// Sent is the number of units that were sent to Peer.
	Sent int64 `json:"sent"`
	// Acked is the part of Sent that Peer has acknowledged.
	Acked int64 `json:"acked"`
	// Received is the number of units that were received from Peer.
	Received int64 `json:"received"`
}

// Message describes a transfer of units that is waiting for acknowledgment in a shard's outbox.
type Message struct {
	// To is the number of the receiving shard.
	To int `json:"to"`
	// Seq is the sequence number of the message.
	Seq uint64 `json:"seq"`
	// Quantity is the number of units in the transfer.
	Quantity int64 `json:"quantity"`
}

// Vector contains the sequence numbers of the latest messages that a shard has exchanged with the other
// shards. Each slice is indexed by shard number, and 0 means no message.
type Vector struct {
	// Sent lists the latest message that was sent to each shard.
	Sent []uint64 `json:"sent"`
	// Acked lists the latest message that each shard has acknowledged.
	Acked []uint64 `json:"acked"`
	// Received lists the latest message that was received from each shard.
	Received []uint64 `json:"received"`
}
