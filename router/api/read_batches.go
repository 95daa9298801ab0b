package api

// TurnBatchRequest reads the turns of 1 to 1,000 buyers. Each read succeeds or fails separately.
type TurnBatchRequest struct {
	// Turns lists the reads, from 1 to 1,000.
	Turns []TurnRequest `json:"turns"`
}

// TurnRequest asks for the availability of a SKU for one buyer.
type TurnRequest struct {
	// SKU is the name of the SKU.
	SKU string `json:"sku"`
	// BuyerID is the buyer whose turn to read, up to 128 bytes.
	BuyerID string `json:"buyer_id"`
}

// TurnBatchResponse is the response to a [TurnBatchRequest].
type TurnBatchResponse struct {
	// Results contains one result for each read, in request order.
	Results []TurnResult `json:"results"`
}

// TurnResult is the result of one read in a batch of turns. Either Availability or Problem is set.
type TurnResult struct {
	// Status is the HTTP status that the item would have received as a single request.
	Status int `json:"status"`
	// Availability describes the sale for the buyer. It is set on success.
	Availability *Availability `json:"availability,omitempty"`
	// Problem is the error. It is set on failure.
	Problem *Problem `json:"problem,omitempty"`
}

// PurchaseTokenBatchRequest creates 1 to 1,000 purchase tokens. Each one succeeds or fails separately.
type PurchaseTokenBatchRequest struct {
	// Tokens lists the purchase tokens to create, from 1 to 1,000.
	Tokens []PurchaseTokenRequest `json:"tokens"`
}

// PurchaseTokenBatchResponse is the response to a [PurchaseTokenBatchRequest].
type PurchaseTokenBatchResponse struct {
	// Results contains one result for each purchase token, in request order.
	Results []PurchaseTokenResult `json:"results"`
}

// PurchaseTokenResult is the result of one item in a batch of purchase tokens. Either Token or Problem is set.
type PurchaseTokenResult struct {
	// Status is the HTTP status that the item would have received as a single request.
	Status int `json:"status"`
	// Token is the new purchase token. It is set on success.
	Token *PurchaseToken `json:"token,omitempty"`
	// Problem is the error. It is set on failure.
	Problem *Problem `json:"problem,omitempty"`
}
