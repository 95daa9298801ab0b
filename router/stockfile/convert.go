package stockfile

import (
	"cmp"
	"encoding/json"
	"encoding/json/jsontext"
	"strconv"
	"strings"

	"golang.org/x/text/unicode/norm"

	"stockade/router/api"
)

const (
	// maxNameBytes is the length to which a product name is truncated.
	maxNameBytes = 200
	// maxNumberLength limits the characters of a whole number, which keeps it far below maxSum.
	maxNumberLength = 15
	// maxSum is the magnitude at which sums stop growing, so that they cannot overflow.
	maxSum = 1 << 61
)

// convertRows resolves the remaining import parameters, and converts the stored cells to the fields of the rows. It
// then skips the rows that are not sellable stock, checks the rows against each other, and merges those of each SKU.
func (t *table) convertRows() error {
	if len(t.Rows) == 0 {
		return errorf("has no rows below the heading row")
	}
	skuColumn := t.columnFor("sku")
	if err := t.checkCellBytes(); err != nil {
		return err
	}
	if t.columnFor("booked") != nil {
		t.isStockadeFormat = true
	}
	t.cleanCells(skuColumn)
	t.inheritProductCells()
	t.checkRowWidths()
	if err := t.checkMappingAgainstCells(); err != nil {
		return err
	}
	t.askForCountColumn()
	t.formatByParameter = make(map[string]string)
	t.resolveNotation(decimalNotation, filter(t.columns, func(c *column) bool { return fieldKinds[c.Field].isNumeric() }))
	t.resolveNotation(dateNotation, filter(t.columns, func(c *column) bool { return fieldKinds[c.Field] == kindTime }))

	mapped := filter(t.mappedColumns(), func(c *column) bool { return !t.hasTrackingMarks(c) })
	for i, r := range t.Rows {
		t.convertRow(r, i, mapped)
		if err := cmp.Or(t.memory.err, t.checkCanceled()); err != nil {
			return err
		}
	}
	if t.quantityOptions == nil { // Otherwise, the import would create only the untracked items.
		t.readTrackingMarks()
	}
	t.labelWithdrawnRows()
	t.skipRowsByLabel()
	if !t.isJSON && len(t.Rows) > 1 {
		t.skipTotalRows()
	}
	t.joinSKUParts()
	t.holdBackRows()
	t.findDoubts()
	t.mergeUnstockedRows()
	err := t.mergeRows()
	t.resolveTracking()
	var scratch []byte
	for _, r := range t.Rows {
		if r.Exported != nil && r.Errors == nil {
			scratch = t.findEdits(r, scratch)
		} else {
			r.addNameToMetadata()
		}
		if r.InitialOrRestockUnits == nil && r.SetsTracked(false) { // An untracked SKU needs no quantity.
			r.InitialOrRestockUnits = new(int64(0))
		}
		if r.SKU != "" || r.SkipReason != "" || len(r.Errors) > 0 {
			continue
		}
		if t.isJSON {
			t.addError(r, t.cellError(skuColumn, "is missing"))
		} else {
			t.addError(r, t.cellError(skuColumn, "is empty: enter the SKU in every row, including rows with merged cells"))
		}
	}
	return err
}

// cleanCells removes surrounding spaces and text markers from all stored cells. It records which SKUs had a text
// marker.
func (t *table) cleanCells(skuColumn *column) {
	// JSON and the workbooks that Stockade exports store text as it is, so an apostrophe is a part of the text.
	hasTextMarkers := !t.isJSON && (t.separator != "" || !t.isStockadeFormat)
	for _, c := range t.columns {
		for i, raw := range c.cells {
			trimmed := trimSpace(raw)
			cleaned := trimmed
			if hasTextMarkers && !t.wasExportedWithApostrophe(c, i, trimmed) {
				cleaned = trimSpaceAndTextMarker(trimmed)
			}
			c.cells[i] = cleaned
			hasMarker := cleaned != trimmed && !isInSingleQuotes(trimmed)
			if c.qualifiesSKU {
				c.hasTextMarker = append(c.hasTextMarker, hasMarker)
			}
			if c == skuColumn {
				t.Rows[i].skuIsMarkedAsText = t.isStockadeFormat || hasMarker
				t.Rows[i].skuIsExportedText = t.isStockadeFormat && (hasMarker || !hasTextMarkers)
			}
		}
	}
}

