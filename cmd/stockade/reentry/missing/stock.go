package missing

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"stockade/allocator"
	"stockade/internal/wording"
	"stockade/raftfsm/events"
	"stockade/router/api"
)

// afterAllEvents is the position of a total that a shop has stated.
var afterAllEvents = events.EndOfLog

// canBeRepeated reports whether the change has the same effect after a restore as it had at first.
func (s *StockChange) canBeRepeated() bool { return s.Kind == KindRestock || s.Kind == KindAdjust }

func (c *collector) addStockChange(change StockChange) error {
	if err := change.validate(); err != nil {
		return err
	}
	known, ok := c.stockChanges[change.ID]
	if !ok {
		c.stockChanges[change.ID] = change
	} else if known.Kind != change.Kind || known.SKU != change.SKU || known.Units != change.Units {
		return fmt.Errorf("the ID %q already belongs to another stock change, at %s: give each change its own ID", change.ID, known.Origin)
	}
	return nil
}

func (c *collector) finishStockChanges() {
	predicates := c.describeSettingsEvents()
	for _, change := range findAbsorbedMovements(c.stockChanges) {
		if change.changesNothing() {
			continue
		}
		if change.canBeRepeated() {
			c.result.StockChanges = append(c.result.StockChanges, change.StockChange)
			continue
		}
		listed := Listed{Origin: change.Origin, Kind: change.Kind, At: change.At, SKUs: []string{change.SKU}}
		switch change.Kind {
		case KindCount:
			listed.Description = fmt.Sprintf("an inventory count changed the stock of %s by %+d", change.SKU, change.Units)
		case KindMove:
			change.describeMove(&listed)
		case KindCreate:
			c.describeCreation(&change.StockChange, &listed)
		case KindDelete:
			listed.Description = change.SKU + " was deleted"
		default:
			listed.Description = change.SKU + " " + cmp.Or(predicates[change.ID],
				"was changed, paused or resumed: a list does not say which, so check your records")
		}
		c.list(listed)
	}
	slices.SortFunc(c.result.StockChanges, func(a, b StockChange) int {
		return cmp.Or(cmp.Compare(a.At, b.At), compareOrigins(a.Origin, b.Origin))
	})
}

// describeMove says how to repeat a move, or the half of it that has changed the stock. The time makes the cluster record the
// change even if it causes a shortfall, and lets a count from the outage include it.
func (s *sourceChange) describeMove(listed *Listed) {
	units, target := max(s.Units, -s.Units), cmp.Or(s.Reference, "another SKU")
	var targets []string
	if checkSKU(s.Reference) == nil {
		targets = []string{s.Reference}
	}
	var advice string
	switch {
	case s.isAbsorbed:
		listed.SKUs = targets
		advice = fmt.Sprintf(", but the stock of %s already reflected that: only adjust %s with --delta %d", s.SKU, target, units)
	case s.isAbsorbedByTarget:
		advice = fmt.Sprintf(", but the stock of %s already reflected that: only adjust %s with --delta %d --allow-negative", target, s.SKU, -units)
	default:
		listed.SKUs = append(listed.SKUs, targets...)
		advice = ": repeat the move with"
	}
	at := "now"
	if s.At != 0 {
		at = s.At.String()
	}
	listed.Description = fmt.Sprintf("%s moved from %s to %s%s --happened-at %s", countUnits(units), s.SKU, target, advice, at)
}

// describeCreation says how to create a SKU again. Without a time, its initial stock would absorb the deliveries that the
// re-entry repeats. A repeated movement has the time at which it was recorded, so it follows a count from just before the creation.
//
// An empty SKU gets no time, because it absorbs nothing. A count would also absorb the earlier losses that are reported late.
func (c *collector) describeCreation(creation *StockChange, listed *Listed) {
	listed.Description = fmt.Sprintf("%s was created with %s: create it with --on-hand %d", creation.SKU, countUnits(creation.Units), creation.Units)
	if creation.Units != 0 {
		listed.CountedAt = cmp.Or(creation.At, api.Time(c.backup.header.EarliestLogTime())) - 1
		listed.Description += " --counted-at " + listed.CountedAt.String()
	}
}

