package api

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"strings"
)

// SKUSegment writes a SKU as a segment of a path. Slashes, dots and what else proxies may change are in base64url, behind
// a ~.
func SKUSegment(sku string) string {
	const safe = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789._:-"
	if strings.Trim(sku, safe) == "" && strings.Trim(sku, ".") != "" {
		return sku
	}
	return "~" + base64.RawURLEncoding.EncodeToString([]byte(sku))
}

// LateConfirm says what confirming an expired reservation does.
type LateConfirm string

const (
	// LateConfirmRetake takes the units again if there are any.
	LateConfirmRetake LateConfirm = "retake"
	// LateConfirmReject refuses.
	LateConfirmReject LateConfirm = "reject"
)

// Policy is what the owner of a SKU decides about its sale, but for the safety
// stock, which is one of the sums.
type Policy struct {
	BackorderLimit    int64       `json:"backorder_limit"`           // so many may be sold before they are there
	ExpectedAt        Time        `json:"expected_at,omitzero"`      // when more are to come, for the shop window; 0: nobody says
	LowAt             int64       `json:"low_at"`                    // with so many left an event tells that the SKU runs low; 0: none does
	MaxPerReservation int64       `json:"max_per_reservation"`       // 0: no limit
	MaxPerBuyer       int64       `json:"max_per_buyer"`             // 0: no limit
	LimitGroup        string      `json:"limit_group,omitempty"`     // SKUs with the same one share MaxPerBuyer
	DefaultTTLSeconds int64       `json:"default_ttl_seconds"`       // when the request names none
	MaxTTLSeconds     int64       `json:"max_ttl_seconds"`           // at most 2,592,000 (30 days)
	MaxHoldSeconds    int64       `json:"max_hold_seconds,omitzero"` // from when a reservation was made, over all extensions; 0: no limit
	LateConfirm       LateConfirm `json:"late_confirm"`
	SaleStartsAt      Time        `json:"sale_starts_at,omitzero"` // 0: open since ever
	SaleEndsAt        Time        `json:"sale_ends_at,omitzero"`   // 0: never ends; else the first moment that is closed
	Watch             bool        `json:"watch"`                   // the SKU gets its own metric series
	RequireToken      bool        `json:"require_token"`           // reserved only with a purchase token
	BuyerRequired     bool        `json:"buyer_required"`          // reserved only with a buyer_id
}

// PolicyRequest has the fields of Policy as a request sets them. One that is absent takes
// its default.
type PolicyRequest struct {
	BackorderLimit    int64       `json:"backorder_limit,omitzero"`
	ExpectedAt        Time        `json:"expected_at,omitzero"`
	LowAt             int64       `json:"low_at,omitzero"`
	MaxPerReservation int64       `json:"max_per_reservation,omitzero"`
	MaxPerBuyer       int64       `json:"max_per_buyer,omitzero"`
	LimitGroup        string      `json:"limit_group,omitempty"`
	DefaultTTLSeconds int64       `json:"default_ttl_seconds,omitzero"` // 0: 600, or MaxTTLSeconds if that is less
	MaxTTLSeconds     int64       `json:"max_ttl_seconds,omitzero"`     // 0: 2,592,000
	MaxHoldSeconds    int64       `json:"max_hold_seconds,omitzero"`
	LateConfirm       LateConfirm `json:"late_confirm,omitempty"` // empty: retake
	SaleStartsAt      Time        `json:"sale_starts_at,omitzero"`
	SaleEndsAt        Time        `json:"sale_ends_at,omitzero"`
	Watch             bool        `json:"watch,omitzero"`
	RequireToken      bool        `json:"require_token,omitzero"`
	BuyerRequired     bool        `json:"buyer_required,omitzero"`
}

// PatchSKURequest changes what it names of a SKU's policy, as a JSON merge patch.
type PatchSKURequest struct {
	SafetyStock int64 `json:"safety_stock,omitzero"`
	PolicyRequest
	Components []Component     `json:"components,omitempty"` // at most 32
	Metadata   json.RawMessage `json:"metadata,omitempty"`   // an object, at most 4 KiB as canonical JSON
}

// NameIn gives the name of a product: the text that the metadata of its SKU has as "name".
func NameIn(metadata json.RawMessage) (name string) {
	var members map[string]json.RawMessage
	if json.Unmarshal(metadata, &members) == nil {
		_ = json.Unmarshal(members["name"], &name) // it may be something else
	}
	return name
}

// Component is a SKU of which another one consists, and how many of its units are in one of that.
type Component struct {
	SKU      string `json:"sku"`
	Quantity int64  `json:"quantity"`
}

