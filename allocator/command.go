package allocator

// Kind identifies a type of command in its encoding. Never reuse a value.
type Kind uint8

// The kinds of commands. Logs store their values.
const (
	KindReserve Kind = iota + 1
	KindConfirm
	KindCancel
	KindExtend
	KindReturn
	KindPutSKU
	KindSetPaused
	KindRestock
	KindAdjust
	KindTransferOut
	KindTransferIn
	KindTransferAck
	KindVerifyStateHash
	KindCountBuyerUnits
	KindSetReturnWindow
	KindShip
	KindShipSoldBefore
	KindInventoryCount
	KindChange
	KindDeleteSKU
	KindJoinWaitlist
	KindReportStockLevel
	KindEraseBuyer
	KindMoveStock
	KindEnableFormat5
	KindActivateWaitlistEntry
	KindExchange
	KindSetSalesState
	KindRaiseRules
	KindAppendBulkEntry
	KindSealKey
	KindCancelShipment
	KindResetBuyerCounts
	KindClearWaitlist
	KindActivateShard
	KindReenterOrder
)

// Command is an input to a shard's state machine. The process that creates a command encodes it once, and the same
// bytes are then forwarded and written to the log.
type Command interface {
	AppendTo(b []byte) []byte
	Kind() Kind
	// codeFields encodes or decodes all fields of the command. See fields.go.
	codeFields(x *coder)
}

// Reserve reserves units of one or more SKUs atomically.
type Reserve struct {
	// Key is the idempotency key. It is never zero, because the router generates one if the client sends none.
	Key         Key
	Fingerprint Fingerprint // The hash of the client's whole request.
	KeyTime     Millis      // The creation time embedded in a UUIDv7 or ULID key, or zero for other keys.
	TTL         Millis      // Zero selects the smallest DefaultTTL of the SKUs.
	Buyer       BuyerHash   // The hash of BuyerID, or zero if the request has no buyer.
	BuyerID     string
	Reference   string
	Lines       []Line // From 1 to MaxLines lines, sorted by SKU, with each SKU at most once.
	// HasPurchaseToken means that the router has verified the key as a purchase token. The token is valid for this
	// buyer or for any buyer. It covers the SKU of the only line or a bundle of the lines' SKUs.
	HasPurchaseToken bool
	// TokenScope replaces HasPurchaseToken for a verified token that may not cover all lines.
	TokenScope TokenScope
	// HasAlternatives means that the request allows other lines (any_of), which the router tries if these lines are out
	// of stock. Insufficient stock then takes precedence over the limits of lines that would not be reserved anyway.
	HasAlternatives bool
	// NoBackorder contains the positions of the lines that must not be backordered. It requires HasAlternatives.
	NoBackorder LineSet
	// Bundles lists the bundles that the lines were expanded from, sorted by SKU, with the total quantity of each. The
	// ledger validates their policies when it takes the units, but never reserves or queues a bundle.
	Bundles []Line
	// RejectOnly means that the router proposes these lines only to obtain their rejection. If they are acceptable, the
	// command changes nothing and returns CodeWouldSucceed.
	RejectOnly bool
	// EligibleAt is used only by JoinWaitlist. Earlier requests are in the wait queue until this time, so the entry
	// gets no units before then unless an ActivateWaitlistEntry command arrives.
	EligibleAt Millis
	// FirstID is used only by ReenterOrder, since format 12. It is the ID under which the order was first confirmed, or zero.
	FirstID ReservationID
}

// JoinWaitlist adds a buyer to the waitlist of the SKU in the only line. The result is a reservation without units.
// When units are offered to it, it reserves them for TTL. Both TTL and Buyer are required.
type JoinWaitlist Reserve

// ActivateWaitlistEntry makes a waitlist entry eligible for units before its EligibleAt time. The leader proposes
// it when all requests that arrived before the entry have left the wait queue.
type ActivateWaitlistEntry struct {
	ID ReservationID
}

// Confirm sells the units of a reservation. If Lines is not empty, only those units are sold, and the rest become
// available again.
type Confirm struct {
	ID ReservationID
	// Lines lists the units to sell, sorted by SKU with each SKU at most once. An empty list sells all units.
	Lines            []Line
	ClusterAvailable ClusterAvailable

	// IfMatch is the revision that the reservation must have. Zero accepts any revision.
	IfMatch uint64
}

