package stockfile

import (
	"archive/zip"
	"bufio"
	"bytes"
	"errors"
	"regexp"
	"slices"
	"strings"
)

// This file recognizes an oversized workbook before its XML is decoded, which can take most of a minute.

const (
	// maxUnzippedBytes limits the uncompressed size of a workbook in a request. It is a few times the size of the
	// largest table that is allowed.
	maxUnzippedBytes = 256 << 20
	// maxLocalUnzippedBytes is the same limit for a file that is sent in parts.
	maxLocalUnzippedBytes = 16 << 30
	// maxXMLTokenBytes limits a tag together with the text that follows it, because a decoder needs several copies of
	// them. It is more than ten times the longest cell of Excel.
	maxXMLTokenBytes = 4 << 20

	// maxFilledRows is the number of filled rows above which a sheet is oversized. It exceeds MaxRows, because titles
	// and repeated headings do not count toward that limit.
	maxFilledRows = MaxRows + MaxRows/10
	// sampleRows is the number of rows that show whether an oversized sheet contains stock data.
	sampleRows = 1000
	// maxBytesBeforeRows limits the search for the start of a sheet's rows.
	maxBytesBeforeRows = 1 << 20
)

// sheetDataTag matches the tag that precedes the rows of a sheet, and captures its namespace prefix.
var sheetDataTag = regexp.MustCompile(`<(\w+:|)sheetData>`)

// checkUnzippedSize returns an error if the parts of a workbook exceed the limit together. It can trust the declared
// sizes, because archive/zip does not read beyond them.
func checkUnzippedSize(archive *zip.Reader, limit int64) error {
	remaining := uint64(limit)
	for _, part := range archive.File {
		if part.UncompressedSize64 > remaining {
			return errorf("is a workbook that exceeds the limit of %d MiB when uncompressed: "+
				"save the sheet with the stock as .csv, or split the workbook", limit>>20)
		}
		remaining -= part.UncompressedSize64
	}
	return nil
}

// scanPart returns the number of XML elements in the readable portion of a workbook's part. It returns an error if a
// part of the spreadsheet itself exceeds maxXMLTokenBytes. Attachments, such as images, may have any content.
func scanPart(part *zip.File) (elements int, err error) {
	content, _ := part.Open() // excelize reports any damage.
	if content == nil {
		return 0, nil
	}
	defer func() { _ = content.Close() }()
	isLimited := strings.HasPrefix(part.Name, "xl/") && strings.HasSuffix(part.Name, ".xml")
	in := bufio.NewReader(content)
	tokenBytes := 0
	for {
		piece, readErr := in.ReadSlice('<')
		tokenBytes += len(piece)
		if isLimited && tokenBytes > maxXMLTokenBytes {
			return 0, errorf("is a workbook in which one text or XML tag exceeds the limit of %d MiB: "+
				"save the sheet with the stock as .csv", maxXMLTokenBytes>>20)
		}
		if errors.Is(readErr, bufio.ErrBufferFull) {
			continue
		}
		next, _ := in.Peek(1)
		if len(next) == 0 {
			return elements, nil
		}
		if next[0] != '/' {
			elements++
		}
		tokenBytes = 0
	}
}

// sampleIfOversized reports whether a sheet clearly has more than MaxRows rows. If so, it removes all but the first
// rows, because the caller only needs to know whether this is the sheet to import. headingLine may be 0.
//
// A row counts as filled if it has two values that are not formulas. Templates often have formats, formulas or row
// numbers far below their data.
func (b *workbook) sampleIfOversized(sheet string, headingLine int) bool {
	data := b.partContent(b.sheetParts[sheet])
	match := sheetDataTag.FindSubmatch(data[:min(len(data), maxBytesBeforeRows)])
	if match == nil {
		return false
	}
	prefix := string(match[1])
	rowEnd := []byte("</" + prefix + "row>")
	valueEnd := []byte("</" + prefix + "v>")
	inlineTextEnd := []byte("</" + prefix + "is>")
	formulaStart := []byte("<" + prefix + "f")

	var filledRows, sampleBytes int
	for row := range bytes.SplitAfterSeq(data, rowEnd) {
		if filledRows < headingLine+sampleRows {
			sampleBytes += len(row)
		}
		if bytes.Count(row, valueEnd)+bytes.Count(row, inlineTextEnd)-bytes.Count(row, formulaStart) > 1 {
			filledRows++
		}
		if filledRows > headingLine+maxFilledRows {
			afterRows := data[bytes.LastIndex(data, rowEnd)+len(rowEnd):]
			b.Pkg.Store(b.sheetParts[sheet], slices.Concat(data[:sampleBytes], afterRows))
			return true
		}
	}
	return false
}
