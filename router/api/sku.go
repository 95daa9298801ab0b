package api

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"strings"
)

// SKUSegment encodes a SKU name as a URL path segment. If the name contains a slash or another character that
// a proxy might change, or consists only of dots, the result is "~" followed by the name in base64url. Other
// names are returned unchanged.
func SKUSegment(sku string) string {
	const safe = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789._:-"
	if strings.Trim(sku, safe) == "" && strings.Trim(sku, ".") != "" {
		return sku
	}
	return "~" + base64.RawURLEncoding.EncodeToString([]byte(sku))
}

// LateConfirm specifies what happens when a client confirms an expired reservation.
type LateConfirm string

const (
	// LateConfirmRetake takes the units again and confirms the reservation, if they are still available.
	LateConfirmRetake LateConfirm = "retake"
	// LateConfirmReject rejects the confirmation.
	LateConfirmReject LateConfirm = "reject"
)

// Policy contains the rules for selling a SKU. The safety stock is also part of the policy, but responses
// report it with the stock levels in [Sums].
type Policy struct {
	// BackorderLimit is the maximum number of units that can be reserved or sold beyond the stock on hand. 0
	// disables backorders.
	BackorderLimit int64 `json:"backorder_limit"`
	// ExpectedAt is the time when more stock is expected. The time is informational and appears in the SKU's
	// availability.
	ExpectedAt Time `json:"expected_at,omitzero"`
	// LowAt is the low-stock threshold. Stockade emits sku.low when the sum of the available and reserved
	// units drops to this number. 0 disables the event.
	LowAt int64 `json:"low_at"`
	// MaxPerReservation is the maximum number of units of this SKU in one reservation. 0 means no limit.
	MaxPerReservation int64 `json:"max_per_reservation"`
	// MaxPerBuyer is the maximum number of units that one buyer can have reserved and bought in total. 0 means
	// no limit. With a limit, reservations require a BuyerID.
	MaxPerBuyer int64 `json:"max_per_buyer"`
	// LimitGroup is the name of the group of SKUs that share this SKU's per-buyer limit. It is empty if the SKU
	// is not in a group.
	LimitGroup string `json:"limit_group,omitempty"`
	// DefaultTTLSeconds is the TTL of reservations that do not set TTLSeconds.
	DefaultTTLSeconds int64 `json:"default_ttl_seconds"`
	// MaxTTLSeconds is the highest TTLSeconds that a request can set. It is at most 2,592,000 (30 days).
	MaxTTLSeconds int64 `json:"max_ttl_seconds"`
	// MaxHoldSeconds is the maximum total lifetime of a reservation in seconds, including all extensions. It is
	// zero if there is no limit.
	MaxHoldSeconds int64 `json:"max_hold_seconds,omitzero"`
	// LateConfirm specifies what happens when a client confirms an expired reservation.
	LateConfirm LateConfirm `json:"late_confirm"`
	// SaleStartsAt is the time when the sale opens. It is zero if the sale has no start time.
	SaleStartsAt Time `json:"sale_starts_at,omitzero"`
	// DrawSeconds is the length of the draw. The sale opens for each buyer at a random turn within this time after
	// SaleStartsAt. It is zero if the sale opens for all buyers at once.
	DrawSeconds int64 `json:"draw_seconds,omitzero"`
	// SaleEndsAt is the time when the sale ends. Reservation requests at or after this time are rejected. It is
	// zero if the sale has no end.
	SaleEndsAt Time `json:"sale_ends_at,omitzero"`
	// Watch specifies whether the SKU has its own series in the "stockade_watched_units" metric. At most 1,000 SKUs
	// get such series.
	Watch bool `json:"watch"`
	// RequireToken specifies whether reservations require a purchase token from POST /v1/tokens.
	RequireToken bool `json:"require_token"`
	// BuyerRequired specifies whether reservations require a BuyerID even without MaxPerBuyer.
	BuyerRequired bool `json:"buyer_required"`
}

