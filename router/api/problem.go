package api

// ProblemType is the media type of a Problem (RFC 9457).
const ProblemType = "application/problem+json"

// Problem is the body of every answer that is not a success.
type Problem struct {
	Type      string `json:"type"`      // a URL whose page explains Code
	Title     string `json:"title"`     // the same for every problem with this Code
	Status    int    `json:"status"`    // the HTTP status
	Detail    string `json:"detail"`    // what happened here and what to do
	Code      string `json:"code"`      // for programs
	Retryable bool   `json:"retryable"` // the same request may be sent again, with the same key

	SKU         string       `json:"sku,omitempty"`
	Requested   *int64       `json:"requested,omitzero"`
	Available   *int64       `json:"available,omitzero"`
	Limit       *int64       `json:"limit,omitzero"`
	Shard       *int         `json:"shard,omitzero"`
	Since       Time         `json:"since,omitzero"` // since when the shard can't be used
	Reservation *Reservation `json:"reservation,omitempty"`
	Errors      []FieldError `json:"errors,omitempty"`
	Shortages   []Shortage   `json:"shortages,omitempty"` // of a refused cart: every SKU that it lacks
	// Shards is part of the answer of /readyz?verbose=1.
	Shards []ShardReadiness `json:"shards,omitempty"`
	// Reading is how a stock file that was refused is read, as far as that is known.
	Reading *ImportReading `json:"reading,omitempty"`
}

// FieldError says what is wrong with one part of a request. Exactly one of
// Pointer, Header and Parameter is set.
type FieldError struct {
	Pointer   *string `json:"pointer,omitzero"`    // JSON Pointer into the body; "" is all of it
	Column    string  `json:"column,omitempty"`    // heading of the column in a table, beside the pointer
	Header    string  `json:"header,omitempty"`    // name of a request header
	Parameter string  `json:"parameter,omitempty"` // name of a path or query parameter
	Detail    string  `json:"detail"`
}

// Shortage is a SKU of which a cart wants more units than there are.
type Shortage struct {
	SKU       string `json:"sku"`
	Requested int64  `json:"requested"`
	Available int64  `json:"available"` // units for sale, all shards together
}

// FieldAt is what is wrong with the part of a body that pointer names.
func FieldAt(pointer, detail string) FieldError { return FieldError{Pointer: &pointer, Detail: detail} }

// Explanation is one kind of problem in words, as /problems/{code} gives it.
type Explanation struct {
	Code      string `json:"code"`
	Status    int    `json:"status"`
	Title     string `json:"title"`
	Retryable bool   `json:"retryable"`
	What      string `json:"what"`  // what happened
	Done      string `json:"done"`  // whether anything was changed
	Retry     string `json:"retry"` // whether to send it again
	Do        string `json:"do"`    // what to do
}

// Explanations is the index of problems, as /problems gives it.
type Explanations struct {
	Problems []Explanation `json:"problems"`
}

// Page is something to look at.
type Page struct {
	Path  string `json:"path"`
	About string `json:"about"`
}

// Pages is the index of the ops port, as / gives it.
type Pages struct {
	Pages []Page `json:"pages"`
}
