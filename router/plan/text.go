package plan

import (
	"fmt"
	"strings"

	"stockade/internal/wording"
	"stockade/router/warnings"
)

// This file words the notes.

const (
	// maxNamedSKUs is the number of SKUs that a text names.
	maxNamedSKUs = 5
	// maxListedSKUs is the number of SKUs that a list of examples has.
	maxListedSKUs = 10
)

// openingFormats has the warning for each opening. The argument describes the units.
var openingFormats = [openingCount]string{
	OpensEarly: "This change puts %s on sale ahead of schedule. Waiting buyers are admitted immediately, or when sales " +
		"resume. To keep them waiting, set a start time in the future.",
	RemovesDraw: "This change removes the draw for %s. All buyers are admitted together at the start, so the fastest win.",
	InterruptedDraw: "Without a new draw, this change puts %s back on sale for all buyers whose turns have passed, so " +
		"the fastest win. A start time in the future begins a new draw.",
	InterruptedBundle: "This change puts %s back on sale for all buyers whose turns have passed in the draw of a " +
		"component, so the fastest win. For a new draw, first give the components a start time in the future.",
	Reopens: "This change reopens the ended sale, and offers %s to all buyers at once. " +
		"To reopen it later or with a draw, set a start time in the future.",
	StartsInPast: "The new start time is in the past, so it does not keep buyers from reserving %s. " +
		"If the date is wrong, set a start time in the future.",
	SkipsWaitingRoom: "This change lets buyers reserve %s without a purchase token, so they can bypass your waiting room.",
}

// DescribeUnits returns a text such as "10 units of 2 SKUs (shoe-41, shoe-42)".
func DescribeUnits(units int64, skus []string) string {
	text := fmt.Sprintf("%s (%s)", wording.Count(len(skus), "SKU"), listNames(skus))
	if units == 0 {
		return text
	}
	return wording.Count(units, "unit") + " of " + text
}

// DescribeWaitlistsAheadOfStart returns the warning about the waitlists of SKUs that get a new start, or "" if there are none.
func DescribeWaitlistsAheadOfStart(entries int64, skus []string) string {
	if len(skus) == 0 {
		return ""
	}
	return "At the new start, " + warnings.CountWaitlistEntries(entries) + " of " + DescribeUnits(0, skus) +
		" will be served ahead of all other buyers. " + warnings.ClearWaitlistRemedy
}

// listNames returns a text such as "a, b, c, d, e, …".
func listNames(names []string) string {
	text := strings.Join(names[:min(len(names), maxNamedSKUs)], ", ")
	if len(names) > maxNamedSKUs {
		text += ", …"
	}
	return text
}

func joinWithAnd(words []string) string {
	last := len(words) - 1
	if last == 0 {
		return words[0]
	}
	return strings.Join(words[:last], ", ") + " and " + words[last]
}