// PolicyRequest sets the fields of a [Policy] in a request. A field with its zero value is omitted from the
// request.
type PolicyRequest struct {
	// BackorderLimit is the maximum number of units that can be reserved or sold beyond the stock on hand. 0
	// disables backorders.
	BackorderLimit int64 `json:"backorder_limit,omitzero"`
	// ExpectedAt is the time when more stock is expected. The time is informational and appears in the SKU's
	// availability.
	ExpectedAt Time `json:"expected_at,omitzero"`
	// LowAt is the low-stock threshold. Stockade emits sku.low when the sum of the available and reserved
	// units drops to this number. 0 disables the event.
	LowAt int64 `json:"low_at,omitzero"`
	// MaxPerReservation is the maximum number of units of this SKU in one reservation. 0 means no limit.
	MaxPerReservation int64 `json:"max_per_reservation,omitzero"`
	// MaxPerBuyer is the maximum number of units that one buyer can have reserved and bought in total. 0 means
	// no limit. With a limit, reservations require a BuyerID.
	MaxPerBuyer int64 `json:"max_per_buyer,omitzero"`
	// LimitGroup is the name of a group of SKUs that share one per-buyer limit, such as the sizes of a product.
	// Every SKU in the group must have MaxPerBuyer. The limit is 48 bytes.
	LimitGroup string `json:"limit_group,omitempty"`
	// DefaultTTLSeconds is the TTL of reservations that do not set TTLSeconds. It must not exceed MaxTTLSeconds.
	// The default is 600, or MaxTTLSeconds if that is lower.
	DefaultTTLSeconds int64 `json:"default_ttl_seconds,omitzero"`
	// MaxTTLSeconds is the highest TTLSeconds that a request can set. The default is 2,592,000 (30 days).
	MaxTTLSeconds int64 `json:"max_ttl_seconds,omitzero"`
	// MaxHoldSeconds is the maximum total lifetime of a reservation in seconds, including all extensions. It
	// counts from CreatedAt, or from the offer of a waitlist. 0 means no limit.
	MaxHoldSeconds int64 `json:"max_hold_seconds,omitzero"`
	// LateConfirm specifies what happens when a client confirms an expired reservation. The default is
	// [LateConfirmRetake].
	LateConfirm LateConfirm `json:"late_confirm,omitempty"`
	// SaleStartsAt is the time when the sale opens. Earlier reservation requests are rejected. If not set, the
	// sale is open immediately.
	SaleStartsAt Time `json:"sale_starts_at,omitzero"`
	// DrawSeconds makes the opening a draw of up to 86,400 seconds. The sale opens for each buyer at a random turn
	// within this time after SaleStartsAt, which is required. A draw that has not started must end before SaleEndsAt.
	// 0 means no draw.
	DrawSeconds int64 `json:"draw_seconds,omitzero"`
	// SaleEndsAt is the time when the sale ends. Reservation requests at or after this time are rejected. It
	// must be later than SaleStartsAt. If not set, the sale never ends.
	SaleEndsAt Time `json:"sale_ends_at,omitzero"`
	// Watch specifies whether the SKU has its own series in the "stockade_watched_units" metric. At most 1,000 SKUs
	// get such series.
	Watch bool `json:"watch,omitzero"`
	// RequireToken specifies whether reservations require a purchase token from POST /v1/tokens.
	RequireToken bool `json:"require_token,omitzero"`
	// BuyerRequired specifies whether reservations require a BuyerID even without MaxPerBuyer.
	BuyerRequired bool `json:"buyer_required,omitzero"`
}

// ValidateDraw checks that a draw has a start. It needs a complete policy, because a patch can omit the start. Only the
// server checks the end of the sale against the draw, because that rule depends on the server's clock.
func (r *PolicyRequest) ValidateDraw() []FieldError {
	if r.DrawSeconds != 0 && r.SaleStartsAt == 0 {
		return []FieldError{FieldAt("/draw_seconds", "is set, but the sale has no start time: set a start time, or remove the draw by setting its length to 0")}
	}
	return nil
}

