package browser

import (
	"archive/zip"
	"bytes"
	"encoding/base64"
	"io/fs"
	"strings"
)

// keepDownloads is a script that keeps a file in the page instead of saving it.
const keepDownloads = `{
	URL.createObjectURL = (blob) => { window.savedBlob = blob; return '' };
	HTMLAnchorElement.prototype.click = function () { window.savedName = this.download };
} 0`

// checkExports checks that each Export button saves a workbook for what its page shows.
func (b *browser) checkExports() {
	b.callAPI("POST", b.adminURL+"/v1/skus/import", "sku,qty\n000417,5\n", nil)
	b.mustReserve(`{"sku":"000417","quantity":1}`)
	for _, export := range []struct{ path, ready, file, contains string }{
		{"skus?search=000417", skuListReady, "skus.xlsx", ">000417<"},
		{"totals?range=1h", `document.querySelector('.totals').innerText.includes('000417')`, "sales.xlsx", ">000417<"},
		{"after/000417", `document.querySelector('.facts dd')`, "000417.xlsx", "Units sold"},
		{"diary?search=000417", `document.querySelector('.diary tbody tr')`, "audit-log.xlsx", "000417"},
	} {
		b.visit("/#/"+export.path, export.ready)
		eval[any](b, keepDownloads)
		if strings.HasPrefix(export.path, "skus") {
			b.clickButton("Download")
		}
		b.clickButton("Export")
		b.waitFor(`window.savedName === '` + export.file + `'`)
		text := b.savedWorkbookXML()
		if !strings.Contains(text, export.contains) {
			b.t.Errorf("%s does not contain %s:\n%s", export.file, export.contains, text)
		}
		if strings.Contains(export.path, "search=") && strings.Contains(text, "crate") {
			b.t.Errorf("%s contains a SKU that does not match the search", export.file)
		}
	}

	// Behind an HTTP/1.0 proxy, a truncated response ends normally.
	eval[any](b, `{
		const original = Response.prototype.blob;
		Response.prototype.blob = async function () { return (await original.call(this)).slice(0, -1) };
	} 0`)
	b.clickButton("Export")
	b.waitForMessage("The export was not saved")
}

// savedWorkbookXML returns the XML of all parts of the workbook in window.savedBlob.
func (b *browser) savedWorkbookXML() string {
	b.t.Helper()
	encoded := eval[string](b, `savedBlob.bytes().then((data) => btoa(Array.from(data, (byte) => String.fromCharCode(byte)).join('')))`)
	data, err := base64.StdEncoding.DecodeString(encoded)
	if err != nil {
		b.t.Fatal(err)
	}
	workbook, err := zip.NewReader(bytes.NewReader(data), int64(len(data)))
	if err != nil {
		b.t.Fatalf("the export is not a workbook: %v", err)
	}
	var text strings.Builder
	for _, part := range workbook.File {
		content, err := fs.ReadFile(workbook, part.Name)
		if err != nil {
			b.t.Fatal(err)
		}
		text.Write(content)
	}
	return text.String()
}
