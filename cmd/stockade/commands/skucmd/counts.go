package skucmd

import (
	"fmt"
	"io"

	"stockade/internal/wording"
	"stockade/router/api"
)

// This file explains how inventory counts and stock movements affect each other.

// formatCountTime formats the time of a count in the user's time zone.
func formatCountTime(at api.Time) string { return at.Time().Local().Format("15:04 MST on 2 Jan") }

// formatCountDifference says why a count leaves another quantity on hand than was counted.
func formatCountDifference(d *api.CountDifference) string {
	since := "the book inventory was read"
	if d.CountedAt != 0 {
		since = formatCountTime(d.CountedAt)
	}
	return fmt.Sprintf("%s: %d counted, %+d from restocks, shipments and other movements since %s", d.SKU, d.Counted, d.Movements, since)
}

// showCountDifferences explains the counts of an import that leave another quantity than the file has.
func showCountDifferences(w io.Writer, differences *api.CountDifferences) {
	if differences == nil {
		return
	}
	fmt.Fprintf(w, "\nFor %s, the stock on hand differs from the count:\n", wording.Count(differences.SKUs, "SKU"))
	for i := range differences.Examples {
		fmt.Fprintln(w, formatCountDifference(&differences.Examples[i]))
	}
	if more := differences.SKUs - len(differences.Examples); more > 0 {
		fmt.Fprintf(w, "and smaller differences for %s\n", wording.Count(more, "other SKU"))
	}
}

// showCountNotes explains the stock of a SKU after a single count.
func showCountNotes(w io.Writer, count *api.CountRequest, sku *api.SKU) {
	if sku.AsOf == 0 { // The node could not read the stock levels after the count.
		return
	}
	hasTime := count.CountedAt != 0
	if hasTime && sku.LastCountedAt > count.CountedAt {
		fmt.Fprintf(w, "\nThis count is not in effect, because the SKU was counted again at %s.\n", formatCountTime(sku.LastCountedAt))
		return
	}
	if sku.OnHand != count.Counted && sku.OnHand != 0 { // The stock stops at 0, so the difference would be too small.
		difference := api.CountDifference{SKU: sku.SKU, Counted: count.Counted, Movements: sku.OnHand - count.Counted, CountedAt: count.CountedAt}
		fmt.Fprintf(w, "\n%s\n", formatCountDifference(&difference))
	}
	if hasTime && sku.Committed > 0 { // A count without a time would not absorb the shipment.
		fmt.Fprintf(w, "\nThe stock on hand includes %s. If some had left before the count, and you do not report each shipment, run:\n"+
			"  stockade sku ship --sold-before TIME --happened-at %s %s\n",
			wording.Count(sku.Committed, "committed unit"), sku.LastCountedAt, wording.ShellOperand(sku.SKU))
	}
}
