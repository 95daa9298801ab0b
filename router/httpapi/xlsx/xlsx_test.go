package xlsx

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/xuri/excelize/v2"
)

// writeAndOpen writes a table of one column, and opens the workbook.
func writeAndOpen(t *testing.T, maxRows int, values ...any) *excelize.File {
	t.Helper()
	var file bytes.Buffer
	w, err := NewWriter(&file, "Table", []Column{{Heading: "Value", IsText: true}})
	if err != nil {
		t.Fatal(err)
	}
	w.maxRows = maxRows
	for _, value := range values {
		if err := w.WriteRow(value); err != nil {
			t.Fatal(err)
		}
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	book, err := excelize.OpenReader(&file)
	if err != nil {
		t.Fatal(err)
	}
	return book
}

func TestTextStaysText(t *testing.T) {
	for _, text := range []string{
		"000417", "1E5", "=7*6", "a;=7*6", "-2+3", "'a", " a ", `<a>&"]]>`, "a\tb\nc\r\nd", "\x00\x1b[2J\u009b\u202e\uffff",
		"_x000D_", "_x005F_", "_x0041_x0042_", "_x0041\x01", "_x9_", "TEE_xl", "🧦", strings.Repeat("ä", excelize.TotalCellChars),
	} {
		book := writeAndOpen(t, 2, text)
		got, err := book.GetCellValue("Table", "A2")
		kind, _ := book.GetCellType("Table", "A2")
		if err != nil || got != text || kind != excelize.CellTypeInlineString {
			t.Errorf("%.40q was read as %.40q of type %d with error %v, want the same text", text, got, kind, err)
		}
	}
}

func TestLongTextIsShortened(t *testing.T) {
	want := strings.Repeat("🧦", excelize.TotalCellChars/2) + "…"
	if got := fitIntoCell(strings.Repeat("🧦", excelize.TotalCellChars)); got != want {
		t.Errorf("the text has %d bytes, want %d", len(got), len(want))
	}
}

func TestNumbersAndTimes(t *testing.T) {
	at := time.Date(2026, 11, 27, 20, 0, 1, 999e6, time.FixedZone("", 3600))
	book := writeAndOpen(t, 3, int64(-1e12), at)
	for cell, want := range map[string]string{"A2": "-1000000000000", "A3": "2026-11-27 20:00:01"} {
		got, _ := book.GetCellValue("Table", cell)
		if kind, _ := book.GetCellType("Table", cell); got != want || kind != excelize.CellTypeUnset {
			t.Errorf("%s is %q of type %d, want the number %s", cell, got, kind, want)
		}
	}
}

func TestLongTableContinuesOnFurtherSheets(t *testing.T) {
	book := writeAndOpen(t, 3, "a", "b", "c", "d", "e")
	var got []string
	for _, name := range book.GetSheetList() {
		rows, _ := book.GetRows(name)
		panes, _ := book.GetPanes(name)
		got = append(got, fmt.Sprint(name, rows, panes.Freeze))
	}
	want := []string{"Table[[Value] [a] [b]] true", "Table 2[[Value] [c] [d]] true", "Table 3[[Value] [e]] true"}
	if !slices.Equal(got, want) {
		t.Errorf("the sheets are %q, want %q", got, want)
	}
}

func TestRowsAreSentBeforeClose(t *testing.T) {
	var file bytes.Buffer
	w, err := NewWriter(&file, "Table", []Column{{Heading: "Value"}})
	for i := int64(0); err == nil && file.Len() == 0 && i < 50_000; i++ {
		err = w.WriteRow(i)
	}
	if err != nil || file.Len() == 0 {
		t.Errorf("the writer has sent %d bytes with error %v, want it to stream the rows", file.Len(), err)
	}
}

func TestColumnsAreInAscendingOrder(t *testing.T) {
	w, err := NewWriter(io.Discard, "Table", []Column{{Heading: "A", IsText: true}, {Heading: "B"}, {Heading: "C", IsText: true}})
	if err != nil {
		t.Fatal(err)
	}
	got := regexp.MustCompile(`min="\d+"`).FindAllString(string(w.sheetStart), -1)
	if want := []string{`min="1"`, `min="2"`, `min="3"`}; !slices.Equal(got, want) {
		t.Errorf("the columns are %v, want %v", got, want)
	}
}

func TestPeriodFollowsTheSheetsOfTheTable(t *testing.T) {
	var file bytes.Buffer
	w, err := NewWriter(&file, "Table", []Column{{Heading: "Value"}})
	if err != nil {
		t.Fatal(err)
	}
	w.maxRows = 2
	since := time.Date(2027, time.March, 1, 0, 0, 0, 0, time.FixedZone("Asia/Tokyo", 9*60*60))
	w.SetPeriod(since, since.Add(36*time.Hour))
	if err := errors.Join(w.WriteRow("a"), w.WriteRow("b"), w.Close()); err != nil {
		t.Fatal(err)
	}
	book, err := excelize.OpenReader(&file)
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, sheet := range book.GetSheetList() {
		rows, _ := book.GetRows(sheet) // An error leaves the rows empty.
		got = append(got, fmt.Sprint(sheet, rows))
	}
	want := []string{
		"Table[[Value] [a]]", "Table 2[[Value] [b]]",
		"Period[[From (Asia/Tokyo) Until (Asia/Tokyo)] [2027-03-01 00:00:00 2027-03-02 12:00:00]]",
	}
	if !slices.Equal(got, want) {
		t.Errorf("the sheets are %q, want %q", got, want)
	}
}