// convertRow sets the fields of a row from its cells. If the row already has an error, such as a wrong number of cells,
// errors in its cells are not reported, because they probably follow from the first error.
func (t *table) convertRow(r *Row, rowIndex int, columns []*column) {
	isMalformed := r.Errors != nil
	quantities := make(map[string]*int64, 4)
	for _, c := range columns {
		cell := c.cells[rowIndex]
		if cell == "" {
			continue
		}
		value, problem := t.parseCell(c.Field, cell)
		number, _ := value.(int64)
		switch {
		case c.qualifiesSKU:
			problem = cmp.Or(problem, t.readSKUQualifier(r, c, rowIndex))
		case c.Field == "sku":
			r.SKU = norm.NFC.String(removeInvisible(cell))
			r.warnIfEscaped()
			if !r.skuIsExportedText || !scientificNumber.MatchString(cell) {
				problem = cmp.Or(problem, t.checkSKUCell(cell, r.skuIsMarkedAsText))
			}
		case c.isQuantity() && !isPlainInteger(cell) && unlimitedQuantity.MatchString(cell) && !t.IsRestock:
			problem = nil
			r.markUntracked(c)
		case problem != nil: // It is reported below.
		case fieldKinds[c.Field] == kindLocationOrCondition:
			r.labels = append(r.labels, cell)
			if c.Field == "place" && r.location == "" {
				r.location = cell
			}
		case c.Field == "name":
			r.Name = cleanName(cell)
		case c.Field == "metadata":
			r.metadata = value.(jsontext.Value).String()
		case c.Field == "counted_at":
			r.CountedAt, problem = toMovementTime(value.(string), cell)
			if !t.IsCount && problem != nil { // Some systems write 1900 for an item that was never counted.
				r.CountedAt, problem = 0, nil
			}
		case c.Field == "happened_at":
			problem = t.setArrival(r, value.(string), cell)
		case c.Field == "exported_at":
			r.ExportedAt = cell
		case c.Field == ExportedPolicyField:
			r.Exported = &ExportedPolicy{cell: cell}
		case c.Field == "exported_available" || c.Field == "exported_on_hand":
			if exported, problem := t.parseInteger(cell); problem == nil {
				number, _ = strconv.ParseInt(exported, 10, 64)
				quantities[c.Field] = &number
			}
		case c.apiField() == "on_hand" || c.Field == "booked":
			quantities[c.Field] = addOptional(quantities[c.Field], &number)
		default:
			if r.Policy == nil { // Most files have no policy columns, so their rows need no map.
				r.Policy = make(map[string]any, min(r.filledCellCount, len(columns)))
			}
			r.Policy[c.Field] = value
		}
		if c.isQuantity() && number > 0 {
			r.trackingMarks |= markedLimited
		}
		r.hasInvalidQuantity = r.hasInvalidQuantity || (problem != nil && c.isQuantity())
		switch {
		case problem == nil:
		case isMalformed:
		case cell == uncalculatedFormulaMarker:
			t.addError(r, t.cellError(c, "is "+problem.text))
		default:
			t.addError(r, t.problemError(c, cell, problem))
		}
	}
	if isMalformed && r.cellCount == 1 && !t.isJSON && r.SKU != "" {
		r.SkipReason = "a line of text without a quantity"
	}
	r.table = t
	r.setQuantities(quantities)
	r.markIfNotStocked(rowIndex, columns)
	if t.restocksExportedLevel(quantities) {
		r.RestockIsUnedited = true
		r.InitialOrRestockUnits = new(int64(0))
	}
	r.AvailableWasEdited = !t.isJSON && availableWasEdited(quantities)
}

// parseCell converts a cell that is not empty to the value of its field, or describes why the cell is invalid.
func (t *table) parseCell(field, cell string) (value any, problem *cellProblem) {
	kind := fieldKinds[field]
	switch {
	case cell == uncalculatedFormulaMarker:
		return "", &cellProblem{text: "a formula without a calculated value: open the file in a spreadsheet application and save it again"}
	case (kind == kindQuantity || kind == kindDeduction) && isNotStocked(cell):
		return int64(0), nil
	case kind.isNumeric():
		digits, problem := t.parseInteger(cell)
		if len(digits) > maxNumberLength {
			problem = &cellProblem{text: "which is too large"}
		}
		number, _ := strconv.ParseInt(digits, 10, 64) // Invalid digits have caused a problem.
		return number, problem
	case kind == kindBoolean:
		if !isBoolean(cell) {
			problem = &cellProblem{text: "but must be true or false"}
		}
		return isTrue(cell), problem
	case kind == kindTime:
		return t.parseTime(cell, field)
	case kind == kindJSON:
		return jsontext.Value(canonicalJSON(cell)), nil
	case kind == kindChoice:
		return strings.ToLower(cell), nil
	}
	return cell, nil
}

