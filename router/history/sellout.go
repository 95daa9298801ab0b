package history

import (
	"context"
	"maps"
	"slices"
	"time"
)

// CodeInsufficientStock is the response code of a request that was rejected because too few units were available.
const CodeInsufficientStock = "insufficient-stock"

const (
	// maxSellOutCandidates limits the intervals of a SKU that are searched for a sellout.
	maxSellOutCandidates = 8
	// maxSKUsPerQuery keeps a query that names the longest SKUs within the size limit of a request.
	maxSKUsPerQuery = 250
)

// SellOutCandidateQueries returns queries for the intervals in which the SKU may have sold out, earliest first. These
// are the last two intervals with reservations up to each rejection, and up to each release or restock before which the
// stock may have run out. If no units are available now, the last interval with reservations is included too.
//
// available is the current number of available units. It is negative if the SKU lacks units for its reservations or its
// safety stock.
func (s *SKUSales) SellOutCandidateQueries(available int64) (windows []RowQuery) {
	var reservationSteps []int64
	addLastSteps := func(last int) {
		for _, at := range reservationSteps[max(0, len(reservationSteps)-last):] {
			if len(windows) == 0 || windows[len(windows)-1].From < at {
				end := at + int64(s.Step/time.Second)
				windows = append(windows, RowQuery{SKU: s.SKU, From: at, To: end, Step: time.Second, SkipFlush: true})
			}
		}
	}
	inStock := s.findIntervalsInStock(available)
	for i, r := range s.IntervalRows {
		if r.Reserved > 0 {
			reservationSteps = append(reservationSteps, r.At)
		}
		isCandidate := r.Responses[CodeInsufficientStock] > 0 || hasReplenishment(r) && !inStock[i]
		if isCandidate && len(windows) < maxSellOutCandidates {
			addLastSteps(2)
		}
	}
	if available <= 0 {
		addLastSteps(1)
	}
	return windows
}

// hasReplenishment reports whether a row has releases, restocks or returns. A shipment adds up to zero.
func hasReplenishment(r Row) bool {
	return r.Replenished > 0 || r.Released > 0 || r.OnHandChange+r.RemovedFromCommitted > 0
}

// findIntervalsInStock reports for each interval whether units were certainly available throughout. That is the case if
// the interval ends with more units than it has gained. Nearly every SKU has releases, so this saves most queries.
func (s *SKUSales) findIntervalsInStock(availableNow int64) []bool {
	inStock := make([]bool, len(s.IntervalRows))
	if s.laterAvailableChange == nil {
		return inStock
	}
	available := availableNow - *s.laterAvailableChange
	for i, r := range slices.Backward(s.IntervalRows) {
		inStock[i] = available > r.Replenished
		available -= r.availableChange()
	}
	return inStock
}

// addLaterChanges sets laterAvailableChange where findIntervalsInStock needs it. The report's period ends at from.
func (r *Recorder) addLaterChanges(ctx context.Context, sales []SKUSales, from int64) error {
	later := Period{from, time.Now().Unix() + 1}
	needed := make(map[string]*SKUSales)
	for i := range sales {
		if later.isEmpty() {
			sales[i].laterAvailableChange = new(int64)
		} else if slices.ContainsFunc(sales[i].IntervalRows, hasReplenishment) {
			needed[sales[i].SKU] = &sales[i]
		}
	}
	for skus := range slices.Chunk(slices.Sorted(maps.Keys(needed)), maxSKUsPerQuery) {
		page, err := r.querySKUPage(ctx, later, SKUPageQuery{SKUs: skus})
		if err != nil || len(page.Gaps) > 0 || page.hasLegacyNode {
			return err
		}
		for _, sale := range page.Sales {
			var change int64
			for _, row := range sale.IntervalRows {
				change += row.availableChange()
			}
			needed[sale.SKU].laterAvailableChange = &change
		}
	}
	return nil
}
