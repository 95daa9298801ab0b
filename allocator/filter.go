package allocator

import (
	"strings"
	"unicode"
	"unicode/utf8"
)

// ReservationFilter selects reservations in a search. By default it matches only open reservations. A field with
// the zero value does not restrict the search.
type ReservationFilter struct {
	SKU          SKU       `json:"SKU"`
	BuyerID      string    `json:"BuyerID"`
	Buyer        BuyerHash `json:"Buyer"`  // The hash of BuyerID. It matches receipts, which store no buyer ID.
	Key          Key       `json:"Key"`    // The idempotency key of the reserve request.
	CreatedUntil Millis    `json:"Before"` // The latest log time of creation, inclusive.
	AfterSeq     uint64    `json:"After"`  // Only higher sequence numbers match.

	Reference string `json:"Reference"`
	// IncludeSold also matches confirmed reservations until their return window ends.
	IncludeSold bool `json:"Sold"`
	// IncludeEnded also matches all ended reservations that still have a record or a receipt.
	IncludeEnded bool `json:"Ended"`

	// Preorders restricts the search to pre-orders. It is used with IncludeSold.
	Preorders PreorderFilter `json:"Preorders"`
	// MatchMode applies to BuyerID and Reference.
	MatchMode MatchMode `json:"Spelling,omitzero"`
	// NormalizedBuyer is the hash of BuyerID after AppendNormalized. It is used with a MatchMode.
	NormalizedBuyer BuyerHash `json:"NormalizedBuyer,omitzero"`
}

// NeedsTextHashes reports whether the filter can miss receipts from before format 6, which store only the hash of the
// exact buyer ID.
func (f *ReservationFilter) NeedsTextHashes() bool {
	searchesReceipts := f.IncludeSold || f.IncludeEnded
	return searchesReceipts && (f.Reference != "" || f.BuyerID != "" && f.MatchMode != 0)
}

// MatchMode selects how a search compares texts. The zero value requires an exact match. Receipts store only
// hashes, so MatchAllWords treats them like MatchIgnoreCase.
type MatchMode uint8

const (
	// MatchIgnoreCase ignores letter case, surrounding spaces and a leading #.
	MatchIgnoreCase MatchMode = iota + 1
	// MatchAllWords matches a text that contains every word of the query. It ignores letter case, separators and
	// accents.
	MatchAllWords
)

// trimForSearch removes the surrounding spaces and a leading #.
func trimForSearch(text string) string {
	return strings.TrimSpace(strings.TrimPrefix(strings.TrimSpace(text), "#"))
}

// lastFoldedRune is the end of the Cyrillic letters, which follow the Latin and Greek ones. Later blocks still gain
// case pairs, so replicas with different Unicode versions could disagree about them.
const lastFoldedRune = 0x52f

// AppendNormalized appends text to b in lower case, without surrounding spaces and a leading #. Receipts store hashes
// of the result, so it must never change.
func AppendNormalized(b []byte, text string) []byte {
	for _, r := range trimForSearch(text) {
		switch {
		case 'A' <= r && r <= 'Z': // The ledger normalizes thousands of texts in one purge, so ASCII must be fast.
			r += 'a' - 'A'
		case utf8.RuneSelf <= r && r <= lastFoldedRune:
			r = unicode.ToLower(unicode.ToUpper(r)) // Greek has two lowercase forms of sigma.
		}
		b = utf8.AppendRune(b, r)
	}
	return b
}

// PreorderFilter selects pre-orders by their state.
type PreorderFilter uint8

const (
	// PreordersWaiting selects pre-orders that still have backordered units.
	PreordersWaiting PreorderFilter = iota + 1
	// PreordersReady selects pre-orders whose units have all arrived and that have goods left to ship.
	PreordersReady
)
