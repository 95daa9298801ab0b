package api

// PurchaseTokenRequest requests a purchase token, which permits one reservation. Set either SKU or LimitGroup.
type PurchaseTokenRequest struct {
	// SKU is the SKU that the token can reserve.
	SKU string `json:"sku,omitempty"`
	// BuyerID is the buyer who can use the token, up to 128 bytes. If omitted, the token is valid only for a
	// reservation without BuyerID.
	BuyerID string `json:"buyer_id,omitempty"`
	// LimitGroup is the limit group whose SKUs the token can reserve, such as all sizes of a product. Stockade does
	// not check the group's stock or sale window when it issues the token.
	LimitGroup string `json:"limit_group,omitempty"`
	// AllowSoldOut issues the token even if SKU is sold out, so that the buyer can join its waitlist.
	AllowSoldOut bool `json:"allow_sold_out,omitzero"`
}

// Validate checks that the request has either SKU or LimitGroup.
func (r *PurchaseTokenRequest) Validate() []FieldError {
	switch {
	case r.SKU == "" && r.LimitGroup == "":
		return []FieldError{FieldAt("/sku", "is missing: either sku or limit_group is required")}
	case r.SKU != "" && r.LimitGroup != "":
		return []FieldError{FieldAt("/limit_group", "cannot be combined with sku")}
	}
	return nil
}

// PurchaseToken contains a signed token to use as the idempotency key of one reservation. A SKU with
// [Policy.RequireToken] accepts no other key.
type PurchaseToken struct {
	// Token is the purchase token. Send it as the Idempotency-Key of the reservation request.
	Token string `json:"token"`
	// ExpiresAt is the time when the token expires. Its lifetime is two thirds of the retention period.
	ExpiresAt Time `json:"expires_at"`
}

// Admission reports how many visitors a waiting room can admit to a sale.
type Admission struct {
	// SKU is the name of the SKU.
	SKU string `json:"sku"`
	// Admit is the number of available units, or 0 if the SKU is not on sale or its draw has not ended. Subtract the
	// visitors whom you have admitted and who have not reserved yet.
	Admit int64 `json:"admit"`
	// MoreLater reports whether other visitors should keep waiting. It is true before the sale opens. During
	// the sale, it is true if units are either available or could be released.
	// It is also true if a temporary allocation is due to return unsold units before the sale ends.
	MoreLater bool `json:"more_later"`
	// AsOf is the time when the data was read.
	AsOf Time `json:"as_of"`
}
