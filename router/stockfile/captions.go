package stockfile

import (
	"regexp"
	"slices"
	"strings"

	"stockade/router/api"
)

// A caption is text above a heading that changes its meaning, such as "On order" above "Quantity".

// maxCaptionWords is the length of the longest text that is more likely a caption than a title or a remark.
const maxCaptionWords = 3

// otherUnitsWords matches the words for units that are not in stock, in the form that headingWords returns.
var otherUnitsWords = regexp.MustCompile(`\b((back|re|pre)?order(s|ed)?|sold|incoming|inbound|transit|` +
	`expected|forecast\w*|minimum|maximum|bestell\w+|verkauft\w*|zulauf|command\w+|vend[ui]\w*|pedid\w+|ordinat\w+|besteld)\b`)

// findCaptions sets the caption of each quantity column whose meaning the row above the headings changes.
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
		field, _ := matchHeading(text)
		namesOtherUnits := fieldKinds[field] == kindDeduction || otherUnitsWords.MatchString(headingWords(text))
		isShort := len(strings.Fields(text)) <= maxCaptionWords && !strings.HasSuffix(text, ":")
		if (namesOtherUnits && (standsAlone || isShort)) || (standsAlone && isShort && !t.describesStock(text)) {
			c.caption = abbreviate(text, maxHeadingBytes)
		}
	}
}

// findCaptionsInHeadings sets the caption of each quantity column whose two rows of headings name other units.
func (t *table) findCaptionsInHeadings() {
	for _, c := range filter(t.columns, (*column).isQuantity) {
		if otherUnitsWords.MatchString(headingWords(c.Heading)) {
			c.caption = c.Heading
		}
	}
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

// holdBackCaptionedQuantities rejects all rows that take their quantity from a column with a caption, unless the caller
// has mapped that column explicitly.
func (t *table) holdBackCaptionedQuantities() {
	for _, c := range t.columns {
		isUnused := c.Field == "stock" && t.columnFor("available") != nil
		if c.caption == "" || !c.isQuantity() || c.headingMatchRank == rankUserMapped || isUnused {
			continue
		}
		option := api.ImportOption{
			Value:  c.Field + "=" + t.uniqueName(c),
			Result: "Import " + quoteCell(c.displayName()) + " as units in stock",
		}
		reason := "is headed " + quoteCell(c.caption) + ", so it may not contain units in stock"
		isColumnsPart := func(p api.ImportPart) bool { return p.Parameter == "columns" }
		part := &t.Reading.Parts[slices.IndexFunc(t.Reading.Parts, isColumnsPart)]
		part.Asked = true
		part.Reason = "the column " + quoteCell(c.displayName()) + " " + reason
		part.Options = []api.ImportOption{option}
		err := t.cellError(c, reason+". If it does, "+t.formatColumnsAdvice(part.Options))
		for i, r := range t.Rows {
			if c.cells[i] != "" {
				r.Errors = append(r.Errors, err)
			}
		}
		return
	}
}