// Cancel ends a reservation and makes its units available again.
type Cancel struct {
	ID ReservationID
}

// Extend moves the expiry of a reservation to TTL from now, if that is later than its current expiry.
type Extend struct {
	ID  ReservationID
	TTL Millis
}

// Change replaces the lines, the buyer or the reference of a reservation with StatusReserved, or extends its TTL.
// The reservation keeps its ID and all values that the command does not set.
type Change struct {
	Key         Key
	Fingerprint Fingerprint
	KeyTime     Millis // See Reserve.KeyTime.
	ID          ReservationID
	// IfMatch is the revision that the reservation must have, which is 1 before the first change. Zero accepts any
	// revision.
	IfMatch uint64
	// TTL moves the expiry to this long from now, if that is later. Zero keeps the expiry.
	TTL             Millis
	NewBuyer        BuyerHash // Zero keeps the buyer.
	NewBuyerID      string
	HasNewReference bool
	NewReference    string
	Lines           []Line // The complete new cart. An empty list keeps the lines.
	// HasAlternatives works as in Reserve. A rejection is not stored under the key, because the router makes its
	// last attempt without this flag.
	HasAlternatives  bool
	NoBackorder      LineSet // See Reserve.NoBackorder.
	Bundles          []Line  // See Reserve.Bundles.
	RejectOnly       bool    // See Reserve.RejectOnly.
	ClusterAvailable ClusterAvailable
}

// Exchange replaces unshipped units of a confirmed reservation with other units. It can also only add units, or
// only remove units.
type Exchange struct {
	Key             Key
	Fingerprint     Fingerprint
	KeyTime         Millis // See Reserve.KeyTime.
	ID              ReservationID
	Lines           []Line  // The units to add to the reservation.
	RemovedLines    []Line  // The units to remove. Their SKUs must not appear in Lines.
	HasAlternatives bool    // See Change.HasAlternatives.
	NoBackorder     LineSet // See Reserve.NoBackorder.
	Bundles         []Line  // See Reserve.Bundles.
	RejectOnly      bool    // See Reserve.RejectOnly.
	// WithinLimitGroup requires that all added and removed SKUs share one limit group, and that no more units are added
	// than removed. The exchange then needs no purchase token, and is allowed after the sale has ended. Since format 12, it
	// needs no buyer either.
	WithinLimitGroup bool
	ClusterAvailable ClusterAvailable
}

// Return makes units of a confirmed reservation available again. It has an idempotency key, because a retry of a
// partial return would otherwise return more units.
type Return struct {
	Key         Key
	Fingerprint Fingerprint
	ID          ReservationID
	Lines       []Line // The units to return. An empty list returns all remaining units.

	// AllowPurged also accepts a reservation whose record has been purged. Lines is required if the reservation has no
	// receipt either. The following fields are encoded only if AllowPurged is set.
	AllowPurged bool
	KeyTime     Millis    // See Reserve.KeyTime.
	Buyer       BuyerHash // The buyer whose limit counted the units, or zero if there is none.
	// WithoutClientKey means that the client sent no idempotency key, so that only a receipt can prevent a duplicate
	// return.
	WithoutClientKey bool
	From             ReturnSource // Whether shipped or unshipped units are returned.
	WriteOff         bool         // The units do not become available again.

	// At is the time of the return, or zero for now.
	At Millis

	ReplayOnly bool // See InventoryCount.ReplayOnly.
}

// ReturnSource selects the units to return from a partially shipped reservation.
type ReturnSource uint8

const (
	// FromEither leaves the choice to the ledger. Since format 12, it is accepted only if it takes no shipped units.
	// Earlier rules accept it if only one source is possible, or if all units are returned.
	FromEither ReturnSource = iota
	// FromUnshipped selects units that have not shipped, which cancels that part of the order.
	FromUnshipped
	// FromShipped selects units that the buyer has sent back.
	FromShipped
)

// Ship records the shipment of units of a confirmed reservation. It has an idempotency key, because a retry of a
// partial shipment would otherwise ship more units.
type Ship struct {
	Key         Key // Zero if the request has no idempotency key.
	Fingerprint Fingerprint
	KeyTime     Millis // See Reserve.KeyTime.
	ID          ReservationID
	Lines       []Line // The shipped units. An empty list ships all remaining units.
	At          Millis // The time of the shipment, or zero for now.
}