func countUnits(n int64) string { return wording.Count(n, "unit") }

// statedTotal is the stock of a SKU at a position in the log of its anchor shard.
type statedTotal struct {
	Total
	position   events.Position
	hasNoStock bool // The SKU is deleted or untracked.
}

func (c *collector) addTotal(total statedTotal) error {
	if err := checkSKU(total.SKU); err != nil {
		return err
	}
	known, ok := c.totals[total.SKU]
	switch {
	case total.OnHand < 0 || total.OnHand > allocator.MaxOnHand:
		return fmt.Errorf(`"on_hand" must be from 0 to %d`, int64(allocator.MaxOnHand))
	case !ok || known.position.Before(total.position):
		c.totals[total.SKU] = total
	case total.position == afterAllEvents && total.OnHand != known.OnHand:
		return fmt.Errorf("%s has another stock on hand at %s: list each SKU once", total.SKU, known.Origin)
	}
	return nil
}

// finishTotals adds the totals of the SKUs that have changed, and lists the losses that no other change explains. It must
// run after the orders and the stock changes are complete.
func (c *collector) finishTotals() {
	changeBySKU, hasListedChange := c.sumChanges()
	if len(c.chains) > 0 { // At this point, only event files have chains.
		// A write-off of shipped units emits no SKU event, so the lack of events is a statement too.
		for sku := range changeBySKU {
			_, isStated := c.totals[sku]
			if onHand, ok := c.backup.onHand(sku); ok && !isStated {
				c.totals[sku] = statedTotal{Total: Total{Origin: Origin{File: c.backup.path}, SKU: sku, OnHand: onHand}}
			}
		}
	}
	c.notePausedSKUs(slices.AppendSeq(slices.Collect(maps.Keys(changeBySKU)), maps.Keys(c.totals)))
	hasShopReturn := c.findShopReturns()
	for _, sku := range slices.Sorted(maps.Keys(c.totals)) {
		total := c.totals[sku]
		before, isInBackup := c.backup.onHand(sku)
		change, hasChanged := changeBySKU[sku]
		if total.hasNoStock || !hasChanged && isInBackup && total.OnHand == before {
			continue
		}
		total.MayLackReturns = hasShopReturn[sku] && total.position != afterAllEvents
		c.result.Totals = append(c.result.Totals, total.Total)
		if loss := before + change - total.OnHand; loss > 0 && isInBackup && !hasListedChange[sku] {
			c.list(Listed{Origin: total.Origin, Kind: KindUnexplainedLoss, SKUs: []string{sku}, Description: fmt.Sprintf(
				"%s lost %s through a write-off, a shipment by time, or a change that the files lack", sku, countUnits(loss))})
		}
	}
}

// findShopReturns returns the SKUs with returns in the orders that a shop has listed.
func (c *collector) findShopReturns() map[string]bool {
	hasReturn := make(map[string]bool)
	for _, order := range c.result.Orders {
		for _, line := range order.Lines {
			if c.isShopList[order.Origin.File] && line.ReturnedShipped+line.ReturnedUnshipped > 0 {
				hasReturn[line.SKU] = true
			}
		}
	}
	return hasReturn
}

// sumChanges returns by how much a re-entry changes the stock on hand of each SKU that the result names. It also returns the
// SKUs whose stock has changed in a way that is only listed.
func (c *collector) sumChanges() (changeBySKU map[string]int64, hasListedChange map[string]bool) {
	changeBySKU, hasListedChange = make(map[string]int64), make(map[string]bool)
	for _, change := range c.result.StockChanges {
		changeBySKU[change.SKU] += change.Units
	}
	for _, order := range c.result.Orders {
		for _, line := range order.Lines {
			changeBySKU[line.SKU] += line.ReturnedShipped - line.Shipped
		}
	}
	for _, listed := range c.result.Listed {
		for _, sku := range listed.SKUs {
			if _, ok := changeBySKU[sku]; !ok {
				changeBySKU[sku] = 0
			}
			hasListedChange[sku] = hasListedChange[sku] || listed.Kind != KindUpdate
		}
	}
	return changeBySKU, hasListedChange
}
