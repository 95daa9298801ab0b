package cli

// This part of the shelf test has its rules:
//   - After each entry, the stock equals the shelf, apart from the movements since the last entered count that were not entered.
//   - The stock can be lower only where the paperwork cannot decide, and only until the next count. It is never higher.
//   - Once all shelves are counted, no document is left, and the stock and the quotas equal the shop's.
//   - On a quiet cluster, a preview shows what the tool then does. The preview of an import also rejects the same rows.
//   - Without faults, a rejected row changes nothing. A repeated document changes nothing either.

import (
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"time"
)

// shelfBooks says which documents of a product the clerk has entered.
type shelfBooks struct {
	listedAt  time.Time // The time at which the SKU was created.
	countedAt time.Time // The time of the latest count, or of the initial stock.
	isCounted bool      // Stockade has a count with its time.

	hasInitialStock       bool // The SKU was created with units, but without a time.
	isListedBeforeUpgrade bool
	// unitsTakenForForeign is the number of sold units that the latest count may have mistaken for those of foreign orders.
	unitsTakenForForeign int64

	wrongAnswers   int // The number of wrong answers that the clerk has yet to undo.
	isDiscontinued bool
}

func (b *shelfBooks) isListed() bool { return !b.listedAt.IsZero() }

// bookRow records that Stockade has accepted a row.
func (s *shelfSimulation) bookRow(e *paperEntry, row paperRow) {
	books := &row.product.books
	isNew := !books.isListed()
	if row.isOmitted && (isNew || !books.isCounted && books.listedAt.After(row.at)) {
		return // The file says nothing about a SKU that is newer.
	}
	if isNew {
		books.listedAt = s.now
		books.isListedBeforeUpgrade = s.cluster.isBeforeUpgrade
	}
	switch {
	case e.kind == countPaper, e.kind == listingPaper && isNew && !e.hasNoTime:
		s.bookCount(e, row)
	case e.kind == listingPaper && isNew && row.units > 0:
		books.countedAt = row.at
		books.hasInitialStock = true
	case e.kind == shipmentPaper && !s.cluster.isBeforeUpgrade:
		s.hasShippedOrder = true
	}
	at := row.at
	if e.hasOnlyDate {
		at = books.earliestTimeOnDate(row.at)
	}
	for _, m := range row.movements {
		s.bookMovement(m, at)
	}
}

// earliestTimeOnDate returns the time that a delivery gets if it has only a date. It stays after an entered count that it follows.
func (b *shelfBooks) earliestTimeOnDate(at time.Time) time.Time {
	day, lastIncluded := startOfPaperDay(at), b.countedAt
	if b.hasInitialStock && !b.isCounted {
		lastIncluded = b.listedAt
	}
	if lastIncluded.Before(day) || !lastIncluded.Before(at) {
		return day
	}
	return lastIncluded.Add(time.Millisecond)
}

func (s *shelfSimulation) bookMovement(m *shelfMovement, at time.Time) {
	if m.enteredAs.IsZero() {
		m.enteredAs = at
		m.isEnteredBeforeUpgrade = s.cluster.isBeforeUpgrade
	}
}

func (s *shelfSimulation) bookCount(e *paperEntry, row paperRow) {
	var unloggedUnits int64 // The previous format does not record when committed units leave.
	for _, m := range row.product.movements {
		if e.ordersThatLeft != "" && e.ordersThatLeft != "none" && m.soldUnits > 0 && !m.at.After(row.at) {
			s.bookMovement(m, m.at)
		}
		if row.reserved > 0 && m.isEnteredBeforeUpgrade && m.at.After(row.at) {
			unloggedUnits += m.soldUnits
		}
	}
	if books := &row.product.books; !row.at.Before(books.countedAt) {
		books.countedAt = row.at
		books.isCounted = true
		books.unitsTakenForForeign = unloggedUnits
	}
}

// mayHide reports whether the stock may lack the units of an entered movement that follows the latest count. That happens to a
// delivery without a time of day, to a transfer that was on its way, and to an arrival between a listing and its entry.
func (b *shelfBooks) mayHide(m *shelfMovement) bool {
	includesArrivals := !b.isCounted && (b.hasInitialStock || b.isListedBeforeUpgrade)
	return m.units > 0 && (!m.enteredAs.After(b.countedAt) || includesArrivals && m.enteredAs.Before(b.listedAt))
}