// PatchSKURequest changes the policy of a SKU, as a JSON merge patch. Fields with their zero value are
// omitted, so they keep their current values.
type PatchSKURequest struct {
	// SafetyStock is the number of units that are withheld from sale.
	SafetyStock int64 `json:"safety_stock,omitzero"`
	PolicyRequest
	// Components lists up to 32 SKUs that a bundle consists of. Changing them does not affect existing
	// reservations. You cannot turn a SKU with its own stock into a bundle, or the reverse.
	Components []Component `json:"components,omitempty"`
	// Metadata contains your own data as a JSON object of up to 4 KiB in canonical form. A PATCH request merges
	// it into the existing metadata.
	Metadata json.RawMessage `json:"metadata,omitempty"`
	// Tracked specifies whether Stockade tracks the stock of the SKU. An untracked SKU, such as postage, never
	// sells out. The value is fixed when the SKU is created. If Tracked is nil, a new SKU is tracked, and an
	// existing SKU keeps its value.
	Tracked *bool `json:"tracked,omitzero"`
}

// IsTracked reports whether the value of a Tracked field describes a tracked SKU. Nil means tracked.
func IsTracked(tracked *bool) bool { return tracked == nil || *tracked }

// NameIn returns the product name from a SKU's metadata, which is the string in its "name" member. It returns
// "" if there is no such string.
func NameIn(metadata json.RawMessage) (name string) {
	var members map[string]json.RawMessage
	if json.Unmarshal(metadata, &members) == nil {
		_ = json.Unmarshal(members["name"], &name) // The member may be missing or may not be a string.
	}
	return name
}

// Component describes one of the SKUs that a bundle consists of.
type Component struct {
	// SKU is the name of the component SKU. It must exist and must not be a bundle.
	SKU string `json:"sku"`
	// Quantity is the number of units of the component in one bundle.
	Quantity int64 `json:"quantity"`
}

// Validate checks that the fields are consistent with each other.
func (r *PatchSKURequest) Validate() (errs []FieldError) {
	if r.MaxTTLSeconds != 0 && r.DefaultTTLSeconds > r.MaxTTLSeconds {
		errs = append(errs, FieldAtf("/default_ttl_seconds", "must not exceed the maximum TTL, which is %d seconds", r.MaxTTLSeconds))
	}
	if r.SaleEndsAt != 0 && r.SaleStartsAt >= r.SaleEndsAt {
		errs = append(errs, FieldAt("/sale_ends_at", "must be later than the start of the sale: "+
			"move or remove the end, or also remove the start and the draw to call off a scheduled sale"))
	}
	for _, f := range r.restrictedFields() {
		switch {
		case f.isSet && f.needsStock && !IsTracked(r.Tracked):
			errs = append(errs, FieldAt(f.pointer, "cannot be set on an untracked SKU, which has no stock"))
		case f.isSet && len(r.Components) > 0:
			errs = append(errs, FieldAt(f.pointer, "cannot be set on a bundle: set it on each component SKU instead"))
		}
	}
	if !IsTracked(r.Tracked) && len(r.Components) > 0 {
		errs = append(errs, FieldAt("/components", "cannot be set on an untracked SKU: set tracked on the components instead"))
	}
	named := make(map[string]bool)
	for i, c := range r.Components {
		if named[c.SKU] {
			errs = append(errs, FieldAt(fmt.Sprintf("/components/%d/sku", i), "appears more than once"))
		}
		named[c.SKU] = true
	}
	return errs
}

// PutSKURequest creates a SKU or replaces its policy. A field that is not set takes its default value, not
// its previous value.
type PutSKURequest struct {
	// OnHand is the initial stock of a new SKU. A negative number creates the SKU with a shortfall. Leave OnHand
	// nil to replace the policy of an existing SKU.
	OnHand *int64 `json:"on_hand,omitzero"`
	// CountedAt is the time at which OnHand was counted, which may have any age. The stock then includes every movement up to
	// that time. Without it, the stock includes only the deliveries from before the creation.
	CountedAt Time `json:"counted_at,omitzero"`
	PatchSKURequest
}

