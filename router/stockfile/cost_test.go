package stockfile

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
)

const stockHeadingsXML = `<row><c t="str"><v>SKU</v></c><c t="str"><v>Qty</v></c></row>`

// numberedLines repeats a pattern, in which # stands for the line number. The first line is 2.
func numberedLines(pattern string, count int) string {
	var text strings.Builder
	for i := range count {
		text.WriteString(strings.ReplaceAll(pattern, "#", fmt.Sprint(i+2)))
	}
	return text.String()
}

func stockWorkbook(t *testing.T, rows string) string {
	return workbookWithSheet(t, "<worksheet><sheetData>"+stockHeadingsXML+rows+"</sheetData></worksheet>")
}

const stockRowXML = `<row r="#"><c t="inlineStr"><is><t>Mug-#</t></is></c><c><v>5</v></c></row>`

func allocationsOfRead(data string, o Options) (allocations float64, file *File, err error) {
	allocations = testing.AllocsPerRun(1, func() { file, err = Read(strings.NewReader(data), o) })
	return allocations, file, err
}

// TestEmptyRowsAndCellsAllocateNothing also checks that the row below them keeps its line number.
func TestEmptyRowsAndCellsAllocateNothing(t *testing.T) {
	text := func(emptyRow string) func(int) string {
		return func(count int) string { return "sku,qty\n" + strings.Repeat(emptyRow, count) + "Mug,5\n" }
	}
	sheet := func(emptyRow string) func(int) string {
		return func(count int) string {
			return stockWorkbook(t, numberedLines(emptyRow, count)+strings.ReplaceAll(stockRowXML, "#", fmt.Sprint(count+2)))
		}
	}
	for name, build := range map[string]func(int) string{
		"empty lines":           text("\n"),
		"separators":            text(" , ,\r\n"),
		"quoted cells":          text(`"",""` + "\n"),
		"omitted rows":          sheet(""),
		"formatted rows":        sheet(`<row r="#" ht="20" hidden="false"/>`),
		"visible rows":          sheet(`<row r="#" hidden="0"></row>`),
		"single quotes":         sheet(`<row r='#' hidden='0'><c r='A#' s='1'/></row>`),
		"formatted cells":       sheet(`<row r="#"><c r="A#" s="1"/><c r="B#" s="1"></c></row>`),
		"cells without a place": sheet(`<row r="#"><c s="1"/><c s="1" /></row>`),
	} {
		const few, many = 100, 10_100
		baseline, _, _ := allocationsOfRead(build(few), Options{})
		allocations, file, err := allocationsOfRead(build(many), Options{})
		if err != nil || len(file.Rows) != 1 || file.Rows[0].LineNumbers[0] != many+2 {
			t.Fatalf("%s: Read returned %+v, %v, want one row in line %d", name, file.Rows, err, many+2)
		}
		// The allocations for the headings vary a little.
		if perRow := (allocations - baseline) / (many - few); perRow > 0.5 {
			t.Errorf("%s: an empty row takes %.1f allocations, want none", name, perRow)
		}
	}
}

func TestEmptyCellsOfTextKeepTheirPlaces(t *testing.T) {
	for _, count := range []int{1, 2, 3, 500, maxColumns + 5, 3 * maxColumns} {
		s := &textScanner{separator: ",", quote: `"`}
		cells, rest := s.splitRow("a"+strings.Repeat(",", count)+"b,,\nc", false)
		isInPlace := count > maxColumns || cells[count] == "b"
		if len(cells) != min(count+3, maxColumns+1) || !isInPlace || rest != "c" {
			t.Errorf("a row with %d separators before b has %d cells, and is followed by %q", count, len(cells), rest)
		}
	}
}

func TestMergedCellReachesEmptyRows(t *testing.T) {
	rows := `<row r="100"><c t="str"><v>A</v></c><c><v>5</v></c></row><row r="101"/><row r="102"/>`
	merged := `<mergeCells><mergeCell ref="A100:A102"/><mergeCell ref="B100:B102"/></mergeCells>`
	data := workbookWithSheet(t, "<worksheet><sheetData>"+stockHeadingsXML+rows+"</sheetData>"+merged+"</worksheet>")
	file, err := Read(strings.NewReader(data), Options{})
	if err != nil || fmt.Sprint(file.Rows[0].LineNumbers) != "[100 101 102]" {
		t.Errorf("Read returned %+v, %v, want one row from three lines", file.Rows, err)
	}
}

func TestReadStopsWhenCanceled(t *testing.T) {
	const rowCount = 3000
	for name, data := range map[string]string{
		"text":     "sku,qty\n" + numberedLines("Mug-#,5\n", rowCount),
		"JSON":     numberedLines(`{"sku":"Mug-#","on_hand":5}`+"\n", rowCount),
		"workbook": stockWorkbook(t, numberedLines(stockRowXML, rowCount)),
	} {
		claims := 0 // Each stored row claims memory.
		_, err := Read(strings.NewReader(data), Options{
			ClaimMemory: func(int64) error {
				claims++
				return nil
			},
			CheckCanceled: func() error {
				if claims > rowCount/3 {
					return context.Canceled
				}
				return nil
			},
		})
		if !errors.Is(err, context.Canceled) || claims > rowCount/2 {
			t.Errorf("%s: Read returned %v after %d claims, want the cancellation after about %d", name, err, claims, rowCount/3)
		}
	}
}