// CancelShipment makes shipped units of a confirmed reservation unshipped again. The units stay sold.
type CancelShipment struct {
	Key         Key // Never zero.
	Fingerprint Fingerprint
	KeyTime     Millis // See Reserve.KeyTime.
	ID          ReservationID
	Lines       []Line // The units to take back. An empty list selects all shipped units that were not returned.
	At          Millis // The time from which the units are in the warehouse again, or zero for now.
}

// ShipSoldBefore marks as shipped all units of a SKU that this shard sold before the time Before.
type ShipSoldBefore struct {
	SKU    SKU
	Before Millis // A time in the future means now.
	At     Millis // The time of the shipment, or zero for now.
	// Key identifies the client's idempotency key together with Before, or is zero. The shard stores it only if Before
	// is in the future, because a retry cannot ship more otherwise.
	Key Key
}

// PutSKU creates a SKU or replaces its policy. It is applied at the SKU's anchor, and ignores Policy.Version.
type PutSKU struct {
	Key         Key
	Fingerprint Fingerprint
	SKU         SKU
	Policy      Policy
	// HasOnHand creates the SKU with OnHand units. The command is then rejected if the SKU exists.
	// OnHand may be negative, which creates the SKU without units and then adjusts it as with Adjust.AllowNegative.
	HasOnHand        bool
	OnHand           Quantity
	IfNoneMatch      bool   // The command is rejected if the SKU exists.
	Paused           bool   // A newly created SKU starts paused.
	IfMatch          uint64 // The public version that the SKU must have, or zero for any.
	Metadata         []byte // Opaque data that only the anchor stores.
	ClusterAvailable ClusterAvailable

	// PlannedVersion is the public version from which the sender derived the command, or zero for none. The command is
	// rejected with CodePreconditionFailed if the SKU has another version. Unlike IfMatch, the value is not part of the
	// request, so that rejection is not stored under Key, and the sender can plan again. A known key replays first.
	PlannedVersion uint64
	// PlannedAbsent is like PlannedVersion, for a sender that has found no SKU of this name.
	PlannedAbsent bool
	// OnlyIfChanged leaves the SKU as it is if it already has the policy and the metadata. The command then succeeds without a
	// new version or an event. A bulk change omits the flag, because it raises the version to invalidate its delayed commands.
	OnlyIfChanged bool
	// CountedAt makes OnHand an inventory count of that time, which may have any age. It requires HasOnHand.
	CountedAt Millis
}

// SetPaused pauses or resumes the sale of a SKU. It is applied at the SKU's anchor.
type SetPaused struct {
	SKU    SKU
	Paused bool
	// IfMatch is the public version that the SKU must have. Zero accepts any version.
	IfMatch uint64
	// Job identifies the bulk job or the stop of all sales that makes the change, or is zero. Before format 13, it requires IfMatch.
	Job uint64
	// StoppedSince is the start of the stop of all sales during which a pause is sent, or zero. It requires Paused.
	StoppedSince Millis

	Key            Key // Zero if the request has no idempotency key. Fingerprint and KeyTime are then ignored.
	Fingerprint    Fingerprint
	KeyTime        Millis // See Reserve.KeyTime.
	PlannedVersion uint64 // See PutSKU.PlannedVersion.
}

// Restock adds received units to a SKU. It is applied at the SKU's anchor.
type Restock struct {
	Key         Key
	Fingerprint Fingerprint
	SKU         SKU
	Quantity    Quantity
	Reference   string
	At          Millis // The time at which the units arrived, or zero for now.
	KeyTime     Millis // See Reserve.KeyTime.
	// FormerKey is the key under which an earlier format may have stored the same request, or zero. If the shard knows
	// it, it takes the place of Key.
	FormerKey Key

	// FollowsReturn marks the restock of units that a Return has written off. The key of that return survives the
	// deletion of the SKU, so Key does too.
	FollowsReturn bool
	// MayDiscard makes the command succeed without effect if the SKU does not exist or has no stock of its own. It
	// requires FollowsReturn.
	MayDiscard bool
	// ReturnedAfter is a lower bound for the time of a return that was replayed, and is zero otherwise. The shard rejects
	// the command with CodeReturnPeriodOver if it may have purged Key since then. It requires FollowsReturn.
	ReturnedAfter Millis
}

