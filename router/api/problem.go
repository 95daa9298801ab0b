package api

import "fmt"

// ProblemType is the media type of a [Problem].
const ProblemType = "application/problem+json"

// ProblemKind classifies an error by what it means for the order.
type ProblemKind string

// These constants are the kinds of errors.
const (
	// KindRejected means that Stockade has decided against the request, for example because the SKU is sold out.
	KindRejected ProblemKind = "rejected"
	// KindTemporary means that the request was not applied, and can succeed later.
	KindTemporary ProblemKind = "temporary"
	// KindUnknown means that the request may have been applied. Retry it with the same idempotency key.
	KindUnknown ProblemKind = "unknown"
	// KindInvalid means that the request or the caller's configuration is wrong. It says nothing about the order.
	KindInvalid ProblemKind = "invalid"
)

// Problem is the body of an error response, in the problem details format of RFC 9457. The fields after
// Kind are set only if they apply to the error.
type Problem struct {
	// Type is a relative URL of the page that explains the error code.
	Type string `json:"type"`
	// Title is a short, human-readable summary of the error code.
	Title string `json:"title"`
	// Status is the HTTP status code.
	Status int `json:"status"`
	// Summary states the error, and any remedy that holds in every interface. Unlike Detail, it names no routes, flags or
	// headers. Only the admin port sets it.
	Summary string `json:"summary,omitempty"`
	// Detail is a human-readable explanation of this error and what to do about it. The text can change between
	// releases.
	Detail string `json:"detail"`
	// Code is the machine-readable error code. Use this field to handle errors in your code.
	Code string `json:"code"`
	// Retryable reports whether the error is temporary. If so, retry the same request with the same idempotency
	// key.
	Retryable bool `json:"retryable"`
	// Kind reports what the error means for the order. Only [KindRejected] is a decision about the order.
	Kind ProblemKind `json:"kind,omitempty"`

	// Hint names the request options that can resolve the error.
	Hint *Hint `json:"hint,omitempty"`
	// SKU is the SKU that caused the error.
	SKU string `json:"sku,omitempty"`
	// Requested is the requested number of units. For "buyer-limit-exceeded", it is the total for the limit group.
	// For "ttl-limit-exceeded", it is the requested number of seconds.
	Requested *int64 `json:"requested,omitzero"`
	// Available is the number of units that the request could have used.
	Available *int64 `json:"available,omitzero"`
	// Limit is the limit that was exceeded, in units. For "ttl-limit-exceeded", the limit is in seconds.
	Limit *int64 `json:"limit,omitzero"`
	// OpensAt is the buyer's turn in the SKU's draw. It is set for "sale-not-open" if that turn has not come.
	OpensAt Time `json:"opens_at,omitzero"`
	// Shard is the number of the shard that was unavailable or did not respond in time.
	Shard *int `json:"shard,omitzero"`
	// Since is the time when the shard became unavailable.
	Since Time `json:"since,omitzero"`
	// Reservation is the reservation that the error refers to. For "idempotency-key-reused", this is the
	// reservation that the key originally created.
	Reservation *Reservation `json:"reservation,omitempty"`
	// Errors lists the invalid fields, headers and parameters. For "idempotency-key-reused", it lists the fields
	// that differ from the original reserve request.
	Errors []FieldError `json:"errors,omitempty"`
	// Shortages lists every SKU in the cart that has too few units, for the code "insufficient-stock". For a
	// line with AnyOf, it lists all alternatives.
	Shortages []Shortage `json:"shortages,omitempty"`
	// Objections lists all objections to the request, if Code is that of an [Objection].
	Objections []Objection `json:"objections,omitempty"`
	// Shards lists the readiness of each shard. It is set only for GET /readyz?verbose=1.
	Shards []ShardReadiness `json:"shards,omitempty"`
	// Reading describes how Stockade interpreted a stock file that it rejected.
	Reading *ImportReading `json:"reading,omitempty"`
	// RecoveryCursor is set for the code "events-compacted". A stream that starts at this cursor skips the gap, sends
	// all events that are still retained, and then sends a snapshot.
	RecoveryCursor string `json:"recovery_cursor,omitempty"`
}

