package stockfile

import (
	"archive/zip"
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/xuri/excelize/v2"

	"stockade/internal/testutil/suite"
)

// TestOversizedWorkbookNamesItsLimit uses parts without content, so only their declared sizes can cause the error.
func TestOversizedWorkbookNamesItsLimit(t *testing.T) {
	for _, sizes := range [][]uint64{{600 << 20}, {200 << 20, 200 << 20}, {1, 1<<64 - 1}} {
		var data strings.Builder
		archive := zip.NewWriter(&data)
		for _, size := range sizes {
			if _, err := archive.CreateRaw(&zip.FileHeader{Name: "part.xml", UncompressedSize64: size}); err != nil {
				t.Fatal(err)
			}
		}
		archive.Close()
		checkExamples(t, []example{{"large parts", data.String(), "", "the file …limit of 256 MiB when uncompressed…"}})
	}
}

// TestOversizedSheetIsNotDecoded ends each sheet with damaged XML, which Read must not reach.
func TestOversizedSheetIsNotDecoded(t *testing.T) {
	suite.Require(t, suite.Slow)
	const (
		start = `<worksheet><sheetData><row><c t="str"><v>SKU</v></c><c t="str"><v>Qty</v></c></row>`
		end   = `<row><c></row></sheetData></worksheet>`
	)
	errFull := errors.New("out of memory")
	claim := func(bytes int64) error {
		if bytes > 100<<20 {
			return errFull
		}
		return nil
	}
	for want, rows := range map[string]string{
		errTooManyRows.Error(): strings.Repeat("<row><c><v>7</v></c><c><v>1</v></c></row>", MaxRows+1),
		"limit of 4 MiB":       strings.Repeat(" ", maxXMLTokenBytes),
		"1048576 rows":         strings.Repeat("<row/>", excelize.TotalRows),
		errFull.Error():        "<row>" + strings.Repeat("<c><v>1</v></c>", 800_000) + "</row>",
	} {
		_, err := Read(strings.NewReader(workbookWithSheet(t, start+rows+end)), Options{ClaimMemory: claim})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("Read returned %v, want %q", err, want)
		}
	}
}

// TestOversizedSheetIsNotSkipped has no quantity in the rows that are read before the forecast.
func TestOversizedSheetIsNotSkipped(t *testing.T) {
	suite.Require(t, suite.Slow)
	book := excelize.NewFile()
	_, err := book.NewSheet("Extra")
	err = errors.Join(err, book.SetSheetRow("Extra", "A1", &[]any{"SKU", "Qty"}), book.SetSheetRow("Extra", "A2", &[]any{"Mug", 5}))
	sheet, streamErr := book.NewStreamWriter("Sheet1")
	if err = errors.Join(err, streamErr); err != nil {
		t.Fatal(err)
	}
	err = sheet.SetRow("A1", []any{"SKU", "Qty"})
	for i := range MaxRows + 1 {
		row := []any{fmt.Sprint("Tee-", i)}
		if i >= forecastRows {
			row = append(row, 1)
		}
		err = errors.Join(err, sheet.SetRow(fmt.Sprint("A", i+2), row))
	}
	var data bytes.Buffer
	if err = errors.Join(err, sheet.Flush(), book.Write(&data)); err != nil {
		t.Fatal(err)
	}
	if _, err := Read(&data, Options{}); !errors.Is(err, errTooManyRows) {
		t.Errorf("Read returned %v, want %v", err, errTooManyRows)
	}
}

func TestPreparedRowsDoNotCountTowardRowLimit(t *testing.T) {
	suite.Require(t, suite.Slow)
	prepared := strings.Repeat(`<row><c t="s"><v>0</v></c><c t="s"><v>0</v></c></row>`, MaxRows+MaxRows/8)
	data := stockWorkbook(t, numberedLines(stockRowXML, forecastRows)+prepared)
	if file, err := Read(strings.NewReader(data), Options{}); err != nil || len(file.Rows) != forecastRows {
		t.Errorf("Read returned %d rows and %v, want %d rows", len(file.Rows), err, forecastRows)
	}
}

func TestAttachmentsMayHaveLongTexts(t *testing.T) {
	var data bytes.Buffer
	archive := zip.NewWriter(&data)
	for _, name := range []string{"xl/media/image1.bmp", "customXml/item1.xml"} {
		part, err := archive.CreateHeader(&zip.FileHeader{Name: name})
		if err != nil {
			t.Fatal(err)
		}
		fmt.Fprint(part, "<a>", strings.Repeat(" ", maxXMLTokenBytes), "<b/></a>")
	}
	archive.Close()
	parts, err := zip.NewReader(bytes.NewReader(data.Bytes()), int64(data.Len()))
	if err != nil {
		t.Fatal(err)
	}
	for _, part := range parts.File {
		if elements, err := scanPart(part); elements != 2 || err != nil {
			t.Errorf("scanPart(%s) = %d, %v, want 2 elements", part.Name, elements, err)
		}
	}
}
