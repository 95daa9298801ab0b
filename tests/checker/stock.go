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
func changesOf(calls []Call, kinds ...Kind) (all []change) {
	type name struct {
		kind    Kind
		sku     string
		key, op string
	}
	of := map[name]int{}
	for i := range calls {
		c := &calls[i]
		done := c.Outcome == Done || c.Outcome == Sold || c.Outcome == Returned
		if c.Kind == Change {
			done = c.Outcome == Held
		}
		if !slices.Contains(kinds, c.Kind) || !done && !c.open() {
			continue
		}
		n := name{c.Kind, c.SKU, c.Key, c.Op}
		at, known := of[n]
		if !known {
			at = len(all)
			of[n] = at
			all = append(all, change{units: c.Units, begun: forever, done: forever})
		}
		all[at].begun = min(all[at].begun, c.Begin)
		if done {
			all[at].done = min(all[at].done, c.End)
		}
	}
	return all
}

// splitStockChanges separates the calls that change the stock from the other calls, and returns their changes by
// SKU.
func stockChanges(calls []Call) (others []Call, of map[string][]change) {
	bySKU := map[string][]Call{}
	for _, c := range calls {
		if c.changesStock() {
			bySKU[c.SKU] = append(bySKU[c.SKU], c)
		} else {
			others = append(others, c)
		}
	}
	of = map[string][]change{}
	for _, sku := range slices.Sorted(maps.Keys(bySKU)) {
		of[sku] = changesOf(bySKU[sku], Restock, Adjust, Count)
	}
	return others, of
}

// stockBoundsAt returns the lowest and the highest possible stock at a time, given the initial stock and its
// changes.
func stockAt(stock int, changes []change, at time.Duration) (least, most int) {
	least, most = stock, stock
	for _, c := range changes {
		if c.begun <= at {
			least, most = least+min(0, c.units), most+max(0, c.units)
		}
		if c.done <= at {
			least, most = least+max(0, c.units), most+min(0, c.units)
		}
	}
	return least, most
}
