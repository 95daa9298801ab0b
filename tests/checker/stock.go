package checker

import (
	"maps"
	"slices"
	"time"
)

// This file derives changes in units from the attempts that requested them.

// possibleChanges returns the changes that calls of the given kinds may have made. All attempts with the same key
// make one change, which has taken effect by the first successful response. Rejections are ignored, because an
// earlier attempt with an unknown outcome may still take effect after a rejection.
func possibleChanges(calls []Call, kinds ...Kind) (all []unitChange) {
	type name struct {
		kind    Kind
		sku     string
		key, op string
	}
	indexByName := map[name]int{}
	for i := range calls {
		c := &calls[i]
		done := c.Outcome == StockChanged || c.Outcome == Sold || c.Outcome == FullyReturned
		if c.Kind == Change {
			done = c.Outcome == Reserved
		}
		if !slices.Contains(kinds, c.Kind) || !done && !c.hasUnknownOutcome() {
			continue
		}
		n := name{c.Kind, c.SKU, c.Key, c.OperationKey}
		at, known := indexByName[n]
		if !known {
			at = len(all)
			indexByName[n] = at
			all = append(all, unitChange{units: c.Units, earliest: forever, latest: forever})
		}
		all[at].earliest = min(all[at].earliest, c.Begin)
		if done {
			all[at].latest = min(all[at].latest, c.End)
		}
	}
	return all
}

// splitStockChanges separates the calls that change the stock from the other calls, and returns their changes by
// SKU.
func splitStockChanges(calls []Call) (others []Call, changesBySKU map[string][]unitChange) {
	bySKU := map[string][]Call{}
	for _, c := range calls {
		if c.changesStock() {
			bySKU[c.SKU] = append(bySKU[c.SKU], c)
		} else {
			others = append(others, c)
		}
	}
	changesBySKU = map[string][]unitChange{}
	for _, sku := range slices.Sorted(maps.Keys(bySKU)) {
		changesBySKU[sku] = possibleChanges(bySKU[sku], Restock, Adjust, Count)
	}
	return others, changesBySKU
}

// stockBoundsAt returns the lowest and the highest possible stock at a time, given the initial stock and its
// changes.
func stockBoundsAt(stock int, changes []unitChange, at time.Duration) (lower, upper int) {
	lower, upper = stock, stock
	for _, c := range changes {
		if c.earliest <= at {
			lower, upper = lower+min(0, c.units), upper+max(0, c.units)
		}
		if c.latest <= at {
			lower, upper = lower+max(0, c.units), upper+min(0, c.units)
		}
	}
	return lower, upper
}
