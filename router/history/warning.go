package history

import (
	"fmt"
	"strings"
	"time"

	"stockade/router/api"
)

// WarningHeader is the HTTP header in which an export repeats its Warning.
const WarningHeader = "Report-Warning"

// maxGapsInWarning keeps a warning short enough for a header and a cell.
const maxGapsInWarning = 5

// Warning describes the data that a sales report may lack. It returns "" if the report is complete.
//
// One unreachable node has no effect on its own. Other nodes have its response counts, and unit counts that no other node
// has are a gap.
func Warning(gaps []api.Period, unreachable []string, zone *time.Location) string {
	if len(gaps) == 0 && len(unreachable) <= 1 {
		return ""
	}
	const layout = time.DateTime + " MST"
	var sentences []string
	for i, gap := range gaps[:min(len(gaps), maxGapsInWarning)] {
		if i == maxGapsInWarning-1 {
			gap.Until = gaps[len(gaps)-1].Until // The last sentence covers all remaining gaps.
		}
		sentences = append(sentences, fmt.Sprintf("Sales from %s to %s may be missing, because the history of that period is incomplete.",
			gap.Since.Time().In(zone).Format(layout), gap.Until.Time().In(zone).Format(layout)))
	}
	if len(unreachable) > 0 {
		sentences = append(sentences, UnreachableWarning(unreachable))
	}
	return strings.Join(sentences, " ")
}

// UnreachableWarning names the nodes that did not respond to a query. It returns "" if there are none.
func UnreachableWarning(unreachable []string) string {
	if len(unreachable) == 0 {
		return ""
	}
	return "No response from " + strings.Join(unreachable, ", ") + ". This report may be incomplete."
}
