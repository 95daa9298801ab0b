package problems

import (
	"strings"

	"stockade/router/api"
)

// overrideLabels says what overriding each objection does. The console labels its checkboxes with these words, and the audit
// log quotes them.
var overrideLabels = map[string]string{
	api.ObjectionStartInPast:        "Use the past start anyway",
	api.ObjectionInterruptedDraw:    "Admit these buyers all at once",
	api.ObjectionOldWaitlist:        "Serve the old waitlist first",
	api.ObjectionSoldUnits:          "Delete the sold units too",
	api.ObjectionSimilarLimitGroup:  "Create a separate limit group",
	api.ObjectionMayBeCounted:       "Add these units anyway",
	api.ObjectionCountCreatesSKU:    "Create the unknown SKUs",
	api.ObjectionSimilarSKU:         "Create separate SKUs",
	api.ObjectionChangedSinceExport: "Overwrite the current values with those in your file",
	api.ObjectionEmptiedStart:       "Remove the start or the draw anyway",
	api.ObjectionEmptiesCatalog:     "Set the omitted SKUs to 0",
	api.ObjectionUnknownExclusion:   "Ignore the unknown exclusion",
	api.ObjectionMissingOrders:      "Resume without the missing orders",
	api.ObjectionAllSKUs:            "Give the token all SKUs",
}

// DescribeOverride names an overridden objection by its quoted label. For a code of another release, it returns the
// words of the code.
func DescribeOverride(code string) string {
	if label, isKnown := overrideLabels[code]; isKnown {
		return "“" + label + "”"
	}
	return strings.ReplaceAll(code, "-", " ")
}