// Adjust changes a SKU's stock by Delta. It is applied at the SKU's anchor. A negative Delta can remove only
// available units, unless AllowNegative is set.
type Adjust struct {
	Key              Key
	Fingerprint      Fingerprint
	SKU              SKU
	Delta            Quantity // Not zero, and between -MaxQuantity and MaxQuantity.
	Reason           string   // At most MaxReferenceLen bytes.
	ClusterAvailable ClusterAvailable
	At               Millis // The time at which the stock changed, or zero for now.

	KeyTime Millis // See Reserve.KeyTime.
	// FirstUndoAttemptAt marks an adjustment that reverts the movement at At, and is the time of the first attempt to
	// do so. The adjustment is rejected if the SKU was counted or created after that movement.
	FirstUndoAttemptAt Millis
	// OriginalSentAt marks the undo of a movement that stated its own time, and is a time at which that movement was about
	// to be sent. A count or the initial stock includes such an undo exactly if it includes the original. The undo is
	// rejected only if the SKU was created since, or counted without a time. It requires FirstUndoAttemptAt.
	OriginalSentAt Millis
	// AllowNegative records a loss beyond the available units as a shortfall. Unlike an InventoryCount, the adjustment
	// also changes the book inventory.
	AllowNegative bool
}

// InventoryCount corrects a SKU's stock on hand to the result of a physical count. It is applied at the SKU's
// anchor. It removes only available units. Any further missing units become a shortfall, which freed or incoming
// units cover later.
type InventoryCount struct {
	Key         Key
	Fingerprint Fingerprint
	KeyTime     Millis // See Reserve.KeyTime.
	SKU         SKU
	Counted     Quantity
	At          Millis   // The time of the count. If it is zero, Booked is used instead.
	Booked      Quantity // The book inventory at the time of the count.
	Reason      string   // At most MaxReferenceLen bytes.
	// ReplayOnly only replays the result that is stored under Key. If there is no such result, the command is
	// rejected with CodePreconditionFailed.
	ReplayOnly bool
	// Undo makes the command revert an earlier count, unless it is the zero value. Counted, At and Booked are then
	// ignored.
	Undo             CountUndo
	ClusterAvailable ClusterAvailable
}

// DeleteSKU deletes a SKU. It is applied at the SKU's anchor. It is rejected unless the sale is paused or has
// ended. It is also rejected if the SKU has a temporary allocation from another SKU and available units to move
// back. Open reservations of a deleted SKU can still be confirmed and canceled.
type DeleteSKU struct {
	SKU     SKU
	IfMatch uint64 // The public version that the SKU must have, or zero for any.
	// IfStockStamp is the StockStamp that the SKU must have, or zero for any.
	IfStockStamp uint64
}

// StockStamp returns a number that changes whenever a restock, an adjustment, a count or a move changes a SKU's stock.
// The arguments are the totals of the SKU's anchor (see BucketReport). The result is never zero.
func StockStamp(initialAndRestocked, netAdjustment, notInWarehouse Quantity) uint64 {
	return uint64(initialAndRestocked+netAdjustment-notInWarehouse)<<1 | 1
}

// ReportStockLevel reports a SKU's cluster-wide unsold stock to its anchor. The anchor emits an event if the SKU
// has run low, has sold out or is back in stock.
type ReportStockLevel struct {
	SKU SKU
	// Unsold is the available plus the reserved units of all shards, without safety stock.
	Unsold Quantity
}

// MoveStock moves units from SKU to the SKU To, permanently or as a temporary allocation. It is applied at the
// anchor of the source SKU.
type MoveStock struct {
	Key         Key
	Fingerprint Fingerprint
	SKU         SKU
	To          SKU
	Policy      Policy // The policy of the SKU To.
	Quantity    Quantity
	// BackAt is the time at which unsold units move back, in whole seconds. Zero makes the move permanent.
	BackAt     Millis
	ReplayOnly bool   // See InventoryCount.ReplayOnly.
	KeyTime    Millis // See Reserve.KeyTime.
	// OnlyAllocated limits Quantity to the units that SKU still has from the allocations of To.
	OnlyAllocated bool
	// At is the time at which the units have moved. Unless it is zero, the command is a report, which can cause a shortfall.
	// It excludes BackAt, OnlyAllocated and EndsAllocation.
	At Millis

	// EndsAllocation ends the allocation that SKU received from To and that is due at BackAt, regardless of
	// Quantity. ClusterAvailable then contains the unsold units of SKU in all shards. Policy.Deleted is set if To
	// no longer exists.
	EndsAllocation   bool
	ClusterAvailable ClusterAvailable
}

