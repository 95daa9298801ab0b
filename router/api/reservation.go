package api

import "slices"

// Status is the state of a reservation.
type Status string

// These constants are the states of a reservation. A reservation starts as reserved or waiting.
const (
	// StatusReserved means that the units are set aside until the reservation expires.
	StatusReserved Status = "reserved"
	// StatusConfirmed means that the units are sold.
	StatusConfirmed Status = "confirmed"
	// StatusCanceled means that the reservation was canceled and its units were released.
	StatusCanceled Status = "canceled"
	// StatusExpired means that the reservation expired and its units were released.
	StatusExpired Status = "expired"
	// StatusWaiting means that the reservation is a waitlist entry that has no units yet.
	StatusWaiting Status = "waiting"
)

// Line is a quantity of one SKU.
type Line struct {
	// SKU is the name of the SKU. Set either SKU or AnyOf.
	SKU string `json:"sku,omitempty"`
	// Quantity is the number of units, at most 1,000,000,000. In a request, a line with quantity 0 is ignored.
	// In a response, 0 means that the line was removed, released or fully returned.
	Quantity int64 `json:"quantity"`
	// AnyOf lists alternative SKUs in order of preference, in a request to reserve, change or exchange. Stockade
	// takes the first SKU that has all units in stock, or else the first SKU that can backorder them. The
	// response has the chosen SKU in the SKU field. AnyOf is a pointer so that lines can be compared with ==.
	AnyOf *[]string `json:"any_of,omitempty"`
	// Split allows Stockade to combine units from several AnyOf SKUs if none has all units in stock. The
	// response then has a line for each SKU used.
	Split bool `json:"split,omitzero"`
	// AtLeast is the minimum number of units to accept if fewer than Quantity are available. Stockade then
	// reserves as many units as it can. If AtLeast is 0, the full Quantity is required. It is allowed in the
	// same requests as AnyOf.
	AtLeast int64 `json:"at_least,omitzero"`
	// RestockSKU is the SKU that receives the units instead of SKU, such as another location. It is allowed only
	// in a return with [FromShipped], HappenedAt and an idempotency key, and cannot be combined with
	// [DispositionWriteOff].
	RestockSKU string `json:"restock_sku,omitempty"`
}

// InParts reports whether the line accepts a partial quantity, or units from several SKUs.
func (l *Line) InParts() bool { return l.Split || l.AtLeast != 0 }

// Validate checks that the line has either SKU or AnyOf, and that Split and AtLeast are consistent with the
// other fields.
func (l *Line) Validate() []FieldError {
	switch {
	case l.SKU == "" && l.AnyOf == nil:
		return []FieldError{FieldAt("/sku", "is missing")}
	case l.SKU != "" && l.AnyOf != nil:
		return []FieldError{FieldAt("/any_of", "cannot be combined with sku")}
	case l.Split && l.AnyOf == nil:
		return []FieldError{FieldAt("/split", "requires any_of")}
	case l.Quantity != 0 && l.AtLeast > l.Quantity:
		return []FieldError{FieldAt("/at_least", "must not exceed quantity")}
	}
	return nil
}

// ReserveRequest creates a reservation. Set either SKU and Quantity, or Lines.
type ReserveRequest struct {
	// SKU is the SKU to reserve, for a reservation with one line. It requires Quantity, and cannot be combined
	// with Lines.
	SKU string `json:"sku,omitempty"`
	// Quantity is the number of units of SKU to reserve.
	Quantity int64 `json:"quantity,omitzero"`
	// AtLeast is the minimum number of units to accept if fewer than Quantity are available. Stockade then
	// reserves as many units as it can. It cannot be combined with WaitMS.
	AtLeast int64 `json:"at_least,omitzero"`
	// Lines is the cart to reserve atomically, with 1 to 2,000 lines after lines with the same SKU are summed.
	// Lines cannot be combined with SKU and Quantity.
	Lines []Line `json:"lines,omitempty"`
	// TTLSeconds is the number of seconds until the reservation expires. The default is the smallest
	// DefaultTTLSeconds of its SKUs.
	TTLSeconds int64 `json:"ttl_seconds,omitzero"`
	// BuyerID is your identifier for the buyer, up to 128 bytes. Per-buyer limits and idempotency keys are
	// scoped to it.
	BuyerID string `json:"buyer_id,omitempty"`
	// Reference is your own reference, such as an order number, up to 255 bytes. Stockade returns it unchanged.
	Reference string `json:"reference,omitempty"`
	// WaitMS is how long to wait for units if too few are available, in milliseconds. The maximum is 30,000. If
	// WaitMS is 0, the request fails immediately.
	WaitMS int64 `json:"wait_ms,omitzero"`
}

