package warnings

import (
	"fmt"
	"time"

	"stockade/internal/wording"
	"stockade/router/api"
)

// FormatTime formats the time of a movement or a count for a warning.
func FormatTime(at api.Time, zone *time.Location) string {
	return at.Time().In(zone).Format("2006-01-02 15:04:05 MST")
}

// IncludedInCount returns the warning for a movement that has left the stock on hand unchanged, because it is not later
// than the SKU's last count. Zero means now for the movement, and no count for the SKU.
func IncludedInCount(happenedAt, countedAt api.Time, zone *time.Location) string {
	if happenedAt == 0 || happenedAt > countedAt {
		return ""
	}
	const layout = "The stock on hand does not change, because the count of %s already includes this movement of %s. %s"
	advice := "If the movement came after that count, "
	moved, counted := happenedAt.Time().In(zone), countedAt.Time().In(zone)
	if moved.Format(time.DateTime) == counted.Format(time.DateOnly)+" 00:00:00" {
		advice = "Midnight may stand for a missing time of day. " + advice
	}
	advice += "enter it again with the right time, and with a new reference or idempotency key."
	return fmt.Sprintf(layout, FormatTime(countedAt, zone), FormatTime(happenedAt, zone), advice)
}

// UnshippedUnitsOfDeleted returns the warning for the deletion of SKUs that have sold units in the warehouse.
func UnshippedUnitsOfDeleted(units int64, skus []string) string {
	if units == 0 {
		return ""
	}
	return fmt.Sprintf("The deletion discards %s that %s not marked as shipped (%s). "+
		"If those orders are still in the warehouse, leave their units out of the stock of any new SKU, or they are sold twice.",
		wording.Count(units, "sold unit"), wording.ByCount(units, "is", "are"), listNames(skus))
}
