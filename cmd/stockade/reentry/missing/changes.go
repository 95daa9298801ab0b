// Package missing determines which changes a backup lacks. It compares the backup with an event exporter's files, with
// the lists of "cluster recover", or with lists that a shop has written in the same format. It contacts no cluster.
//
// The log position of an event decides whether the backup contains it. Times only order the result, because each shard
// has its own clock.
package missing

import (
	"fmt"
	"slices"

	"stockade/raftfsm"
	"stockade/router/api"
)

// Changes describes what a backup lacks. It does not depend on the kind of source, and contains nothing twice.
type Changes struct {
	Backup raftfsm.BackupHeader
	// Orders lists the orders that the backup lacks or has in an older state, in the order of their confirmation.
	Orders []Order
	// StockChanges lists the restocks and adjustments that have changed the stock, oldest first.
	StockChanges []StockChange
	// Erasures lists each erased buyer once. No order in Orders has such a buyer.
	Erasures []Erasure
	// Totals has the last known stock of each tracked SKU that the other fields name or whose stock has changed, sorted
	// by SKU. It lacks a SKU whose stock no source states.
	Totals []Total
	// Listed has the changes of orders and SKUs that cannot be re-entered, and the gaps, sorted by file and line.
	Listed []Listed
	// LostWaitlist has the waitlist entries and offers that the backup lacks and that are open at the end of the event
	// files, sorted by file and line. Their loss leaves the stock correct.
	LostWaitlist []WaitlistEntry
	// TornLines lists the incomplete last lines of event files, which were skipped.
	TornLines []Origin
	// Unchecked lists the files that cannot prove that no line before or among theirs is missing, sorted by name.
	Unchecked []string
	// ReachesPastBackup is true if the sources have a change that the backup lacks, or the ends of "cluster recover". An empty
	// or outdated file has no gap either, so only this field shows that the sources cover any time at all.
	ReachesPastBackup bool
	// CanShowGap is true if the sources have events that the backup lacks, or the ends of "cluster recover". Other lists
	// never have a gap, whatever they omit.
	CanShowGap bool
	// EndsAt is the end of the shard whose sources end first. The sources can lack any change from that time on.
	EndsAt api.Time
	// MayLackNewShards is true if a split may have activated shards that have no line in the event files. A split has no event,
	// so EndsAt does not cover such a shard.
	MayLackNewShards bool
	// EndedUnpaid has the IDs of the reservations that are open in the backup, but that the events show as canceled or expired.
	EndedUnpaid map[string]bool
	// PausedSKUs has those of the SKUs in the other fields that were paused at the end of the sources, as far as they say.
	PausedSKUs map[string]bool
}

// HasGap reports whether the sources may lack changes from before their end.
func (c *Changes) HasGap() bool {
	return slices.ContainsFunc(c.Listed, Listed.IsGap)
}

// IsGap reports whether the line stands for orders that no source supplies. Those of a later cluster, which was restored and
// then lost too, took units of the same stock.
func (l Listed) IsGap() bool { return l.Kind == KindGap || l.Kind == KindOtherCluster }

// Origin identifies a line of a source.
type Origin struct {
	File string `json:"file"`
	Line int    `json:"line"` // The first line is 1.
}

// String returns the origin in the form "file:line".
func (o Origin) String() string { return fmt.Sprintf("%s:%d", o.File, o.Line) }

// Order is a confirmed reservation of the old cluster.
type Order struct {
	Origin      Origin // The line with the newest state.
	ID          string // The old ID, in lower case.
	FirstID     string // The ID under which the order was first confirmed. It is ID, unless an event shows an earlier re-entry.
	BuyerID     string // It is empty if the buyer was erased.
	Reference   string
	ConfirmedAt api.Time // It is zero if a shop's list omits the time.
	// StatusInBackup is empty if the backup does not have the reservation. If it is api.StatusConfirmed, the backup lacks
	// only shipments or returns.
	StatusInBackup api.Status
	// IsUnchanged reports whether the backup has an open reservation that becomes this order when it is confirmed.
	IsUnchanged bool
	Lines       []OrderLine // They are sorted by SKU.
	// ShippedAt and ReturnedAt date the shipments and returns in Lines. They are zero if no source has a time.
	ShippedAt, ReturnedAt api.Time
}