// setQuantities derives the row's stock figures from its quantity cells, which are keyed by field.
func (r *Row) setQuantities(quantities map[string]*int64) {
	unsellable := quantities["unsellable"]
	onHand := deduct(quantities["on_hand"], unsellable)
	stock := deduct(quantities["stock"], unsellable)
	counted := deduct(quantities["counted"], unsellable)
	previous := deduct(quantities["was"], unsellable)
	stated := cmp.Or(quantities["available"], quantities["on_hand"], quantities["stock"], quantities["counted"], quantities["was"])
	if stated != nil {
		r.statedUnits = *stated
	}

	if available := quantities["available"]; available != nil {
		r.InitialOrRestockUnits = new(*available + r.safetyStock()) // Available units do not include the safety stock.
		r.addedSafetyStock = r.safetyStock()
	} else {
		units := cmp.Or(onHand, stock, counted, previous)
		reserved := quantities["reserved"]
		r.InitialOrRestockUnits = deduct(units, reserved)
		if reserved != nil { // The excess is the part of the reserved units that deduct has not subtracted.
			r.excessReserved = max(*reserved, -*reserved)
		}
		if units != nil {
			r.excessReserved -= *units - *r.InitialOrRestockUnits
		}
	}
	// The stock on hand of an export includes sold units, so a new SKU gets it only if someone has entered it.
	if exported := quantities["exported_on_hand"]; onHand != nil && exported != nil && *onHand != *exported {
		if !availableWasEdited(quantities) || *onHand < *r.InitialOrRestockUnits {
			r.InitialOrRestockUnits = onHand
			r.addedSafetyStock = 0
		}
	}
	r.previousOnHand = cmp.Or(previous, onHand)
	if reserved := quantities["reserved"]; reserved != nil {
		r.Reserved = max(*reserved, -*reserved)
	}
	r.Booked = quantities["booked"]
	r.ExportedOnHand = quantities["exported_on_hand"]
	r.Counted = counted
	if counted == nil && previous == nil {
		r.Counted = onHand
		r.CountedFromOnHandColumn = true
		if onHand != nil && r.ExportedOnHand != nil && *onHand == *r.ExportedOnHand && r.CountedAt == 0 {
			r.Counted = nil // The row is from an export, and nobody has entered a count.
		}
	}
}

// restocksExportedLevel reports whether the quantity of a restock row is a cell of an export that nobody has edited. It
// returns false for the exports of earlier releases, which lack exported_on_hand.
func (t *table) restocksExportedLevel(quantities map[string]*int64) bool {
	units := quantities["stock"] // A restock maps its quantity column to this field, whatever the heading.
	if !t.IsRestock || units == nil || *units == 0 || quantities["exported_on_hand"] == nil {
		return false
	}
	field, _ := matchHeading(t.columnFor("stock").Heading)
	exported := quantities["exported_"+field]
	return exported != nil && *units == *exported
}

// availableWasEdited reports whether the available units of an exported row differ from those that were exported. The
// exports of earlier releases do not record those, so an edit shows only if more units are available than on hand.
func availableWasEdited(quantities map[string]*int64) bool {
	available := quantities["available"]
	onHand := quantities["on_hand"]
	if exported := quantities["exported_available"]; available != nil && exported != nil {
		return *available != *exported
	}
	return available != nil && onHand != nil && quantities["booked"] != nil && *available > *onHand
}

// deduct subtracts the absolute value of deduction from units, down to zero at most. It returns units unchanged if
// either number is nil, or if units is negative.
func deduct(units, deduction *int64) *int64 {
	if units == nil || deduction == nil || *units < 0 {
		return units
	}
	absolute := max(*deduction, -*deduction)
	return new(max(0, *units-absolute))
}

// addOptional adds two numbers that may be nil. It returns nil only if both are nil.
func addOptional(a, b *int64) *int64 {
	if a == nil || b == nil {
		return cmp.Or(a, b)
	}
	return new(max(-maxSum, min(*a+*b, maxSum)))
}

// cleanName returns a product name as an import stores it.
func cleanName(text string) string { return abbreviate(removeInvisible(text), maxNameBytes) }

// addNameToMetadata stores the row's product name in its metadata.
func (r *Row) addNameToMetadata() {
	if r.Name != "" && r.Name != cleanName(api.NameIn([]byte(r.metadata))) {
		r.metadata = metadataWithName(r.metadata, r.Name)
	}
}

// metadataWithName sets the member "name" of a JSON object, which may be an empty string. It returns metadata unchanged
// if that is not an object.
func metadataWithName(metadata, name string) string {
	if metadata == "" { // Most rows have no other metadata.
		return `{"name":` + quoteJSON(name) + "}"
	}
	var members map[string]json.RawMessage
	if err := json.Unmarshal([]byte(metadata), &members); err != nil || members == nil {
		return metadata
	}
	members["name"] = json.RawMessage(quoteJSON(name))
	encoded, _ := json.Marshal(members) // All members are valid JSON.
	return canonicalJSON(string(encoded))
}

// canonicalJSON returns a cell that contains JSON in canonical form. It returns any other cell as a JSON string, which
// the API then rejects.
func canonicalJSON(cell string) string {
	value := jsontext.Value(cell)
	if value.Canonicalize(jsontext.CanonicalizeRawInts(false), jsontext.CanonicalizeRawFloats(false)) != nil {
		return quoteJSON(cell)
	}
	return string(value)
}

// quoteJSON returns the text as a JSON string.
func quoteJSON(text string) string {
	encoded, _ := jsontext.AppendQuote(nil, text) // Invalid UTF-8 is replaced.
	return string(encoded)
}
