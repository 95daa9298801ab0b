package clustersim

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"stockade/internal/manual"
)

// differencesPage and differencesHeading locate the table of differences in the manual.
const (
	differencesPage    = "operations/shards.md"
	differencesHeading = "## Differences between one and several shards"
)

// A documentedDifference is one row of the table of differences. If it has none of the functions, no script can
// show the difference.
type documentedDifference struct {
	// name is the first cell of the row.
	name string
	// rejects reports whether a response of the cluster with several shards is a rejection that the row describes,
	// and that changes nothing.
	rejects func(c *comparison, call scriptCall, response document) bool
	// allows reports whether the row explains a mismatch.
	allows func(c *comparison, m *mismatch) bool
	// diverges reports whether the row explains a mismatch that leaves the clusters in different states. Such a
	// mismatch ends the script.
	diverges func(c *comparison, m *mismatch) bool
}

// documentedDifferences has the rows of the table, in the same order.
var documentedDifferences = []documentedDifference{
	{name: "Units in transit", allows: unitsInTransit},
	{name: "Delayed effects", allows: delayedEffects},
	{name: "Choice of error", allows: choiceOfError},
	{name: "Figures in errors", allows: figuresInErrors},
	{name: "Waitlist response", allows: waitlistResponse},
	{name: "Waitlist capacity"}, // Scripts have too few entries.
	{name: "Wait queue order"},  // Scripts have one waiting request at a time.
	{name: "Backordered units", allows: overstatedBackorders},
	{name: "Order of backorders", diverges: backorderSequence},
	{name: "Limits after a buyer change", rejects: byBuyerChange.rejects, diverges: byBuyerChange.diverges},
	{name: "Limits after activation", rejects: bySplit.rejects, diverges: bySplit.diverges},
	{name: "Preferred node"},                 // Scripts do not compare this header.
	{name: "Clocks"},                         // Scripts keep a margin around the times that they send.
	{name: "Event order"},                    // Scripts do not read events.
	{name: "Transfers for each reservation"}, // Scripts do not measure time.
	{name: "Bulk changes after a restore"},   // Scripts restore no backups.
	{name: "Unreachable shards"},             // Scripts have no faults.
}

// TestDifferencesAreDocumented checks that the rules of the differential test and the table in the manual agree.
func TestDifferencesAreDocumented(t *testing.T) {
	page, err := manual.ReadFile(differencesPage)
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(page), differencesHeading+"\n")
	section, _, _ = strings.Cut(section, "\n#")
	_, table, _ := strings.Cut(section, "---|\n")
	var rows, rules []string
	for line := range strings.Lines(table) {
		if row, ok := strings.CutPrefix(line, "| "); ok {
			name, _, _ := strings.Cut(row, " |")
			rows = append(rows, name)
		}
	}
	for _, difference := range documentedDifferences {
		rules = append(rules, difference.name)
	}
	if !slices.Equal(rows, rules) {
		t.Errorf("the table in docs/%s has the rows\n%q\nbut the test has the rules\n%q", differencesPage, rows, rules)
	}
}

// unitsInTransit allows available units of a SKU to be reported as in transit.
func unitsInTransit(_ *comparison, m *mismatch) bool {
	return m.onlyIn("available", "in_transit") && m.sku() != "" &&
		m.one.number("available") == m.several.number("available")+m.several.number("in_transit")
}

// delayedEffects allows the stock levels of a SKU to lag until the cluster has settled, if the step did something that
// takes a message between shards.
func delayedEffects(c *comparison, m *mismatch) bool {
	sku := m.sku()
	if sku == "" || m.phase == whenSettled {
		return false
	}
	var delayed []string
	someoneWaits := c.stepHas(isWaiter) || c.stepHas(isOperation("waitlist"))
	if someoneWaits || hasClaims(c.before.sku(sku)) || hasClaims(c.after.sku(sku)) {
		delayed = append(delayed, "available", "in_transit", "reserved", "waiting", "backordered", "short")
	}
	if c.stepHas(isOperation("ship", "cancel-shipment", "return", "move")) {
		delayed = append(delayed, "available", "in_transit", "on_hand", "booked")
	}
	return m.onlyIn(delayed...)
}

