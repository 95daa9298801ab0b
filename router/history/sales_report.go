package history

import (
	"bytes"
	"context"
	"maps"
	"slices"
	"time"

	"go.etcd.io/bbolt"
)

// Totals asks for the rows of all SKUs of a time, in the order of their names and in long steps.
type Totals struct {
	From  int64         `json:"From"` // in Unix time; To is not in it
	To    int64         `json:"To"`
	Step  time.Duration `json:"Step"`
	After string        `json:"After"` // the SKUs are behind this one
	Most  int           `json:"Most"`
}

// salesReportSteps is into how many steps a time is divided. A node that was away for a part of one is outweighed by one that was not.
const salesReportSteps = 24

// Totals gives rows by SKU and source.
func (s *Store) Totals(query *Totals) (found map[string]map[string][]Row, err error) {
	found = make(map[string]map[string][]Row)
	err = s.flushAndView(func(tx *bbolt.Tx) error {
		for _, sku := range listSKUs(tx, query) {
			if found[sku], err = readRows(tx, &Span{SKU: sku, From: query.From, To: query.To, Step: query.Step}); err != nil {
				return err
			}
		}
		return nil
	})
	return found, err
}

// listSKUs gives the first SKUs that the hours of a time have.
func listSKUs(tx *bbolt.Tx, query *Totals) []string {
	all := make(map[string]bool)
	for _, hour := range listHourBuckets(tx, []byte{kindMinuteRows, kindSecondRows}, query.From, query.To) {
		c, last := tx.Bucket(hour).Cursor(), query.After
		for range query.Most {
			k, _ := c.Seek([]byte(last + "\x01")) // behind all rows of that SKU
			if k == nil {
				break
			}
			sku, _, _ := bytes.Cut(k, []byte{0})
			last = string(sku)
			all[last] = true
		}
	}
	return slices.Sorted(maps.Keys(all))[:min(len(all), query.Most)]
}

// Sale is what all nodes know of a SKU in some time.
type Sale struct {
	SKU   string
	Steps []Row // of all sources together
	Step  time.Duration
}

// Sales asks all nodes for the SKUs that somebody has asked for within a time: so many at most, behind one. next is the SKU to go on behind;
// "": there are no more.
func (r *Recorder) Sales(ctx context.Context, span Span, after string, limit int) (sales []Sale, next string, unreachable []string) {
	step := (time.Duration(span.To-span.From) * time.Second / salesReportSteps).Truncate(time.Minute) + time.Minute
	all, unreachable := r.queryAllNodes(ctx, request{Totals: &Totals{From: span.From, To: span.To, Step: step, After: after, Most: limit}})
	rowsBySKU := make(map[string][]map[string][]Row)
	for i := range all {
		for sku, rows := range all[i].Totals {
			rowsBySKU[sku] = append(rowsBySKU[sku], rows)
		}
	}
	skus := slices.Sorted(maps.Keys(rowsBySKU))
	if len(skus) >= limit {
		skus, next = skus[:limit], skus[limit-1]
	}
	for _, sku := range skus {
		if steps := sumByStep(slices.Concat(slices.Collect(maps.Values(mergeCopies(rowsBySKU[sku])))...), step); slices.ContainsFunc(steps, func(r Row) bool { return r.hasSales() }) {
			sales = append(sales, Sale{SKU: sku, Steps: steps, Step: step})
		}
	}
	return sales, next, unreachable
}

// Gone is the code of a refusal for lack of units.
const Gone = "insufficient-stock"

// Suspects are the times, the earliest first, in which the last unit may have gone: those with the last holds before a refusal or units that come
// and, if none is left, the last of all.
func (s *Sale) Suspects(available int64) (spans []Span) {
	const maxWindows = 8
	var reservationSteps []int64
	addLastSteps := func(last int) {
		for _, at := range reservationSteps[max(0, len(reservationSteps)-last):] {
			if len(spans) == 0 || spans[len(spans)-1].From < at {
				spans = append(spans, Span{SKU: s.SKU, From: at, To: at + int64(s.Step/time.Second), Step: time.Second, Kept: true})
			}
		}
	}
	for _, r := range s.Steps {
		if r.Held > 0 {
			reservationSteps = append(reservationSteps, r.At)
		}
		replenished := max(0, r.Came+r.Settled) // Restocks and returns. A shipment adds up to zero.
		if r.Answers[Gone]+r.Freed+replenished > 0 && len(spans) < maxWindows {
			addLastSteps(2)
		}
	}
	if available == 0 {
		addLastSteps(1)
	}
	return spans
}