// ClusterAvailable is the stock of a SKU in all shards together, if that is less than a command needs. The leader
// appends it to the command after it has searched the other shards for units. The rejection is then final and has
// no Shortages. The zero value means that the total is unknown.
type ClusterAvailable struct {
	SKU   SKU
	Units Quantity
}

// CountBuyerUnits returns the number of units of a SKU that count towards a buyer's limit. It is a command because
// a linearizable read needs a log entry anyway.
type CountBuyerUnits struct {
	SKU   SKU
	Buyer BuyerHash
	Reset bool // Reset sets the buyer's count to zero.
	// LimitGroup is the SKU's limit group. The command carries it because this shard may not know the SKU.
	LimitGroup LimitGroup

	// Key requires Reset. It is zero if the request has no idempotency key. Fingerprint and KeyTime are then ignored.
	Key         Key
	Fingerprint Fingerprint
	KeyTime     Millis // See Reserve.KeyTime.
}

// ResetBuyerCounts restarts the counts of all buyers at zero, for a SKU and its limit group. Every active shard must
// apply it. It succeeds even if the shard does not know the SKU.
type ResetBuyerCounts struct {
	Key         Key // Never zero.
	Fingerprint Fingerprint
	KeyTime     Millis // See Reserve.KeyTime.
	SKU         SKU
	LimitGroup  LimitGroup // See CountBuyerUnits.LimitGroup.
}

// ClearWaitlist cancels a limited number of a SKU's waitlist entries. It is applied at the SKU's anchor. The sender
// repeats it until Result.RemainingEntries is zero. Only that last result is stored
// under the key.
type ClearWaitlist struct {
	Key         Key // Never zero.
	Fingerprint Fingerprint
	KeyTime     Millis // See Reserve.KeyTime.
	SKU         SKU
	// CanceledBefore is the Result.UnitCount of the request's previous command, or zero in the first command.
	CanceledBefore Quantity
}

// EraseBuyer erases a buyer's identity from a shard. To bound the work of one command, the shard's data is divided
// into parts, and each command processes one part. The command is rejected if the buyer has an open reservation or
// a waitlist entry in that part.
type EraseBuyer struct {
	Buyer   BuyerHash
	BuyerID string
	Part    uint64 // The part to process, from zero. The last part emits an event.
	// Parts is the number of parts. The first command passes zero and receives the number in Result.EraseParts.
	Parts uint64
}

// TransferOut is the first step of a transfer to another shard. It moves units of a SKU from the bucket to the
// outbox.
type TransferOut struct {
	SKU SKU
	To  ShardID
	// Quantity is the number of units to send. Fewer are sent if fewer are available. Zero is useful only with
	// OpenBucket.
	Quantity Quantity
	// OpenBucket sends the policy even if no units are sent, so that the destination creates a bucket for the SKU.
	OpenBucket bool
}

// TransferIn is the second step of a transfer, in which the destination accepts messages. The messages are numbered
// consecutively from FirstSeq. Each is accepted exactly once, in order.
type TransferIn struct {
	From     ShardID
	FirstSeq uint64
	Messages []Message // From 1 to MaxMessagesPerTransfer messages.
}

// TransferAck is the last step of a transfer. The source removes the messages up to ThroughSeq from its outbox,
// because the destination has accepted them.
type TransferAck struct {
	To         ShardID
	ThroughSeq uint64
}

// VerifyStateHash carries the leader's state hash after AppliedCommands commands. If a replica's own hash differs,
// applying the command returns an error, which stops the replica.
type VerifyStateHash struct {
	AppliedCommands uint64
	Hash            uint64
}

// SetReturnWindow sets how long sold units can be returned. The first such command also enables receipts (format
// 4). From then on, every sale leaves a receipt when its record is purged, and returns are validated against
// receipts.
type SetReturnWindow struct {
	Window Millis // From 1 to MaxReturnWindow.
}

// EnableFormat5 switches the shard to the rules of format 5, which package ledger lists. It occurs only in the stored
// logs of that format, because RaiseRules includes it.
type EnableFormat5 struct{}

// SetSalesState stops or resumes all sales in the shard.
type SetSalesState struct{ Generation SalesGeneration }