// choiceOfError allows two alternatives to a buyer-limit-exceeded error: the same error for another limited SKU, and
// insufficient-stock if the stock really is insufficient.
func choiceOfError(c *comparison, m *mismatch) bool {
	if m.one["code"] != "buyer-limit-exceeded" {
		return false
	}
	sku := m.several["sku"]
	if m.several["code"] == "buyer-limit-exceeded" {
		return sku != m.one["sku"] && c.everLimited[sku] && m.onlyIn("sku", "requested", "available", "limit")
	}
	available := min(c.before.sku(sku).number("available"), c.after.sku(sku).number("available"))
	return m.several["code"] == "insufficient-stock" && m.several.number("requested") > available
}

// figuresInErrors allows other figures in an error about stock, if the cluster had no time to settle before the call.
func figuresInErrors(c *comparison, m *mismatch) bool {
	aboutStock := m.one["code"] == "insufficient-stock" || m.one["code"] == "below-reserved"
	return aboutStock && m.call != c.step()[0] && m.onlyIn("shortages", "sku", "requested", "available")
}

// waitlistResponse allows the response to a new waitlist entry to say that the entry still waits for its offer.
func waitlistResponse(_ *comparison, m *mismatch) bool {
	return m.subject == "waitlist" && m.one["status"] == "reserved" && m.several["status"] == "waiting" &&
		m.onlyIn("status", "place", "backordered")
}

// overstatedBackorders allows a response to list too many backordered units in the two cases that a script can cause.
// One is a request from the wait queue. The other is a SKU with a waitlist after the activation of the shards: its
// first transfer also announces the waitlist, which can send the transferred units back. The comparison of the settled
// states checks that the backorders are filled.
func overstatedBackorders(c *comparison, m *mismatch) bool {
	if m.phase != inResponse || m.sku() != "" || !m.onlyIn("backordered") {
		return false
	}
	for _, sku := range shopSKUs {
		excess := m.several.units("backordered", sku) - m.one.units("backordered", sku)
		expected := isWaiter(m.call) || c.script.splits() && c.before.sku(sku).number("waiting") > 0
		if excess < 0 || excess > 0 && !expected {
			return false
		}
	}
	return true
}

// backorderSequence allows incoming units to fill the backorders of other open reservations, if all reservations that
// differ got backordered units at the same time. The stock levels of the SKUs were compared first, so the total is the
// same.
func backorderSequence(c *comparison, m *mismatch) bool {
	if m.phase != whenSettled || m.one["status"] != "reserved" || !m.onlyIn("backordered") {
		return false
	}
	var differing []int
	for _, number := range c.after.reservations() {
		one, several := c.after.reservation(number), c.afterSeveral.reservation(number)
		if maps.Equal(one, several) {
			continue
		}
		if one["status"] != "reserved" {
			return false
		}
		differing = append(differing, number)
	}
	return len(differing) > 1 && slices.ContainsFunc(c.backorderedTogether, func(group []int) bool {
		return !slices.ContainsFunc(differing, func(number int) bool { return !slices.Contains(group, number) })
	})
}

// A displacement is a reason why a reservation can be in another shard than the home shard of its buyer.
type displacement int

const (
	byBuyerChange displacement = iota + 1
	bySplit
)

// rejects allows buyer-counted-elsewhere for a change or exchange of a displaced reservation, if a limited SKU is the
// cause.
func (reason displacement) rejects(c *comparison, call scriptCall, response document) bool {
	changesBuyer := call.operation() == "change" && call.request().BuyerID != ""
	displaced := c.displaced[call.reservation()] == reason || changesBuyer && reason == byBuyerChange
	return displaced && response["code"] == "buyer-counted-elsewhere" && c.everLimited[response["sku"]]
}

// diverges allows the other restrictions that the manual lists for a displaced reservation.
func (reason displacement) diverges(c *comparison, m *mismatch) bool {
	if m.subject == "confirm" {
		return reason.rejectsLateConfirmation(c, m)
	}
	return reason.cancelsWaitlistEntry(c, m) || reason.missesUnits(c, m)
}

