package stockfile

import (
	"path"
	"strings"
)

// This file reads the parts of a workbook that all its sheets share.

const sharedStringsPart = "xl/sharedStrings.xml"

// relatedParts returns the names of the parts that a part refers to, both by ID and by the last word of their type. The
// empty name stands for the package itself.
func (b *workbook) relatedParts(name string) map[string]string {
	directory, file := path.Split(name)
	parts := make(map[string]string)
	for element := range b.walkPart(directory + "_rels/" + file + ".rels").descendants {
		target := strings.ReplaceAll(attribute(element, "Target"), `\`, "/")
		if !strings.HasPrefix(target, "/") {
			target = directory + target
		}
		target = strings.TrimPrefix(path.Clean(target), "/")
		parts[attribute(element, "Id")] = target
		parts[path.Base(attribute(element, "Type"))] = target
	}
	return parts
}

// findSheetParts returns the name of the XML part of each sheet.
func (b *workbook) findSheetParts() map[string]string {
	workbookPart := b.relatedParts("")["officeDocument"]
	related := b.relatedParts(workbookPart)
	parts := make(map[string]string)
	for _, sheet := range b.WorkBook.Sheets.Sheet {
		parts[sheet.Name] = related[sheet.ID]
	}
	return parts
}

// findStruckStyles returns the indexes of the cell styles whose font is struck through.
func (b *workbook) findStruckStyles() map[int]bool {
	struckFonts := make(map[int]bool)
	struckStyles := make(map[int]bool)
	w := b.walkPart("xl/styles.xml") // excelize has already reported any error in this part.
	for list := range w.descendants {
		if list.Name.Local != "fonts" && list.Name.Local != "cellXfs" {
			continue
		}
		index := -1
		for element := range w.descendants {
			switch {
			case element.Name.Local == "font":
				index++
			case isStrikethrough(element):
				struckFonts[index] = true
			case element.Name.Local == "xf":
				index++
				if struckFonts[integerAttribute(element, "fontId")] {
					struckStyles[index] = true
				}
			}
		}
	}
	return struckStyles
}

// readSharedStrings reads the texts to which cells refer by their index.
func (b *workbook) readSharedStrings() error {
	w := b.walkPart(sharedStringsPart)
	for item := range w.descendants {
		if item.Name.Local == "si" {
			b.sharedStrings = append(b.sharedStrings, readCellContent(w))
		}
	}
	b.Pkg.Delete(sharedStringsPart) // Otherwise, excelize would decode the part again before it formats a cell.
	return w.err
}