// Validate checks the fields against each other.
func (r *PatchSKURequest) Validate() (errs []FieldError) {
	if r.MaxTTLSeconds != 0 && r.DefaultTTLSeconds > r.MaxTTLSeconds {
		errs = append(errs, FieldAt("/default_ttl_seconds", fmt.Sprintf("must not be more than max_ttl_seconds, which is %d", r.MaxTTLSeconds)))
	}
	if r.SaleEndsAt != 0 && r.SaleStartsAt >= r.SaleEndsAt {
		errs = append(errs, FieldAt("/sale_ends_at", "must be later than sale_starts_at"))
	}
	return append(errs, r.validateBundle()...)
}

// What a SKU has that says nothing of it.
const (
	usualTTL   = 600
	longestTTL = 2_592_000
)

// validateBundle refuses what a SKU with components has not: it would change nothing.
func (r *PatchSKURequest) validateBundle() (errs []FieldError) {
	if len(r.Components) == 0 {
		return nil
	}
	for _, f := range []struct {
		name  string
		given bool
	}{
		{"safety_stock", r.SafetyStock != 0}, {"backorder_limit", r.BackorderLimit != 0}, {"expected_at", r.ExpectedAt != 0}, {"low_at", r.LowAt != 0},
		{"max_per_buyer", r.MaxPerBuyer != 0}, {"default_ttl_seconds", r.DefaultTTLSeconds != 0 && r.DefaultTTLSeconds != usualTTL},
		{"max_ttl_seconds", r.MaxTTLSeconds != 0 && r.MaxTTLSeconds != longestTTL}, {"late_confirm", r.LateConfirm == LateConfirmReject}, {"watch", r.Watch},
		{"limit_group", r.LimitGroup != ""}, {"max_hold_seconds", r.MaxHoldSeconds != 0},
	} {
		if f.given {
			errs = append(errs, FieldAt("/"+f.name, "can't be combined with components: set it for each of these"))
		}
	}
	named := make(map[string]bool)
	for i, c := range r.Components {
		if named[c.SKU] {
			errs = append(errs, FieldAt(fmt.Sprintf("/components/%d/sku", i), "is given twice"))
		}
		named[c.SKU] = true
	}
	return errs
}

// PutSKURequest creates a SKU or replaces its policy. A field that is absent
// takes its default, not its earlier value.
type PutSKURequest struct {
	OnHand *int64 `json:"on_hand,omitzero"` // only to create the SKU
	PatchSKURequest
}

// Validate checks the fields against each other.
func (r *PutSKURequest) Validate() []FieldError {
	errs := r.PatchSKURequest.Validate()
	if r.OnHand != nil && *r.OnHand != 0 && len(r.Components) > 0 {
		errs = append(errs, FieldAt("/on_hand", "can't be combined with components: such a SKU has no stock of its own"))
	}
	if r.LimitGroup != "" && r.MaxPerBuyer == 0 && len(r.Components) == 0 {
		errs = append(errs, FieldAt("/limit_group", "goes only with max_per_buyer: set that for each SKU of the group, or take both away"))
	}
	if r.OnHand != nil && r.SafetyStock > *r.OnHand {
		errs = append(errs, FieldAt("/safety_stock", fmt.Sprintf("must not be more than on_hand, which is %d", *r.OnHand)))
	}
	return errs
}

// SKU is everything known of one SKU: its policy, its sums over all shards and
// its buckets.
type SKU struct {
	SKU     string `json:"sku"`
	Version uint64 `json:"version"` // of the policy; the ETag
	Paused  bool   `json:"paused"`
	Sums
	Waiting  int64      `json:"waiting,omitzero"` // buyers on the waiting list
	Borrowed []Borrowed `json:"borrowed,omitempty"`
	Buckets  []Bucket   `json:"buckets"`
	Policy
	Components []Component     `json:"components,omitempty"` // what it consists of; Available is how many these allow
	Metadata   json.RawMessage `json:"metadata,omitempty"`
	CreatedAt  Time            `json:"created_at"`
	UpdatedAt  Time            `json:"updated_at"`
	AsOf       Time            `json:"as_of"`
	Effect
}

// Effect is part of the answer to a change of policy or state. The change is made
// and stays; EffectiveAt is when all shards surely went by it. It is absent when
// some, PendingShards, could not be seen to in time: they will when they can be
// reached.
type Effect struct {
	EffectiveAt   Time  `json:"effective_at,omitzero"`
	PendingShards []int `json:"pending_shards,omitempty"`
}

// SKUVersion is the answer to a change that was made when the SKU could not be
// read back in time, because a shard can't be reached.
type SKUVersion struct {
	SKU     string `json:"sku"`
	Version uint64 `json:"version"`
	Effect
}

// Bucket is the part of a SKU that one shard owns.
type Bucket struct {
	Shard     int   `json:"shard"`
	Available int64 `json:"available"`
	Reserved  int64 `json:"reserved"`
	Committed int64 `json:"committed"`
}

