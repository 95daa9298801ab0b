package stockfile

import (
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/xuri/excelize/v2"
)

// FuzzSheetTags compares the functions that do not decode a sheet with encoding/xml, for each sheet that is well-formed.
func FuzzSheetTags(f *testing.F) {
	f.Add(sampleSheetXML)
	f.Add(withNamespacePrefix(sampleSheetXML))
	const cell = `<c t="str"><v>A &amp; B</v></c>`
	for _, rows := range []string{
		`<row r="1" hidden="0"/><row r="2" hidden="1"/><row r='3' hidden = 'true'></row><row r="4" hidden="false"/><row r="9"/>`,
		`<row r="1" note=' hidden="0"' hidden="&#49;"/><row r="2">` + cell + `</row>`,
		`<row/><row></row><row><c/><c s="1"></c>` + cell + `<c/><c r="F3"><v>1</v></c><c/></row><row/>`,
		`<row r="5"/><row r="3">` + cell + `</row><row/><row r="">` + cell + `</row>`,
		`<row><c/><c r=""><v>1</v></c><c note="/>"><v>2</v></c><c><v>3<c/>4<c r="A1"/></v></c></row>`,
		`<row><c t="str"><v><![CDATA[<c/></row>]]></v></c><!-- <c r="A1"> --><c/></row><?note <row r="9"/> ?><row/>`,
		`<row r="1"/><row r="2"/><!-- <mergeCells><mergeCell ref="A1:A2"/></mergeCells> -->`,
	} {
		f.Add(`<?xml version="1.0"?><worksheet><sheetData>` + rows + `</sheetData></worksheet>`)
	}
	book := &workbook{
		File:          excelize.NewFile(),
		sheetParts:    map[string]string{"Sheet1": "xl/worksheets/sheet1.xml"},
		checkCanceled: func() error { return nil },
	}
	f.Fuzz(func(t *testing.T, sheetXML string) {
		wantTags, wantMergeCells, err := decodeTags(sheetXML)
		if err != nil {
			return
		}
		if got := describeRawTags(sheetXML); !slices.Equal(got, wantTags) {
			t.Errorf("rawTags yielded\n%q\nwant\n%q", got, wantTags)
		}
		if got := string(findMergeCells([]byte(sheetXML))); got != wantMergeCells {
			t.Errorf("findMergeCells returned %q, want %q", got, wantMergeCells)
		}
		wantRows, err := decodeRows(book, []byte(sheetXML))
		if err != nil {
			return
		}
		reduced := dropEmptyElements([]byte(sheetXML))
		if got, err := decodeRows(book, reduced); err != nil || !slices.Equal(got, wantRows) {
			t.Errorf("the reduced sheet %s has the rows\n%q (%v)\nwant\n%q", reduced, got, err, wantRows)
		}
	})
}

// describeStartTag returns the parts of a start tag that the callers of rawTags use.
func describeStartTag(name string, depth int, attribute func(string) string) string {
	return fmt.Sprintf("%d <%s r=%q t=%q hidden=%q>", depth, name, attribute("r"), attribute("t"), attribute("hidden"))
}

func describeRawTags(sheetXML string) (tags []string) {
	for tag := range rawTags([]byte(sheetXML)) {
		if tag.isStart {
			tags = append(tags, describeStartTag(string(tag.name), tag.depth, func(name string) string { return string(tag.attribute(name)) }))
		}
		if tag.isEnd {
			tags = append(tags, fmt.Sprintf("%d </%s>", tag.depth, tag.name))
		}
		if len(tag.text) > 0 {
			tags = append(tags, string(decodeText(tag.text)))
		}
	}
	return tags
}

// decodeTags returns the results that describeRawTags and findMergeCells must have.
func decodeTags(sheetXML string) (tags []string, mergeCells string, err error) {
	decoder := xml.NewDecoder(strings.NewReader(sheetXML))
	for depth := 0; ; {
		rest := sheetXML[decoder.InputOffset():]
		token, err := decoder.Token()
		if errors.Is(err, io.EOF) {
			return tags, mergeCells, nil
		}
		if err != nil {
			return nil, "", err
		}
		switch token := token.(type) {
		case xml.StartElement:
			depth++
			tags = append(tags, describeStartTag(token.Name.Local, depth, func(name string) string { return attribute(token, name) }))
			if token.Name.Local == "mergeCells" && depth == 2 && mergeCells == "" {
				mergeCells = rest
			}
		case xml.EndElement:
			tags = append(tags, fmt.Sprintf("%d </%s>", depth, token.Name.Local))
			depth--
		case xml.CharData:
			if !strings.HasPrefix(rest, "<![CDATA[") {
				tags = append(tags, string(token))
			}
		}
	}
}

// decodeRows describes the rows of a sheet that are hidden or have cells, and its last line.
func decodeRows(book *workbook, content []byte) (rows []string, err error) {
	s := &sheetReader{book: book, name: "Sheet1", content: content, rowMemory: rowMeter{file: &File{memory: &memoryMeter{}}}}
	lastLine := 0
	for row := range s.allLines {
		if row.isHidden || len(row.cells) > 0 {
			rows = append(rows, fmt.Sprint(row))
		}
		lastLine = row.line
	}
	return append(rows, fmt.Sprint(lastLine)), s.err
}
