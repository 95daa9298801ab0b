package stockfile

import (
	"archive/zip"
	"bytes"
	"errors"
	"regexp"
	"strings"
	"testing"
)

// sampleSheetXML has a hidden quantity column, formulas without values, a merged quantity, and a struck-through row.
// Some of its rows and cells omit their position.
const sampleSheetXML = `<worksheet xmlns="http://schemas.openxmlformats.org/spreadsheetml/2006/main">
<cols><col hidden='true' max='3' min='3'/></cols><sheetData>
<row><c t="str"><v>SKU</v></c><c t="str"><v>Qty</v></c><c t="str"><v>Kept back</v></c></row>
<row><c t="str"><v>A</v></c><c><v>5</v></c><c><v>9</v></c></row>
<row r="4"><c t="str" r="A4"><v>B</v></c><c s="0" r="B4"><f>B2*2</f></c></row>
<row><c t="str"><v>C</v></c><c><f t="shared" si="0"/> <v> 0 </v></c></row>
<row><c t="str"><v>D</v></c><c><v>7</v></c></row><row><c t="str"><v>E</v></c></row>
<row><c t="str" s="1"><v>F</v></c><c><v>1</v></c></row>
</sheetData><mergeCells><mergeCell
ref="B6:B7"/></mergeCells></worksheet>`

// withNamespacePrefix rewrites XML so that its elements have a prefix, as the libraries for .NET write them.
func withNamespacePrefix(xml string) string {
	return strings.ReplaceAll(regexp.MustCompile(`</?`).ReplaceAllString(xml, "${0}x:"), "xmlns=", "xmlns:x=")
}

// workbookWithSheet returns a minimal workbook that requests a recalculation. Its style 1 is struck through. Its
// shared strings are an empty text and "Mug".
func workbookWithSheet(t testing.TB, sheetXML string) string {
	const (
		main      = `xmlns="http://schemas.openxmlformats.org/spreadsheetml/2006/main"`
		relations = "http://schemas.openxmlformats.org/officeDocument/2006/relationships"
	)
	relationship := func(kind, target string) string {
		return `<Relationships xmlns="http://schemas.openxmlformats.org/package/2006/relationships">` +
			`<Relationship Id="r1" Type="` + relations + "/" + kind + `" Target="` + target + `"/></Relationships>`
	}
	var data bytes.Buffer
	archive := zip.NewWriter(&data)
	for name, content := range map[string]string{
		"_rels/.rels":                relationship("officeDocument", "/xl/workbook.xml"),
		"xl/_rels/workbook.xml.rels": relationship("worksheet", "worksheets/data.xml"),
		"xl/worksheets/data.xml":     sheetXML,
		sharedStringsPart:            `<sst ` + main + `><si><t/></si><si><t>Mug</t></si></sst>`,
		"xl/workbook.xml": withNamespacePrefix(`<workbook ` + main + ` xmlns:r="` + relations + `"><sheets>` +
			`<sheet name="Stock" sheetId="1" r:id="r1"/></sheets><calcPr fullCalcOnLoad="1"/></workbook>`),
		"xl/styles.xml": withNamespacePrefix(`<styleSheet ` + main + `><fonts><font><strike val="0"/></font>` +
			`<font><strike/></font></fonts><cellXfs><xf fontId="0"/><xf fontId="1"/></cellXfs></styleSheet>`),
	} {
		part, err := archive.CreateHeader(&zip.FileHeader{Name: name, Method: zip.Store})
		if err == nil {
			_, err = part.Write([]byte(content))
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if err := archive.Close(); err != nil {
		t.Fatal(err)
	}
	return data.String()
}

// TestSheetXML checks that a sheet gets the same checks however its XML is spelled, and that damaged XML is an error.
func TestSheetXML(t *testing.T) {
	const want = "A=5; B! …formula without…; C! …formula without…; D! …merged cell…; E! …merged cell…; F! …struck through…"
	firstRows, _, _ := strings.Cut(sampleSheetXML, `<row r="4">`)
	checkExamples(t, []example{
		{"plain", workbookWithSheet(t, sampleSheetXML), "", want},
		{"with a namespace prefix", workbookWithSheet(t, withNamespacePrefix(sampleSheetXML)), "", want},
		{"truncated", workbookWithSheet(t, firstRows), "", `the file cannot be read, because the sheet "Stock" is damaged…`},
		{"nested too deeply", workbookWithSheet(t, strings.Repeat("<a>", 1000)), "", "the file …nested too deeply"},
	})
}

// FuzzSheetXML checks that no sheet makes Read panic or return an unexpected type of error. Unlike FuzzRead, it changes
// the XML inside a valid archive.
func FuzzSheetXML(f *testing.F) {
	f.Add(sampleSheetXML)
	f.Add(withNamespacePrefix(sampleSheetXML))
	f.Add(strings.NewReplacer("B6:B7", "B2:XFD1048576", "max='3'", "max='99999'", "min='3'", "min='-1'").Replace(sampleSheetXML))
	f.Add(strings.NewReplacer(`r="4"`, `r="-4"`, `r="B4"`, `r="XFD4"`, `s="1"`, `s="-1"`).Replace(sampleSheetXML))
	f.Add(`<?xml version="1.0" encoding="ISO-8859-1"?><worksheet><c t="s"><v>9</v></c><mergeCell ref=":"/></worksheet>`)
	f.Fuzz(func(t *testing.T, sheetXML string) {
		_, err := readWithParameters(workbookWithSheet(t, sheetXML), "")
		if _, ours := errors.AsType[Error](err); err != nil && !ours {
			t.Fatalf("Read returned an error of type %T (%v), want a stockfile.Error", err, err)
		}
	})
}
