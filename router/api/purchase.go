package api

// PurchaseTokenRequest requests a purchase token, which permits one reservation of a SKU.
type PurchaseTokenRequest struct {
	// SKU is the SKU that the token can reserve.
	SKU string `json:"sku"`
	// BuyerID is the buyer who can use the token, up to 128 bytes. If omitted, the token is valid only for a
	// reservation without BuyerID.
	BuyerID string `json:"buyer_id,omitempty"`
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
	// Admit is the number of available units, or 0 if the SKU is not on sale. Subtract the visitors whom you
	// have admitted and who have not reserved yet.
	Admit int64 `json:"admit"`
	// MoreLater reports whether other visitors should keep waiting. It is true if the sale has not ended and
	// units are either available or could be released.
	MoreLater bool `json:"more_later"`
	// AsOf is the time when the data was read.
	AsOf Time `json:"as_of"`
}
