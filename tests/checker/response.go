package checker

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"time"
)

// Response is the part of an HTTP response that the checker evaluates.
type Response struct {
	Outcome Outcome
	ID      string
	// The units in the reservation. 0 if there are none or they are not reported.
	ReservationUnits int
	// The units that were shipped, including those that were returned later.
	ShippedUnits int
	HasBackorder bool      // Whether some units are backordered.
	Expires      time.Time // The expiry time. It is zero if the response has none.
	// The error code of a rejection, or a description of an invalid response.
	Code string
}

// These maps convert the API's reservation statuses and error codes to outcomes.
var (
	outcomeByStatus    = map[string]Outcome{"reserved": Reserved, "confirmed": Sold, "canceled": Canceled, "expired": Expired}
	outcomeByErrorCode = map[string]Outcome{
		"insufficient-stock": InsufficientStock, "reservation-not-found": NotFound, "reservation-not-confirmed": NotConfirmed,
		"reservation-expired": Expired, "reservation-canceled": Canceled, "reservation-confirmed": Sold,
	}
)

// successOutcomes lists the outcomes that a successful call of each kind can have. A retried reserve request gets
// its original response. A confirm request may be retried after all units were returned.
var successOutcomes = map[Kind][]Outcome{
	Reserve: {Reserved},
	Confirm: {Sold, FullyReturned},
	Cancel:  {Canceled, Expired},
	Extend:  {Reserved},
	Change:  {Reserved},
	Ship:    {Sold, FullyReturned},
	Return:  {Sold, FullyReturned},
	Read:    {Reserved, Sold, FullyReturned, Canceled, Expired},
}

// ParseResponse parses the response to a call. A status of 0 means that no response arrived. A response that the
// API does not allow gets the outcome InvalidResponse, which Check reports as a violation.
func ParseResponse(kind Kind, status int, body []byte) Response {
	switch {
	case status == http.StatusServiceUnavailable, status == http.StatusTooManyRequests:
		return Response{Outcome: NotExecuted}
	case status == http.StatusInternalServerError:
		return invalidResponse(status, body)
	case status == 0, status > http.StatusInternalServerError:
		return Response{Outcome: Unknown}
	case status >= http.StatusBadRequest:
		return parseProblem(body)
	case status < http.StatusOK, status >= http.StatusMultipleChoices:
		return invalidResponse(status, body)
	case !json.Valid(body):
		return Response{Outcome: Unknown} // The body was truncated.
	case kind == Restock, kind == Adjust, kind == Count:
		return parseStockChange(status, body)
	}
	return parseReservation(kind, status, body)
}

// invalidResponse describes a response that Stockade must never send.
func invalidResponse(status int, body []byte) Response {
	return Response{Outcome: InvalidResponse, Code: fmt.Sprintf("%d %.200q", status, body)}
}

// parseReservation parses a successful response that contains a reservation. It distinguishes a reservation whose
// units were all returned from a response that has no lines.
func parseReservation(kind Kind, status int, body []byte) Response {
	type line struct {
		Quantity int `json:"quantity"`
	}
	var document struct {
		ID          string    `json:"id"`
		Status      string    `json:"status"`
		Lines       []line    `json:"lines"`
		Shipped     []line    `json:"shipped"`
		Backordered []line    `json:"backordered"`
		ExpiresAt   time.Time `json:"expires_at"`
	}
	if err := json.Unmarshal(body, &document); err != nil {
		return invalidResponse(status, body)
	}
	a := Response{
		Outcome:      outcomeByStatus[document.Status],
		ID:           document.ID,
		HasBackorder: len(document.Backordered) > 0,
		Expires:      document.ExpiresAt,
	}
	for _, l := range document.Lines {
		a.ReservationUnits += l.Quantity
	}
	for _, l := range document.Shipped {
		a.ShippedUnits += l.Quantity
	}
	if a.Outcome == Sold && len(document.Lines) > 0 && a.ReservationUnits == 0 {
		a.Outcome = FullyReturned
	}
	if a.ID == "" || !slices.Contains(successOutcomes[kind], a.Outcome) {
		return invalidResponse(status, body)
	}
	return a
}

// parseStockChange parses the successful response to a stock change, which must contain the SKU.
func parseStockChange(status int, body []byte) Response {
	var document struct {
		SKU string `json:"sku"`
	}
	if err := json.Unmarshal(body, &document); err != nil || document.SKU == "" {
		return invalidResponse(status, body)
	}
	return Response{Outcome: StockChanged}
}

// parseProblem parses a rejection.
func parseProblem(body []byte) (a Response) {
	var document struct {
		Code string `json:"code"`
	}
	_ = json.Unmarshal(body, &document) // A rejection without a code is not checked.
	a.Code = document.Code
	a.Outcome = outcomeByErrorCode[a.Code]
	if a.Outcome == "" {
		a.Outcome = RejectedOther
	}
	return a
}