// Validate checks that the request has either SKU and Quantity or Lines, and that its options can be
// combined.
func (r *ReserveRequest) Validate() []FieldError {
	lines, single := len(r.Lines) > 0, r.SKU != "" || r.Quantity != 0 || r.AtLeast != 0
	switch {
	case lines && single:
		return []FieldError{FieldAt("/lines", "cannot be combined with sku and quantity")}
	case !lines && !single:
		return []FieldError{FieldAt("", "must have either sku and quantity, or lines")}
	case single && r.SKU == "":
		return []FieldError{FieldAt("/sku", "is missing")}
	case single && r.Quantity == 0:
		return []FieldError{FieldAt("/quantity", "is missing")}
	case r.AtLeast > r.Quantity:
		return []FieldError{FieldAt("/at_least", "must not exceed quantity")}
	case r.WaitMS != 0 && (r.AtLeast != 0 || slices.ContainsFunc(r.Lines, func(l Line) bool { return l.InParts() })):
		return []FieldError{FieldAt("/wait_ms", "cannot be combined with at_least or split, because a request can wait only for an exact quantity")}
	}
	return rejectRestockSKU("/lines", r.Lines)
}

// Reservation describes units that are set aside for a buyer, or sold to the buyer after confirmation.
type Reservation struct {
	// ID is the ID of the reservation.
	ID string `json:"id"`
	// Status is the state of the reservation. In the response to a retried reserve request, it is the state in
	// the original response, so check StatusNow too.
	Status Status `json:"status"`
	// Lines lists the SKUs and quantities of the reservation. For a confirmed reservation, the quantities
	// exclude returned units.
	Lines []Line `json:"lines"`
	// BuyerID is the buyer's identifier. It is empty if the reservation has no buyer, the buyer was erased, or
	// the retention period has passed since the confirmation.
	BuyerID string `json:"buyer_id,omitempty"`
	// Reference is your reference for the reservation. It is empty if none was set, or if the retention period
	// has passed since the confirmation.
	Reference string `json:"reference,omitempty"`
	// CreatedAt is the time when the reservation was created.
	CreatedAt Time `json:"created_at"`
	// ExpiresAt is the time when the reservation or waitlist entry expires. A confirmed reservation does not
	// expire. After the retention period, its ExpiresAt is the time of the sale.
	ExpiresAt Time `json:"expires_at"`
	// EndedAt is the time when the reservation was confirmed, was canceled or expired. It is zero while the
	// reservation is open.
	EndedAt Time `json:"ended_at,omitzero"`
	// Place is the position on the waitlist, where 1 is next. It is set only when you create or get a single
	// waitlist entry.
	Place int64 `json:"place,omitzero"`
	// NeverOffered reports whether the reservation is a waitlist entry that was canceled or expired without an offer.
	// It is set only when you get or search for reservations.
	NeverOffered bool `json:"never_offered,omitzero"`
	// Revision increases with every change, and is 2 after the first change. A reservation that was never changed
	// has revision 1. The API omits that value, and the Go client fills it in for an open reservation, except in events.
	Revision int64 `json:"revision,omitzero"`
	// Shipped lists the units that have been shipped so far.
	Shipped []Line `json:"shipped,omitempty"`
	// Returned lists the units that have been returned so far, including units that an exchange replaced.
	Returned []Line `json:"returned,omitempty"`
	// Unshipped lists the units of a confirmed reservation that are left to ship, including backordered units. It is
	// empty but not nil if no units are left to ship. It is nil if the reservation is not confirmed, or if the units
	// are unknown.
	Unshipped []Line `json:"unshipped,omitzero"`
	// Untracked lists the SKUs of a confirmed reservation that are not goods, such as postage. It is set only when you
	// get or search for reservations.
	Untracked []string `json:"untracked,omitempty"`
	// Backordered lists the units that are not in stock yet. It is empty if no units are backordered.
	Backordered []Line `json:"backordered,omitempty"`
	// ReadyAt is the time when the last backordered unit arrived and the order became ready to ship. It is set
	// only for orders that were confirmed with backordered units.
	ReadyAt Time `json:"ready_at,omitzero"`
	// StatusNow is the current state of the reservation. It is set only in a replay, which is the response to a
	// reserve or waitlist request whose idempotency key was used before. It is [StatusCanceled] for a confirmed
	// reservation of which all units were returned.
	StatusNow Status `json:"status_now,omitempty"`
	// Truncated reports whether the lists of lines were cut to the first 32 SKUs, to keep the response to a
	// batch small. Get the reservation to read all of its lines.
	Truncated bool `json:"truncated,omitzero"`
	// Warning says that a return or a shipment did less than you probably meant, and what to do. It is set only in
	// the response to that action. The text is for people, and can change.
	Warning string `json:"warning,omitempty"`
}

