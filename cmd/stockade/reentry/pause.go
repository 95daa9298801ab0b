package reentry

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"stockade/cmd/stockade/admin"
	"stockade/cmd/stockade/reentry/missing"
	"stockade/internal/wording"
	"stockade/router/api"
)

// PausedSKU is a SKU that must not be sold until an operator has corrected it.
type PausedSKU struct {
	SKU     string   `json:"sku"`
	Reasons []string `json:"reasons"`
	OnHand  int64    `json:"on_hand"`
	// WasPaused is true if the SKU was paused in the old cluster too, for example for a recall.
	WasPaused bool `json:"was_paused,omitzero"`
	// SourceOnHand is nil if no source states the SKU's stock.
	SourceOnHand *int64 `json:"source_on_hand,omitempty"`
}

// skuEvidence is what the source and the run say about one SKU.
type skuEvidence struct {
	total      *missing.Total
	returned   int64 // The units that were re-entered as returns. They may have been written off.
	unresolved []*Unresolved
}

// pauseDoubtfulSKUs pauses each SKU that may sell units which do not exist. It does not resume any SKU.
func (r *run) pauseDoubtfulSKUs(ctx context.Context) error {
	evidence := r.collectEvidence()
	skus := slices.Sorted(maps.Keys(evidence))
	r.progress.Start("Comparing the stock with the source", len(skus))
	stocks, err := readSKUs(ctx, r.cluster, skus)
	if err != nil {
		return err
	}
	r.progress.Add(len(skus))
	var pauses []api.ReenterStockChange
	for _, sku := range skus {
		stock, e := stocks[sku], evidence[sku]
		if stock == nil { // A SKU that does not exist sells nothing.
			continue
		}
		reasons := e.reasonsToPause(stock)
		if len(reasons) == 0 {
			continue
		}
		paused := PausedSKU{SKU: sku, Reasons: reasons, OnHand: stock.OnHand, WasPaused: r.PausedSKUs[sku]}
		if e.total != nil {
			paused.SourceOnHand = &e.total.OnHand
		}
		r.report.Paused = append(r.report.Paused, paused)
		pauses = append(pauses, api.ReenterStockChange{SKU: sku, Op: api.StockPause})
	}
	return r.pause(ctx, pauses)
}

func (r *run) collectEvidence() map[string]*skuEvidence {
	evidence := make(map[string]*skuEvidence)
	of := func(sku string) *skuEvidence {
		if evidence[sku] == nil {
			evidence[sku] = new(skuEvidence)
		}
		return evidence[sku]
	}
	for i := range r.Totals {
		of(r.Totals[i].SKU).total = &r.Totals[i]
	}
	for _, o := range selectOrders(r.orders, (*order).exists) {
		for _, l := range o.lines(returnedUnits) {
			of(l.SKU).returned += l.Quantity
		}
	}
	for i := range r.report.Unresolved {
		line := &r.report.Unresolved[i]
		for _, sku := range line.SKUs {
			of(sku).unresolved = append(of(sku).unresolved, line)
		}
	}
	return evidence
}

// reasonsToPause returns nothing if the SKU can be sold.
func (e *skuEvidence) reasonsToPause(stock *api.SKU) (reasons []string) {
	isTracked := api.IsTracked(stock.Tracked)
	// An untracked SKU, such as postage, cannot oversell. Pausing it for an order would block all other orders.
	lines := slices.DeleteFunc(slices.Clone(e.unresolved), func(u *Unresolved) bool { return !isTracked && u.OrderID != "" })
	if len(lines) > 0 {
		reasons = append(reasons, fmt.Sprintf("It has %s, such as %s.", wording.Count(len(lines), "unresolved line"), lines[0].Origin))
	}
	switch {
	case !isTracked:
	case e.total == nil && e.returned > 0:
		reasons = append(reasons, fmt.Sprintf("No source states its stock, so the return of %s may have been a write-off.",
			wording.Count(e.returned, "unit")))
	case e.total != nil && stock.OnHand != e.total.OnHand:
		reasons = append(reasons, fmt.Sprintf("It has %s on hand, but the source has %d.", wording.Count(stock.OnHand, "unit"), e.total.OnHand))
		if stock.OnHand > e.total.OnHand && e.returned > 0 {
			reasons = append(reasons, fmt.Sprintf("The return of %s may include a write-off.", wording.Count(e.returned, "unit")))
		}
	case e.total != nil && e.total.MayLackReturns:
		reasons = append(reasons, "Your list has a return but not the SKU's final stock, so the return may have been a write-off.")
	}
	return reasons
}

// pause pauses SKUs in all shards. A rejection ends the run, because the SKU could be sold.
func (r *run) pause(ctx context.Context, pauses []api.ReenterStockChange) error {
	errs := make([]error, len(pauses))
	err := stockRoute.sendAll(ctx, r.cluster, pauses, func(i int, result *itemResult) {
		if result.Problem != nil {
			errs[i] = fmt.Errorf("cannot pause %q: %w", pauses[i].SKU, &admin.Problem{Problem: *result.Problem})
		}
	})
	return cmp.Or(err, cmp.Or(errs...))
}
