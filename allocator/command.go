package allocator

// Kind identifies a type of command in its encoding. Never reuse a value.
type Kind uint8

// The commands of version 1.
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
	KindAudit
	KindCountBuyer
	// Since format 4.
	KindKeepReceipts
	KindShip
	KindShipSold
	KindCount
	KindChange
	KindDeleteSKU
	KindWait
	KindNoteSupply
	KindEraseBuyer
	KindMoveStock
	// Since format 5.
	KindBeginFacts
	KindTurn
	KindExchange
	KindSetSales
	// Since format 6.
	KindRaiseRules
	KindAppendBulkEntry
	KindSealKey
)

// Command is one of the command types below. It is encoded once, where it is
// created.
type Command interface {
	AppendTo(b []byte) []byte
	Kind() Kind
	fields(x *coder) // codes all of them, see fields.go
}

// Reserve holds units of one or more SKUs, all or none.
type Reserve struct {
	Key       Key         // idempotency; never zero: the router generates one if the client has none
	Body      Fingerprint // of everything the client asked for
	KeyTime   Millis      // creation time in the key (UUIDv7, ULID); 0: none
	TTL       Millis      // 0: the smallest DefaultTTL of the SKUs
	Buyer     Buyer       // zero: none
	BuyerID   string
	Reference string
	Lines     []Line // 1..MaxLines, sorted by SKU, each SKU once
	// Token: the router has verified that the key is a purchase token for the only line's SKU and for
	// this buyer, or for none. Since format 5 also for a SKU that consists of the lines.
	Token bool
	// Choice: the request allows other lines too, which follow when these have no units. So a lack of units comes before
	// the limits of what would not be taken. Since format 4.
	Choice bool
	// InStock, with Choice: bits for the lines that take only units which are there. Since format 5.
	InStock uint32
	// Behind, of a Wait: requests that came before it wait in line until this time. See Turn. Since format 5.
	Behind Millis
}

// Wait puts a buyer on the waiting list of the only line's SKU. The result is a reservation that holds nothing until its
// units have come, and then for TTL, which is set like the Buyer.
type Wait Reserve

// Turn says that nobody is in line any more who came before a Wait. Until then that gets no units.
type Turn struct {
	ID ReservationID
}

// Confirm sells what a reservation holds. If there are Lines, only these are
// sold, and the rest becomes available again.
type Confirm struct {
	ID    ReservationID
	Lines []Line // empty: everything; else sorted by SKU, each SKU once
	Left  Left

	IfMatch uint64 // only this revision, as in Change; 0: any. Since format 5
}

// Cancel makes what a reservation holds available again.
type Cancel struct {
	ID ReservationID
}

// Extend moves the expiry of a reservation to TTL from now, if that is later.
type Extend struct {
	ID  ReservationID
	TTL Millis
}

// Change gives an open reservation other lines, another buyer or reference, or more time. It keeps what is not named,
// and its id.
type Change struct {
	Key          Key
	Body         Fingerprint
	KeyTime      Millis // as in Reserve
	ID           ReservationID
	IfMatch      uint64 // only change this revision, which is 1 before the first change; 0: any
	TTL          Millis // from now on, if that is later; 0: as it is
	Buyer        Buyer  // zero: as it is
	BuyerID      string
	HasReference bool
	Reference    string
	Lines        []Line // everything that it shall hold; empty: as it is
	Choice       bool   // as in Reserve. A refusal is not recorded: the last attempt is made without Choice
	InStock      uint32 // as in Reserve
	Left         Left
}

// Exchange gives a sold reservation other units instead of some that have not left the house, or only more, or only fewer.
type Exchange struct {
	Key       Key
	Body      Fingerprint
	KeyTime   Millis // as in Reserve
	ID        ReservationID
	Lines     []Line // what it takes beside what it has
	InsteadOf []Line // what it gives up, of other SKUs
	Choice    bool   // as in Change
	InStock   uint32 // as in Reserve
	Left      Left
}