// LateReturn is the response to a shipment or return after the retention period, when only a compact record
// of the sale remains. Its fields are a subset of those of [Reservation].
type LateReturn struct {
	// ID is the ID of the reservation.
	ID string `json:"id"`
	// Status is always [StatusConfirmed].
	Status Status `json:"status"`
	// Lines lists the units that remain sold. It can be empty for sales from before an upgrade, as
	// docs/operations/upgrades.md describes.
	Lines []Line `json:"lines"`
	// Shipped lists the units that have been shipped so far.
	Shipped []Line `json:"shipped,omitempty"`
	// Returned lists the units that have been returned so far, including units that an exchange replaced.
	Returned []Line `json:"returned,omitempty"`
	// Warning is [Reservation.Warning].
	Warning string `json:"warning,omitempty"`
}

// WaitlistRequest adds a buyer to the waitlist of a SKU. It creates a reservation with [StatusWaiting]. When
// units become available, Stockade reserves them for the buyer.
type WaitlistRequest struct {
	// SKU is the SKU to wait for.
	SKU string `json:"sku"`
	// Quantity is the number of units to wait for. They count toward the SKU's MaxPerBuyer while the buyer
	// waits.
	Quantity int64 `json:"quantity"`
	// BuyerID is your identifier for the buyer, up to 128 bytes.
	BuyerID string `json:"buyer_id"`
	// Reference is your own reference, such as an order number, up to 255 bytes. Stockade returns it unchanged.
	Reference string `json:"reference,omitempty"`
	// TTLSeconds is how long the buyer has to confirm an offer. The default is one day. The SKU's MaxTTLSeconds
	// does not apply.
	TTLSeconds int64 `json:"ttl_seconds,omitzero"`
}

// ReserveBatchRequest creates 1 to 1,000 independent reservations. Each one succeeds or fails separately.
type ReserveBatchRequest struct {
	// Reservations lists the reservations to create, from 1 to 1,000.
	Reservations []ReserveBatchItem `json:"reservations"`
}

// ReserveBatchItem is one reservation in a batch, with its own idempotency key.
type ReserveBatchItem struct {
	// IdempotencyKey is the idempotency key of this reservation. It follows the same rules as the
	// Idempotency-Key header of a single reservation, but the server does not remove quotes from it.
	IdempotencyKey string `json:"idempotency_key,omitempty"`
	ReserveRequest
}

// BatchAnswer is the response to a batch of reservations or actions.
type BatchAnswer struct {
	// Results contains one result for each item, in request order.
	Results []BatchResult `json:"results"`
}