func TestWorkbookThatLacksMemoryIsRejectedEarly(t *testing.T) {
	const rowCount = 5 * forecastRows
	data := stockWorkbook(t, numberedLines(stockRowXML, rowCount))
	errFull := errors.New("out of memory")
	var needed int64
	read := func(limit int64) (claims int, err error) {
		_, err = Read(strings.NewReader(data), Options{ClaimMemory: func(bytes int64) error {
			claims++
			if bytes > limit {
				return errFull
			}
			needed = bytes
			return nil
		}})
		return claims, err
	}
	if _, err := read(1 << 40); err != nil {
		t.Fatal(err)
	}
	exact := needed
	if _, err := read(exact); err != nil {
		t.Errorf("with just enough memory, Read returned %v", err)
	}
	if claims, err := read(exact * 98 / 100); !errors.Is(err, errFull) || claims > 2*forecastRows {
		t.Errorf("with too little memory, Read returned %v after %d claims, want an error after about %d", err, claims, forecastRows)
	}
}

// largestClaim returns the most memory that the reading of a valid file claims.
func largestClaim(t *testing.T, data string) (largest int64) {
	t.Helper()
	_, err := Read(strings.NewReader(data), Options{ClaimMemory: func(bytes int64) error {
		largest = max(largest, bytes)
		return nil
	}})
	if err != nil {
		t.Fatal(err)
	}
	return largest
}

// TestForecastClaimsNoMoreThanFileNeeds compares the largest claim with the memory that is in use at the end.
func TestForecastClaimsNoMoreThanFileNeeds(t *testing.T) {
	stock := numberedLines(stockRowXML, forecastRows+200)
	withRows := func(cells string) string {
		return stockWorkbook(t, stock+strings.Repeat("<row>"+cells+"</row>", 500))
	}
	const unit = `<c t="str"><v>pcs</v></c>`
	for name, data := range map[string]string{
		"row numbers and units": withRows(`<c/><c/><c><v>7</v></c>` + unit),
		"empty formulas":        withRows(`<c t="str"><f>D1</f><v></v></c><c/>` + unit),
		"empty shared strings":  withRows(`<c t="s"><v>0</v></c><c/>` + unit),
		"empty inline strings":  withRows(`<c t="inlineStr"><is><t> </t></is></c><c/>` + unit),
		"dashes":                withRows(`<c t="str"><v>-</v></c><c t="str"><v>-</v></c>`),
		"repeated headings":     withRows(`<c t="str"><v>SKU</v></c><c t="str"><v>Qty</v></c>`),
		"SKUs without quantity": withRows(`<c t="s"><v>1</v></c><c/>` + unit),
		"shorter SKUs":          withRows(`<c t="str"><v>M</v></c><c><v>5</v></c>`),
		"covered quantities": workbookWithSheet(t, "<worksheet><sheetData>"+stockHeadingsXML+stock+"</sheetData>"+
			`<mergeCells><mergeCell ref="B1100:B1200"/></mergeCells></worksheet>`),
	} {
		var largest int64
		file, err := Read(strings.NewReader(data), Options{ClaimMemory: func(bytes int64) error {
			largest = max(largest, bytes)
			return nil
		}})
		if err != nil {
			t.Fatalf("%s: Read returned %v", name, err)
		}
		if inUse := file.memory.bytes; largest > inUse {
			t.Errorf("%s: Read claimed %d bytes, want at most the %d that the file needs", name, largest, inUse)
		}
	}
}

func TestMergedRangesClaimMemory(t *testing.T) {
	const count = 1000
	claimWith := func(reference string) int64 {
		merged := "<mergeCells>" + strings.Repeat(`<mergeCell ref="`+reference+`"/>`, count) + "</mergeCells>"
		rows := stockHeadingsXML + numberedLines(stockRowXML, 100)
		return largestClaim(t, workbookWithSheet(t, "<worksheet><sheetData>"+rows+"</sheetData>"+merged+"</worksheet>"))
	}
	if growth := claimWith("C2:D2") - claimWith("C2:C2"); growth < count*memoryPerMergedRange {
		t.Errorf("%d merged ranges claim %d bytes, want %d each", count, growth, memoryPerMergedRange)
	}
}

func TestAllocationsPerRow(t *testing.T) {
	const rowCount = 2000
	for _, tc := range []struct {
		name, data string
		most       float64
	}{
		{"text", "sku,qty,low_at,max_per_buyer,safety_stock\n" + numberedLines("Mug-#,5,0,0,0\n", rowCount), 65},
		{"workbook", stockWorkbook(t, numberedLines(stockRowXML, rowCount)), 120},
	} {
		allocations, _, err := allocationsOfRead(tc.data, Options{})
		if err != nil || allocations/rowCount > tc.most {
			t.Errorf("%s: a row takes %.0f allocations (%v), want at most %.0f", tc.name, allocations/rowCount, err, tc.most)
		}
	}
}