// Return makes units of a confirmed reservation available again. It has a key
// because returning a part twice would return more.
type Return struct {
	Key   Key
	Body  Fingerprint
	ID    ReservationID
	Lines []Line // empty: everything that is left

	// Late also accepts units whose reservation's record was dropped. If it left no
	// receipt, that takes Lines.
	Late    bool
	KeyTime Millis // with Late: creation time in the key, as in Reserve
	Buyer   Buyer  // with Late: whose limit counted the units; zero: none
	// Unkeyed, with Late: the client sent no key, so that nothing but a receipt
	// keeps it from returning the units again. Since format 4, like what follows.
	Unkeyed  bool
	From     ReturnFrom // with Late
	WriteOff bool       // with Late: the units are not for sale again

	At Millis // with Late: when they came back; 0: now. Since format 5, as in the commands below
}

// ReturnFrom says which units come back of a reservation that was shipped in part.
type ReturnFrom uint8

const (
	// FromEither is enough when only one of the others is possible, or all units come back.
	FromEither ReturnFrom = iota
	// FromUnshipped are units that are still in the house: what is left of an order is canceled.
	FromUnshipped
	// FromShipped are units that come back.
	FromShipped
)

// Ship has units of a confirmed reservation leave the house. It has a key because shipping a part twice would
// ship more.
type Ship struct {
	Key     Key // zero: none
	Body    Fingerprint
	KeyTime Millis // creation time in the key, as in Reserve
	ID      ReservationID
	Lines   []Line // empty: everything that is left
	At      Millis // when they left; 0: now
}

// ShipSold says that all units of a SKU have left the house that this shard sold before a time.
type ShipSold struct {
	SKU    SKU
	Before Millis
	At     Millis // when they left; 0: now
}

// PutSKU creates a SKU or replaces its policy, on its anchor. It ignores
// Policy.Version.
type PutSKU struct {
	Key         Key
	Body        Fingerprint
	SKU         SKU
	Policy      Policy
	HasOnHand   bool // create the SKU with a deposit of OnHand; refused if it exists
	OnHand      Quantity
	IfNoneMatch bool   // only create
	Paused      bool   // a new SKU begins like that; from format 5 on
	IfMatch     uint64 // only replace this public version; 0: any
	Metadata    []byte // opaque, kept at the anchor
	Left        Left
}

// SetPaused stops or resumes the sale of a SKU, on its anchor.
type SetPaused struct {
	SKU    SKU
	Paused bool
	// IfMatch is the public version that the SKU must have. Zero accepts any version. Since format 6.
	IfMatch uint64
	// Job identifies the bulk job that makes the change, or is zero. It requires IfMatch.
	Job uint64
}

// Restock deposits units on the SKU's anchor.
type Restock struct {
	Key       Key
	Body      Fingerprint
	SKU       SKU
	Quantity  Quantity
	Reference string
	At        Millis // when they came in; 0: now
	KeyTime   Millis // creation time in the key, as in Reserve. Since format 6
}

// Adjust corrects the count by Delta, on the SKU's anchor. A negative delta
// takes available units only.
type Adjust struct {
	Key    Key
	Body   Fingerprint
	SKU    SKU
	Delta  Quantity // not 0, at most MaxQuantity either way
	Reason string   // at most MaxReferenceLen bytes
	Left   Left
	At     Millis // since when it is like this; 0: now

	KeyTime Millis // creation time in the key, as in Reserve. Since format 6
	// UndoSince marks an adjustment that reverts the movement at At, and is the time of the first attempt to do so.
	// The adjustment is rejected if the SKU was counted or created after that movement. Since format 6.
	UndoSince Millis
}