// BatchResult is the result of one item in a batch. Either Reservation or Problem is set.
type BatchResult struct {
	// Status is the HTTP status that the item would have received as a single request.
	Status int `json:"status"`
	// Replayed reports whether the item had already been applied, so that this result is a replay.
	Replayed bool `json:"replayed,omitzero"`
	// Reservation is the reservation after the operation. It is set on success.
	Reservation *Reservation `json:"reservation,omitempty"`
	// Problem is the error. It is set on failure.
	Problem *Problem `json:"problem,omitempty"`
}

// ConfirmRequest sells the units of a reservation.
type ConfirmRequest struct {
	// Lines lists the units to sell, if the buyer takes only part of the reservation. All other units are
	// released. By default, all units are sold.
	Lines []Line `json:"lines,omitempty"`
}

// ExtendRequest extends the lifetime of a reservation.
type ExtendRequest struct {
	// TTLSeconds is the new lifetime of the reservation, in seconds from now. It must not exceed the
	// MaxTTLSeconds of any SKU in the reservation.
	TTLSeconds int64 `json:"ttl_seconds"`
}

// ChangeRequest changes an open reservation. Set at least one field. Fields that are not set keep their
// values.
type ChangeRequest struct {
	// Lines is the complete new cart. Lines that are omitted or have quantity 0 are released.
	Lines []Line `json:"lines,omitempty"`
	// BuyerID is the new buyer, for example after a guest logs in. The limit is 128 bytes.
	BuyerID string `json:"buyer_id,omitempty"`
	// Reference is the new reference, up to 255 bytes.
	Reference *string `json:"reference,omitzero"`
	// TTLSeconds is the new lifetime of the reservation, in seconds from now. It never shortens the reservation.
	TTLSeconds int64 `json:"ttl_seconds,omitzero"`
}

// Validate checks that at least one field is set.
func (r *ChangeRequest) Validate() []FieldError {
	if len(r.Lines) == 0 && r.BuyerID == "" && r.Reference == nil && r.TTLSeconds == 0 {
		return []FieldError{FieldAt("", "must have at least one of lines, buyer_id, reference and ttl_seconds")}
	}
	return rejectRestockSKU("/lines", r.Lines)
}

// ExchangeRequest atomically replaces unshipped units of a confirmed reservation with other units. Leave
// InsteadOf empty to only add units, or Lines empty to only remove units.
type ExchangeRequest struct {
	// Lines lists the units to add to the order.
	Lines []Line `json:"lines,omitempty"`
	// InsteadOf lists the unshipped units to remove from the order. They count as returned. For a bundle, list
	// its components.
	InsteadOf []Line `json:"instead_of,omitempty"`
	// WithinLimitGroup allows the exchange without a purchase token and after the sale has ended. All SKUs in
	// Lines and InsteadOf must be in one limit group, and the exchange must not add more units than it removes.
	WithinLimitGroup bool `json:"within_limit_group,omitzero"`
}

// Validate checks that Lines or InsteadOf is set.
func (r *ExchangeRequest) Validate() []FieldError {
	if len(r.Lines)+len(r.InsteadOf) == 0 {
		return []FieldError{FieldAt("", "must have lines, instead_of, or both")}
	}
	return append(rejectRestockSKU("/lines", r.Lines), rejectRestockSKU("/instead_of", r.InsteadOf)...)
}

// ReturnRequest returns units of a confirmed reservation.
type ReturnRequest struct {
	// Lines lists the units to return. It requires an idempotency key. If it is omitted, all remaining units are
	// returned.
	Lines []Line `json:"lines,omitempty"`
	// BuyerID is the buyer of the reservation. You can normally omit it, because Stockade records which buyer's
	// limit the units count toward. For the exception, see docs/operations/upgrades.md.
	BuyerID string `json:"buyer_id,omitempty"`
	// From specifies whether the returned units had shipped. It is required if the return could take a shipped
	// unit.
	From ReturnFrom `json:"from,omitempty"`
	// Disposition specifies what happens to the returned units. The default is [DispositionResell].
	Disposition Disposition `json:"disposition,omitempty"`
	// HappenedAt is the time when the units came back. The default is now.
	HappenedAt Time `json:"happened_at,omitzero"`
}

