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
	return includedIn("count", happenedAt, countedAt, zone)
}

// IncludedInInitialStock returns the warning for incoming units that arrived before their SKU was created with stock.
func IncludedInInitialStock(happenedAt, createdAt api.Time, zone *time.Location) string {
	return includedIn("initial stock", happenedAt, createdAt, zone)
}

func includedIn(source string, happenedAt, sourceAt api.Time, zone *time.Location) string {
	moved := happenedAt.Time().In(zone)
	movedText := FormatTime(happenedAt, zone)
	advice := ""
	switch {
	case moved.Format(time.TimeOnly) != "00:00:00":
	case moved.Format(time.DateOnly) == sourceAt.Time().In(zone).Format(time.DateOnly):
		advice = "Midnight may stand for a missing time of day. "
	default: // The movement probably has only a date, and its time of day cannot matter.
		movedText = moved.Format(time.DateOnly)
	}
	// Entering the movement again would return or cancel further units of an order.
	advice += "If the movement came after the " + source + ", correct its time, or adjust the stock by its units if it is already recorded."
	return fmt.Sprintf("The stock on hand does not change, because the %s of %s already includes this movement of %s. %s",
		source, FormatTime(sourceAt, zone), movedText, advice)
}

// WaitlistServedFirst returns the sentence about the waitlist entries that get the units of a restock. It counts entries,
// because the units that they will take are unknown.
func WaitlistServedFirst(entries int64) string {
	return CountWaitlistEntries(entries) + wording.ByCount(entries, " is", " are") + " served first."
}

// CountWaitlistEntries returns a text such as "2 waitlist entries".
func CountWaitlistEntries(entries int64) string {
	return wording.Thousands(entries) + wording.ByCount(entries, " waitlist entry", " waitlist entries")
}
