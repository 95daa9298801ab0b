package api

import "slices"

// Status is where a reservation stands.
type Status string

// The states of a reservation. It starts as reserved, or as waiting.
const (
	StatusReserved  Status = "reserved"
	StatusConfirmed Status = "confirmed"
	StatusCanceled  Status = "canceled"
	StatusExpired   Status = "expired"
	StatusWaiting   Status = "waiting" // on a waiting list: it holds nothing yet
)

// Line is one SKU with a quantity, at most 1,000,000,000. In a request, a line with 0 is left out. In an answer, everything of
// such a line was given back.
type Line struct {
	SKU      string `json:"sku,omitempty"`
	Quantity int64  `json:"quantity"`
	// AnyOf, instead of SKU in a request to reserve or change, names several: the first that has all units in stock is taken, else the first
	// that can sell them ahead. The answer has it as SKU. It is a pointer so that lines can be compared.
	AnyOf *[]string `json:"any_of,omitempty"`
	// Split, with AnyOf, takes units of several of them if none has all in stock. The answer has a line for each.
	Split bool `json:"split,omitzero"`
	// AtLeast, in the same requests, takes as many as there are from this number up to Quantity. 0: all or none.
	AtLeast int64 `json:"at_least,omitzero"`
}

// InParts reports whether the line can do with less than all its units of one SKU.
func (l *Line) InParts() bool { return l.Split || l.AtLeast != 0 }

// Validate wants either a SKU or several.
func (l *Line) Validate() []FieldError {
	switch {
	case l.SKU == "" && l.AnyOf == nil:
		return []FieldError{FieldAt("/sku", "is missing")}
	case l.SKU != "" && l.AnyOf != nil:
		return []FieldError{FieldAt("/any_of", "can't be combined with sku")}
	case l.Split && l.AnyOf == nil:
		return []FieldError{FieldAt("/split", "goes only with any_of")}
	case l.Quantity != 0 && l.AtLeast > l.Quantity:
		return []FieldError{FieldAt("/at_least", "must not be more than quantity")}
	}
	return nil
}

// ReserveRequest asks for a reservation: either SKU and Quantity, or 1 to 32
// Lines, which are reserved all or none.
type ReserveRequest struct {
	SKU        string `json:"sku,omitempty"`
	Quantity   int64  `json:"quantity,omitzero"`
	AtLeast    int64  `json:"at_least,omitzero"` // as in a Line
	Lines      []Line `json:"lines,omitempty"`
	TTLSeconds int64  `json:"ttl_seconds,omitzero"` // 0: the SKU's default
	BuyerID    string `json:"buyer_id,omitempty"`   // at most 128 bytes
	Reference  string `json:"reference,omitempty"`  // at most 255 bytes; shown again, never read
	WaitMS     int64  `json:"wait_ms,omitzero"`     // how long to wait in line when there are no units; at most 30,000
}

// Validate checks that the units are named exactly once.
func (r *ReserveRequest) Validate() []FieldError {
	lines, single := len(r.Lines) > 0, r.SKU != "" || r.Quantity != 0 || r.AtLeast != 0
	switch {
	case lines && single:
		return []FieldError{FieldAt("/lines", "can't be combined with sku and quantity")}
	case !lines && !single:
		return []FieldError{FieldAt("", "must have sku and quantity, or lines")}
	case single && r.SKU == "":
		return []FieldError{FieldAt("/sku", "is missing")}
	case single && r.Quantity == 0:
		return []FieldError{FieldAt("/quantity", "is missing")}
	case r.AtLeast > r.Quantity:
		return []FieldError{FieldAt("/at_least", "must not be more than quantity")}
	case r.WaitMS != 0 && (r.AtLeast != 0 || slices.ContainsFunc(r.Lines, func(l Line) bool { return l.InParts() })):
		return []FieldError{FieldAt("/wait_ms", "can't be combined with at_least or split: a request waits for certain units")}
	}
	return nil
}