// ReturnFrom specifies whether returned units had shipped.
type ReturnFrom string

const (
	// FromUnshipped selects units that have not shipped. Use it to cancel part of an order.
	FromUnshipped ReturnFrom = "unshipped"
	// FromShipped selects units that the buyer has sent back.
	FromShipped ReturnFrom = "shipped"
)

// Disposition specifies what happens to returned units.
type Disposition string

const (
	// DispositionResell makes the units available again.
	DispositionResell Disposition = "resell"
	// DispositionWriteOff removes the units from stock, for example because they are damaged or lost.
	DispositionWriteOff Disposition = "write_off"
)

// ShipRequest records that units of a confirmed reservation have left the warehouse.
type ShipRequest struct {
	// Lines lists the units that were shipped, and requires an idempotency key. If it is empty, all remaining
	// units are shipped.
	Lines []Line `json:"lines,omitempty"`
	// HappenedAt is the time when the units left the warehouse. The default is now.
	HappenedAt Time `json:"happened_at,omitzero"`
}

// CancelShipmentRequest takes back a shipment. The units count as unshipped again, and the order stays sold.
// The request requires an idempotency key.
type CancelShipmentRequest struct {
	// Lines lists the units whose shipment is canceled. If it is empty, the request covers all shipped units that
	// were not returned.
	Lines []Line `json:"lines,omitempty"`
	// HappenedAt is the time since when the units are in the warehouse, and is required. For a shipment that never
	// left, use the time of the shipment. For a shipment that came back, use the time of its arrival.
	HappenedAt Time `json:"happened_at"`
}

// CancelKeyRequest cancels a reservation by the idempotency key that created it. Use it if you never received
// the reservation's ID.
type CancelKeyRequest struct {
	// IdempotencyKey is the idempotency key of the request that created the reservation.
	IdempotencyKey string `json:"idempotency_key"`
	// BuyerID is the buyer ID of the request that created the reservation. Leave it empty if that request had
	// none.
	BuyerID string `json:"buyer_id,omitempty"`
}

// ActionOp is the operation of an [Action].
type ActionOp string

// These constants are the operations that a batch of actions supports.
const (
	// ActionConfirm confirms a reservation, like a [ConfirmRequest].
	ActionConfirm ActionOp = "confirm"
	// ActionCancel cancels a reservation.
	ActionCancel ActionOp = "cancel"
	// ActionExtend extends a reservation, like an [ExtendRequest].
	ActionExtend ActionOp = "extend"
	// ActionChange changes a reservation, like a [ChangeRequest].
	ActionChange ActionOp = "change"
	// ActionExchange exchanges units, like an [ExchangeRequest].
	ActionExchange ActionOp = "exchange"
	// ActionReturn returns units, like a [ReturnRequest].
	ActionReturn ActionOp = "return"
	// ActionShip records a shipment, like a [ShipRequest].
	ActionShip ActionOp = "ship"
	// ActionCancelShipment takes back a shipment, like a [CancelShipmentRequest].
	ActionCancelShipment ActionOp = "cancel_shipment"
)

// ActionsRequest performs 1 to 1,000 independent actions. Each one succeeds or fails separately.
type ActionsRequest struct {
	// Actions lists the actions to perform, from 1 to 1,000.
	Actions []Action `json:"actions"`
}

