package opening

import (
	"fmt"
	"strings"

	"stockade/internal/wording"
	"stockade/router/api"
)

// maxNamedSKUs is the number of SKUs that a warning names for each cause.
const maxNamedSKUs = 5

// warningFormats has the warning for each cause. The argument describes the units.
var warningFormats = [causeCount]string{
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

// Report adds up the results of Check for the SKUs of one change. The zero value is an empty report.
type Report struct {
	byCause [causeCount]affectedSKUs
}

type affectedSKUs struct {
	names []string
	units int64
}

// Add records the result for a SKU, with the units that buyers can reserve after the change. A SKU without units counts
// too, because it can be restocked and its waitlist can be joined.
func (r *Report) Add(cause Cause, sku string, units int64) {
	if cause == None {
		return
	}
	affected := &r.byCause[cause]
	affected.names = append(affected.names, sku)
	affected.units += units
}

// Document returns the API representation of the report.
func (r *Report) Document() api.OpeningCheck {
	check := api.OpeningCheck{InterruptedDraws: r.byCause[InterruptedDraw].names}
	var warnings []string
	for cause, affected := range r.byCause {
		if len(affected.names) > 0 {
			check.SKUs += len(affected.names)
			check.Units += affected.units
			warnings = append(warnings, fmt.Sprintf(warningFormats[cause], DescribeUnits(affected.units, affected.names)))
		}
	}
	check.Warning = strings.Join(warnings, " ")
	return check
}

// DescribeUnits returns a text such as "10 units of 2 SKUs (shoe-41, shoe-42)".
func DescribeUnits(units int64, skus []string) string {
	names := strings.Join(skus[:min(len(skus), maxNamedSKUs)], ", ")
	if len(skus) > maxNamedSKUs {
		names += ", …"
	}
	text := fmt.Sprintf("%s (%s)", wording.Count(len(skus), "SKU"), names)
	if units == 0 {
		return text
	}
	return wording.Count(units, "unit") + " of " + text
}
