// Package xlsx streams a table as an Excel workbook. A text is always stored as a text cell, so a spreadsheet
// application never turns it into a number, a date or a formula.
//
// Package excelize writes the workbook, its styles and the heading row. This package inserts the other rows itself,
// for two reasons. The stream writer of excelize keeps all rows until the workbook is complete, in memory if there is
// no temporary directory, as in the container image. It also replaces the characters that XML cannot hold.
package xlsx

import (
	"archive/zip"
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"slices"
	"time"

	"github.com/xuri/excelize/v2"
)

// MediaType is the Content-Type of a workbook.
const MediaType = "application/vnd.openxmlformats-officedocument.spreadsheetml.sheet"

// sheetDirectory is the directory of the sheets in a workbook's archive.
const sheetDirectory = "xl/worksheets"

// periodSheet is the name of the sheet that SetPeriod adds.
const periodSheet = "Period"

// Column describes a column of a table.
type Column struct {
	Heading string
	Width   int  // The minimum width in characters. A column is always wide enough for its heading.
	IsText  bool // The application also keeps as text what the user types into the column.
	IsMuted bool // The column is gray, because users should not edit it. It is not locked, which would prevent sorting.
}

// Writer writes one table. Its memory does not depend on the number of rows. A table with more rows than a sheet can
// have continues on further sheets.
type Writer struct {
	archive *zip.Writer
	title   string
	columns []Column
	maxRows int // The limit for one sheet, including the heading row.

	styles, mutedStyles  styles
	sheetStart, sheetEnd []byte // The XML of a sheet before and after its data rows.

	sheet      io.Writer // The archive's file for the current sheet.
	sheetCount int
	rowCount   int // The number of rows in the current sheet.
	rowXML     []byte

	period []time.Time // The arguments of SetPeriod, or nil.
}

// styles holds the IDs of a workbook's cell styles.
type styles struct{ heading, text, number, time int }

// NewWriter starts a workbook whose first sheet is named title. The caller must call Close to complete it.
func NewWriter(out io.Writer, title string, columns []Column) (*Writer, error) {
	w := &Writer{archive: zip.NewWriter(out), title: title, columns: columns, maxRows: excelize.TotalRows}
	empty, err := w.emptyWorkbook(1)
	if err != nil {
		return nil, err
	}
	sheet, err := fs.ReadFile(empty, sheetPath(1))
	if err != nil {
		return nil, err
	}
	end := bytes.Index(sheet, []byte("</sheetData>"))
	if end < 0 {
		return nil, errors.New("the empty sheet has no element sheetData")
	}
	w.sheetStart, w.sheetEnd = sheet[:end], sheet[end:]
	return w, w.startSheet()
}

// WriteRow appends a row. Each value must be a string, an int64, a time.Time or nil. A time is shown in its own
// location. An empty string, the zero time and nil leave their cells empty.
func (w *Writer) WriteRow(values ...any) error {
	if w.rowCount == w.maxRows {
		if _, err := w.sheet.Write(w.sheetEnd); err != nil {
			return err
		}
		if err := w.startSheet(); err != nil {
			return err
		}
	}
	w.rowCount++
	w.rowXML = w.appendRow(w.rowXML[:0], w.rowCount, values)
	_, err := w.sheet.Write(w.rowXML)
	return err
}

// SetPeriod names the period that the table covers. The times get their own sheet after those of the table, because
// scripts read the table by heading and position. Both times must have the same location.
func (w *Writer) SetPeriod(since, until time.Time) { w.period = []time.Time{since, until} }

// Close completes the workbook. It does not close the underlying writer.
func (w *Writer) Close() error {
	if _, err := w.sheet.Write(w.sheetEnd); err != nil {
		return err
	}
	empty, err := w.emptyWorkbook(w.sheetCount)
	if err != nil {
		return err
	}
	for _, file := range empty.File {
		if path.Dir(file.Name) == sheetDirectory && file.Name != sheetPath(w.sheetCount+1) { // The table's sheets are written already.
			continue
		}
		if err := w.archive.Copy(file); err != nil {
			return err
		}
	}
	return w.archive.Close()
}

// startSheet starts the next sheet, and writes its heading row.
func (w *Writer) startSheet() (err error) {
	w.sheetCount++
	w.rowCount = 1
	w.sheet, err = w.archive.Create(sheetPath(w.sheetCount))
	if err != nil {
		return err
	}
	start := w.sheetStart
	if w.sheetCount > 1 { // Excel would apply each edit to all selected sheets.
		start = bytes.Replace(start, []byte(` tabSelected="true"`), nil, 1)
	}
	_, err = w.sheet.Write(start)
	return err
}