// rejectsLateConfirmation allows the late confirmation of a displaced reservation to fail if it has a limited SKU.
func (reason displacement) rejectsLateConfirmation(c *comparison, m *mismatch) bool {
	limited := slices.ContainsFunc(skusIn(c.before.reservation(m.call.reservation()), "lines"), func(sku string) bool {
		return c.everLimited[sku]
	})
	return c.displaced[m.call.reservation()] == reason && limited && m.several["code"] == "reservation-expired"
}

// cancelsWaitlistEntry allows the differences that a lost offer causes. The SKU's stock levels can differ, so a request
// in the wait queue can get a different response.
func (reason displacement) cancelsWaitlistEntry(c *comparison, m *mismatch) bool {
	lostOffer := func(sku string) bool { return reason.lostOffer(c, sku) }
	if m.phase == inResponse {
		skus := skusIn(m.several, "lines")
		if m.several["code"] == "insufficient-stock" {
			skus = []string{m.several["sku"]}
		}
		return isWaiter(m.call) && slices.ContainsFunc(skus, lostOffer)
	}
	return lostOffer(m.sku()) && m.onlyIn("available", "in_transit", "reserved", "waiting", "backordered", "short")
}

// lostOffer reports whether a displaced waitlist entry for a limited SKU was canceled instead of receiving an offer,
// after a reset of its buyer. A limit that is set after the split has the same effect, but missesUnits ends such a
// script before the offer.
func (reason displacement) lostOffer(c *comparison, sku string) bool {
	if c.after.sku(sku).number("max_per_buyer") == 0 {
		return false
	}
	return slices.ContainsFunc(c.before.reservations(), func(number int) bool {
		entry := c.before.reservation(number)
		waited := entry["status"] == "waiting" && entry.units("lines", sku) > 0
		offered := c.after.reservation(number)["status"] == "reserved"
		canceled := c.afterSeveral.reservation(number)["status"] == "canceled"
		return waited && offered && canceled && c.displaced[number] == reason && c.uncounted[number]
	})
}

// missesUnits allows a limit that is set later to miss the units of a displaced reservation.
func (reason displacement) missesUnits(c *comparison, m *mismatch) bool {
	countsLess := m.onlyIn("counted") && m.several.number("counted") < m.one.number("counted")
	setsLimit := c.stepHas(func(call scriptCall) bool { return call.request().MaxPerBuyer > 0 })
	if !setsLimit || !countsLess && m.one["code"] != "buyer-limit-exceeded" {
		return false
	}
	buyer := m.one["buyer_id"]
	if m.phase == inResponse {
		buyer = m.call.request().BuyerID
	}
	return slices.ContainsFunc(c.after.reservations(), func(number int) bool {
		return c.displaced[number] == reason && c.after.reservation(number)["buyer_id"] == buyer
	})
}

// hasClaims reports whether units of a SKU are owed to someone, so that released and incoming units go there first.
func hasClaims(levels document) bool {
	return levels.number("waiting")+levels.number("backordered")+levels.number("short") > 0
}

func isWaiter(call scriptCall) bool { return call.request().WaitMS > 0 }

func isOperation(names ...string) func(scriptCall) bool {
	return func(call scriptCall) bool { return slices.Contains(names, call.operation()) }
}

// step returns the current step.
func (c *comparison) step() scriptStep { return c.script[len(c.script)-1] }

// stepHas reports whether a call of the current step meets a condition.
func (c *comparison) stepHas(condition func(scriptCall) bool) bool {
	return slices.ContainsFunc(c.step(), condition)
}

// sku returns the name of the SKU if both documents are its stock levels, and otherwise an empty string.
func (m *mismatch) sku() string {
	if m.one["on_hand"] == "" || m.several["on_hand"] == "" {
		return ""
	}
	return m.one["sku"]
}

// onlyIn reports whether the mismatch is confined to the given fields and their members.
func (m *mismatch) onlyIn(names ...string) bool {
	return !slices.ContainsFunc(m.fields, func(field string) bool {
		name, _, _ := strings.Cut(field, ".")
		return !slices.Contains(names, name)
	})
}
