package stockfile

import (
	"cmp"
	"encoding/xml"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

// This file computes the text that a spreadsheet application displays for a cell.

const (
	// maxPlainDigits is the length of the longest integer that a plain style is certain to display in full.
	maxPlainDigits = 10
	// maxBytesFormattedAtOnce limits the copies of a row's texts, which may all be one long shared string.
	maxBytesFormattedAtOnce = 64 << 10
)

// plainFormats contains the number formats that display text and short integers as they are stored, by their built-in ID.
var plainFormats = map[int]string{0: "general", 1: "0", 49: "@"}

// findPlainStyles returns the indexes of the cell styles that have one of plainFormats.
func (b *workbook) findPlainStyles() map[int]bool {
	plain := map[int]bool{0: true} // excelize never applies the format of the default style.
	if b.Styles == nil || b.Styles.CellXfs == nil {
		return plain
	}
	codes := maps.Clone(plainFormats)
	if b.Styles.NumFmts != nil {
		for _, format := range slices.Backward(b.Styles.NumFmts.NumFmt) { // The first definition of an ID applies.
			codes[format.NumFmtID] = strings.ToLower(cmp.Or(format.FormatCode16, format.FormatCode))
		}
	}
	plainCodes := slices.Collect(maps.Values(plainFormats))
	for index, style := range b.Styles.CellXfs.Xf {
		formatID := *cmp.Or(style.NumFmtID, new(0))
		if slices.Contains(plainCodes, codes[formatID]) {
			plain[index] = true
		}
	}
	return plain
}

// needsFormatting reports whether a cell may be displayed differently than it is stored.
func (b *workbook) needsFormatting(cell *sheetCell) bool {
	switch {
	case cell.valueType == "str": // excelize never formats the text that a formula returns.
		return false
	case !b.plainStyles[cell.style]:
		return true
	case cell.isNumeric():
		return !isPlainInteger(cell.stored) || len(cell.stored) > maxPlainDigits
	}
	return !cell.isText()
}

// setDisplayedValues sets the displayed value of each cell of a row.
func (b *workbook) setDisplayedValues(sheet string, cells []sheetCell) error {
	var pending []*sheetCell
	pendingBytes := 0
	for i := range cells {
		cell := &cells[i]
		cell.displayed = cell.stored
		if b.needsFormatting(cell) {
			pending = append(pending, cell)
			pendingBytes += len(cell.stored)
		}
		if pendingBytes > maxBytesFormattedAtOnce || pending != nil && i == len(cells)-1 {
			if err := b.format(sheet, pending); err != nil {
				return err
			}
			pending, pendingBytes = nil, 0
		}
	}
	return nil
}

// format applies the number formats of some cells. excelize can format only the cells of a sheet, so the sheet is
// briefly replaced with one row that has these cells.
func (b *workbook) format(sheet string, cells []*sheetCell) error {
	part := b.sheetParts[sheet]
	defer b.Pkg.Store(part, b.partContent(part))
	b.Pkg.Store(part, encodeRow(cells))
	rows, err := b.Rows(sheet)
	if err != nil {
		return err
	}
	rows.Next()
	displayed, err := rows.Columns()
	for i, cell := range cells {
		cell.displayed = cellAt(displayed, i)
	}
	return errors.Join(err, rows.Close())
}

// encodeRow returns the XML of a row that has the given cells side by side.
func encodeRow(cells []*sheetCell) []byte {
	content := []byte("<row>")
	for _, cell := range cells {
		valueType, value := cell.valueType, cell.stored
		content = append(content, `<c s="`...)
		content = strconv.AppendInt(content, int64(cell.style), 10)
		if cell.isText() {
			content = append(content, `" t="inlineStr"><is><t>`+escapeXML(escapeCharacters(value))+"</t></is></c>"...)
		} else {
			content = append(content, `" t="`+escapeXML(valueType)+`"><v>`+escapeXML(value)+"</v></c>"...)
		}
	}
	return append(content, "</row>"...)
}

// escapeCharacters is the inverse of unescapeCharacters.
func escapeCharacters(text string) string {
	return needsEscape.ReplaceAllStringFunc(text, func(match string) string {
		character, size := utf8.DecodeRuneInString(match)
		return fmt.Sprintf("_x%04X_%s", character, match[size:])
	})
}

// needsEscape matches a character that XML cannot hold, or the start of an escapedCharacter.
var needsEscape = regexp.MustCompile(`[\x00-\x1F\x{FFFE}\x{FFFF}]|_x`)

func escapeXML(text string) string {
	var escaped strings.Builder
	_ = xml.EscapeText(&escaped, []byte(text)) // A Builder never fails.
	return escaped.String()
}