// Action is one operation on one reservation in a batch. Op determines which other fields are allowed.
type Action struct {
	// Op is the operation to perform.
	Op ActionOp `json:"op"`
	// ID is the ID of the reservation.
	ID string `json:"id"`
	// Lines lists the lines for "confirm", "change", "exchange", "return", "ship" or "cancel_shipment", as in the
	// single operation. AnyOf and AtLeast are allowed only with "change" and "exchange".
	Lines []Line `json:"lines,omitempty"`
	// InsteadOf lists the unshipped units to remove from the order, for [ActionExchange].
	InsteadOf []Line `json:"instead_of,omitempty"`
	// BuyerID is the new buyer, for [ActionChange]. For [ActionReturn], see [ReturnRequest.BuyerID].
	BuyerID string `json:"buyer_id,omitempty"`
	// Reference is the new reference, for [ActionChange].
	Reference *string `json:"reference,omitzero"`
	// TTLSeconds is the new lifetime of the reservation, in seconds from now. It is required for "extend", and
	// optional for "change".
	TTLSeconds int64 `json:"ttl_seconds,omitzero"`
	// Revision is the revision that the reservation must have, for [ActionConfirm] and [ActionChange]. It works
	// like the If-Match header. A reservation that was never changed has revision 1.
	Revision int64 `json:"revision,omitzero"`
	// IdempotencyKey is the idempotency key of this action. It is required for "change", "exchange" and
	// "cancel_shipment", and for "ship" and "return" with Lines. It is optional for other returns
	// and shipments. It is not allowed for "confirm", "cancel" and "extend", which are idempotent without a key.
	IdempotencyKey string `json:"idempotency_key,omitempty"`
	// From specifies whether the units had shipped, for [ActionReturn].
	From ReturnFrom `json:"from,omitempty"`
	// Disposition specifies what happens to the units, for [ActionReturn].
	Disposition Disposition `json:"disposition,omitempty"`
	// HappenedAt is the time of the return or shipment, for [ActionReturn] and [ActionShip]. The default is now.
	// It is required for [ActionCancelShipment].
	HappenedAt Time `json:"happened_at,omitzero"`
	// WithinLimitGroup is [ExchangeRequest.WithinLimitGroup], for [ActionExchange].
	WithinLimitGroup bool `json:"within_limit_group,omitzero"`
}

// Validate checks that the action has the fields that Op requires, and no fields that Op does not allow.
func (a *Action) Validate() (errs []FieldError) {
	rejectUnlessOp := func(op, pointer string, wrong bool) {
		if wrong {
			errs = append(errs, FieldAt(pointer, "is allowed only when op is "+op))
		}
	}
	changes := a.Op == ActionChange
	exchanges := a.Op == ActionExchange
	returns := a.Op == ActionReturn
	ships := a.Op == ActionShip
	cancelsShipment := a.Op == ActionCancelShipment
	movesStock := returns || ships || cancelsShipment
	rejectUnlessOp("extend or change", "/ttl_seconds", a.TTLSeconds != 0 && a.Op != ActionExtend && !changes)
	rejectUnlessOp("confirm, change, exchange, return, ship or cancel_shipment", "/lines",
		len(a.Lines) > 0 && (a.Op == ActionCancel || a.Op == ActionExtend))
	rejectUnlessOp("exchange", "/instead_of", len(a.InsteadOf) > 0 && !exchanges)
	rejectUnlessOp("exchange", "/within_limit_group", a.WithinLimitGroup && !exchanges)
	rejectUnlessOp("change or return", "/buyer_id", a.BuyerID != "" && !changes && !returns)
	rejectUnlessOp("change, exchange, return, ship or cancel_shipment", "/idempotency_key",
		a.IdempotencyKey != "" && !changes && !exchanges && !movesStock)
	rejectUnlessOp("change", "/reference", a.Reference != nil && !changes)
	rejectUnlessOp("confirm or change", "/revision", a.Revision != 0 && !changes && a.Op != ActionConfirm)
	rejectUnlessOp("return, ship or cancel_shipment", "/happened_at", a.HappenedAt != 0 && !movesStock)
	rejectUnlessOp("return", "/from", a.From != "" && !returns)
	rejectUnlessOp("return", "/disposition", a.Disposition != "" && !returns)
	if a.Op == ActionExtend && a.TTLSeconds == 0 {
		errs = append(errs, FieldAt("/ttl_seconds", "is missing"))
	}
	if ships && len(a.Lines) > 0 && a.IdempotencyKey == "" {
		errs = append(errs, FieldAt("/idempotency_key", "is required with lines, so that a retry does not ship the units twice"))
	}
	if returns && len(a.Lines) > 0 && a.IdempotencyKey == "" {
		errs = append(errs, FieldAt("/idempotency_key", "is required with lines, so that a retry does not return the units twice"))
	}
	if changes && a.IdempotencyKey == "" {
		errs = append(errs, FieldAt("/idempotency_key", "is required for a change, so that a delayed duplicate does not overwrite a later change"))
	}
	if exchanges && a.IdempotencyKey == "" {
		errs = append(errs, FieldAt("/idempotency_key", "is required for an exchange, so that a retry does not exchange the units twice"))
	}
	if cancelsShipment && a.IdempotencyKey == "" {
		errs = append(errs, FieldAt("/idempotency_key", "is required, so that a retry does not cancel a later shipment"))
	}
	if cancelsShipment && a.HappenedAt == 0 {
		errs = append(errs, FieldAt("/happened_at", "is missing"))
	}
	return append(errs, a.validateAsSingleRequest()...)
}