// stylesOf returns the styles of the column with the given index.
func (w *Writer) stylesOf(column int) *styles {
	if column < len(w.columns) && w.columns[column].IsMuted {
		return &w.mutedStyles
	}
	return &w.styles
}

func sheetPath(number int) string { return fmt.Sprintf("%s/sheet%d.xml", sheetDirectory, number) }

// emptyWorkbook returns the archive of a workbook whose first sheet has only the heading row. It sets the writer's styles.
func (w *Writer) emptyWorkbook(sheetCount int) (*zip.Reader, error) {
	book := excelize.NewFile()
	defer func() { _ = book.Close() }() // The workbook is too small to have temporary files.
	errs := []error{book.SetSheetName(book.GetSheetName(0), w.title)}
	for number := 2; number <= sheetCount; number++ {
		_, err := book.NewSheet(fmt.Sprintf("%s %d", w.title, number))
		errs = append(errs, err)
	}
	addStyle := func(s excelize.Style) int {
		id, err := book.NewStyle(&s)
		errs = append(errs, err)
		return id
	}
	const wholeNumberFormat, textFormat = 1, 49 // These are IDs of Excel's built-in formats.
	addStyles := func(color string, fill excelize.Fill) styles {
		// A font inherits nothing from the default font, which has this family and size.
		font := excelize.Font{Family: "Calibri", Size: 11, Color: color}
		headingFont := font
		headingFont.Bold = true
		return styles{
			heading: addStyle(excelize.Style{NumFmt: textFormat, Font: &headingFont, Fill: fill}),
			text:    addStyle(excelize.Style{NumFmt: textFormat, Font: &font, Fill: fill}),
			number:  addStyle(excelize.Style{NumFmt: wholeNumberFormat, Font: &font, Fill: fill}),
			time:    addStyle(excelize.Style{CustomNumFmt: new("yyyy-mm-dd hh:mm:ss"), Font: &font, Fill: fill}),
		}
	}
	w.styles = addStyles("", excelize.Fill{})
	w.mutedStyles = addStyles("666666", excelize.Fill{Type: "pattern", Pattern: 1, Color: []string{"EDEDED"}})
	var file bytes.Buffer
	if err := errors.Join(errors.Join(errs...), w.writeHeadings(book), w.writePeriod(book), book.Write(&file)); err != nil {
		return nil, fmt.Errorf("cannot create the workbook: %w", err)
	}
	return zip.NewReader(bytes.NewReader(file.Bytes()), int64(file.Len()))
}

// writePeriod adds the sheet for the period, if there is one.
func (w *Writer) writePeriod(book *excelize.File) error {
	if w.period == nil {
		return nil
	}
	const width = 40 // The headings include the name of a time zone.
	zone := " (" + w.period[0].Location().String() + ")"
	_, err := book.NewSheet(periodSheet)
	return errors.Join(err,
		book.SetColWidth(periodSheet, "A", "B", width),
		book.SetSheetRow(periodSheet, "A1", &[]string{"From" + zone, "Until" + zone}),
		book.SetSheetRow(periodSheet, "A2", &w.period),
		book.SetCellStyle(periodSheet, "A1", "B1", w.styles.heading),
		book.SetCellStyle(periodSheet, "A2", "B2", w.styles.time))
}

// writeHeadings writes the columns and the frozen heading row of a workbook's first sheet.
func (w *Writer) writeHeadings(book *excelize.File) error {
	// The size of the table is not known yet, and some readers ignore the cells beyond a stated size.
	if err := book.SetSheetDimension(w.title, ""); err != nil {
		return err
	}
	sheet, err := book.NewStreamWriter(w.title)
	if err != nil {
		return err
	}
	errs := []error{sheet.SetPanes(&excelize.Panes{Freeze: true, YSplit: 1, TopLeftCell: "A2", ActivePane: "bottomLeft"})}
	headings := make([]any, len(w.columns))
	// The stream writer lists the columns in reverse order of these calls, and Excel expects them in ascending order.
	for i, column := range slices.Backward(w.columns) {
		const padding = 3 // Bold letters are wider than the digits by which widths are measured.
		headings[i] = excelize.Cell{StyleID: w.stylesOf(i).heading, Value: column.Heading}
		errs = append(errs, sheet.SetColWidth(i+1, i+1, float64(max(column.Width, len(column.Heading)+padding))))
		if column.IsText {
			errs = append(errs, sheet.SetColStyle(i+1, i+1, w.stylesOf(i).text))
		}
	}
	return errors.Join(errors.Join(errs...), sheet.SetRow("A1", headings), sheet.Flush())
}
