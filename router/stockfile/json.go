package stockfile

import (
	"encoding/json/jsontext"
	"errors"
	"io"
	"iter"
	"slices"
	"strings"
	"unicode/utf8"

	"stockade/router/api"
)

const (
	// maxJSONDepth limits how deeply nested objects are searched for SKUs and fields.
	maxJSONDepth = 6
	// maxJSONPrefixBytes limits the name of a nested object, which the name of each of its members repeats.
	maxJSONPrefixBytes = 256
)

// jsonRecord is a JSON object that becomes one row. Invalid input yields a record with an empty object and an error.
type jsonRecord struct {
	line    int
	object  string
	errors  []api.FieldError
	product *jsonProduct // The object of which the record is a variant, or nil.
}

// jsonMember is a member of an object. Its value is JSON text.
type jsonMember struct{ name, value string }

// readJSON loads JSON objects into the table. The objects may be on separate lines, concatenated, or in an array at any
// position in the response of a shop's API. In a file with one object per line, an invalid line affects only its own
// row.
func (t *table) readJSON(text string) error {
	records, err := t.parseJSONValues(text)
	if err != nil {
		trimmed := strings.TrimSpace(text)
		if isSingleDocument := trimmed[0] == '[' || strings.HasPrefix(trimmed, "{\n"); isSingleDocument {
			offset := min(int(err.ByteOffset), len(text)-1)
			line := 1 + strings.Count(text[:offset], "\n")
			return errorf("is not valid JSON at line %d: %v", line, describeSyntaxError(err))
		}
		records = t.parseJSONLines(text)
	}

	// The member names of all objects serve as the headings.
	var names []string
	columnIndexes := make(map[string]int) // The keys are the names in lower case.
	for _, record := range records {
		members := appendFlattened(nil, "", record.object, 0)
		if record.product != nil {
			members = append(members, record.product.members...)
		}
		for _, member := range members {
			key := strings.ToLower(member.name)
			if _, seen := columnIndexes[key]; !seen && len(names) < maxColumns/2 {
				columnIndexes[key] = len(names)
				names = append(names, member.name)
			}
		}
	}
	t.isJSON = true
	t.isStockadeFormat = slices.Contains(names, "on_hand") || slices.Contains(names, "booked")
	t.mapColumns(names, nil)
	if t.columnFor("sku") == nil { // With an empty SKU column, each row reports that its SKU is missing.
		t.mapColumns(append(names, "sku"), nil)
	}
	rows := t.jsonRows(records, columnIndexes)
	return t.storeRows(t.readFirstRows(rows), rows)
}

func describeSyntaxError(err *jsontext.SyntacticError) string {
	if errors.Is(err, io.ErrUnexpectedEOF) {
		return "unexpected end of input"
	}
	return err.Err.Error()
}

// exceedsRowLimit reports whether there are too many records. Parsing can then stop, because the file will be rejected.
func (t *table) exceedsRowLimit(records []jsonRecord) bool {
	return len(records) > MaxRows && !t.NoRowLimit
}

// parseJSONLines parses each line separately. An invalid line yields a record with an error.
func (t *table) parseJSONLines(text string) (records []jsonRecord) {
	for lineNumber := 1; text != "" && !t.exceedsRowLimit(records); lineNumber++ {
		var line string
		line, text, _ = strings.Cut(text, "\n")
		inLine, err := t.parseJSONValues(line)
		switch {
		case err == nil:
		case errors.Is(err, jsontext.ErrDuplicateName):
			inLine = recordsWithOneError(api.FieldAt(string(err.JSONPointer), "appears more than once"))
		default:
			inLine = recordsWithOneError(api.FieldAtf("", "is not valid JSON at byte %d of the line: %v", err.ByteOffset, describeSyntaxError(err)))
		}
		for _, record := range inLine {
			record.line = lineNumber
			records = append(records, record)
		}
	}
	return records
}

// recordsWithOneError returns a list with one record, which has only an error.
func recordsWithOneError(err api.FieldError) []jsonRecord {
	return []jsonRecord{{object: "{}", errors: []api.FieldError{err}}}
}

// parseJSONValues returns the records in a sequence of JSON values. A record gets the number of the line on which its
// value starts. Records from a list are numbered consecutively instead, because a list may be on a single line.
func (t *table) parseJSONValues(text string) (records []jsonRecord, _ *jsontext.SyntacticError) {
	decoder := jsontext.NewDecoder(strings.NewReader(text), jsontext.AllowInvalidUTF8(true))
	line := 1
	previousStart := 0
	for {
		raw, err := decoder.ReadValue()
		if err != nil {
			syntaxErr, _ := errors.AsType[*jsontext.SyntacticError](err) // It is nil at the end of the text.
			return records, syntaxErr
		}
		end := int(decoder.InputOffset())
		start := end - len(raw)
		line += strings.Count(text[previousStart:start], "\n")
		previousStart = start
		value := text[start:end]
		for _, element := range arrayElementsOrSelf(value) {
			found := t.findRecords(element, 0)
			if found == nil && element[0] == '{' {
				found = []jsonRecord{{object: element}}
			} else if found == nil {
				found = recordsWithOneError(api.FieldAt("", "must be an object"))
			}
			for _, record := range found {
				record.line = line
				if value[0] == '[' || len(found) > 1 {
					record.line = len(records) + 1
				}
				records = append(records, record)
				if t.exceedsRowLimit(records) {
					return records, nil
				}
			}
		}
	}
}