// validateAsSingleRequest applies the rules of the request that is equivalent to the action.
func (a *Action) validateAsSingleRequest() []FieldError {
	switch a.Op {
	case ActionExchange:
		exchange := ExchangeRequest{Lines: a.Lines, InsteadOf: a.InsteadOf, WithinLimitGroup: a.WithinLimitGroup}
		return exchange.Validate()
	case ActionChange:
		change := ChangeRequest{Lines: a.Lines, BuyerID: a.BuyerID, Reference: a.Reference, TTLSeconds: a.TTLSeconds}
		return change.Validate()
	case ActionReturn:
		request := ReturnRequest{Lines: a.Lines, From: a.From, Disposition: a.Disposition, HappenedAt: a.HappenedAt}
		return request.Validate()
	default:
		return rejectRestockSKU("/lines", a.Lines)
	}
}

// SaleStatus reports whether a SKU is on sale, or why it is not.
type SaleStatus string

// These constants are the sale statuses. If several apply, Stockade reports the first one in this list.
const (
	// SalePaused means that the SKU is paused.
	SalePaused SaleStatus = "paused"
	// SaleNotOpen means that the sale window has not opened yet, or that the buyer's turn in a draw has not come.
	SaleNotOpen SaleStatus = "not_open"
	// SaleEnded means that the sale window has closed, or that it closes before the buyer's turn in a draw.
	SaleEnded SaleStatus = "ended"
	// SaleSoldOut means that no units are available.
	SaleSoldOut SaleStatus = "sold_out"
	// SaleOn means that units can be reserved.
	SaleOn SaleStatus = "on_sale"
)

// Availability reports whether a SKU is on sale and how many units can be reserved.
type Availability struct {
	// SKU is the name of the SKU.
	SKU string `json:"sku"`
	// Status reports whether the SKU can be reserved, or why it cannot.
	Status SaleStatus `json:"status"`
	// Available is the number of units that can be reserved now. It is 0 unless Status is [SaleOn].
	Available int64 `json:"available"`
	// InStock is the part of Available that is physically in stock. The remaining units would be backordered.
	InStock int64 `json:"in_stock"`
	// SoldOut reports whether no unit is available in any shard or in transit between shards, regardless of
	// Status. With consistency=strong, it is true only if the wait queue is also empty.
	SoldOut bool `json:"sold_out"`
	// MayReturn reports whether the SKU is sold out but open reservations could still release units.
	MayReturn bool `json:"may_return"`
	// Waiting is the number of entries on the SKU's waitlist.
	Waiting int64 `json:"waiting,omitzero"`
	// OpensAt is the time when the sale opens. If the SKU has a draw and the read names a buyer, it is that buyer's
	// turn. It is set only while that time is in the future.
	OpensAt Time `json:"opens_at,omitzero"`
	// DrawEndsAt is the time of the last turn in the SKU's draw. It is set only while the draw is scheduled or running.
	// If it changes, or disappears before that time, the buyers' turns have changed.
	DrawEndsAt Time `json:"draw_ends_at,omitzero"`
	// EndsAt is the time when the sale ends or ended. It is zero if the sale has no end.
	EndsAt Time `json:"ends_at,omitzero"`
	// ExpectedAt is the time when more stock is expected, according to the SKU's policy. It is set only while
	// that time is in the future.
	ExpectedAt Time `json:"expected_at,omitzero"`
	// AsOf is the time when the data was read.
	AsOf Time `json:"as_of"`
	// Shards lists the stock in each shard, from a consistent read that counts every unit exactly once. It is
	// set only with consistency=strong.
	Shards []AvailabilityShard `json:"shards,omitempty"`
	// Tracked points to false for an untracked SKU, and for a bundle that has only untracked components. Available
	// is then 1,000,000,000 while the SKU is on sale. Tracked is nil for all other SKUs. See [IsTracked].
	Tracked *bool `json:"tracked,omitzero"`
}

