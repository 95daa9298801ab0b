package shardrpc

import (
	"bytes"
	"cmp"
	"encoding/json"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"

	"stockade/allocator"
	"stockade/allocator/ledger"
)

// ListSKUsRequest asks an anchor shard for its SKUs in sorted order.
type ListSKUsRequest struct {
	Shard       allocator.ShardID `json:"Shard"`
	Prefix      string            `json:"Prefix"`
	After       allocator.SKU     `json:"After"` // exclusive
	Limit       int               `json:"Limit"`
	OnlyBundles bool              `json:"Composed"` // OnlyBundles omits the SKUs that are not bundles.

	Filter    SKUFilter `json:"Filter,omitzero"`
	CountOnly bool      `json:"Count,omitzero"` // CountOnly returns the number of matching SKUs instead of their rows.
	// CountsDecided is like CountOnly, but still returns the rows for which the shard cannot decide FlagSoldOut alone.
	CountsDecided bool `json:"CountsDecided,omitzero"`
	// IsOnlyActiveShard tells the shard that no other shard has units.
	IsOnlyActiveShard bool `json:"OnlyActiveShard,omitzero"`
	// LimitGroup asks for up to Limit SKUs of a limit group instead, in no particular order. The other conditions do not
	// apply then.
	LimitGroup allocator.LimitGroup `json:"Group,omitzero"`
	// SpellingsOfGroups asks for GroupSizes instead. The other conditions do not apply then.
	SpellingsOfGroups []string `json:"Spellings,omitempty"`
	// Components limits a request with OnlyBundles to the bundles that contain any of these SKUs. Only After and Limit apply then.
	Components []allocator.SKU `json:"Components,omitempty"`
}

func (r ListSKUsRequest) isValid() bool {
	return max(r.Limit, len(r.SpellingsOfGroups), len(r.Components)) <= MaxSKUsPerListOrLookup && !slices.Contains(r.Filter.Words, "")
}

// IsUnfiltered reports whether the request returns every SKU that it scans. The cost of such a request is bounded
// by its limit.
func (r ListSKUsRequest) IsUnfiltered() bool {
	hasFilter := r.Filter.Words != nil || r.Filter.hasSpellings() || r.Filter.RequiredFlags|r.Filter.ExcludedFlags != 0
	return !hasFilter && !r.OnlyBundles && !r.CountOnly && !r.CountsDecided
}

// UsesIndex reports whether the request needs EvaluateWithIndex instead of Evaluate.
func (r ListSKUsRequest) UsesIndex() bool {
	return r.LimitGroup != allocator.LimitGroup{} || r.SpellingsOfGroups != nil || r.Components != nil
}

// ListSKUsResponse is the response to a ListSKUsRequest.
type ListSKUsResponse struct {
	SKUs   []allocator.SKUSummary `json:"SKUs"`
	Count  int                    `json:"Count,omitzero"`
	Reason Reason                 `json:"Reason"`
	Leader NodeID                 `json:"Leader"`

	// GroupSizes has the number of SKUs that the shard anchors, for each spelling of the requested limit groups.
	GroupSizes map[string]int `json:"GroupSizes,omitempty"`
}

// SKUFlag is a property by which SKUs can be filtered. Flags can be combined into a bit set.
type SKUFlag uint16

// These are the flags of a SKU. SKUFilter.Matches depends on their order.
const (
	FlagPaused           SKUFlag = 1 << iota
	FlagSoldOut                  // No units are available. Only all shards together can determine this.
	FlagSaleNotStarted           // The sale starts in the future.
	FlagHasSaleEnd               // The sale has an end time.
	FlagHasPurchaseLimit         // The SKU has a limit per buyer or per reservation.
	FlagLowStock                 // See allocator.SKUSummary.LowStock.

	// FlagUnfinishedDraw means that the SKU has a draw that ends after SKUFilter.Now.
	FlagUnfinishedDraw
	// FlagShortfall means that the SKU has a shortfall.
	FlagShortfall
	// FlagTracked means that the SKU is not untracked. It needs format.TrackedFilter.
	FlagTracked
)