// findRecords returns the outermost objects in a value that have a SKU. If such an object has "variants" with SKUs, it
// returns the variants instead.
//
// An object whose only candidate for a SKU has a vague name, such as "reference", may be an order. Any nested objects
// with a SKU are then returned instead, because they are the lines of that order.
func (t *table) findRecords(value string, depth int) []jsonRecord {
	var nested, variants []jsonRecord
	skuRank := rankNone
	for name, child := range jsonChildren(value) {
		field, rank := t.fieldForColumn(name, "")
		isContainerOrBoolean := strings.ContainsAny(child[:1], "{[tf")
		switch {
		case field == "sku" && !isContainerOrBoolean:
			skuRank = max(skuRank, rank)
		case depth < maxJSONDepth && fieldKinds[name] != kindJSON && !t.exceedsRowLimit(nested):
			inChild := t.findRecords(child, depth+1)
			if name == "variants" && inChild != nil {
				variants = inChild
				product := t.newJSONProduct(value)
				for i := range variants {
					variants[i].product = product
				}
			}
			nested = append(nested, inChild...)
		}
	}
	if skuRank > rankPattern {
		nested = variants
	}
	if nested == nil && skuRank > rankNone {
		return []jsonRecord{{object: value}}
	}
	return nested
}

// jsonRows returns a row for each record. columnIndexes maps each member name, in lower case, to its column.
func (t *table) jsonRows(records []jsonRecord, columnIndexes map[string]int) rowSource {
	return func(yield func(*Row, []string) bool) {
		// In the API's own format, an unknown member is a mistake. Other programs' files have many.
		rejectUnknown := t.isStockadeFormat && t.ExplicitParameters["columns"] == ""
		for _, record := range records {
			r := &Row{LineNumbers: []int{record.line}, Errors: record.errors}
			cells := make([]string, len(t.columns))
			for _, member := range appendFlattened(nil, "", record.object, 0) {
				i, hasColumn := columnIndexes[strings.ToLower(member.name)]
				if hasColumn {
					cells[i] = jsonToCell(member.value, fieldKinds[t.columns[i].Field])
				}
				if rejectUnknown && (!hasColumn || !t.columns[i].isMapped()) {
					pointer := jsontext.Pointer("").AppendToken(member.name)
					r.Errors = append(r.Errors, api.FieldAt(string(pointer), "is not a known field: remove it"))
				}
			}
			if record.product != nil {
				record.product.passOn(t, r, cells, columnIndexes)
			}
			if !yield(r, cells) {
				return
			}
		}
	}
}

// jsonToCell converts a JSON value to the text of a cell.
func jsonToCell(value string, kind fieldKind) string {
	switch {
	case value == "null", value == "false" && kind == kindText: // Odoo writes false for an empty text.
		return ""
	case value[0] == '"' && strings.Contains(value, `\`) && utf8.ValidString(value): // Unquoting would hide invalid bytes.
		text, _ := jsontext.AppendUnquote(nil, value) // An unpaired surrogate is replaced.
		return string(text)
	case value[0] == '"':
		return value[1 : len(value)-1]
	case kind.isNumeric():
		return formatWithUnambiguousPoint(value)
	}
	return value
}

// arrayElementsOrSelf iterates over the elements of a JSON array. For any other value, it yields the value itself.
func arrayElementsOrSelf(value string) iter.Seq2[string, string] {
	if value[0] == '[' {
		return jsonChildren(value)
	}
	return func(yield func(name, element string) bool) { yield("", value) }
}

// jsonChildren iterates over the names and values in a JSON object, or over the elements of an array with empty names.
// It yields nothing for other values. The value must be valid JSON.
func jsonChildren(value string) iter.Seq2[string, string] {
	return func(yield func(name, child string) bool) {
		if value[0] != '{' && value[0] != '[' {
			return
		}
		decoder := jsontext.NewDecoder(strings.NewReader(value), jsontext.AllowInvalidUTF8(true))
		_, _ = decoder.ReadToken() // Skip the opening bracket.
		for decoder.PeekKind() != '}' && decoder.PeekKind() != ']' {
			name := ""
			if value[0] == '{' {
				token, _ := decoder.ReadToken()
				name = token.String()
			}
			raw, _ := decoder.ReadValue()
			end := int(decoder.InputOffset())
			if !yield(name, value[end-len(raw):end]) {
				return
			}
		}
	}
}

// appendFlattened appends the members of an object, up to maxColumns in total. The members of a nested object get names
// of the form outer.inner.
func appendFlattened(members []jsonMember, prefix, object string, depth int) []jsonMember {
	for name, value := range jsonChildren(object) {
		if len(members) >= maxColumns {
			break
		}
		mayDescend := depth < maxJSONDepth && len(prefix)+len(name) <= maxJSONPrefixBytes
		if value[0] == '{' && fieldKinds[name] != kindJSON && mayDescend {
			members = appendFlattened(members, prefix+name+".", value, depth+1)
		} else {
			members = append(members, jsonMember{prefix + name, value})
		}
	}
	return members
}
