package stockfile

import (
	"regexp"

	"stockade/router/api"
)

// countHeading matches the normalized headings that could also be a number of pieces per pack, or of orders.
var countHeading = regexp.MustCompile(`^(physical|stock|inventory|actual)?count$`)

// askForCountColumn adds a question to File.Reading if a count has no column with all units on hand, but exactly one that
// could have them. The column is never used without an answer.
func (t *table) askForCountColumn() {
	if !t.IsCount || t.countColumn() != nil || t.quantityOptions != nil {
		return
	}
	hasQuantity := t.quantityColumnIndex() >= 0
	candidates := filter(t.columns, func(c *column) bool {
		isUnknownCount := !c.isMapped() && c.hasSampleNumber() && countHeading.MatchString(normalizeForMatching(c.Heading))
		return c.headingMatchRank != rankUserMapped && (c.Field == "stock" || !hasQuantity && isUnknownCount)
	})
	if len(candidates) != 1 {
		return
	}
	c := candidates[0]
	t.possibleCountColumn = c
	t.Reading.Parts = append(t.Reading.Parts, api.ImportPart{
		Parameter: "columns",
		Doubtful:  true,
		Reason: "Does the column " + quoteCell(c.displayName()) + " contain all units in the warehouse, " +
			"including those that are reserved or sold but have not shipped?",
		Options: []api.ImportOption{{Value: "on_hand=" + t.uniqueName(c), Result: "yes, count it as the stock on hand"}},
	})
}

// countColumnHint returns the hint that maps a column to the stock on hand.
func (t *table) countColumnHint(c *column) *api.Hint {
	return t.columnsHint([]api.ImportOption{{Value: "on_hand=" + t.uniqueName(c)}})
}
