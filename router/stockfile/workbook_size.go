package stockfile

import (
	"archive/zip"
	"bufio"
	"cmp"
	"errors"
	"iter"
	"slices"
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

	// forecastRows is the number of stored rows after which the size of the remaining rows is checked.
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

// checkForecast returns an error if the rows below a line are certain to exceed MaxRows or the memory. It counts only the rows
// and the cells that will be stored, so that it never rejects a sheet that fits.
func (s *sheetReader) checkForecast(line int, stored []*column) error {
	t := s.table
	if t.NoRowLimit && t.memory.claim == nil {
		return nil
	}
	// A merged cell replaces the values that it covers, and a format can hide those of a column that is not mapped.
	uncertain := filter(stored, func(c *column) bool {
		coversRows := func(merged mergedRange) bool {
			return merged.index == c.index && merged.lastLine > max(line, merged.firstLine)
		}
		return !c.isMapped() || slices.ContainsFunc(s.mergedRanges, coversRows)
	})
	skuColumn := t.columnFor("sku")
	rowCount := len(t.Rows)
	var bytes int64
	for cells := range s.cellPrefixesBelow(line) {
		for _, c := range uncertain {
			if c.index < len(cells) {
				cells[c.index] = ""
			}
		}
		sku := strings.TrimSpace(cellAt(cells, skuColumn.index))
		mayBeRuler := strings.Trim(sku, rulerCharacters+"0") == "" // A format can display 0 as a dash.
		if mayBeRuler || strings.HasPrefix(skuColumn.Heading, sku) {
			continue
		}
		rowCount++
		if rowCount > MaxRows && !t.NoRowLimit {
			return errTooManyRows
		}
		bytes += int64(memoryOfRow(cells, stored))
	}
	return t.memory.claimWithTemporary(bytes)
}

// cellPrefixesBelow yields the start of each cell's text, for the rows below a line. The cells are valid until the next row.
func (s *sheetReader) cellPrefixesBelow(lastSkippedLine int) iter.Seq[[]string] {
	return func(yield func([]string) bool) {
		var (
			line, columnNumber int
			valueType          []byte
			cells              []string
		)
		for tag := range rawTags(s.content) {
			isValue := tag.is("v", cellDepth+1) || string(tag.name) == "t"
			switch {
			case tag.isStart && tag.is("row", rowDepth):
				line = max(tag.statedLine(), line+1)
				columnNumber, cells = 0, cells[:0]
			case line <= lastSkippedLine:
			case tag.is("row", rowDepth):
				if !yield(cells) {
					return
				}
			case tag.isStart && tag.is("c", cellDepth):
				columnNumber = cmp.Or(tag.columnNumber(), columnNumber+1)
				valueType = tag.attribute("t")
			case isValue && !tag.isEnd && len(cells) < columnNumber && columnNumber <= maxColumns:
				if prefix := s.book.cellPrefix(valueType, tag.text); prefix != "" {
					cells = append(cells, make([]string, columnNumber-len(cells))...)
					cells[columnNumber-1] = prefix
				}
			}
		}
	}
}

// cellPrefix returns the start of a cell's text, given the cell's type and its first value. It returns only one character of a
// number, whose length depends on its format.
func (b *workbook) cellPrefix(valueType, rawValue []byte) string {
	value := decodeText(rawValue)
	switch string(valueType) {
	case "s":
		return b.sharedString(strings.TrimSpace(string(value))).text
	case "inlineStr", "str":
		return unescapeCharacters(string(value))
	}
	return string(value[:min(1, len(value))])
}
