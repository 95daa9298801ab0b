package client

import (
	"encoding/json/v2"
	"errors"
	"fmt"

	"stockade/router/api"
)

var errMissingFields = errors.New("required fields are missing")

// decodeResponse decodes the body of a successful attempt. If the body is not a document from Stockade, such as the
// login page of a proxy, decodeResponse changes the result to an unknown outcome and returns nil.
func decodeResponse[T any](result *attemptResult, body []byte) *T {
	return decodeResponseInto(new(T), result, body)
}

// decodeResponseInto is like decodeResponse, but decodes into the given document.
func decodeResponseInto[T any](document *T, result *attemptResult, body []byte) *T {
	err := json.Unmarshal(body, document)
	if err == nil && !hasRequiredFields(document) {
		err = errMissingFields
	}
	if err != nil {
		result.outcome = outcomeUnknown
		result.err = fmt.Errorf("unexpected response %.200q: %w", body, err)
		return nil
	}
	if r, ok := any(document).(*api.Reservation); ok {
		completeReservation(r)
	}
	return document
}

// decodeEvent decodes an event of a stream or a webhook.
func decodeEvent(text []byte, e *api.Event) error {
	err := json.Unmarshal(text, e)
	completeEvent(e)
	return err
}

// hasRequiredFields reports whether a decoded document has the fields that identify its type. Decoding alone does not
// show that, because null and unrelated JSON objects decode without an error.
func hasRequiredFields(document any) bool {
	switch d := document.(type) {
	case *api.Reservation:
		return d != nil && d.ID != "" && d.Status != ""
	case *batchResponse:
		return len(d.Results) > 0
	case *api.MovementsAnswer:
		return len(d.Results) > 0
	case *api.Availability:
		return d != nil && d.SKU != "" && d.Status != ""
	case *api.Admission:
		return d.SKU != ""
	case *api.PurchaseToken:
		return d != nil && d.Token != "" && d.ExpiresAt != 0
	case *api.SKU:
		return d.SKU != ""
	case *api.SKUVersion:
		return d.SKU != ""
	case *api.ResetBuyers:
		return d.SKU != ""
	case *api.Audit:
		return d.SKU != ""
	case *api.ClearedWaitlist:
		return d.SKU != ""
	case *api.Event:
		return d.Cursor != ""
	}
	return false
}
