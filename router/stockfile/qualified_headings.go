package stockfile

import (
	"regexp"
	"slices"

	"stockade/router/api"
)

// qualifiedHeading matches a heading that ends with text in brackets or parentheses, and captures the part before it.
var qualifiedHeading = regexp.MustCompile(`^([^\[(]+)[\[(].*[\])]$`)

// offerQualifiedQuantities turns the columns part of the reading into a question, if the file has no quantity column
// but has numbers below a heading such as "In stock [Leeds]". Such a column is never used without asking, because the
// qualifier could also be "(on order)" or "(kg)". The rows stay valid, because an update of policies needs no quantity.
func (t *table) offerQualifiedQuantities(part *api.ImportPart) {
	if t.quantityColumnIndex() >= 0 {
		return
	}
	candidates := filter(t.columns, func(c *column) bool { return t.qualifiedQuantityField(c) != "" })
	if len(candidates) == 0 {
		return
	}
	candidates = candidates[:min(len(candidates), maxDoubtfulColumns)]
	for _, c := range candidates {
		mapping := t.mappingFor(t.qualifiedQuantityField(c), []*column{c})
		t.quantityOptions = append(t.quantityOptions, api.ImportOption{Value: mapping, Result: c.Example})
	}
	part.Asked = true
	part.Reason = "the file has no recognized quantity column, but " + listColumns(candidates) + " could contain the stock"
	ignore := api.ImportOption{Value: t.mappingFor(ignoreField, candidates), Result: "not a quantity (ignore)"}
	part.Options = append(slices.Clone(t.quantityOptions), ignore)
}

// qualifiedQuantityField returns the quantity field that a column of numbers would have without the qualifier in its
// heading. It returns an empty string for any other column, and if the columns parameter has decided about the column.
func (t *table) qualifiedQuantityField(c *column) string {
	match := qualifiedHeading.FindStringSubmatch(c.Heading)
	if match == nil || !c.hasSampleNumber() || c.headingMatchRank == rankUserMapped {
		return ""
	}
	if field, _ := t.fieldForColumn(match[1], c.positionLabel()); fieldKinds[field] == kindQuantity {
		return field
	}
	return ""
}
