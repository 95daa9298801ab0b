package api

// ReadsRequest performs 1 to 1,000 linearizable reads. Each one succeeds or fails separately. The response is a
// [ReadsAnswer].
type ReadsRequest struct {
	// Reads lists the reads, from 1 to 1,000.
	Reads []ReadItem `json:"reads"`
}

// ReadItem is one read in a [ReadsRequest]. Either ID or SKU is set.
type ReadItem struct {
	// ID is the reservation to read.
	ID string `json:"id,omitempty"`
	// SKU is the SKU whose availability to read.
	SKU string `json:"sku,omitempty"`
}

// Validate checks that the item names exactly one thing to read.
func (r *ReadItem) Validate() []FieldError {
	if (r.ID == "") == (r.SKU == "") {
		return []FieldError{FieldAt("", "must have either id or sku")}
	}
	return nil
}

// ReadsAnswer is the response to a [ReadsRequest].
type ReadsAnswer struct {
	// Results contains one result for each read, in request order.
	Results []ReadResult `json:"results"`
}

// ReadResult is the result of one read in a batch.
type ReadResult struct {
	// Status is the HTTP status that the item would have received as a single request.
	Status int `json:"status"`
	// Reservation is set if a read with an ID has succeeded.
	Reservation *Reservation `json:"reservation,omitempty"`
	// Availability is set if a read with a SKU has succeeded.
	Availability *Availability `json:"availability,omitempty"`
	// Problem is the error. It is set on failure.
	Problem *Problem `json:"problem,omitempty"`
}

// AuditSummary is the result of the stock reconciliations of several SKUs.
type AuditSummary struct {
	// Balanced is the number of SKUs that passed all checks.
	Balanced int `json:"balanced"`
	// Unbalanced has the reconciliation of each other SKU.
	Unbalanced []Audit `json:"unbalanced"`
}