// Validate checks that the fields are consistent with each other.
func (r *PutSKURequest) Validate() []FieldError {
	errs := r.PatchSKURequest.Validate()
	if r.OnHand != nil && *r.OnHand != 0 && len(r.Components) > 0 {
		errs = append(errs, FieldAt("/on_hand", "cannot be set on a bundle, which has no stock of its own"))
	}
	if r.OnHand != nil && *r.OnHand != 0 && !IsTracked(r.Tracked) {
		errs = append(errs, FieldAt("/on_hand", "cannot be set on an untracked SKU, which has no stock"))
	}
	if r.CountedAt != 0 && (r.OnHand == nil || len(r.Components) > 0 || !IsTracked(r.Tracked)) {
		errs = append(errs, FieldAt("/counted_at", "can be set only together with the stock on hand, for a new SKU that has stock of its own"))
	}
	errs = append(errs, r.ValidateDraw()...)
	if r.LimitGroup != "" && r.MaxPerBuyer == 0 && len(r.Components) == 0 {
		errs = append(errs, FieldAt("/limit_group", "requires a per-buyer limit: set one on every SKU in the group, or remove the group"))
	}
	switch {
	case r.OnHand == nil || r.SafetyStock <= max(0, *r.OnHand):
	case *r.OnHand < 0:
		errs = append(errs, FieldAt("/safety_stock", "cannot be set while the stock is negative: create the SKU without safety stock"))
	default:
		errs = append(errs, FieldAtf("/safety_stock", "must not exceed the stock on hand, which is %d", *r.OnHand))
	}
	return errs
}

// SKU contains the policy of a SKU, its total stock levels, and its stock in each shard.
type SKU struct {
	// SKU is the name of the SKU.
	SKU string `json:"sku"`
	// Version is the version of the SKU's policy, also sent as the ETag. Sales do not change it.
	Version uint64 `json:"version"`
	// Paused reports whether the sale of this SKU is paused.
	Paused bool `json:"paused"`
	// PausedAt is the time when the current pause began. It is zero if the SKU is not paused, or if an earlier release paused it.
	PausedAt Time `json:"paused_at,omitzero"`
	// PauseID is the same for all SKUs that one bulk change, undo or resume of all sales has paused. It is empty for any other SKU.
	PauseID string `json:"pause_id,omitzero"`
	Sums
	// Waiting is the number of entries on the waitlist.
	Waiting int64 `json:"waiting,omitzero"`
	// Borrowed lists the temporary allocations that this SKU has received. It is empty if there are none.
	Borrowed []Borrowed `json:"borrowed,omitempty"`
	// Buckets lists the SKU's stock in each shard.
	Buckets []Bucket `json:"buckets"`
	Policy
	// Tracked points to false for an untracked SKU, which never sells out. It is nil for all other SKUs. See
	// [IsTracked].
	Tracked *bool `json:"tracked,omitzero"`
	// Components lists the components of one unit, if the SKU is a bundle. For a bundle, Available is the number
	// of complete bundles that the components allow.
	Components []Component `json:"components,omitempty"`
	// Metadata is your own data for the SKU.
	Metadata json.RawMessage `json:"metadata,omitempty"`
	// CreatedAt is the time when the SKU was created.
	CreatedAt Time `json:"created_at"`
	// UpdatedAt is the time when the policy was last changed.
	UpdatedAt Time `json:"updated_at"`
	// LastCountedAt is the time of the last inventory count that had a time, or zero if there is none. That count includes
	// every stock movement up to this time, even one that is reported later.
	LastCountedAt Time `json:"last_counted_at,omitzero"`
	// AsOf is the time when the data was read.
	AsOf Time `json:"as_of"`
	Effect
}

