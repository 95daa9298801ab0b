package stockfile

import (
	"regexp"

	"stockade/router/api"
)

// problemConvertedToDate describes a SKU that a spreadsheet has turned into a date.
const problemConvertedToDate = "which a spreadsheet converted to a date: format the column as text, and enter the SKU again"

// skuCheck recognizes a cell in the SKU column that is probably not a valid SKU.
type skuCheck struct {
	pattern *regexp.Regexp
	problem string
	hint    *api.Hint
	// appliesToMarkedText enables the check for cells that are marked as text, and appliesToJSON for JSON files.
	appliesToMarkedText, appliesToJSON bool
	// suggestsApostrophe adds advice on how to import the cell anyway.
	suggestsApostrophe bool
}

// skuChecks are tried in order, and the first match is reported.
var skuChecks = []skuCheck{
	{
		pattern:             regexp.MustCompile(`\x{FFFD}`),
		problem:             "which contains an invalid character: choose the file's encoding",
		hint:                encodingHint,
		appliesToMarkedText: true,
		appliesToJSON:       true,
	},
	{
		pattern:             regexp.MustCompile(`^\d([.,]\d+)?E\+\d\d$`),
		problem:             "a long number that a spreadsheet converted to scientific notation: in the original workbook, format the column as a number without decimals, or export the file again",
		appliesToMarkedText: true,
	},
	{
		pattern: regexp.MustCompile(`^(#[A-ZÜ/0]+[!?]|#?N/[AD]|#NV|NULL|null|[Nn]a[Nn]|None|-|\\N)$`),
		problem: "which looks like an error value or a placeholder for an empty cell",
	},
	{
		pattern:            regexp.MustCompile(`^\d{3,}\.0$`),
		problem:            "which looks like a number with a decimal place added by another program",
		suggestsApostrophe: true,
	},
	{
		pattern:            regexp.MustCompile(`^\d{1,2}(-|\. )(Jan|Feb|Mar|Mrz|Apr|Ma[iy]|Ju[nl]|Aug|Sep|O[ck]t|Nov|De[cz])$`),
		problem:            problemConvertedToDate,
		suggestsApostrophe: true,
	},
	{
		pattern:            regexp.MustCompile(`^[^\s,]*[\pL\d],\s?\pL[^\s,]*[-_\d][^\s,]*(,\s?[^\s,]+)*$|\n`),
		problem:            "which looks like several SKUs: put each SKU in its own row",
		suggestsApostrophe: true,
	},
	{
		pattern:            regexp.MustCompile(`^"[^"]*$`),
		problem:            "which has an unclosed quotation mark: close or remove it",
		suggestsApostrophe: true,
	},
}

// checkSKUCell describes why a cell is probably not a SKU, or returns nil if it is acceptable. isLiteral says that
// the cell was marked as text, for example with an apostrophe.
func (t *table) checkSKUCell(cell string, isLiteral bool) *cellProblem {
	for _, check := range skuChecks {
		if (t.isJSON && !check.appliesToJSON) || (isLiteral && !check.appliesToMarkedText) || !check.pattern.MatchString(cell) {
			continue
		}
		if check.suggestsApostrophe {
			return &cellProblem{text: check.problem + ". If this is the correct SKU, put an apostrophe (') before it"}
		}
		return &cellProblem{text: check.problem, hint: check.hint}
	}
	return nil
}
