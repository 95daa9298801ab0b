package stockfile

import (
	"regexp"
	"slices"
	"strings"

	"stockade/router/api"
)

// A caption is text above a heading that may change its meaning. A caption such as "On order" shows that the column
// does not contain stock, so its rows are held back. A caption such as "Berlin" or "Reorder report" only raises a doubt.

// maxCaptionWords is the length of the longest text that is more likely a caption than a title or a remark.
const maxCaptionWords = 3

// otherUnitsWords matches the words for units that are not in stock, in the form that headingWords returns.
var otherUnitsWords = regexp.MustCompile(`\b((back|re|pre)?order(s|ed)?|sold|incoming|inbound|transit|` +
	`expected|forecast\w*|minimum|maximum|bestell\w+|verkauft\w*|zulauf|command\w+|vend[ui]\w*|pedid\w+|ordinat\w+|besteld)\b`)

// findCaptions sets the caption of each quantity column whose meaning the row above the headings may change.
//
// Short text that stands alone above a quantity column is a caption, unless it is a date or names stock or a location.
// Text that is only short, or only stands alone, is a caption if it names other units. Any other text is a title or a
// remark.
func (t *table) findCaptions(above []string) {
	skuColumn := t.columnFor("sku")
	if skuColumn == nil {
		return
	}
	for _, c := range filter(t.columns, (*column).isQuantity) {
		text := cellAt(above, c.index)
		hasTextBefore := slices.ContainsFunc(above[:min(c.index, len(above))], func(cell string) bool { return cell != "" })
		standsAlone := text != "" && c.index > 0 && !hasTextBefore && cellAt(above, skuColumn.index) == ""
		for i := c.index - 1; text == "" && i > skuColumn.index; i-- { // A merged cell has its text in its first column.
			text = cellAt(above, i)
		}
		namesOtherUnits := mentionsOtherUnits(text)
		isShort := len(strings.Fields(text)) <= maxCaptionWords && !strings.HasSuffix(text, ":")
		if (namesOtherUnits && (standsAlone || isShort)) || (standsAlone && isShort && !t.describesStock(text)) {
			c.caption = abbreviate(text, maxHeadingBytes)
			c.captionIsConclusive = text == cellAt(above, c.index) && t.rulesOutStock(text)
		}
	}
}

// findCaptionsInHeadings sets the caption of each quantity column whose two rows of headings name other units.
func (t *table) findCaptionsInHeadings() {
	for _, c := range filter(t.columns, (*column).isQuantity) {
		if otherUnitsWords.MatchString(headingWords(c.Heading)) {
			c.caption = c.Heading
			c.captionIsConclusive = t.rulesOutStock(c.Heading)
		}
	}
}

// mentionsOtherUnits reports whether a text has a word for units that are not in stock.
func mentionsOtherUnits(text string) bool {
	field, _ := matchHeading(text)
	return fieldKinds[field] == kindDeduction || otherUnitsWords.MatchString(headingWords(text))
}

// rulesOutStock reports whether a caption names other units and nothing else, as "Stock on order" does. No caption
// rules out the quantity of a restock, because ordered or incoming units may be exactly those that have arrived.
func (t *table) rulesOutStock(caption string) bool {
	addsMeaning := func(word string) bool {
		isFiller := word == "on" || slices.Contains(fillerWords, word)
		return !isFiller && fieldsByHeading[word] != "stock" && !mentionsOtherUnits(word)
	}
	field, _ := matchHeading(caption)
	namesNothingElse := !slices.ContainsFunc(strings.Fields(headingWords(caption)), addsMeaning)
	return !t.IsRestock && mentionsOtherUnits(caption) && (namesNothingElse || fieldKinds[field] == kindDeduction)
}