// Reservation is a hold on units, and what became of it.
type Reservation struct {
	ID        string `json:"id"`
	Status    Status `json:"status"`
	Lines     []Line `json:"lines"`
	BuyerID   string `json:"buyer_id,omitempty"`
	Reference string `json:"reference,omitempty"`
	CreatedAt Time   `json:"created_at"`
	ExpiresAt Time   `json:"expires_at"`
	EndedAt   Time   `json:"ended_at,omitzero"`
	Place     int64  `json:"place,omitzero"`    // on the waiting list, from 1 on; only when one reservation is asked for
	Revision  int64  `json:"revision,omitzero"` // 2 after the first change, one more with each; absent: it was not changed
	// Shipped and Returned are the units of a sold reservation that were shipped, and returned, so far.
	Shipped  []Line `json:"shipped,omitempty"`
	Returned []Line `json:"returned,omitempty"`
	// Backordered are the units that have not come yet.
	Backordered []Line `json:"backordered,omitempty"`
	// ReadyAt is when the last of them came, if the reservation was sold before. Since then it can go out.
	ReadyAt Time `json:"ready_at,omitzero"`
	// StatusNow is only in the answer to a repeated ReserveRequest, which is the
	// first answer again: what the reservation is by now.
	StatusNow Status `json:"status_now,omitempty"`
}

// LateReturn is what is answered about a sale after the retention, instead of a Reservation: no more is known of it by
// then.
type LateReturn struct {
	ID       string `json:"id"`
	Status   Status `json:"status"` // confirmed
	Lines    []Line `json:"lines"`  // with what is still sold; empty if it was sold before the cluster used format 4
	Shipped  []Line `json:"shipped,omitempty"`
	Returned []Line `json:"returned,omitempty"`
}

// WaitlistRequest puts a buyer on the waiting list of a SKU. When units come for the reservation that it makes, this holds
// them for TTLSeconds.
type WaitlistRequest struct {
	SKU        string `json:"sku"`
	Quantity   int64  `json:"quantity"`
	BuyerID    string `json:"buyer_id"`
	Reference  string `json:"reference,omitempty"`
	TTLSeconds int64  `json:"ttl_seconds,omitzero"` // 0: a day
}

// ReserveBatchRequest asks for 1 to 1,000 reservations that have nothing to do
// with each other: each is made or refused on its own.
type ReserveBatchRequest struct {
	Reservations []ReserveBatchItem `json:"reservations"`
}

// ReserveBatchItem is one reservation of a batch with its own idempotency key.
type ReserveBatchItem struct {
	IdempotencyKey string `json:"idempotency_key,omitempty"`
	ReserveRequest
}

// BatchAnswer has one result for each item of a batch, in the same order.
type BatchAnswer struct {
	Results []BatchResult `json:"results"`
}

// BatchResult says what became of one item: Reservation or Problem, with the
// status that a request of its own would have got.
type BatchResult struct {
	Status      int          `json:"status"`
	Replayed    bool         `json:"replayed,omitzero"` // the key was seen before; this is its first answer
	Reservation *Reservation `json:"reservation,omitempty"`
	Problem     *Problem     `json:"problem,omitempty"`
}

// ConfirmRequest sells what a reservation holds, or only Lines of it; the rest
// goes back on sale.
type ConfirmRequest struct {
	Lines []Line `json:"lines,omitempty"`
}

// ExtendRequest lets a reservation live for TTLSeconds from now.
type ExtendRequest struct {
	TTLSeconds int64 `json:"ttl_seconds"`
}

// ChangeRequest changes an open reservation, and keeps what it does not name.
type ChangeRequest struct {
	Lines      []Line  `json:"lines,omitempty"`    // the whole cart as it shall be
	BuyerID    string  `json:"buyer_id,omitempty"` // of a guest who has logged in
	Reference  *string `json:"reference,omitzero"`
	TTLSeconds int64   `json:"ttl_seconds,omitzero"` // from now; never shortens
}

// Validate wants something to change.
func (r *ChangeRequest) Validate() []FieldError {
	if len(r.Lines) == 0 && r.BuyerID == "" && r.Reference == nil && r.TTLSeconds == 0 {
		return []FieldError{FieldAt("", "must have lines, buyer_id, reference or ttl_seconds")}
	}
	return nil
}

// ExchangeRequest gives a confirmed reservation Lines instead of units that have not left the house, in one step. Either may be
// empty: one more, or one less.
type ExchangeRequest struct {
	Lines     []Line `json:"lines,omitempty"`
	InsteadOf []Line `json:"instead_of,omitempty"`
}

// Validate wants something to exchange.
func (r *ExchangeRequest) Validate() []FieldError {
	if len(r.Lines)+len(r.InsteadOf) == 0 {
		return []FieldError{FieldAt("", "must have lines or instead_of")}
	}
	return nil
}