// checkShelves compares the stock of products with their shelves.
func (s *shelfSimulation) checkShelves(products ...*shelfProduct) {
	for _, product := range products {
		books := &product.books
		if !books.isListed() || books.isDiscontinued || books.wrongAnswers > 0 {
			continue
		}
		units, committed, mayLack := product.units, int64(0), books.unitsTakenForForeign
		for _, shop := range s.shops {
			committed += shop.unshippedUnits(product)
		}
		for _, m := range product.movements {
			isEntered := !m.enteredAs.IsZero()
			if !isEntered {
				committed += m.soldUnits
			}
			switch {
			case !m.at.After(books.countedAt):
			case !isEntered:
				units -= m.units
			case books.mayHide(m):
				mayLack += m.units
			}
		}
		got := s.cluster.levels[product.sku]
		if lacks := units - committed - got["available"] + got["short"]; lacks > 0 && lacks <= mayLack {
			units -= lacks
			s.tally["comparisons with a permitted undersell"]++
		}
		s.checkLevels(product.sku, "the shelf and the outstanding paperwork", shelfLevels{
			"on_hand":   max(0, units),
			"committed": committed,
			"available": max(0, units-committed),
			"short":     max(0, committed-units),
		})
		s.tally["comparisons"]++
	}
}

// compareAllShelves reads and checks all products and quotas.
func (s *shelfSimulation) compareAllShelves() {
	for _, shop := range s.shops {
		s.cluster.readLevels(listedSKUs(shop.products)...)
		s.checkShelves(shop.products...)
		for _, store := range shop.storesWithQuotas() {
			s.checkQuota(store)
		}
	}
}

func (s *shelfSimulation) checkQuota(store *shelfStore) {
	s.cluster.readLevels(store.quota())
	s.checkLevels(store.quota(), "the orders", shelfLevels{"available": store.quotaUses})
}

func listedSKUs(products []*shelfProduct) (skus []string) {
	for _, product := range products {
		if product.books.isListed() {
			skus = append(skus, product.sku)
		}
	}
	return skus
}

// takeInventory counts all shelves at a past time, and enters the counts. No difference may remain.
func (s *shelfSimulation) takeInventory(at time.Time) {
	for _, shop := range s.shops {
		shop.now = at
		shop.count(shop.products)
		s.collectPaperwork(shop)
	}
	s.doOfficeWork(true)
	if len(s.clerk.tasks) > 0 {
		s.t.Fatalf("the clerk still keeps %d documents, want none", len(s.clerk.tasks))
	}
	s.compareAllShelves()
	for _, shop := range s.shops {
		for _, product := range shop.products {
			s.checkLevels(product.sku, "the shelf", shelfLevels{"on_hand": product.units, "committed": shop.unshippedUnits(product)})
		}
	}
}

// checkLevels compares some stock levels of a SKU with those of a source.
func (s *shelfSimulation) checkLevels(sku, source string, want shelfLevels) {
	s.t.Helper()
	got := s.cluster.levels[sku]
	for name, units := range want {
		if got == nil || got[name] != units {
			s.failf(sku, "the SKU has %v, want %v according to %s", got, want, source)
		}
	}
}

// levelsBefore returns the stock before an entry. A nightly file may have emptied a discontinued product since its last read.
func (s *shelfSimulation) levelsBefore(e *paperEntry) map[string]shelfLevels {
	isOnSale := func(product *shelfProduct) bool { return !product.books.isDiscontinued }
	s.cluster.readLevels(listedSKUs(slices.DeleteFunc(e.products(), isOnSale))...)
	return maps.Clone(s.cluster.levels)
}

// checkResult reads the SKUs of an entry, and compares them with the statements of its tool. before has their earlier levels.
func (s *shelfSimulation) checkResult(e *paperEntry, result toolResult, before map[string]shelfLevels) {
	skus := listedSKUs(e.products())
	s.cluster.readLevels(skus...)
	var addedShortfall int64
	for _, sku := range skus {
		s.tracef("    %s: %v", sku, s.cluster.levels[sku])
		addedShortfall += max(0, s.cluster.levels[sku]["short"]-before[sku]["short"])
		// The reserved column of a repeated file can meet orders that have shipped since, before the upgrade.
		if _, isRejected := result.rejections[sku]; !e.isConcurrent && (isRejected || e.isRepeated && !e.isNightly) {
			s.checkLevels(sku, "its state before the entry", before[sku])
		}
	}
	for _, prediction := range result.predictions {
		if !e.isConcurrent && slices.Contains(skus, prediction.sku) {
			s.checkLevels(prediction.sku, "the preview", prediction.levels)
		}
	}
	if want := result.predictedShortfall; want != nil && addedShortfall != *want {
		s.failf(skus[0], "the shortfall of %v grew by %d, want %d according to the preview", skus, addedShortfall, *want)
	}
}

// checkAccepted checks that a tool has accepted all rows.
func (s *shelfSimulation) checkAccepted(subject string, result toolResult) {
	for sku, problem := range result.rejections {
		s.failf(sku, "%s was rejected with %s, want success: %s", subject, problem.Code, problem.Detail)
	}
}

// checkPreview checks that the response of a tool equals its preview.
func (s *shelfSimulation) checkPreview(sku string, preview, response any) {
	s.t.Helper()
	if !reflect.DeepEqual(preview, response) {
		want, _ := json.Marshal(preview) // Both values were decoded from JSON.
		got, _ := json.Marshal(response)
		s.failf(sku, "the response differs from the preview:\nresponse %s\npreview  %s", got, want)
	}
}
