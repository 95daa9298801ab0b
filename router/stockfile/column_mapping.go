package stockfile

import (
	"cmp"
	"strings"

	"stockade/router/api"
)

// ParseColumns parses the columns parameter, FIELD=HEADING,…, into pairs of field and heading. It returns nil if the
// text does not start with a known field. A heading may contain commas, be an ordinal such as #3, or be empty to map no
// column to the field.
func ParseColumns(text string) (mappings [][2]string) {
	for item := range strings.SplitSeq(text, ",") {
		field, heading, found := strings.Cut(item, "=")
		switch {
		case found && (fieldKinds[field] != kindNone || field == ignoreField):
			mappings = append(mappings, [2]string{field, heading})
		case mappings == nil:
			return nil
		default: // The comma is a part of the previous heading.
			mappings[len(mappings)-1][1] += "," + item
		}
	}
	return mappings
}

// formatColumns is the inverse of ParseColumns.
func formatColumns(mappings [][2]string) string {
	var items []string
	for _, mapping := range mappings {
		items = append(items, mapping[0]+"="+mapping[1])
	}
	return strings.Join(items, ",")
}

// fieldForColumn returns the field and rank for a heading. Unlike matchHeading, it applies the columns parameter and
// the rules for restock files. The ordinal is empty while the position of the column is not known yet.
//
// In a restock file, every quantity column maps to "stock", which holds the units received.
func (t *table) fieldForColumn(heading, ordinal string) (field string, rank int) {
	field, rank = matchHeading(heading)
	if t.IsRestock && receivedHeading.MatchString(normalizeForMatching(heading)) {
		field = "stock"
		rank = rankKnownHeading
	}
	if t.IsRestock && normalizeForMatching(heading) == happenedAtHeading {
		field = "happened_at"
		rank = rankKnownHeading
	}
	for _, mapping := range ParseColumns(t.ExplicitParameters["columns"]) {
		mappedField, name := mapping[0], mapping[1]
		if refersToColumn(name, heading, ordinal) {
			field = mappedField
			rank = rankUserMapped
			break
		}
		// The caller has chosen another column for this field, or none.
		replacesQuantity := t.isMainQuantityField(mappedField) && t.isMainQuantityField(field) && name != ""
		replacesTracking := isTrackingField(mappedField) && isTrackingField(field)
		if ordinal != "" && (mappedField == field || replacesQuantity || replacesTracking) {
			field = ""
		}
	}
	switch {
	case field == ignoreField, field == "happened_at" && !t.IsRestock:
		return "", rank
	case t.IsRestock && t.isMainQuantityField(field):
		return "stock", rank
	case t.IsRestock && field == "reserved":
		return "", rank
	}
	return field, rank
}

func isTrackingField(field string) bool { return field == "tracked" || field == "untracked" }

// isMainQuantityField reports whether the field competes with on_hand for the role of the row's quantity.
func (t *table) isMainQuantityField(field string) bool {
	return field == "on_hand" || field == "stock" || (t.IsRestock && fieldKinds[field] == kindQuantity)
}

// mapColumns creates the columns, and leaves each field mapped to the columns with the highest rank.
//
// subheadings is the second row of headings, or nil. With two rows, a heading in the first row applies to all columns
// up to the next heading, as a merged cell does.
func (t *table) mapColumns(headings, subheadings []string) {
	t.columns = make([]*column, max(len(headings), len(subheadings)))
	bestRank := make(map[string]int)
	groupHeading := ""
	for i := range t.columns {
		groupHeading = cmp.Or(cellAt(headings, i), groupHeading)
		candidates := []string{cellAt(headings, i)}
		if subheading := cellAt(subheadings, i); subheading != "" && subheading != groupHeading {
			candidates = []string{groupHeading + " " + subheading, subheading, groupHeading}
		}
		c := &column{ImportColumn: api.ImportColumn{Heading: abbreviate(candidates[0], maxHeadingBytes)}, index: i}
		for _, candidate := range candidates {
			c.Field, c.headingMatchRank = t.fieldForColumn(candidate, c.positionLabel())
			if c.isMapped() || c.headingMatchRank == rankUserMapped {
				break
			}
		}
		c.identifiesItem = c.Field == "name" || itemHeading.MatchString(normalizeForMatching(c.Heading))
		t.columns[i] = c
		bestRank[c.Field] = max(bestRank[c.Field], c.headingMatchRank)
	}
	t.unmapColumns(func(c *column) bool { return c.headingMatchRank < bestRank[c.Field] && !c.mayShareField() })
	t.findSKUParts()

	// The German "Lager" means both stock and warehouse. Beside another quantity column, it is the warehouse.
	for _, c := range t.columnsNamed("lager") {
		if c.isMapped() && c.headingMatchRank != rankUserMapped && len(filter(t.columns, (*column).isQuantity)) > 1 {
			c.Field = "place"
		}
	}
}
