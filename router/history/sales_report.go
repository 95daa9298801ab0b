package history

import (
	"bytes"
	"context"
	"maps"
	"slices"
	"time"

	"go.etcd.io/bbolt"
)

// SKUPageQuery selects one page of SKUs in the order of their names, with their rows in a time range.
type SKUPageQuery struct {
	From  int64         `json:"From"` // The start in Unix seconds. To is exclusive.
	To    int64         `json:"To"`
	Step  time.Duration `json:"Step"`
	After string        `json:"After"` // The page starts after this SKU.
	Limit int           `json:"Most"`
}

// salesReportIntervals is the number of intervals into which a report divides its time range. Copies are merged per
// interval, so the gap of a node that was down is filled from another node.
const salesReportIntervals = 24

// ReadSKUPage returns this node's rows for one page of SKUs, by SKU and source.
func (s *Store) ReadSKUPage(query *SKUPageQuery) (found map[string]map[string][]Row, err error) {
	found = make(map[string]map[string][]Row)
	err = s.flushAndView(func(tx *bbolt.Tx) error {
		for _, sku := range listSKUs(tx, query) {
			found[sku], err = readRows(tx, &RowQuery{SKU: sku, From: query.From, To: query.To, Step: query.Step})
			if err != nil {
				return err
			}
		}
		return nil
	})
	return found, err
}

// listSKUs returns one page of the SKUs that have rows in the hours that overlap the query's range.
func listSKUs(tx *bbolt.Tx, query *SKUPageQuery) []string {
	all := make(map[string]bool)
	for _, hour := range listHourBuckets(tx, []byte{kindMinuteRows, kindSecondRows}, query.From, query.To) {
		c := tx.Bucket(hour).Cursor()
		last := query.After
		for range query.Limit {
			k, _ := c.Seek([]byte(last + "\x01")) // Skip all rows of the previous SKU.
			if k == nil {
				break
			}
			sku, _, _ := bytes.Cut(k, []byte{0})
			last = string(sku)
			all[last] = true
		}
	}
	return slices.Sorted(maps.Keys(all))[:min(len(all), query.Limit)]
}

// SKUSales contains the activity of one SKU in a time range.
type SKUSales struct {
	SKU          string
	IntervalRows []Row // One row per interval, summed over all sources.
	Step         time.Duration
}

// QuerySales returns one page of the SKUs that had sales activity in a time range, merged from all nodes. The page
// covers up to limit SKUs after the given one. next is the value of after for the next page, or empty on the last
// page. It also lists the nodes that did not respond.
func (r *Recorder) QuerySales(
	ctx context.Context, period RowQuery, after string, limit int,
) (sales []SKUSales, next string, unreachable []string) {
	step := (time.Duration(period.To-period.From) * time.Second / salesReportIntervals).Truncate(time.Minute) + time.Minute
	query := &SKUPageQuery{From: period.From, To: period.To, Step: step, After: after, Limit: limit}
	all, unreachable := r.queryAllNodes(ctx, request{SKUPage: query})
	rowsBySKU := make(map[string][]map[string][]Row)
	for i := range all {
		for sku, rows := range all[i].RowsBySKUAndSource {
			rowsBySKU[sku] = append(rowsBySKU[sku], rows)
		}
	}
	skus := slices.Sorted(maps.Keys(rowsBySKU))
	if len(skus) >= limit {
		skus = skus[:limit]
		next = skus[limit-1]
	}
	for _, sku := range skus {
		var rows []Row
		for _, ofSource := range mergeCopies(rowsBySKU[sku]) {
			rows = append(rows, ofSource...)
		}
		steps := sumByStep(rows, step)
		if slices.ContainsFunc(steps, func(r Row) bool { return r.hasSalesActivity() }) {
			sales = append(sales, SKUSales{SKU: sku, IntervalRows: steps, Step: step})
		}
	}
	return sales, next, unreachable
}

// CodeInsufficientStock is the response code of a request that was rejected because too few units were available.
const CodeInsufficientStock = "insufficient-stock"

// SellOutCandidateQueries returns queries for the intervals in which the SKU may have sold out, earliest first. These
// are the last two intervals with reservations up to each rejection, release or restock. If no units are available now,
// the last interval with reservations is included too.
func (s *SKUSales) SellOutCandidateQueries(available int64) (windows []RowQuery) {
	const maxWindows = 8
	var reservationSteps []int64
	addLastSteps := func(last int) {
		for _, at := range reservationSteps[max(0, len(reservationSteps)-last):] {
			if len(windows) == 0 || windows[len(windows)-1].From < at {
				end := at + int64(s.Step/time.Second)
				windows = append(windows, RowQuery{SKU: s.SKU, From: at, To: end, Step: time.Second, SkipFlush: true})
			}
		}
	}
	for _, r := range s.IntervalRows {
		if r.Reserved > 0 {
			reservationSteps = append(reservationSteps, r.At)
		}
		replenished := max(0, r.OnHandChange+r.RemovedFromCommitted) // Restocks and returns. A shipment adds up to zero.
		if r.Responses[CodeInsufficientStock]+r.Released+replenished > 0 && len(windows) < maxWindows {
			addLastSteps(2)
		}
	}
	if available == 0 {
		addLastSteps(1)
	}
	return windows
}
