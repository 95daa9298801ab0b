package stockfile

import (
	"archive/zip"
	"bufio"
	"cmp"
	"errors"
	"strings"
)

// This file recognizes an oversized workbook before most of its XML is decoded, which can take many seconds.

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
	// forecastRows is the number of stored rows that show whether a sheet contains stock data, and how large its rows are.
	forecastRows = 1000
)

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

// sizeForecast predicts the size of a sheet from its first stored rows.
type sizeForecast struct {
	sheetXML         []byte // It is nil for a file that is not a workbook, and once the sheet has been read.
	smallestRowBytes int    // The least memory that a stored row has needed.
}

// checkForecast is called with the line and the memory of each stored row. After forecastRows, it returns an error if the rest of the
// sheet would exceed MaxRows or the memory. It assumes that each remaining row is as small as the smallest so far.
func (t *table) checkForecast(line, rowBytes int) error {
	f := &t.forecast
	f.smallestRowBytes = min(cmp.Or(f.smallestRowBytes, rowBytes), rowBytes)
	if len(t.Rows) != forecastRows || f.sheetXML == nil {
		return nil
	}
	filledRows := countFilledRows(f.sheetXML, t.columnFor("sku").index)
	if !t.NoRowLimit && filledRows > t.lastHeadingLine+maxFilledRows {
		return errTooManyRows
	}
	if filledRows <= line {
		return nil
	}
	// The same share of the remaining lines, such as repeated headings, is assumed not to be stored.
	remainingRows := (filledRows - line) * forecastRows / (line - t.lastHeadingLine)
	return t.memory.claimWithTemporary(int64(remainingRows) * int64(f.smallestRowBytes))
}