// Count corrects what is on hand to what was counted, on the SKU's anchor. It takes available units only: what is
// missing then is short until units come free or come in.
type Count struct {
	Key     Key
	Body    Fingerprint
	KeyTime Millis // creation time in the key, as in Reserve
	SKU     SKU
	Counted Quantity
	At      Millis   // the time of the count, to the second; 0: Booked tells it
	Booked  Quantity // what was booked at that time
	Reason  string   // at most MaxReferenceLen bytes
	// Repeat: only repeat the first answer to the key. A count that is new is refused with CodePreconditionFailed.
	Repeat bool
	Left   Left
}

// DeleteSKU ends a SKU, on its anchor. It is refused while the SKU is on sale, or has units that are to go back to others.
// What is still held of it can be confirmed and canceled.
type DeleteSKU struct {
	SKU     SKU
	IfMatch uint64 // only this public version; 0: any
}

// NoteSupply has events tell when a SKU runs low, runs out or is back, on its anchor. See ledger/supply.go.
type NoteSupply struct {
	SKU  SKU
	Left Quantity // units in all shards that are not sold
}

// MoveStock puts units of a SKU aside for another one, on the anchor of the one that gives them. See ledger/aside.go.
type MoveStock struct {
	Key      Key
	Body     Fingerprint
	SKU      SKU
	To       SKU
	Policy   Policy // of To
	Quantity Quantity
	BackAt   Millis // a full second, when units that are not sold by then go back; 0: they stay
	Repeat   bool   // as in a Count
	KeyTime  Millis // creation time in the key, as in Reserve. Since format 6

	// Back ends a loan of SKU from To that was until BackAt, whatever the Quantity. Left is what is not sold of SKU in all
	// shards, and the Policy is Deleted if there is no To any more.
	Back bool
	Left Left
}

// Left is what all shards together have of a SKU, if that is less than a command
// needs. The leader adds it after it has searched for more: the refusal is then
// final and has no Shortages. The zero value means unknown.
type Left struct {
	SKU   SKU
	Units Quantity
}

// CountBuyer returns how many units of a SKU count against a buyer's limit. It
// is a command because a consistent read takes a log entry anyway.
type CountBuyer struct {
	SKU   SKU
	Buyer Buyer
	Reset bool  // start again at zero
	Group Group // that of the SKU, which this shard may not know. Since format 5
}

// EraseBuyer forgets who a buyer is, in one part of everything after the other. It is refused where the buyer holds anything,
// or waits.
type EraseBuyer struct {
	Buyer   Buyer
	BuyerID string
	Part    uint64 // of Parts; the last one is told as an event
	Parts   uint64 // 0, in the first: as many as the result says
}

// TransferOut is the first step of a transfer to another shard: it moves units
// of a SKU from the bucket to the outbox.
type TransferOut struct {
	SKU SKU
	To  ShardID
	// Quantity is how many units to send; fewer are sent when fewer are
	// available. 0 only makes sense with Open.
	Quantity Quantity
	// Open sends the policy even without units, so that the other shard gets a
	// bucket of the SKU.
	Open bool
}

// TransferIn is the second step: the destination accepts messages. Messages
// numbered First, First+1, … are accepted exactly once, in order.
type TransferIn struct {
	From     ShardID
	First    uint64
	Messages []Message // 1..MaxMessages
}

// TransferAck is the last step: the source drops the messages up to Through,
// which the destination has accepted.
type TransferAck struct {
	To      ShardID
	Through uint64
}

// Audit has the leader's rolling hash after Applied commands. If a replica's own
// hash differs, Apply returns an error, which stops the replica.
type Audit struct {
	Applied uint64
	Hash    uint64
}

// KeepReceipts has every sale leave a receipt when its record is dropped, and sets for how long sold units
// can be returned. It starts a change of format: returns go by receipts from then on.
type KeepReceipts struct {
	For Millis // 1..MaxReturnsFor
}

// BeginFacts has the shard go by the rules of format 5: see ledger/facts.go.
type BeginFacts struct{}

// SetSales stops all sales of the shard, or resumes them.
type SetSales struct{ Turn SalesTurn }