// SKUFilter selects SKUs. The zero value matches all SKUs.
type SKUFilter struct {
	// Words are lower-case search terms. Each must occur in the SKU or in its product name.
	Words         []string         `json:"Words"`
	RequiredFlags SKUFlag          `json:"With"`
	ExcludedFlags SKUFlag          `json:"Without"`
	Now           allocator.Millis `json:"Now"`

	// SpellingSet omits most SKUs that resemble none of some names. The caller must compare the names of the rows.
	SpellingSet
	// StockedAt selects the SKUs that had been created at this time, and are neither bundles, quotas nor untracked.
	StockedAt allocator.Millis `json:"StockedAt,omitzero"`
}

// Matches reports whether a SKU passes the filter. It ignores FlagSoldOut, SpellingSet and StockedAt, which the caller must check.
// It calls name only if it needs the product name.
func (f *SKUFilter) Matches(sku allocator.SKU, p *allocator.Policy, lowStock, hasShortfall bool, name func() string) bool {
	var has SKUFlag
	flags := [...]bool{
		p.Paused, false, p.SaleStarts > f.Now, p.SaleEnds != 0, p.MaxPerBuyer|p.MaxPerReservation != 0, lowStock,
		p.DrawLength != 0 && p.OpensForAll() > f.Now, hasShortfall && !p.Untracked, !p.Untracked,
	}
	for i, isSet := range flags {
		if isSet {
			has |= 1 << i
		}
	}
	if f.RequiredFlags&^(has|FlagSoldOut) != 0 || f.ExcludedFlags&has != 0 {
		return false
	}
	for _, word := range f.Words {
		if !containsFold(string(sku), word) && !containsFold(name(), word) {
			return false
		}
	}
	return true
}

// MatchesSoldOut reports whether a SKU that is or is not sold out passes the filter's FlagSoldOut.
func (f *SKUFilter) MatchesSoldOut(isSoldOut bool) bool {
	if isSoldOut {
		return f.ExcludedFlags&FlagSoldOut == 0
	}
	return f.RequiredFlags&FlagSoldOut == 0
}

// MatchesStockedAt reports whether a SKU passes the filter's StockedAt.
func (f *SKUFilter) MatchesStockedAt(created allocator.Millis, p *allocator.Policy) bool {
	return f.StockedAt == 0 || created <= f.StockedAt && !p.IsBundle && !p.Untracked
}

// IsQuota reports whether a name marks a SKU whose units are on no shelf, such as quota:welcome or berlin:quota:welcome. prefix is
// the start of the names that a count covers, or empty.
func IsQuota(sku, prefix string) bool {
	const mark = "quota:"
	return strings.HasPrefix(sku, mark) || strings.Contains(sku, ":"+mark) || strings.HasPrefix(strings.TrimPrefix(sku, prefix), mark)
}

// containsFold reports whether text contains word, ignoring case. The word must be in lower case and not empty.
// A word in ASCII also matches letters with accents. ASCII text, the common case, is searched without an allocation.
func containsFold(text, word string) bool {
	for i := range len(text) {
		if text[i] >= utf8.RuneSelf {
			lower := strings.ToLower(text)
			return strings.Contains(lower, word) || isASCII(word) && strings.Contains(withoutAccents(lower), word)
		}
		if text[i]|0x20 == word[0]|0x20 && len(text)-i >= len(word) && strings.EqualFold(text[i:i+len(word)], word) {
			return true
		}
	}
	return false
}

func isASCII(text string) bool {
	return !strings.ContainsFunc(text, func(r rune) bool { return r >= utf8.RuneSelf })
}

func withoutAccents(text string) string {
	return strings.Map(func(r rune) rune {
		if unicode.Is(unicode.Mn, r) {
			return -1
		}
		return r
	}, norm.NFD.String(text))
}

