package warnings

import (
	"fmt"
	"time"

	"stockade/internal/wording"
	"stockade/router/api"
)

// ClearWaitlistRemedy ends the warning about a waitlist that precedes a new start.
const ClearWaitlistRemedy = "To prevent that, clear the waitlist."

// IncludedInCount returns the warning for a movement that has left the stock on hand unchanged, because it is not later
// than the SKU's last count. Zero means now for the movement, and no count for the SKU. A movement at midnight in
// zone may have only a date.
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
	movedText := " of " + happenedAt.String()
	advice := ""
	switch {
	case sourceAt-happenedAt <= 1: // The user has given no time, and has only said that the movement came first.
		movedText = ""
	case moved.Format(time.TimeOnly) != "00:00:00":
	case moved.Format(time.DateOnly) == sourceAt.Time().In(zone).Format(time.DateOnly):
		advice = "Midnight may stand for a missing time of day. "
	default: // The movement probably has only a date, and its time of day cannot matter.
		movedText = " of " + moved.Format("2 January 2006")
	}
	// Entering the movement again would return or cancel further units of an order.
	advice += "If the movement came after the " + source + ", correct its time, or adjust the stock by its units if it is already recorded."
	return fmt.Sprintf("The stock on hand does not change, because the %s of %s already includes this movement%s. %s",
		source, sourceAt, movedText, advice)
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
