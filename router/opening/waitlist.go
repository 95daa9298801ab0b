package opening

import (
	"stockade/internal/wording"
	"stockade/router/api"
)

// SchedulesNewStart reports whether a change gives a sale another start in the future. The SKU's waitlist is served at
// that start, ahead of the buyers who wait for the sale or for their turn.
func SchedulesNewStart(before, after *Sale, now api.Time) bool {
	return after.SaleStartsAt != before.SaleStartsAt && now < after.SaleStartsAt
}

// OldWaitlists adds up the waitlists of the SKUs that get a new start. The zero value has none.
type OldWaitlists struct {
	skus    []string
	entries int64
}

// Add records the waitlist of a SKU, unless it is empty.
func (w *OldWaitlists) Add(sku string, entries int64) {
	if entries > 0 {
		w.skus = append(w.skus, sku)
		w.entries += entries
	}
}

// Warning returns the warning about the waitlists, or "" if there are none.
func (w *OldWaitlists) Warning() string {
	if len(w.skus) == 0 {
		return ""
	}
	sku, page := "SKU", "each SKU's page"
	if len(w.skus) == 1 {
		sku, page = wording.ShellOperand(w.skus[0]), "the SKU's page"
	}
	return "At the new start, " + countEntries(w.entries) + " of " + DescribeUnits(0, w.skus) + " will be served ahead of all other buyers. " +
		`To prevent that, click "Clear waitlist" on ` + page + ` in the console, or run "stockade sku clear-waitlist ` + sku + `".`
}

// DescribeServedFirst returns the sentence about the waitlist entries that get the units of a restock. It counts entries,
// because the units that they will take are unknown.
func DescribeServedFirst(entries int64) string {
	return countEntries(entries) + wording.ByCount(entries, " is", " are") + " served first."
}

func countEntries(entries int64) string {
	return wording.Thousands(entries) + wording.ByCount(entries, " waitlist entry", " waitlist entries")
}