// Evaluate computes the response to the request from a view of the ledger. The index must have the hashes of skuname.Hash.
func (r ListSKUsRequest) Evaluate(view *ledger.View, names ledger.SKUIndex) (a ListSKUsResponse) {
	if r.Filter.hasSpellings() {
		names = names.FilterByHash(r.Filter.matchesHash)
	}
	usesShortfall := (r.Filter.RequiredFlags|r.Filter.ExcludedFlags)&FlagShortfall != 0
	usesSoldOut := (r.Filter.RequiredFlags|r.Filter.ExcludedFlags)&FlagSoldOut != 0
	for s := range view.AnchoredSKURows(names, r.Prefix, r.After) {
		if len(a.SKUs) >= r.Limit && !r.CountOnly {
			break
		}
		name := func() string { return productName(s.Metadata(), s.Policy().IsBundle) }
		if r.OnlyBundles && !s.Policy().IsBundle {
			continue
		}
		isSoldOut, isDecided := r.decideSoldOut(s)
		if isDecided && !r.Filter.MatchesSoldOut(isSoldOut) {
			continue
		}
		if !r.Filter.Matches(s.SKU(), s.Policy(), s.IsLowInStock(), usesShortfall && s.HasShortfall(), name) {
			continue
		}
		if !r.Filter.MatchesStockedAt(s.Created(), s.Policy()) || r.Filter.StockedAt != 0 && IsQuota(string(s.SKU()), r.Prefix) {
			continue
		}
		if r.CountOnly || r.CountsDecided && (isDecided || !usesSoldOut) {
			a.Count++
			continue
		}
		a.SKUs = r.appendRow(a.SKUs, s)
	}
	return a
}

// appendRow adds a SKU to the rows of the response, which must be fewer than the request's limit.
func (r *ListSKUsRequest) appendRow(rows []allocator.SKUSummary, s ledger.SKURow) []allocator.SKUSummary {
	if len(rows) == shortListRows {
		rows = slices.Grow(rows, r.Limit-len(rows))
	}
	row := s.Summary()
	row.Name = productName(s.Metadata(), s.Policy().IsBundle)
	return append(rows, row)
}

// shortListRows is the length at which a list gets room for a whole page. Rows are large, so growing a full page step by
// step would cost more than reading it.
const shortListRows = 64

// decideSoldOut reports whether a SKU is sold out, if its anchor shard alone can tell. A bundle depends on its components,
// and a SKU without available units here depends on the other active shards.
func (r *ListSKUsRequest) decideSoldOut(s ledger.SKURow) (isSoldOut, isDecided bool) {
	isSoldOut = s.Available() <= 0
	return isSoldOut, !s.Policy().IsBundle && (!isSoldOut || r.IsOnlyActiveShard)
}

// EvaluateWithIndex computes the response to a request for a limit group or for the bundles of components. It needs the live
// state, because a view has no index of either.
func (r ListSKUsRequest) EvaluateWithIndex(state *ledger.State) (a ListSKUsResponse) {
	if r.Components != nil {
		return r.evaluateComponents(state)
	}
	if r.SpellingsOfGroups != nil {
		a.GroupSizes = make(map[string]int)
		for _, name := range r.SpellingsOfGroups {
			for _, group := range state.SpellingsOfLimitGroup(name) {
				a.GroupSizes[group.Name] = group.SKUs
			}
		}
		return a
	}
	for s := range state.AnchoredSKURowsInGroup(r.LimitGroup) {
		if len(a.SKUs) >= r.Limit {
			break
		}
		a.SKUs = r.appendRow(a.SKUs, s)
	}
	return a
}

// evaluateComponents returns one page of the bundles that contain the request's components.
func (r ListSKUsRequest) evaluateComponents(state *ledger.State) (a ListSKUsResponse) {
	bundles := slices.Collect(state.AnchoredBundlesContaining(r.Components))
	bundles = slices.DeleteFunc(bundles, func(s ledger.SKURow) bool { return s.SKU() <= r.After })
	slices.SortFunc(bundles, func(x, y ledger.SKURow) int { return cmp.Compare(x.SKU(), y.SKU()) })
	for _, s := range bundles[:min(len(bundles), max(0, r.Limit))] {
		a.SKUs = r.appendRow(a.SKUs, s)
	}
	return a
}

// productName extracts the product name from the metadata that an anchor shard stores, like api.NameIn. A search
// may scan a million SKUs, so there is a fast path for metadata that contains only the name.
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
	_ = json.Unmarshal(members["name"], &name) // A name that is not a string counts as empty.
	return name
}
