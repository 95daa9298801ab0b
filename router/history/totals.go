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

// totalSteps is into how many steps a time is divided. A node that was away for a part of one is outweighed by one that was not.
const totalSteps = 24

// Totals gives rows by SKU and source.
func (s *Store) Totals(asked *Totals) (found map[string]map[string][]Row, err error) {
	found = make(map[string]map[string][]Row)
	err = s.viewRows(func(tx *bbolt.Tx) error {
		for _, sku := range skusIn(tx, asked) {
			if found[sku], err = rowsIn(tx, &Span{SKU: sku, From: asked.From, To: asked.To, Step: asked.Step}); err != nil {
				return err
			}
		}
		return nil
	})
	return found, err
}

// skusIn gives the first SKUs that the hours of a time have.
func skusIn(tx *bbolt.Tx, asked *Totals) []string {
	all := make(map[string]bool)
	for _, hour := range hours(tx, []byte{inMinutes, inSeconds}, asked.From, asked.To) {
		c, last := tx.Bucket(hour).Cursor(), asked.After
		for range asked.Most {
			k, _ := c.Seek([]byte(last + "\x01")) // behind all rows of that SKU
			if k == nil {
				break
			}
			sku, _, _ := bytes.Cut(k, []byte{0})
			last = string(sku)
			all[last] = true
		}
	}
	return slices.Sorted(maps.Keys(all))[:min(len(all), asked.Most)]
}

// Sale is what all nodes know of a SKU in some time.
type Sale struct {
	SKU   string
	Steps []Row // of all sources together
	Step  time.Duration
}

// Sales asks all nodes for the SKUs that somebody has asked for within a time: so many at most, behind one. next is the SKU to go on behind;
// "": there are no more.
func (r *Recorder) Sales(ctx context.Context, span Span, after string, most int) (sales []Sale, next string, silent []string) {
	step := (time.Duration(span.To-span.From) * time.Second / totalSteps).Truncate(time.Minute) + time.Minute
	all, silent := r.ask(ctx, question{Totals: &Totals{From: span.From, To: span.To, Step: step, After: after, Most: most}})
	known := make(map[string][]map[string][]Row)
	for i := range all {
		for sku, rows := range all[i].Totals {
			known[sku] = append(known[sku], rows)
		}
	}
	skus := slices.Sorted(maps.Keys(known))
	if len(skus) >= most {
		skus, next = skus[:most], skus[most-1]
	}
	for _, sku := range skus {
		if steps := reduce(slices.Concat(slices.Collect(maps.Values(merge(known[sku])))...), step); slices.ContainsFunc(steps, func(r Row) bool { return r.asked() }) {
			sales = append(sales, Sale{SKU: sku, Steps: steps, Step: step})
		}
	}
	return sales, next, silent
}

// Gone is the code of a refusal for lack of units.
const Gone = "insufficient-stock"

// Suspects are the times, the earliest first, in which the last unit may have gone: those with the last holds before a refusal or units that come
// and, if none is left, the last of all.
func (s *Sale) Suspects(left int64) (spans []Span) {
	const most = 8
	var holds []int64
	suspect := func(last int) {
		for _, at := range holds[max(0, len(holds)-last):] {
			if len(spans) == 0 || spans[len(spans)-1].From < at {
				spans = append(spans, Span{SKU: s.SKU, From: at, To: at + int64(s.Step/time.Second), Step: time.Second, Kept: true})
			}
		}
	}
	for _, r := range s.Steps {
		if r.Held > 0 {
			holds = append(holds, r.At)
		}
		replenished := max(0, r.Came+r.Settled) // Restocks and returns. A shipment adds up to zero.
		if r.Answers[Gone]+r.Freed+replenished > 0 && len(spans) < most {
			suspect(2)
		}
	}
	if left == 0 {
		suspect(1)
	}
	return spans
}
