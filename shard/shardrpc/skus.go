package shardrpc

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"
	"unicode/utf8"

	"stockade/allocator"
	"stockade/allocator/ledger"
)

// SKUsRequest asks an anchor shard for its SKUs in order.
type SKUsRequest struct {
	Shard    allocator.ShardID `json:"Shard"`
	Prefix   string            `json:"Prefix"`
	After    allocator.SKU     `json:"After"` // exclusive
	Limit    int               `json:"Limit"`
	Composed bool              `json:"Composed"` // only those with components

	// Nodes of earlier releases skip what follows.
	Filter Filter `json:"Filter,omitzero"`
	Count  bool   `json:"Count,omitzero"` // tell how many there are, instead of which
}

func (r SKUsRequest) valid() bool {
	return r.Limit <= MaxSKUsPerRequest && !slices.Contains(r.Filter.Words, "")
}

// Brief reports whether no more SKUs are looked at than are answered with.
func (r SKUsRequest) Brief() bool {
	return !r.Composed && !r.Count && r.Filter.Words == nil && r.Filter.With|r.Filter.Without == 0
}

// SKUsAnswer answers a SKUsRequest.
type SKUsAnswer struct {
	SKUs   []allocator.SKUSummary `json:"SKUs"`
	Count  int                    `json:"Count,omitzero"`
	Reason Reason                 `json:"Reason"`
	Leader NodeID                 `json:"Leader"`
}

// Trait is something that a SKU has or has not; several are a set.
type Trait uint8

// The traits.
const (
	Paused  Trait = 1 << iota
	SoldOut       // nothing is for sale. Only all shards together know that
	Opens         // its sale is still to begin
	Ends          // its sale has an end
	Limited       // for a buyer, or a reservation
)

// Filter selects SKUs. The zero value takes all.
type Filter struct {
	Words   []string         `json:"Words"` // in lower case: each is a part of the SKU, or of the name of its product
	With    Trait            `json:"With"`
	Without Trait            `json:"Without"`
	Now     allocator.Millis `json:"Now"`
}

// Takes reports whether a SKU is selected, but for SoldOut. name is only called if it matters.
func (f *Filter) Takes(sku allocator.SKU, p *allocator.Policy, name func() string) bool {
	var has Trait
	for i, is := range [...]bool{p.Paused, false, p.SaleStarts > f.Now, p.SaleEnds != 0, p.MaxPerBuyer|p.MaxPerReservation != 0} {
		if is {
			has |= 1 << i
		}
	}
	if f.With&^(has|SoldOut) != 0 || f.Without&has != 0 {
		return false
	}
	for _, word := range f.Words {
		if !containsFold(string(sku), word) && !containsFold(name(), word) {
			return false
		}
	}
	return true
}

// containsFold reports whether a text has a word of lower case in any case. Most texts are ASCII, and need no copy.
func containsFold(text, word string) bool {
	for i := range len(text) {
		if text[i] >= utf8.RuneSelf {
			return strings.Contains(strings.ToLower(text), word)
		}
		if text[i]|0x20 == word[0]|0x20 && len(text)-i >= len(word) && strings.EqualFold(text[i:i+len(word)], word) {
			return true
		}
	}
	return false
}

// Of answers from a state.
func (r SKUsRequest) Of(view *ledger.View, names ledger.Names) (a SKUsAnswer) {
	for s := range view.SKUs(names, r.Prefix, r.After) {
		if len(a.SKUs) >= r.Limit && !r.Count {
			break
		}
		name := func() string { return productName(s.Metadata(), s.Policy().Composed) }
		if r.Composed && !s.Policy().Composed || r.Filter.With&SoldOut != 0 && s.Available() > 0 || !r.Filter.Takes(s.SKU(), s.Policy(), name) {
			continue
		}
		if r.Count {
			a.Count++
			continue
		}
		row := s.Summary()
		row.Name = name()
		a.SKUs = append(a.SKUs, row)
	}
	return a
}

// productName is api.NameIn for what an anchor keeps. A search reads a million of them, of which most have nothing but the name.
func productName(metadata []byte, isBundle bool) (name string) {
	if rest, only := bytes.CutPrefix(metadata, []byte(`{"name":"`)); only && bytes.IndexAny(rest, `"\`) == len(rest)-2 {
		return string(rest[:len(rest)-2])
	}
	var members map[string]json.RawMessage
	if !bytes.Contains(metadata, []byte(`"name":"`)) || json.Unmarshal(metadata, &members) != nil {
		return ""
	}
	if isBundle {
		return productName(members["metadata"], false)
	}
	_ = json.Unmarshal(members["name"], &name) // it may be something else
	return name
}