// AvailabilityShard contains one shard's figures in a strongly consistent availability read.
type AvailabilityShard struct {
	// Shard is the number of the shard.
	Shard int `json:"shard"`
	// Applied is the number of commands that the shard had applied at the time of the read.
	Applied uint64 `json:"applied"`
	// Available is the number of available units in the shard.
	Available int64 `json:"available"`
	// InTransit is the number of units that the shard has sent to other shards and that have not arrived yet.
	InTransit int64 `json:"in_transit"`
	// Waiting is the number of requests in the shard's wait queue.
	Waiting int `json:"waiting"`
}

// AvailabilityRequest requests the availability of 1 to 1,000 SKUs.
type AvailabilityRequest struct {
	// SKUs lists the names of the SKUs, from 1 to 1,000.
	SKUs []string `json:"skus"`
}

// AvailabilityList is the response to an [AvailabilityRequest].
type AvailabilityList struct {
	// Data lists the availability of each SKU that exists, in request order.
	Data []Availability `json:"data"`
	// Unknown lists the requested SKUs that do not exist.
	Unknown []string `json:"unknown"`
	// Total is the sum over all tracked SKUs in Data.
	Total AvailabilityTotal `json:"total"`
}

// AvailabilityTotal contains the combined availability of several SKUs, such as all sizes and locations of a
// product.
type AvailabilityTotal struct {
	// Available is the number of units that can be reserved now.
	Available int64 `json:"available"`
	// InStock is the part of Available that is physically in stock.
	InStock int64 `json:"in_stock"`
}

// TotalOf returns the combined availability of the SKUs. A SKU that appears more than once is counted once.
// Untracked SKUs are not counted.
func TotalOf(all []Availability) (t AvailabilityTotal) {
	counted := make(map[string]bool, len(all))
	for i := range all {
		if a := &all[i]; !counted[a.SKU] && IsTracked(a.Tracked) {
			counted[a.SKU] = true
			t.Available += a.Available
			t.InStock += a.InStock
		}
	}
	return t
}

// AvailabilityPage is one page of availability results, sorted by SKU name.
type AvailabilityPage struct {
	// Data lists the availability of each SKU, sorted by name.
	Data []Availability `json:"data"`
	// NextCursor is the value to pass as "cursor" to get the next page, or nil on the last page.
	NextCursor *string `json:"next_cursor"`
	// Total is the sum over all tracked SKUs in Data. It is set only if the whole result fits on one page.
	Total *AvailabilityTotal `json:"total,omitempty"`
}

// ReservationPage is one page of reservations, oldest first.
type ReservationPage struct {
	// Data lists the reservations, oldest first.
	Data []Reservation `json:"data"`
	// NextCursor is the value to pass as "cursor" to get the next page, or nil on the last page.
	NextCursor *string `json:"next_cursor"`
	// IncompleteUntil is the time up to which confirmed orders may be missing from a search by reference or with
	// relaxed spelling, because they were stored before the upgrade to format 6. It is zero if none can be missing.
	IncompleteUntil Time `json:"incomplete_until,omitzero"`
}

// ReleaseRequest cancels a buyer's reservation on behalf of an administrator.
type ReleaseRequest struct {
	// Reason describes why the reservation is released, up to 255 bytes. The reason is recorded in the audit
	// log.
	Reason string `json:"reason"`
}
