package stockfile

import (
	"html"
	"regexp"
	"strings"

	"stockade/router/api"
)

// This file finds the SKUs that the program which wrote the file may have changed. Stockade cannot know the real SKU,
// so it imports such a row with a warning.

const (
	// maxExactDigits is the number of digits that a spreadsheet keeps of a number.
	maxExactDigits = 15
	// minBarcodeDigits is the length from which a spreadsheet displays a number in scientific notation by default.
	minBarcodeDigits = 12
)

var (
	numericSKUWarning = &api.ImportWarning{
		Code: api.ImportWarningPossiblyAlteredSKU,
		Detail: "The workbook has a number instead of text, so zeros, separators or digits may be missing, as in 7.2 for 7.20. " +
			"If a SKU is wrong, format its cell as text, and enter the SKU again.",
	}
	escapedSKUWarning = &api.ImportWarning{
		Code: api.ImportWarningPossiblyAlteredSKU,
		Detail: "The file has an HTML entity, such as &amp; for &, which the import does not decode. " +
			"If a SKU is wrong, replace the entity with its character.",
	}

	// possibleHTMLEntity matches text such as &amp; and &#39;, whether or not HTML defines the name.
	possibleHTMLEntity = regexp.MustCompile(`&#?[0-9A-Za-z]+;`)
)

// mayBeAlteredNumber reports whether the SKU that was read from a workbook's cell may differ from the one that was
// meant. marks are the marks of that cell.
func mayBeAlteredNumber(sku, displayed, stored string, marks cellMarks) bool {
	// People give a barcode any number format that shows its digits, so its separators and decimals mean nothing.
	isBarcode := len(sku) >= minBarcodeDigits && sku == digitsOf(sku)
	showsAllDigits := displayed != "" && !scientificNumber.MatchString(displayed)
	if !isBarcode && showsAllDigits && isNumber(stored) && trimSpace(sku) != trimSpace(displayed) {
		return true
	}
	if marks&markInexactAsText == 0 {
		return false
	}
	// A format such as 0.00 states how many zeros the SKU has, unless it rounds the number.
	number := roundStoredNumber(stored)
	formatAddsZeros := strings.Contains(number, ".") && sku != number && strings.Contains(sku, number)
	return !formatAddsZeros
}

// isInexactAsText reports whether a stored number may not show all characters that were entered. That is the case if it
// has decimals, leading zeros, or more digits than a spreadsheet keeps.
func isInexactAsText(stored string) bool {
	number := roundStoredNumber(stored)
	return strings.Contains(number, ".") || (len(number) > 1 && number[0] == '0') || len(number) > maxExactDigits
}

// warnIfEscaped gives a row a warning if its SKU contains an HTML entity.
func (r *Row) warnIfEscaped() {
	if !strings.Contains(r.SKU, "&") {
		return
	}
	for _, entity := range possibleHTMLEntity.FindAllString(r.SKU, -1) {
		// UnescapeString also decodes the start of an unknown name, such as &not in &note;, and then keeps the semicolon.
		if decoded := html.UnescapeString(entity); decoded == ";" || !strings.HasSuffix(decoded, ";") {
			r.NewSKUWarnings = append(r.NewSKUWarnings, escapedSKUWarning)
			return
		}
	}
}