// ReturnRequest puts units of a confirmed reservation back on sale: Lines, or
// everything that is left. A part needs an idempotency key. BuyerID is only for sales from before format 4.
type ReturnRequest struct {
	Lines       []Line      `json:"lines,omitempty"`
	BuyerID     string      `json:"buyer_id,omitempty"`
	From        ReturnFrom  `json:"from,omitempty"`
	Disposition Disposition `json:"disposition,omitempty"` // empty: resell
	HappenedAt  Time        `json:"happened_at,omitzero"`  // when they came back; 0: now
}

// ReturnFrom says which units come back of a reservation that was shipped in part. It is needed only when both
// are possible.
type ReturnFrom string

const (
	// FromUnshipped are units that were not shipped yet: a part of an order is canceled.
	FromUnshipped ReturnFrom = "unshipped"
	// FromShipped are units that were with the buyer.
	FromShipped ReturnFrom = "shipped"
)

// Disposition says what becomes of returned units.
type Disposition string

const (
	// DispositionResell puts them on sale again.
	DispositionResell Disposition = "resell"
	// DispositionWriteOff does not: they are damaged or lost.
	DispositionWriteOff Disposition = "write_off"
)

// ShipRequest tells that units of a confirmed reservation have left the house: Lines, for which an idempotency
// key is needed, or everything that is left.
type ShipRequest struct {
	Lines      []Line `json:"lines,omitempty"`
	HappenedAt Time   `json:"happened_at,omitzero"` // when they left; 0: now
}

// CancelKeyRequest cancels the reservation that was made with an idempotency key, for who never learned its id. A key belongs
// to its buyer.
type CancelKeyRequest struct {
	IdempotencyKey string `json:"idempotency_key"`
	BuyerID        string `json:"buyer_id,omitempty"`
}

// ActionOp names what an action does.
type ActionOp string

// The actions of a batch.
const (
	ActionConfirm  ActionOp = "confirm"
	ActionCancel   ActionOp = "cancel"
	ActionExtend   ActionOp = "extend"
	ActionChange   ActionOp = "change"
	ActionExchange ActionOp = "exchange"
	ActionReturn   ActionOp = "return"
	ActionShip     ActionOp = "ship"
)

// ActionsRequest carries 1 to 1,000 actions, each done or refused on its own.
type ActionsRequest struct {
	Actions []Action `json:"actions"`
}

// Action is one step on one reservation. It has the fields of that step's own request, and for its headers Revision and IdempotencyKey.
type Action struct {
	Op             ActionOp    `json:"op"`
	ID             string      `json:"id"`
	Lines          []Line      `json:"lines,omitempty"`
	InsteadOf      []Line      `json:"instead_of,omitempty"`
	BuyerID        string      `json:"buyer_id,omitempty"`
	Reference      *string     `json:"reference,omitzero"`
	TTLSeconds     int64       `json:"ttl_seconds,omitzero"`
	Revision       int64       `json:"revision,omitzero"` // only confirm or change this one; 1 is before the first change
	IdempotencyKey string      `json:"idempotency_key,omitempty"`
	From           ReturnFrom  `json:"from,omitempty"`
	Disposition    Disposition `json:"disposition,omitempty"`
	HappenedAt     Time        `json:"happened_at,omitzero"`
}

// Validate checks which fields go with the action.
func (a *Action) Validate() (errs []FieldError) {
	only := func(op, pointer string, wrong bool) {
		if wrong {
			errs = append(errs, FieldAt(pointer, "goes only with op "+op))
		}
	}
	changes, exchanges, returns, ships := a.Op == ActionChange, a.Op == ActionExchange, a.Op == ActionReturn, a.Op == ActionShip
	only("extend or change", "/ttl_seconds", a.TTLSeconds != 0 && a.Op != ActionExtend && !changes)
	only("confirm, change, exchange, return or ship", "/lines", len(a.Lines) > 0 && (a.Op == ActionCancel || a.Op == ActionExtend))
	only("exchange", "/instead_of", len(a.InsteadOf) > 0 && !exchanges)
	only("change or return", "/buyer_id", a.BuyerID != "" && !changes && !returns)
	only("change, exchange, return or ship", "/idempotency_key", a.IdempotencyKey != "" && !changes && !exchanges && !returns && !ships)
	only("change", "/reference", a.Reference != nil && !changes)
	only("confirm or change", "/revision", a.Revision != 0 && !changes && a.Op != ActionConfirm)
	only("return or ship", "/happened_at", a.HappenedAt != 0 && !returns && !ships)
	only("return", "/from", a.From != "" && !returns)
	only("return", "/disposition", a.Disposition != "" && !returns)
	if a.Op == ActionExtend && a.TTLSeconds == 0 {
		errs = append(errs, FieldAt("/ttl_seconds", "is missing"))
	}
	if ships && len(a.Lines) > 0 && a.IdempotencyKey == "" {
		errs = append(errs, FieldAt("/idempotency_key", "is needed with lines: without it a repetition would ship them twice"))
	}
	if changes && a.IdempotencyKey == "" {
		errs = append(errs, FieldAt("/idempotency_key", "is missing: without it a late duplicate could undo the next change"))
	}
	if exchanges && a.IdempotencyKey == "" {
		errs = append(errs, FieldAt("/idempotency_key", "is missing: without it a repetition would exchange them twice"))
	}
	if exchanges {
		errs = append(errs, (&ExchangeRequest{Lines: a.Lines, InsteadOf: a.InsteadOf}).Validate()...)
	}
	if changes {
		errs = append(errs, (&ChangeRequest{Lines: a.Lines, BuyerID: a.BuyerID, Reference: a.Reference, TTLSeconds: a.TTLSeconds}).Validate()...)
	}
	return errs
}