// FieldError describes one invalid part of a request. Exactly one of Pointer, Header and Parameter is set.
type FieldError struct {
	// Pointer is a JSON Pointer to the invalid field in the body. An empty string refers to the whole body.
	Pointer *string `json:"pointer,omitzero"`
	// Column is the heading of the stock file column that corresponds to Pointer.
	Column string `json:"column,omitempty"`
	// Header is the name of the invalid request header.
	Header string `json:"header,omitempty"`
	// Parameter is the name of the invalid path or query parameter.
	Parameter string `json:"parameter,omitempty"`
	// Detail is the reason why the value is invalid.
	Detail string `json:"detail"`
	// Hint names the request options that can resolve this error. [Problem.Hint] includes them.
	Hint *Hint `json:"hint,omitempty"`
	// Cause is equal for errors that differ only in the values that Detail quotes. Imports use it to group rows. It is
	// not a part of a response, so it is empty in the errors that a client receives.
	Cause string `json:"-"`
}

// Hint names the request options that a message refers to, so that a client can show its own flags or controls.
type Hint struct {
	// Options lists the options. It lists an option once for each suggested value.
	Options []HintOption `json:"options"`
}

// HintOption is a query parameter or a body field, with a suggested value.
type HintOption struct {
	// Name is the name of the parameter or field.
	Name string `json:"name"`
	// Value is the suggested value. It can contain a placeholder, such as TIME or HEADING.
	Value string `json:"value"`
}

// NewHint returns a [Hint] that suggests the given values for one option.
func NewHint(name string, values ...string) *Hint {
	hint := new(Hint)
	for _, value := range values {
		hint.Options = append(hint.Options, HintOption{Name: name, Value: value})
	}
	return hint
}

// Shortage describes a SKU that has too few units for a request.
type Shortage struct {
	// SKU is the name of the SKU.
	SKU string `json:"sku"`
	// Requested is the number of units requested.
	Requested int64 `json:"requested"`
	// Available is the number of available units in all shards.
	Available int64 `json:"available"`
}

// FieldAt returns a [FieldError] for the field of the request body that the JSON Pointer identifies.
func FieldAt(pointer, detail string) FieldError { return FieldError{Pointer: &pointer, Detail: detail} }

// FieldAtf is like [FieldAt] for a detail that quotes values. The format becomes the error's Cause.
func FieldAtf(pointer, format string, values ...any) FieldError {
	return FieldError{Pointer: &pointer, Detail: fmt.Sprintf(format, values...), Cause: format}
}

// Explanation explains an error code. It is the response to GET /problems/{code}.
type Explanation struct {
	// Code is the error code.
	Code string `json:"code"`
	// Status is the HTTP status that is returned with this code.
	Status int `json:"status"`
	// Title is a short summary of the error.
	Title string `json:"title"`
	// Retryable reports whether the error is temporary, so that the same request can be retried.
	Retryable bool `json:"retryable"`
	// What describes what happened.
	What string `json:"what"`
	// Done describes whether the request changed anything.
	Done string `json:"done"`
	// Retry describes whether and how to retry the request.
	Retry string `json:"retry"`
	// Do describes how to resolve the error.
	Do string `json:"do"`
}

// Explanations is the response to GET /problems, which lists all error codes.
type Explanations struct {
	// Problems contains one explanation for each error code.
	Problems []Explanation `json:"problems"`
}

// Page describes a path on the admin port.
type Page struct {
	// Path is the URL path.
	Path string `json:"path"`
	// About describes what the path provides.
	About string `json:"about"`
}

// Pages is the response to GET / on the admin port, which lists useful paths.
type Pages struct {
	// Pages lists the paths and their descriptions.
	Pages []Page `json:"pages"`
}

// HeaderNodeStarting is the response header with which a node that is still starting marks its 503. Another node may
// serve the request at once. Its value is "true".
const HeaderNodeStarting = "X-Node-Starting"