// describesStock reports whether text above a quantity heading leaves its meaning unchanged, as "Main warehouse",
// "(pcs)" and "31 May" do.
func (t *table) describesStock(text string) bool {
	namesStock := func(phrase string) bool {
		field, _ := t.fieldForColumn(phrase, "")
		return fieldKinds[field] == kindQuantity || field == "place"
	}
	isEssential := func(word string) bool { return !slices.Contains(fillerWords, word) }
	words := filter(strings.Fields(headingWords(text)), isEssential)
	hasDigits := strings.ContainsAny(text, "0123456789")
	return len(words) == 0 || hasDigits || namesStock(text) || slices.ContainsFunc(words, namesStock)
}

// captionedColumns returns the quantity columns that are in use and have a caption.
func (t *table) captionedColumns() []*column {
	return filter(t.columns, func(c *column) bool { return c.caption != "" && c.isQuantity() && !t.isUnusedQuantity(c) })
}

// isUnusedQuantity reports whether an "available" column takes precedence over a quantity column.
func (t *table) isUnusedQuantity(c *column) bool {
	return c.Field == "stock" && t.columnFor("available") != nil
}

// stockOption returns the option that maps a column to a quantity field.
func (t *table) stockOption(field string, c *column) api.ImportOption {
	return api.ImportOption{
		Value:  t.mappingFor(field, []*column{c}),
		Result: "Import " + quoteCell(c.displayName()) + " as units in stock",
	}
}

// isRuledOutByCaption reports whether a column has a conclusive caption, and the caller has not mapped it explicitly.
func (c *column) isRuledOutByCaption() bool {
	return c.captionIsConclusive && c.headingMatchRank != rankUserMapped
}

// describeCaption continues a sentence that starts with the name of a column.
func (c *column) describeCaption() string {
	return "is headed " + quoteCell(c.caption) + ", so it may not contain units in stock"
}

// questionCaption returns the question about a column with a caption. Its only option confirms the column. The reason
// is the same before and after the confirmation, so that a client can recognize a question that it has already asked.
func (t *table) questionCaption(c *column) api.ImportPart {
	name := quoteCell(c.displayName())
	confirmation := t.stockOption(c.Field, c)
	return api.ImportPart{
		Parameter: "columns",
		Value:     confirmation.Value,
		Reason:    "The column " + name + " " + c.describeCaption() + ".",
		Options:   []api.ImportOption{confirmation},
	}
}

// holdBackCaptionedQuantities rejects all rows that take their quantity from a column that its caption rules out.
func (t *table) holdBackCaptionedQuantities() {
	columns := filter(t.captionedColumns(), (*column).isRuledOutByCaption)
	if len(columns) == 0 {
		return
	}
	c := columns[0]
	question := t.questionCaption(c)
	isColumnsPart := func(p api.ImportPart) bool { return p.Parameter == "columns" }
	part := &t.Reading.Parts[slices.IndexFunc(t.Reading.Parts, isColumnsPart)]
	part.Asked = true
	part.Reason = question.Reason
	part.Options = question.Options
	err := t.cellError(c, c.describeCaption()+". If it does, confirm the column")
	err.Hint = t.columnsHint(question.Options)
	for i, r := range t.Rows {
		if c.cells[i] != "" {
			t.addError(r, err)
		}
	}
}

// doubtCaptionedQuantities raises a doubt about each quantity column with a caption that is not conclusive.
//
// An explicit mapping settles the doubt, so that scripts run without a warning. The reading still reports the caption,
// because a client that saved the mapping from an earlier file must ask about this one.
func (t *table) doubtCaptionedQuantities() {
	for _, c := range t.captionedColumns() {
		question := t.questionCaption(c)
		switch {
		case c.headingMatchRank == rankUserMapped:
			t.Reading.Parts = append(t.Reading.Parts, question)
		case !c.captionIsConclusive:
			advice := " If it does, confirm the column."
			warning := newWarning(api.ImportWarningPossiblyNotStock, c, question.Reason+advice)
			warning.Hint = t.columnsHint(question.Options)
			t.Doubts = append(t.Doubts, newDoubt("columns", question.Reason, question.Options, warning))
			t.QuantityWarnings = append(t.QuantityWarnings, warning)
		}
	}
}