// SaleStatus says whether a SKU is being sold, and if not, why.
type SaleStatus string

// Of several that apply, the first one of this list is given.
const (
	SalePaused  SaleStatus = "paused"
	SaleNotOpen SaleStatus = "not_open"
	SaleEnded   SaleStatus = "ended"
	SaleSoldOut SaleStatus = "sold_out"
	SaleOn      SaleStatus = "on_sale"
)

// Availability says whether a SKU can be bought, and how many units.
type Availability struct {
	SKU        string              `json:"sku"`
	Status     SaleStatus          `json:"status"`
	Available  int64               `json:"available"`  // units that can be reserved now; 0 unless on sale
	InStock    int64               `json:"in_stock"`   // those of them that are there; the others would be backordered
	SoldOut    bool                `json:"sold_out"`   // no unit is left, whatever the status
	MayReturn  bool                `json:"may_return"` // no unit is left, but some are only held and may come back
	OpensAt    Time                `json:"opens_at,omitzero"`
	EndsAt     Time                `json:"ends_at,omitzero"`
	ExpectedAt Time                `json:"expected_at,omitzero"` // when more are to come, if the shop says so and that is still ahead
	AsOf       Time                `json:"as_of"`
	Shards     []AvailabilityShard `json:"shards,omitempty"` // what a strong answer stands on
}

// AvailabilityShard is what one shard has of a SKU after Applied commands.
type AvailabilityShard struct {
	Shard     int    `json:"shard"`
	Applied   uint64 `json:"applied"`
	Available int64  `json:"available"`
	InTransit int64  `json:"in_transit"` // sent by this shard, and not arrived
	Waiting   int    `json:"waiting"`    // requests in line
}

// AvailabilityRequest asks for the availability of 1 to 1,000 SKUs.
type AvailabilityRequest struct {
	SKUs []string `json:"skus"`
}

// AvailabilityList has them in the order of the request, but for those that don't exist.
type AvailabilityList struct {
	Data    []Availability    `json:"data"`
	Unknown []string          `json:"unknown"`
	Total   AvailabilityTotal `json:"total"`
}

// AvailabilityTotal adds up what can be reserved of several SKUs: a product in all its sizes and places.
type AvailabilityTotal struct {
	Available int64 `json:"available"`
	InStock   int64 `json:"in_stock"`
}

// TotalOf adds up.
func TotalOf(all []Availability) (t AvailabilityTotal) {
	counted := make(map[string]bool, len(all))
	for i := range all {
		if a := &all[i]; !counted[a.SKU] {
			counted[a.SKU], t.Available, t.InStock = true, t.Available+a.Available, t.InStock+a.InStock
		}
	}
	return t
}

// AvailabilityPage has those of a page of SKUs, in the order of their names.
type AvailabilityPage struct {
	Data       []Availability     `json:"data"`
	NextCursor *string            `json:"next_cursor"`     // nil on the last page
	Total      *AvailabilityTotal `json:"total,omitempty"` // nil: there are other pages
}

// ReservationPage is a page of reservations, the oldest first.
type ReservationPage struct {
	Data       []Reservation `json:"data"`
	NextCursor *string       `json:"next_cursor"` // nil on the last page
}

// ReleaseRequest gives back what a buyer holds, for a reason that is logged.
type ReleaseRequest struct {
	Reason string `json:"reason"`
}
