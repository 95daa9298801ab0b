package checker

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"time"
)

// Answer is the outcome in an HTTP answer about a reservation or the stock.
type Answer struct {
	Outcome Outcome
	ID      string
	Has     int       // units of the reservation; 0: none or not in the answer
	Away    int       // how many were shipped, also if they came back
	Lacks   bool      // some of its units have not come
	Expires time.Time // zero if not in the answer
	Code    string    // code of a refusal, or a description of an odd answer
}

// statuses and codes map the API's texts to outcomes.
var (
	statuses = map[string]Outcome{"reserved": Held, "confirmed": Sold, "canceled": Canceled, "expired": Expired}
	codes    = map[string]Outcome{
		"insufficient-stock": Short, "reservation-not-found": NotFound, "reservation-not-confirmed": NotSold,
		"reservation-expired": Expired, "reservation-canceled": Canceled, "reservation-confirmed": Sold,
	}
)

// successes are the possible outcomes of a successful call. A repeated reservation has its
// first answer; a confirmation may be repeated after a return.
var successes = map[Kind][]Outcome{
	Reserve: {Held},
	Confirm: {Sold, Returned},
	Cancel:  {Canceled, Expired},
	Extend:  {Held},
	Change:  {Held},
	Ship:    {Sold, Returned},
	Return:  {Sold, Returned},
	Read:    {Held, Sold, Returned, Canceled, Expired},
}

// ParseAnswer parses the answer to a call; status 0 means that there was none. Anything
// that is not an answer of the API is Odd, so that the check reports it.
func ParseAnswer(kind Kind, status int, body []byte) Answer {
	switch {
	case status == http.StatusServiceUnavailable, status == http.StatusTooManyRequests:
		return Answer{Outcome: NotDone}
	case status == http.StatusInternalServerError:
		return odd(status, body)
	case status == 0, status > http.StatusInternalServerError:
		return Answer{Outcome: Unknown}
	case status >= http.StatusBadRequest:
		return parseProblem(body)
	case status < http.StatusOK, status >= http.StatusMultipleChoices:
		return odd(status, body)
	case !json.Valid(body):
		return Answer{Outcome: Unknown} // it was truncated
	case kind == Restock, kind == Adjust, kind == Count:
		return parseStock(status, body)
	}
	return parseReservation(kind, status, body)
}

// odd is an answer that Stockade must never send.
func odd(status int, body []byte) Answer {
	return Answer{Outcome: Odd, Code: fmt.Sprintf("%d %.200q", status, body)}
}

// parseReservation parses a reservation. It distinguishes a reservation without units from
// an answer without the number.
func parseReservation(kind Kind, status int, body []byte) Answer {
	type line struct {
		Quantity int `json:"quantity"`
	}
	var document struct {
		ID        string    `json:"id"`
		Status    string    `json:"status"`
		Lines     []line    `json:"lines"`
		Shipped   []line    `json:"shipped"`
		Lacking   []line    `json:"backordered"`
		ExpiresAt time.Time `json:"expires_at"`
	}
	if err := json.Unmarshal(body, &document); err != nil {
		return odd(status, body)
	}
	a := Answer{Outcome: statuses[document.Status], ID: document.ID, Lacks: len(document.Lacking) > 0, Expires: document.ExpiresAt}
	for _, l := range document.Lines {
		a.Has += l.Quantity
	}
	for _, l := range document.Shipped {
		a.Away += l.Quantity
	}
	if a.Outcome == Sold && len(document.Lines) > 0 && a.Has == 0 {
		a.Outcome = Returned
	}
	if a.ID == "" || !slices.Contains(successes[kind], a.Outcome) {
		return odd(status, body)
	}
	return a
}

// parseStock parses the answer to a change of the stock, which has at least the SKU.
func parseStock(status int, body []byte) Answer {
	var document struct {
		SKU string `json:"sku"`
	}
	if err := json.Unmarshal(body, &document); err != nil || document.SKU == "" {
		return odd(status, body)
	}
	return Answer{Outcome: Done}
}

// parseProblem parses a refusal.
func parseProblem(body []byte) (a Answer) {
	var document struct {
		Code string `json:"code"`
	}
	_ = json.Unmarshal(body, &document) // refusals without a code are not judged
	a.Code = document.Code
	if a.Outcome = codes[a.Code]; a.Outcome == "" {
		a.Outcome = Refused
	}
	return a
}