// Effect reports whether a change has reached all shards, and whether it needs attention. The change is durable in
// either case. Shards that are unreachable apply it when they become reachable again.
type Effect struct {
	// EffectiveAt is the time by which all shards had applied a policy change, pause or resume. It is set only
	// in the response to such a change, and only if no shard is pending.
	EffectiveAt Time `json:"effective_at,omitzero"`
	// PendingShards lists the shards that did not acknowledge a policy change, pause or resume in time. The
	// change is durable and reaches them when they are reachable again. It is set only in the response to such a
	// change.
	PendingShards []int `json:"pending_shards,omitempty"`
	// Warning describes an effect of the change that you should know about. It is set only in the response to that
	// change. The text is for people, and can change.
	Warning string `json:"warning,omitempty"`
}

// SKUVersion identifies the version of a SKU after a change. The server returns it instead of a full [SKU] if
// the change succeeded but an unreachable shard prevented reading the stock levels. Its fields are a subset
// of those of SKU, so it can decode either response.
type SKUVersion struct {
	// SKU is the name of the SKU.
	SKU string `json:"sku"`
	// Version is the version of the SKU's policy, also sent as the ETag. Sales do not change it.
	Version uint64 `json:"version"`
	Effect
}

// Bucket is the part of a SKU's stock that one shard owns.
type Bucket struct {
	// Shard is the number of the shard.
	Shard int `json:"shard"`
	// Available is the number of available units in the shard.
	Available int64 `json:"available"`
	// Reserved is the number of units in the shard's open reservations.
	Reserved int64 `json:"reserved"`
	// Committed is the number of units in the shard that are confirmed and not yet shipped.
	Committed int64 `json:"committed"`
}

// SKUSummary describes a SKU in a list or an event.
type SKUSummary struct {
	// SKU is the name of the SKU.
	SKU string `json:"sku"`
	// Name is the product name from the SKU's metadata. See [NameIn].
	Name string `json:"name,omitempty"`
	// Version is the version of the SKU's policy, also sent as the ETag. Sales do not change it.
	Version uint64 `json:"version"`
	// Paused reports whether the sale of this SKU is paused.
	Paused bool `json:"paused"`
	// OnHand is the number of units in the warehouse, including reserved units, committed units and safety
	// stock.
	OnHand int64 `json:"on_hand"`
	// Available is the number of available units in all shards. It is set only if the list was requested with
	// the parameter with=available or top=rate.
	Available *int64 `json:"available,omitzero"`
	// Rate is the number of units requested per second. It is set only with top=rate.
	Rate *float64 `json:"rate,omitzero"`
	// LowStock reports whether the available and reserved units together are at or below [Policy.LowAt]. It is set
	// only in lists, and follows the SKU's stock events, so it can be up to a minute late.
	LowStock bool `json:"low_stock,omitzero"`
	// Bundle reports whether the SKU is a bundle, which has no stock of its own. It is set only in lists.
	Bundle bool `json:"bundle,omitzero"`
	// SafetyStock is the number of units that are withheld from sale.
	SafetyStock int64 `json:"safety_stock"`
	// Booked is the book inventory: all units received minus all units shipped, without corrections from
	// inventory counts. You can send this value with an inventory count instead of a time.
	Booked int64 `json:"booked"`
	// Short is the shortfall: units that should be in stock but are missing. A shortfall arises when an
	// inventory count finds too few units, or when units ship before their restock is recorded. Incoming and
	// released units cover the shortfall first.
	Short int64 `json:"short"`
	Policy
	// Tracked points to false for an untracked SKU, which never sells out. It is nil for all other SKUs. See
	// [IsTracked].
	Tracked *bool `json:"tracked,omitzero"`
	// CreatedAt is the time when the SKU was created.
	CreatedAt Time `json:"created_at"`
	// UpdatedAt is the time when the policy was last changed.
	UpdatedAt Time `json:"updated_at"`
}

// SKUPage is one page of SKUs, sorted by name.
type SKUPage struct {
	// Data lists the SKUs, sorted by name. With top=rate, the busiest SKU comes first.
	Data []SKUSummary `json:"data"`
	// NextCursor is the value to pass as "cursor" to get the next page, or nil on the last page.
	NextCursor *string `json:"next_cursor"`
	// Total is the number of matching SKUs on all pages. It is set only if the list was requested with the
	// parameter with=total.
	Total *int `json:"total,omitzero"`
}

