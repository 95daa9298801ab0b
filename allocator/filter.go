package allocator

import (
	"slices"
	"strings"
)

// OpenFilter chooses open reservations; a zero field allows any.
type OpenFilter struct {
	SKU     SKU    `json:"SKU"`
	BuyerID string `json:"BuyerID"`
	Buyer   Buyer  `json:"Buyer"`  // the same, for receipts, which have no texts
	Key     Key    `json:"Key"`    // of the request
	Before  Millis `json:"Before"` // made at this log time or earlier
	After   uint64 `json:"After"`  // sequence numbers above this one

	Reference string `json:"Reference"`
	Sold      bool   `json:"Sold"`  // also those that were sold, for as long as units can be returned; by Reference as long as there is a record
	Ended     bool   `json:"Ended"` // also those that ended in any way, as long as there is a record or a receipt

	Preorders Preorders `json:"Preorders"`         // with Sold. Since format 5
	Spelling  Spelling  `json:"Spelling,omitzero"` // nodes of earlier releases find only the exact one
}

// Spelling says how texts are compared. Receipts have none, and are found by the exact buyer.
type Spelling uint8

const (
	// AnySpelling takes any case, with a # in front or without.
	AnySpelling Spelling = iota + 1
	// AnyPart takes the texts that have each of its words in them, whatever is between these, and with accents or without.
	AnyPart
)

// Takes reports whether a text is found by who wants another.
func (s Spelling) Takes(text, wanted string) bool {
	switch {
	case wanted == "" || text == wanted:
		return true
	case s == AnyPart:
		words, all := wordsOf(wanted), strings.Join(wordsOf(text), "")
		return len(words) > 0 && !slices.ContainsFunc(words, func(word string) bool { return !strings.Contains(all, word) })
	}
	return s == AnySpelling && text != "" && strings.EqualFold(strings.TrimPrefix(text, "#"), strings.TrimPrefix(wanted, "#"))
}

// withoutAccents makes the usual ways to write a letter of Western Europe one: Müller, Mueller and Muller.
var withoutAccents = strings.NewReplacer(strings.Fields("ae a oe o ue u ä a ö o ü u ß ss á a à a â a ã a å a ç c é e è e ê e ë e í i î i ï i ñ n ó o ô o õ o ø o ú u û u")...)

func wordsOf(text string) []string {
	return strings.FieldsFunc(withoutAccents.Replace(strings.ToLower(text)), func(r rune) bool { return strings.ContainsRune(" \u00a0#-–—_.,;:/@+", r) })
}

// Preorders chooses sales that lacked units.
type Preorders uint8

const (
	// PreordersWaiting are those that still do.
	PreordersWaiting Preorders = iota + 1
	// PreordersReady have got all, and not all have left.
	PreordersReady
)
