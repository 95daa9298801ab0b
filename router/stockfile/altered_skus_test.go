package stockfile

import (
	"slices"
	"testing"

	"github.com/xuri/excelize/v2"

	"stockade/router/api"
)

// checkSKUAndWarning checks the SKU of a file's first row, and whether the row has a warning.
func checkSKUAndWarning(t *testing.T, file, wantSKU string, warning *api.ImportWarning, wantWarning bool) {
	t.Helper()
	f, err := readWithParameters(file, "")
	if err != nil {
		t.Fatal(err)
	}
	r := f.Rows[0]
	if warns := slices.Contains(r.NewSKUWarnings, warning); r.SKU != wantSKU || r.Errors != nil || warns != wantWarning {
		t.Errorf("got SKU %q, errors %v and a warning: %v; want %q, no errors and a warning: %v",
			r.SKU, r.Errors, warns, wantSKU, wantWarning)
	}
}

func TestNumericSKUs(t *testing.T) {
	type storedNumber string // The text of a numeric cell in the XML, as programs other than spreadsheets write it.
	for name, test := range map[string]struct {
		cell        any
		wantSKU     string
		wantWarning bool
	}{
		"a typed zero is gone":        {7.2, "7.2", true},
		"a stored zero is not shown":  {storedNumber("7.20"), "7.2", true},
		"stored leading zeros":        {storedNumber("00417"), "417", true},
		"a rounding format":           {formattedNumber{7.25, "0.0"}, "7.3", true},
		"displayed with decimals":     {formattedNumber{7, "0.00"}, "7", true},
		"displayed in groups":         {formattedNumber{12345, "00 000"}, "12345", true},
		"more digits than Excel has":  {1234567890123450, "1234567890123450", true},
		"text":                        {"7.20", "7.20", false},
		"text without a zero":         {"7.2", "7.2", false},
		"text with spaces":            {" 417 ", "417", false},
		"a whole number":              {417, "417", false},
		"a whole number with a point": {storedNumber("417.0"), "417", false},
		"a barcode":                   {4006381333931, "4006381333931", false},
		"a barcode with an exponent":  {formattedNumber{4006381333931, "0.00E+00"}, "4006381333931", false},
		"a barcode with decimals":     {formattedNumber{4006381333931, "0.00"}, "4006381333931", false},
		"a barcode in groups":         {formattedNumber{4006381333931, "#,##0"}, "4006381333931", false},
		"a format with decimals":      {formattedNumber{7.2, "0.00"}, "7.20", false},
		"a format with leading zeros": {formattedNumber{417, "00000"}, "00417", false},
		"a format with a prefix":      {formattedNumber{12, `"ART-"0000`}, "ART-0012", false},
	} {
		t.Run(name, func(t *testing.T) {
			parts := []any{[]any{"SKU", "Qty", "Price"}, []any{test.cell, 5, 9.5}}
			if number, isStored := test.cell.(storedNumber); isStored {
				parts = append(parts, func(f *excelize.File) error { return f.SetCellDefault("Sheet1", "A2", string(number)) })
			}
			checkSKUAndWarning(t, buildWorkbook(t, parts...), test.wantSKU, numericSKUWarning, test.wantWarning)
		})
	}
}

func TestSKUsWithHTMLEntities(t *testing.T) {
	for sku, wantWarning := range map[string]bool{
		"B&amp;W": true, "5&quot;": true, "KID&#39;S": true, "KID&#x27;S": true, "CAF&Eacute;": true,
		"B&W": false, "R&D;2": false, "A&note;": false, "A&amp": false,
	} {
		for _, file := range []string{"SKU,Qty\n" + sku + ",5\n", `[{"sku":"` + sku + `","stock_quantity":5}]`} {
			checkSKUAndWarning(t, file, sku, escapedSKUWarning, wantWarning)
		}
	}
}