// SKUList lists the requested SKUs that exist, in request order.
type SKUList struct {
	// Data lists the requested SKUs that exist, in request order.
	Data []SKU `json:"data"`
}

// Buyer reports how many units of a SKU count toward a buyer's limit.
type Buyer struct {
	// SKU is the name of the SKU.
	SKU string `json:"sku"`
	// BuyerID is the buyer's identifier.
	BuyerID string `json:"buyer_id"`
	// Counted is the number of units that count toward the limit. These are the units that the buyer has
	// reserved, is waiting for, or has bought and not returned.
	Counted int64 `json:"counted"`
	// MaxPerBuyer is the SKU's per-buyer limit. 0 means that the SKU has no limit and does not count usage.
	MaxPerBuyer int64 `json:"max_per_buyer"`
}

// ResetBuyers is the response to a request that resets the limit usage of all buyers of a SKU.
type ResetBuyers struct {
	// SKU is the name of the SKU.
	SKU string `json:"sku"`
	// LimitGroup is the SKU's limit group. The reset covers all SKUs of the group. It is empty if the SKU has no group.
	LimitGroup string `json:"limit_group,omitempty"`
	Effect
}

// ClearedWaitlist is the response to a request that clears the waitlist of a SKU.
type ClearedWaitlist struct {
	// SKU is the name of the SKU.
	SKU string `json:"sku"`
	// Canceled is the number of waitlist entries that were canceled.
	Canceled int64 `json:"canceled"`
	Effect
}

// EraseBuyerRequest erases a buyer's personal data from the cluster.
type EraseBuyerRequest struct {
	// BuyerID is the buyer ID to erase, exactly as you sent it with reservations.
	BuyerID string `json:"buyer_id"`
}

// ErasedBuyer is the response to an [EraseBuyerRequest].
type ErasedBuyer struct {
	// Erased is the number of reservations and sales records from which the buyer was removed.
	Erased int64 `json:"erased"`
	// Silent lists the IDs of nodes that did not respond, whose audit logs may still contain the buyer. Repeat
	// the request when these nodes are reachable.
	Silent []string `json:"silent"`
}

// RestockRequest adds received units to a SKU.
type RestockRequest struct {
	// Quantity is the number of units received.
	Quantity int64 `json:"quantity"`
	// Reference is your reference for the restock, such as a delivery number. The limit is 255 bytes.
	Reference string `json:"reference,omitempty"`
	// HappenedAt is the time when the units were received. The default is now.
	HappenedAt Time `json:"happened_at,omitzero"`
}

// AdjustRequest corrects the stock of a SKU by a positive or negative amount.
type AdjustRequest struct {
	// Delta is the number of units to add, or a negative number to remove units. It must not be 0.
	Delta int64 `json:"delta"`
	// Reason describes why the stock is adjusted, up to 255 bytes. The reason appears in events and the audit
	// log.
	Reason string `json:"reason"`
	// HappenedAt is the time when the stock actually changed. The default is now.
	HappenedAt Time `json:"happened_at,omitzero"`
	// AllowNegative accepts a loss that exceeds the available stock, and records the excess as a shortfall. It has
	// no effect if Delta is positive.
	AllowNegative bool `json:"allow_negative,omitzero"`
}

// MoveRequest moves units to another SKU, whose stock is counted separately.
type MoveRequest struct {
	// ToSKU is the SKU that receives the units. It must exist and differ from the source SKU.
	ToSKU string `json:"to_sku"`
	// Quantity is the number of units to move.
	Quantity int64 `json:"quantity"`
	// HappenedAt is the time when the units left the source SKU. A move with a time is always recorded, even if it causes a
	// shortfall. Without a time, only available units can move.
	HappenedAt Time `json:"happened_at,omitzero"`
	// BackAt must be zero, or the move is rejected. The field remains so that the retry of a move that an earlier release
	// has applied still succeeds. To set units aside for a time, use a quota (docs/selling/quotas.md).
	BackAt Time `json:"back_at,omitzero"`
}