// OrderLine describes one SKU of an order. Shipped and the returns count only the units that the backup lacks. Apply
// Shipped before ReturnedShipped.
type OrderLine struct {
	SKU               string
	Sold              int64 // All units that were ever sold, including the returned ones. It is positive.
	Shipped           int64 // It includes the units that were returned afterward.
	ReturnedShipped   int64 // The units that came back. No source says whether they were written off.
	ReturnedUnshipped int64 // The units that were returned or exchanged before they shipped.
}

// StockChange is a restock or an adjustment.
type StockChange struct {
	Origin Origin
	// ID is the ID of the event, or the ID that a shop has chosen. It is unique, is the same in every run, and has at most
	// 120 visible ASCII characters.
	ID        string
	Kind      Kind     // KindRestock or KindAdjust.
	At        api.Time // When the change was recorded. It is zero if a shop's list omits the time.
	SKU       string
	Units     int64  // It is negative for a loss, and never zero.
	Reference string // The reference of a restock, or the reason for an adjustment. It can be empty.
}

// Erasure is the erasure of a buyer's personal data.
type Erasure struct {
	Origin  Origin
	BuyerID string
}

// Total is the stock on hand of a SKU after all changes of the sources.
type Total struct {
	Origin Origin // If the SKU's stock has not changed since the backup, File is the backup and Line is zero.
	SKU    string
	OnHand int64
	// MayLackReturns is true if a shop has listed a return of the SKU, but not its stock. OnHand can then be older than the
	// return, so it does not show whether the return was a write-off.
	MayLackReturns bool
}

// WaitlistEntry is an open waitlist entry of the old cluster.
type WaitlistEntry struct {
	Origin    Origin     `json:"origin"` // The line with the newest state.
	ID        string     `json:"id"`
	BuyerID   string     `json:"buyer_id,omitempty"` // It is empty if the buyer was erased.
	Reference string     `json:"reference,omitempty"`
	Lines     []api.Line `json:"lines"`
	HasOffer  bool       `json:"has_offer"`
}

// Listed is a change that cannot be re-entered, or a part of the history that the sources lack.
type Listed struct {
	Origin Origin   `json:"origin"`
	Kind   Kind     `json:"kind"`
	At     api.Time `json:"at,omitzero"`
	// CountedAt is the time to give to the initial stock of a missing SKU. It is set for KindCreate, unless the SKU was empty.
	CountedAt api.Time `json:"counted_at,omitzero"`
	// Since is the start of a gap, which lasts until At, or without an end if At is zero. After is the last line before the gap,
	// or nil if the backup precedes it.
	Since api.Time `json:"since,omitzero"`
	After *Origin  `json:"after,omitempty"`
	// SKUs lists the SKUs whose stock or policy is affected. It is empty for KindGap, which can affect any SKU, and for
	// KindOtherCluster and KindErasedBuyer.
	SKUs    []string `json:"skus,omitempty"`
	OrderID string   `json:"order_id,omitempty"`
	// Description says what the backup lacks. It can contain text from the source, but never a buyer ID.
	Description string `json:"description"`
}

// Kind is the kind of a change. The first seven kinds are the values of "change" in a list of stock changes.
type Kind string

const (
	KindRestock Kind = "restock"
	KindAdjust  Kind = "adjust"
	KindCount   Kind = "count"
	KindMove    Kind = "move"
	KindCreate  Kind = "create"
	KindUpdate  Kind = "update" // A SKU's policy was changed, or the SKU was paused or resumed.
	KindDelete  Kind = "delete"

	KindExchange         Kind = "exchange"          // An order of the backup gained units.
	KindCanceledShipment Kind = "canceled_shipment" // A shipment of the backup was canceled.
	// KindUnexplainedLoss stands for shipments by time and for write-offs, which no source distinguishes.
	KindUnexplainedLoss Kind = "unexplained_loss"
	KindUnclearOrder    Kind = "unclear_order" // The sources describe an order incompletely, or contradict each other.
	KindErasedBuyer     Kind = "erased_buyer"  // An order loses its buyer, although it is newer than the erasure.
	KindGap             Kind = "gap"           // The sources may lack changes from before their end.
	KindOtherCluster    Kind = "other_cluster" // An event file continues with another cluster's events, which were skipped.
)
