package problems

import (
	"cmp"
	"net/http"
	"strings"

	"stockade/router/api"
)

// objectionDefinitions defines the error code of each objection. Package plan has the conditions of those about SKUs.
var objectionDefinitions = []definition{
	defineObjection(api.ObjectionStartInPast, "Start in the past",
		"The change gives a scheduled, paused or ended sale a start that is more than a minute ago. Such a start keeps no buyer waiting, and usually has the wrong year.",
		"Set a start in the future. To open the sale at once, remove the start."),
	defineObjection(api.ObjectionInterruptedDraw, "Draw was interrupted",
		"The change resumes a sale whose draw has continued during the pause. All buyers whose turns have passed would be admitted together, so the fastest would win.",
		"Set a start in the future, which begins a new draw, and then resume the sale."),
	defineObjection(api.ObjectionOldWaitlist, "Waitlist precedes the new draw",
		"The change schedules a new draw for a SKU that has a waitlist. The waitlist would be served at the start, ahead of all buyers in the draw.",
		"Clear the waitlist first."),
	defineObjection(api.ObjectionSoldUnits, "SKU has sold units",
		"The deletion would discard sold units that are not marked as shipped. If they are still in the warehouse, a new SKU could sell them again.",
		"Report the shipments first, or keep the SKU paused until its orders have left."),
	defineObjection(api.ObjectionSimilarLimitGroup, "Second spelling of a limit group",
		"The change creates a limit group whose name differs from another one only in case. A buyer could use the limit of each group.",
		"Spell the name like that of the existing group. To rename a group, change all of its SKUs in one bulk change."),
	defineObjection(api.ObjectionUnknownExclusion, "Excluded SKU does not exist",
		"The field without of a bulk change has a name that no SKU has. If the name is mistyped, the change would include the SKU that you meant to exclude.",
		"Correct the name, which is case-sensitive, or remove it from the list."),
	defineObjection(api.ObjectionMissingOrders, "Orders may be missing",
		"The cluster was restored from a backup, and no re-entry has found the later changes without a gap. The units of the missing orders could sell twice. Only the admin role can override this objection.",
		"Run stockade reenter with the backup and all sources of later changes."),
	{Explanation: api.Explanation{
		Code: api.ObjectionMayBeCounted, Status: http.StatusConflict, Title: "Delivery may already be counted",
		What: "The time of a delivery does not show whether the stock already includes it. The delivery has only the date of the last count or of the initial stock, has no time within seven days of a count, or precedes a count that had booked instead of a time.",
		Do:   "For a date, set same_day to before or after. For a missing time, give the time, or allow this code to mean now. After a count with booked, leave out a delivery that the count includes, and allow this code for any other.",
	}},
	defineObjection(api.ObjectionCountCreatesSKU, "Count names an unknown SKU",
		"A row of an imported count names a SKU that does not exist. If the name is mistyped, the row would put a second stock on sale, and the real SKU would not be counted.",
		"Correct the name, which is case-sensitive."),
	defineObjection(api.ObjectionEmptiesCatalog, "Count omits most of the catalog",
		"A count with missing=zero would empty over 100 SKUs, and over half of those that it covers and that have available units. The file may be incomplete, or cover only one store. Its own rows are still applied.",
		"Import the whole file, or set prefix to the start of the names that the file covers."),
	defineObjection(api.ObjectionSimilarSKU, "New SKU resembles an existing one",
		"A row would create a SKU whose name differs from that of an existing SKU only in case or in leading zeros. Spreadsheets and ERPs often change names in this way.",
		"Spell the name like that of the existing SKU, or set similar=existing to apply the row to that SKU. In a spreadsheet, format the column as text."),
	defineObjection(api.ObjectionChangedSinceExport, "SKU has changed since the export",
		"A row of an export edits a field that has got another value since the export, or its SKU no longer exists. The detail names the field and its three values. An override applies only the edited cells.",
		"To keep the current value, enter it in the file. To keep a SKU deleted, delete its row."),
	defineObjection(api.ObjectionEmptiedStart, "Emptied cell would admit waiting buyers",
		"In a row of an export, the cell sale_starts_at or draw_seconds was emptied while buyers are waiting. The sale would open at once, or without its draw.",
		"Restore the cell."),
	defineObjection(api.ObjectionAllSKUs, "Token would cover all SKUs",
		"The change removes the SKU prefix of an API token. An update replaces all settings, so a request that omits the prefix removes it.",
		"Send the token's prefix with the other settings."),
}

// overrideAdvice ends the advice of an objection that needs no answer.
const overrideAdvice = " If the change is intended, repeat it with this code in the query parameter allow, or in the flag --allow."

// defineObjection returns the definition of an objection. Its advice ends with the override.
func defineObjection(code, title, what, do string) definition {
	return definition{Explanation: api.Explanation{
		Code: code, Status: http.StatusConflict, Title: title, What: what,
		Do: do + overrideAdvice,
	}}
}

// ForObjections returns the problem for all objections of a request. It has the code of the first one.
func ForObjections(objections []api.Objection) *api.Problem {
	var codes, details, advice []string
	var options []api.HintOption
	for _, objection := range objections {
		details = append(details, objection.Detail)
		if objection.Code == api.ObjectionInterruptedDraw {
			advice = append(advice, "For a new draw, first give the SKU of the draw a start in the future.")
		}
		for _, option := range cmp.Or(objection.Hint, api.NewHint("allow", objection.Code)).Options {
			if option.Name == "allow" {
				codes = append(codes, option.Value)
			} else { // An answer is the safe way to continue, so it comes first.
				options = append(options, option)
			}
		}
	}
	if allow := strings.Join(codes, ","); allow != "" {
		advice = append(advice, "If the change is intended, allow "+allow+".")
		options = append(options, api.HintOption{Name: "allow", Value: allow})
	}
	p := New(objections[0].Code, strings.Join(details, " "))
	p.Objections = objections
	p.Hint = &api.Hint{Options: options}
	return withAdvice(p, strings.Join(advice, " "))
}