// Borrowed describes a temporary allocation that a SKU has received from another SKU.
type Borrowed struct {
	// From is the source SKU, to which the units return.
	From string `json:"from"`
	// Quantity is the maximum number of units that return. Sold units do not return.
	Quantity int64 `json:"quantity"`
	// BackAt is the time when the units return.
	BackAt Time `json:"back_at"`
}

// CountRequest records an inventory count of a SKU. Set either CountedAt or Booked, so that Stockade can
// account for stock movements since the count.
type CountRequest struct {
	// Counted is the number of units in the warehouse, including units that are reserved, or sold and not yet
	// shipped.
	Counted int64 `json:"counted"`
	// CountedAt is the time when the units were counted, accurate to the millisecond. The time can be up to
	// three days ago. The count includes every stock movement whose time is not later than CountedAt.
	CountedAt Time `json:"counted_at,omitzero"`
	// Booked is the SKU's Booked value, read at the time of the count. It is used only if CountedAt is zero.
	Booked int64 `json:"booked"`
	// Reason is a note on the count for events and the audit log, up to 255 bytes.
	Reason string `json:"reason,omitempty"`
}

// Validate checks that CountedAt and Booked are not both set.
func (r *CountRequest) Validate() []FieldError {
	if r.CountedAt != 0 && r.Booked != 0 {
		return []FieldError{FieldAt("/booked", "cannot be combined with counted_at")}
	}
	return nil
}

// CountsRequest records 1 to 1,000 independent inventory counts. Each one succeeds or fails separately.
type CountsRequest struct {
	// Counts lists the counts to record, from 1 to 1,000.
	Counts []CountItem `json:"counts"`
}

// CountItem is one inventory count in a batch.
type CountItem struct {
	// SKU is the SKU that was counted.
	SKU string `json:"sku"`
	// IdempotencyKey is the idempotency key of this count. Keys are scoped to the SKU, so items for different
	// SKUs can share a key.
	IdempotencyKey string `json:"idempotency_key"`
	CountRequest
}

// CountsAnswer is the response to a [CountsRequest].
type CountsAnswer struct {
	// Results contains one result for each count, in request order.
	Results []CountResult `json:"results"`
}

// CountResult is the result of one inventory count in a batch. Either SKU or Problem is set.
type CountResult struct {
	// Status is the HTTP status that the item would have received as a single request.
	Status int `json:"status"`
	// Replayed reports whether the item had already been applied, so that this result is a replay.
	Replayed bool `json:"replayed,omitzero"`
	// SKU is the SKU's stock after the count. It is set on success.
	SKU *CountedSKU `json:"sku,omitempty"`
	// Problem is the error. It is set on failure.
	Problem *Problem `json:"problem,omitempty"`
}

// CountedSKU contains the stock of a SKU after an inventory count.
type CountedSKU struct {
	// SKU is the name of the SKU.
	SKU string `json:"sku"`
	// Version is the version of the SKU's policy, also sent as the ETag. Sales do not change it.
	Version uint64 `json:"version"`
	// OnHand is the number of units in the warehouse, including reserved units, committed units and safety
	// stock.
	OnHand int64 `json:"on_hand"`
	// Booked is the book inventory: all units received minus all units shipped, without corrections from
	// inventory counts. You can send this value with an inventory count instead of a time.
	Booked int64 `json:"booked"`
	// Short is the shortfall: units that should be in stock but are missing. A shortfall arises when an
	// inventory count finds too few units, or when units ship before their restock is recorded. Incoming and
	// released units cover the shortfall first.
	Short int64 `json:"short"`
}

// ShipSKURequest marks the earlier sales of a SKU as shipped.
type ShipSKURequest struct {
	// SoldBefore is the cutoff time. Units that were sold before it are marked as shipped.
	SoldBefore Time `json:"sold_before"`
	// HappenedAt is the time when the units left the warehouse. The default is now.
	HappenedAt Time `json:"happened_at,omitzero"`
}
