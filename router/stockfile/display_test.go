package stockfile

import (
	"slices"
	"strings"
	"testing"

	"github.com/xuri/excelize/v2"
)

// TestSheetReaderAgreesWithExcelize compares the stored and displayed values of many kinds of cells in many formats.
func TestSheetReaderAgreesWithExcelize(t *testing.T) {
	var rows []any
	for _, format := range []string{"General", "@", "0", "0.00", "00000", `"<"@">"`, "d.m.yy", ";;;"} {
		var row []any
		for _, number := range []float64{0, 7, -7, 1.1, 46082, 9999999999, 12345678901, 4006381333931, 1e20} {
			row = append(row, formattedNumber{number, format})
		}
		rows = append(rows, row, []any{" a & <b> ", "007", nil, true, "a_x000D_b", "_x005F_x0041_", "a\r\n\x01_b", "12"}, []any{})
		line := len(rows) - 1
		rows = append(rows, func(f *excelize.File) error {
			style, _ := f.NewStyle(&excelize.Style{CustomNumFmt: &format})
			return f.SetRowStyle("Sheet1", line, line, style)
		})
	}
	const handwritten = `<worksheet><sheetData><row r="2"><c/><c t="b"><v>1</v></c><c s="1"></c><c t="e"><v>#N/A</v></c>
<c r="F2" t="d"><v>2027-01-05T12:00:00Z</v></c><c r="G2"/><c r="H2"><v>1.10</v></c><c t="s"><v>9</v></c><c/></row><row r="3"/><row/>
<row><c t="inlineStr"><is><r><t>東</t></r><r><t>京 </t></r><rPh><t>とう</t></rPh></is></c><c t="str"><f>A1</f><v>_x0041_</v></c>
<c t="str"><v><![CDATA[<c/></row>]]></v></c></row></sheetData></worksheet>`
	for _, data := range []string{
		buildWorkbook(t, rows...), workbookWithSheet(t, handwritten), workbookWithSheet(t, withNamespacePrefix(sampleSheetXML)),
	} {
		file, err := excelize.OpenReader(strings.NewReader(data))
		if err != nil {
			t.Fatal(err)
		}
		name := file.GetSheetName(0)
		wantStored, _ := file.GetRows(name, excelize.Options{RawCellValue: true})
		wantDisplayed, _ := file.GetRows(name)
		book := newWorkbook(file, func() error { return nil })
		if err := book.readSharedStrings(); err != nil {
			t.Fatal(err)
		}
		reader := book.openSheet(name, &table{File: File{memory: new(memoryMeter)}})
		var gotCells int
		for row := range reader.allLines {
			for _, cell := range row.cells {
				stored, displayed := cellAt(wantStored[row.line-1], cell.index), cellAt(wantDisplayed[row.line-1], cell.index)
				if cell.stored != stored || cell.displayed != displayed {
					t.Errorf("line %d has the cell %+v, want %q, displayed as %q", row.line, cell, stored, displayed)
				}
				gotCells += min(1, len(cell.stored))
			}
		}
		wantCells := len(filter(slices.Concat(wantStored...), func(cell string) bool { return cell != "" }))
		if reader.err != nil || gotCells != wantCells {
			t.Errorf("the reader found %d values (%v), want %d", gotCells, reader.err, wantCells)
		}
	}
}
