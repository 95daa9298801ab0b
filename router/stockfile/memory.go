package stockfile

import (
	"archive/zip"
	"strings"

	"stockade/router/api"
)

// The size of a file says little about the memory of its import. A workbook is compressed and stores a repeated text
// only once, and a short cell can cause a long error. Read therefore claims memory for what it actually keeps. The
// costs include the plan and the response that an import builds from the rows.
const (
	memoryPerFileByte   = 4   // The request, and the copies that decoding makes.
	memoryPerRow        = 768 // It covers either the commands of the row or its first error.
	memoryPerCell       = 32  // Any stored cell, including an empty one.
	memoryPerValue      = 192 // A stored cell that is not empty.
	memoryPerCellByte   = 4
	memoryPerXMLByte    = 2
	memoryPerXMLElement = 128 // An element that excelize decodes into a struct.

	memoryPerMergedRange = 72 // It includes the copy that a growing slice makes.
)

// MemoryPerError is the memory for each further error of a row, including its part of the summary.
const MemoryPerError = 768

// memoryMeter adds up the memory of an import, and claims it from the caller of Read.
type memoryMeter struct {
	claim func(totalBytes int64) error // It is nil if the memory is unlimited.
	bytes int64
	err   error // The first error of claim.
}

// UseMemory adds to the memory that the import of the file needs. It returns the error of Options.ClaimMemory. After
// one error, all further calls fail too.
func (f *File) UseMemory(bytes int) error {
	f.memory.bytes += int64(bytes)
	return f.memory.claimWithTemporary(0)
}

// claimWithTemporary claims the total so far, plus some memory that is free again before the total grows.
func (m *memoryMeter) claimWithTemporary(bytes int64) error {
	if m.claim != nil && m.err == nil {
		m.err = m.claim(m.bytes + bytes)
	}
	return m.err
}

// addError adds an error to a stored row. It adds nothing if there is no memory for the error, because Read then fails.
func (t *table) addError(r *Row, err api.FieldError) {
	if len(r.Errors) == 0 || t.UseMemory(MemoryPerError) == nil {
		r.Errors = append(r.Errors, err)
	}
}

// memoryOfRow returns the memory for a row without errors, whose cells in the given columns are stored.
func memoryOfRow(cells []string, stored []*column) int {
	bytes := memoryPerRow + memoryPerCellHash*min(len(cells), maxComparedColumns)
	for _, c := range stored {
		bytes += memoryOfCell(cellAt(cells, c.index))
	}
	return bytes
}

// memoryOfCell returns the memory for a stored cell.
func memoryOfCell(cell string) int {
	if cell == "" {
		return memoryPerCell
	}
	return memoryPerCell + memoryPerValue + memoryPerCellByte*len(cell)
}

// claimMemoryForParts claims the memory that excelize needs to open a workbook. It keeps all parts uncompressed, and
// decodes them as a whole, except for the sheets. excelize reports any damage to the archive.
func (t *table) claimMemoryForParts(archive *zip.Reader) error {
	if t.memory.claim == nil {
		return nil
	}
	for _, part := range archive.File {
		if err := t.UseMemory(memoryPerXMLByte * int(part.UncompressedSize64)); err != nil {
			return err
		}
		elements, err := scanPart(part)
		if err != nil {
			return err
		}
		// excelize may copy a complete part into a buffer of twice its size.
		if err := t.memory.claimWithTemporary(int64(part.UncompressedSize64)); err != nil {
			return err
		}
		if strings.HasPrefix(part.Name, "xl/worksheets/") {
			continue
		}
		if err := t.UseMemory(memoryPerXMLElement * elements); err != nil {
			return err
		}
	}
	return nil
}

// rowMeter claims the memory for the largest row of a sheet. Formatting can give each cell its own copy of a shared
// string.
type rowMeter struct {
	file             *File
	current, largest int
}

// add adds to the memory of the current row. It returns the error of File.UseMemory.
func (m *rowMeter) add(bytes int) error {
	m.current += bytes
	growth := m.current - m.largest
	if growth <= 0 {
		return nil
	}
	m.largest = m.current
	return m.file.UseMemory(growth)
}

// displayGrowth is the most that the number formats of a workbook add to the text of a cell.
type displayGrowth struct {
	copies       int // The number of times that a format repeats the text.
	literalBytes int
}

// findDisplayGrowth examines the number formats of the workbook.
func (b *workbook) findDisplayGrowth() displayGrowth {
	growth := displayGrowth{copies: 1}
	for element := range b.walkPart("xl/styles.xml").descendants {
		code := attribute(element, "formatCode")
		growth.copies = max(growth.copies, strings.Count(code, "@"))
		growth.literalBytes = max(growth.literalBytes, len(code))
	}
	return growth
}

// memoryOfSheetCell returns the memory for the stored and the displayed value of a cell with a text of the given size.
func (b *workbook) memoryOfSheetCell(textBytes int) int {
	displayedBytes := textBytes*b.displayGrowth.copies + b.displayGrowth.literalBytes
	return memoryPerXMLElement + textBytes + displayedBytes
}
