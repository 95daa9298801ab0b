package checker

import (
	"maps"
	"slices"
	"time"
)

// Changes of the stock, and returns of sold units, derived from the attempts to make them.

// changesOf returns the changes of some kinds that may have been made. All attempts with
// one key make one change, by the first that was done. A refusal proves nothing: an earlier
// attempt with unknown outcome may take effect later.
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

// stockChanges separates the calls that change the stock, and returns their changes by SKU.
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

// stockAt is the least and the most that there may be of a SKU at a time.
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
