package stockfile

import (
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

const (
	// maxWatchedColumns limits the unknown columns whose values are kept at the same time.
	maxWatchedColumns = 64
	// maxSurplusOtherCells is how many more other cells than values a column can have before it counts as text.
	maxSurplusOtherCells = 100
	// numbersPerOtherCell is how many whole numbers a column of units must have for each cell with other content.
	numbersPerOtherCell = 4
	// emptyValue stands for an empty cell in columnValues.
	emptyValue = math.MinInt32
)

// The following patterns match headings in the form that headingWords returns. They do not decide what a column means.
// They only spare the user a question about a column that is known to be about something else.
var (
	// moneyOrMeasureHeading matches prices and measurements.
	moneyOrMeasureHeading = regexp.MustCompile(strings.Join([]string{
		`price|cost|preis|prix|\bpreci?o\b|prezzo|prijs|cena|margin|discount|rabatt`,
		`\b(tax|vat|mwst|tva|iva|gst|fee|value|wert|eur|usd|gbp|[mr]s?rp|ek|vk|uvp|percent|points|rate)\b`,
		`weight|gewicht|poids|\bpeso|grams|length|width|height|depth|volume|\b(kg|g|lbs?|oz|[cm]m|ml|lange|breite|hohe)\b`,
	}, "|"))
	// unrelatedNumberHeading matches identifiers, dates, settings and incoming units.
	unrelatedNumberHeading = regexp.MustCompile(strings.Join([]string{
		`\b(ids?|code|ean|upc|gtin|isbn|row|line|pos|sort|bin|shelf|aisle|rack|lot|batch|page|type|class|size|group)\b`,
		`\b(no|nr|number)$|nummer|barcode|position|rank|priority|categor|attribute|option|image|status|rating|review`,
		`visib|publi|online|active|enabled|\b(yes|meta|(meta)?fields?|google|custom)\b`,
		`\b(date|time|year|months?|weeks?|days?|age|version|warranty|store|website|supplier|vendor|brand)\b`,
		`\b(min|minim\w+|max|maxim\w+|low|alert|threshold|limit|safety|par|moq|step|per|pack|case|box|action)\b`,
		`\b(mindest|melde|reorder|restock (level|point)|notif|config|increment|incoming|inbound|received)`,
	}, "|"))
	// unrelatedFlagHeading matches flags that report the stock status, or control how a shop shows and sells an item.
	unrelatedFlagHeading = regexp.MustCompile(`\b(in|out of|low|en|on|has) stock|sold|avail|verfugbar|lieferbar|disponib|` +
		`a[ck]ti[vf]|publi|visib|enabled|disabled|status|online|show|hidden|archived|deleted?|discontinued|featured|` +
		`\b(new|sale|sellable|default|global|alert|notify)\b|order|tax|price|weight|\bid\b|review|attribute|position|image`)
	// permanenceWords turn a flag about the stock status into one about tracking, as in "Always available".
	permanenceWords = regexp.MustCompile(`\b(always|never|immer|toujours|siempre|sempre)\b`)
	// quantityWords match the headings of columns that count units.
	quantityWords = regexp.MustCompile(`\b(qty|quantit\w+|cantidad|aantal|units|anzahl)\b|menge`)
)

// columnValues contains the whole numbers and yes/no words of an unknown column. findDoubts compares them with the
// quantities.
type columnValues struct {
	values       []int32 // The value in each row of the table, with 1 for yes and 0 for no. Empty last rows are omitted.
	valueCount   int     // The number of cells that have a value.
	wordCount    int     // The number of those cells that are yes/no words.
	otherRows    []int   // The rows whose cell has other content, such as 2.5 or "n/a". Such a cell counts as empty.
	hasDecimals  bool    // A number is written with decimals, as in 5.00.
	exceedsFlags bool    // A number is neither 0 nor 1.
}

// at returns the value in a row, which is 0 for an empty cell.
func (v *columnValues) at(row int) int64 {
	if v.isEmpty(row) {
		return 0
	}
	return int64(v.values[row])
}

func (v *columnValues) isEmpty(row int) bool {
	return row >= len(v.values) || v.values[row] == emptyValue
}

// isConstantOrRowNumber reports whether three or more rows all have the same value, or have consecutive values.
func (v *columnValues) isConstantOrRowNumber(rows []int) bool {
	isConstant := len(rows) > 2
	isRowNumber := len(rows) > 2
	for n := 1; n < len(rows); n++ {
		step := v.at(rows[n]) - v.at(rows[n-1])
		isConstant = isConstant && step == 0
		isRowNumber = isRowNumber && (step == 1 || step == int64(rows[n]-rows[n-1]))
	}
	return isConstant || isRowNumber
}

// hasOnlyFlags reports whether all cells are yes/no words, 0, 1 or empty.
func (v *columnValues) hasOnlyFlags() bool { return !v.exceedsFlags && v.otherRows == nil }

// hasMostlyNumbers reports whether few of the rows, which must be sorted, have a cell that is not a whole number.
func (v *columnValues) hasMostlyNumbers(rows []int) bool {
	otherRows := filter(v.otherRows, func(row int) bool {
		_, found := slices.BinarySearch(rows, row)
		return found
	})
	return (len(otherRows)+v.wordCount)*numbersPerOtherCell <= v.valueCount-v.wordCount
}

// add stores a cell that is not empty.
func (v *columnValues) add(row int, cell string) {
	value, err := strconv.ParseInt(cell, 10, 32)
	switch {
	case err == nil:
	case isBoolean(cell):
		v.wordCount++
		if isTrue(cell) {
			value = 1
		}
	default:
		v.hasDecimals = v.hasDecimals || isNumber(cell)
		if value, err = strconv.ParseInt(canonicalizeDecimal(cell, "point"), 10, 32); err != nil {
			value, err = strconv.ParseInt(canonicalizeDecimal(cell, "comma"), 10, 32)
		}
		if err != nil {
			v.otherRows = append(v.otherRows, row)
			return
		}
	}
	v.exceedsFlags = v.exceedsFlags || value < 0 || value > 1
	for len(v.values) < row {
		v.values = append(v.values, emptyValue)
	}
	v.values = append(v.values, int32(value))
	v.valueCount++
}

// watchUnknownColumns starts to collect the values of the columns that have a heading but no known meaning. A restock
// and a file in Stockade's own format state their quantities exactly, so their other columns do not matter.
func (t *table) watchUnknownColumns() {
	if t.IsRestock || t.isStockadeFormat || t.columnFor("booked") != nil {
		return
	}
	for _, c := range t.columns {
		heading, isHidden := strings.CutSuffix(c.Heading, hiddenSuffix)
		field, _ := matchHeading(heading)
		isUnknown := heading != "" && (field == "" || (isHidden && isPartOfStock(field)))
		isUndecided := !c.isMapped() && c.headingMatchRank != rankUserMapped
		if isUnknown && isUndecided && (c.mayCountUnits() || c.mayMarkUntracked()) {
			c.watched = new(columnValues)
		}
	}
}

// mayCountUnits reports whether the heading of an unknown column allows it to contain reserved or available units.
func (c *column) mayCountUnits() bool {
	words := headingWords(c.Heading)
	if moneyOrMeasureHeading.MatchString(words) || percentOrCurrency.MatchString(c.Heading) {
		return false
	}
	return !unrelatedNumberHeading.MatchString(words) || c.mentionedPartOfStock() != ""
}

// isPartOfStock reports whether a field contains the available, the reserved or the unsellable units.
func isPartOfStock(field string) bool {
	return field == "available" || fieldKinds[field] == kindDeduction
}

// mentionedPartOfStock returns the field of the first word in the heading that names a part of the stock, as in
// "Reserved by customers". It returns an empty string if there is no such word.
func (c *column) mentionedPartOfStock() string {
	for word := range strings.FieldsSeq(headingWords(c.Heading)) {
		if field, _ := matchHeading(word); isPartOfStock(field) {
			return field
		}
	}
	return ""
}

// mayMarkUntracked reports whether the heading of an unknown column allows it to mark the items that never sell out.
func (c *column) mayMarkUntracked() bool {
	words := headingWords(c.Heading)
	return !unrelatedFlagHeading.MatchString(words) || permanenceWords.MatchString(words)
}

// watchCell adds the cell of the next row to a watched column. It stops watching a column that contains mostly text.
func (t *table) watchCell(c *column, cell string) {
	v := c.watched
	cell = trimSpaceAndTextMarker(cell)
	if v == nil || strings.Trim(cell, "-–") == "" {
		return
	}
	hadValues := v.values != nil
	v.add(len(t.Rows), cell)
	if !hadValues && v.values != nil {
		t.watchedColumnCount++
	}
	if t.watchedColumnCount <= maxWatchedColumns && len(v.otherRows) <= v.valueCount+maxSurplusOtherCells {
		return
	}
	c.watched = nil
	if v.values != nil {
		t.watchedColumnCount--
	}
}