// SKUSummary is one row of a list of SKUs.
type SKUSummary struct {
	SKU         string   `json:"sku"`
	Name        string   `json:"name,omitempty"` // of the product: see NameIn
	Version     uint64   `json:"version"`
	Paused      bool     `json:"paused"`
	OnHand      int64    `json:"on_hand"`            // units in the house
	Available   *int64   `json:"available,omitzero"` // only in a list with it: units for sale, all shards together
	Rate        *float64 `json:"rate,omitzero"`      // only in a list of the busiest: units asked for a second
	SafetyStock int64    `json:"safety_stock"`
	Booked      int64    `json:"booked"` // see Sums
	Short       int64    `json:"short"`  // see Sums
	Policy
	CreatedAt Time `json:"created_at"`
	UpdatedAt Time `json:"updated_at"`
}

// SKUPage is a page of a list of SKUs, in the order of their names.
type SKUPage struct {
	Data       []SKUSummary `json:"data"`
	NextCursor *string      `json:"next_cursor"`    // nil on the last page
	Total      *int         `json:"total,omitzero"` // only in a list with it: how many there are on all pages
}

// SKUList has those of some SKUs that exist, in the order in which they were asked for.
type SKUList struct {
	Data []SKU `json:"data"`
}

// Buyer says how many units of a SKU count against a buyer's limit: those that are
// held, and those that were bought and not returned.
type Buyer struct {
	SKU         string `json:"sku"`
	BuyerID     string `json:"buyer_id"`
	Counted     int64  `json:"counted"`
	MaxPerBuyer int64  `json:"max_per_buyer"` // 0: no limit, and nothing is counted
}

// EraseBuyerRequest has the cluster forget who a buyer is.
type EraseBuyerRequest struct {
	BuyerID string `json:"buyer_id"`
}

// ErasedBuyer says what was erased. While nodes are Silent they may still name the buyer in what administrators did: then the
// request must be repeated.
type ErasedBuyer struct {
	Erased int64    `json:"erased"` // reservations and receipts
	Silent []string `json:"silent"`
}

// RestockRequest adds units to a SKU.
type RestockRequest struct {
	Quantity   int64  `json:"quantity"`
	Reference  string `json:"reference,omitempty"`
	HappenedAt Time   `json:"happened_at,omitzero"` // when they came in; 0: now
}

// AdjustRequest corrects the count of a SKU, up or down.
type AdjustRequest struct {
	Delta      int64  `json:"delta"`
	Reason     string `json:"reason"`
	HappenedAt Time   `json:"happened_at,omitzero"` // since when it is like this; 0: now
}

// MoveRequest puts units aside for another SKU. Those that are not sold by BackAt go back.
type MoveRequest struct {
	ToSKU    string `json:"to_sku"`
	Quantity int64  `json:"quantity"`
	BackAt   Time   `json:"back_at,omitzero"` // zero: they stay
}

// Borrowed is units that a SKU has of another one, and that go back there unless they are sold.
type Borrowed struct {
	From     string `json:"from"`
	Quantity int64  `json:"quantity"`
	BackAt   Time   `json:"back_at"`
}

// CountRequest brings in what was counted of a SKU, and when: units may come and go meanwhile. Instead of CountedAt, Booked
// is what the SKU had as booked at that time.
type CountRequest struct {
	Counted   int64  `json:"counted"`
	CountedAt Time   `json:"counted_at,omitzero"` // up to three days ago
	Booked    int64  `json:"booked"`              // means nothing with CountedAt
	Reason    string `json:"reason,omitempty"`
}

// Validate wants one of the two.
func (r *CountRequest) Validate() []FieldError {
	if r.CountedAt != 0 && r.Booked != 0 {
		return []FieldError{FieldAt("/booked", "can't be combined with counted_at")}
	}
	return nil
}

// CountsRequest brings in 1 to 1,000 counts, each accepted or refused on its own.
type CountsRequest struct {
	Counts []CountItem `json:"counts"`
}

// CountItem is the count of a SKU. Its key belongs to the SKU, so that all items may have the same.
type CountItem struct {
	SKU            string `json:"sku"`
	IdempotencyKey string `json:"idempotency_key"`
	CountRequest
}

// CountsAnswer has one result for each count, in the same order.
type CountsAnswer struct {
	Results []CountResult `json:"results"`
}

// CountResult says what became of a count: SKU or Problem, with the status that a request of its own would have
// got.
type CountResult struct {
	Status   int         `json:"status"`
	Replayed bool        `json:"replayed,omitzero"` // the key was seen before; this is its first answer
	SKU      *CountedSKU `json:"sku,omitempty"`
	Problem  *Problem    `json:"problem,omitempty"`
}

// CountedSKU is what there is of a SKU after a count.
type CountedSKU struct {
	SKU     string `json:"sku"`
	Version uint64 `json:"version"`
	OnHand  int64  `json:"on_hand"`
	Booked  int64  `json:"booked"`
	Short   int64  `json:"short"`
}

// ShipSKURequest tells that everything that was sold of a SKU before a time has left the house.
type ShipSKURequest struct {
	SoldBefore Time `json:"sold_before"`
	HappenedAt Time `json:"happened_at,omitzero"` // when it left; 0: now
}
