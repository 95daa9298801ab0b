package browser

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
)

// TestImports imports stock files through the page, and undoes imports.
func TestImports(t *testing.T) {
	t.Parallel()
	b := openBrowser(t, startDevCluster(t, "--nodes", "1"))
	b.runSteps(
		step{"files", b.checkStockFiles},
		step{"mapping", b.checkImportMapping},
		step{"questions", b.checkImportQuestions},
		step{"repeated rows", b.checkRepeatedRowsAreNotSaved},
		step{"caption", b.checkCaptionQuestion},
		step{"subtotal", b.checkSubtotalQuestion},
		step{"not for sale", b.checkNotForSaleQuestion},
		step{"still tracked", b.checkStillTrackedWarning},
		step{"partly applied", b.checkPartlyAppliedRow},
		step{"next file", b.checkFileChosenDuringImport},
		step{"undo", b.checkImportUndo},
		step{"undo with shortfall", b.checkUndoWithShortfall},
		step{"undo during outage", b.checkUndoDuringOutage},
		step{"interrupted undo", b.checkInterruptedUndo},
		step{"exports", b.checkExports},
	)
}

// stockFiles are realistic stock files, each with the expected stock and a text that the import must report. The
// test replaces "W-" with a different prefix for each import method.
var stockFiles = []struct{ name, data, query, want, says string }{
	{"german.csv", "Artikelnummer;Bestand;max_per_buyer\r\nW-lamp;1200;2\r\nW-vase;15;1\r\n", "", "lamp=1200 vase=15", ""},
	{"names.csv", " SKU ,Name,On hand\nW-lamp,\"Lamp, green\",40\nW-vase,Vase,5\n", "", "lamp=40 vase=5", "Lamp, green"},
	{"magento.csv", "\"source_code\",\"sku\",\"status\",\"quantity\"\n\"main\",\"W-lamp\",\"1\",\"90.0000\"\n\"north\",\"W-lamp\",\"1\",\"30.0000\"\n", "locations=all", "lamp=120", "status"},
	{"shopify.csv", "Handle,SKU,Location,Committed (not editable),Available (not editable),On hand (current),On hand (new)\n" +
		"lamp,W-lamp,Warehouse,2,40,42,\nlamp,W-lamp,\"Shop, Main Street\",0,5,5,\nvase,W-vase,Warehouse,0,not stocked,not stocked,\n", "locations=all", "lamp=45", "the row is not stocked"},
	{"numbers.csv", "sku;on_hand\nW-a;200.0000\nW-b;1,300\nW-c;1 300\nW-d;1'300\nW-e;'1300\nW-f;1.3E+03\nW-g;007\n", "", "a=200 b=1300 c=1300 d=1300 e=1300 g=7", "may have been rounded"},
	{"flags.csv", "sku,on_hand,watch\nW-a,1,TRUE\nW-b,1,yes\nW-c,1,WAHR\nW-d,1,0\n", "", "a=1 b=1 c=1 d=1", ""},
	{"times.csv", "sku,on_hand,sale_starts_at\nW-a,1,2031-02-03T10:00+01:00\nW-c,1,2/3/2031 10:00\n", "", "a=1", "could mean 2 March 2031 or 3 February 2031"},
	{"twice.csv", "sku,on_hand\nW-lamp,40\nW-lamp,5\n", "", "", "(2, 3)"},
	{"column-twice.csv", "sku,on_hand,on_hand\nW-lamp,40,5\n", "", "", "has more than one column that could be"},
	{"total.csv", "sku,on_hand\nW-lamp,5\nW-vase,7\nTotal,12\n", "", "lamp=5 vase=7", "a total of other rows"},
	{"real.csv", "sku,on_hand\nW-LAMP GREEN XL,1\nW-212/L0-54,2\nW-Lämpchen,3\nW-L|PINK,4\nW-SET#2,5\nW-OIL (50ml),6\n\"=\"\"W-00317\"\"\",7\n", "", "00317=7 212/L0-54=2 LAMP GREEN XL=1 L|PINK=4 Lämpchen=3 OIL (50ml)=6 SET#2=5", ""},
	{"windows.csv", "sku,on_hand,metadata\nW-L\xE4mpchen,5,\"{\"\"name\"\":\"\"Gr\xFCn\"\"}\"\n", "encoding=windows-1252", "Lämpchen=5", ""},
	{"lots.csv", "SKU,Lot,Quantity\nW-cream,L1,40\nW-cream,L2,60\n", "rows=add", "cream=100", ""},
	{"polish.csv", "sku;qty\nW-KO\xA3O;4\n", "encoding=windows-1250", "KOŁO=4", ""},
	{"marked.ndjson", "\uFEFF{\"sku\":\"W-a\",\"on_hand\":5.0}\n{\"sku\":\"W-b\",\"on_hand\":6,\"sale_starts_at\":null,\"metadata\":null}\n", "", "a=5 b=6", ""},
}

// checkStockFiles imports each file through the API, the command line and the console. All three must produce the
// same SKUs and report the expected text.
func (b *browser) checkStockFiles() {
	b.visit("/#/skus", skuListReady)
	methods := []struct {
		name  string
		bring func(path, query string) string
	}{{"api", b.importByAPI}, {"cli", b.importByCLI}, {"page", b.importByConsole}}
	for i, f := range stockFiles {
		first := ""
		for _, method := range methods {
			prefix := fmt.Sprintf("%s%d-", method.name, i)
			path := filepath.Join(b.t.TempDir(), f.name)
			if err := os.WriteFile(path, []byte(strings.ReplaceAll(f.data, "W-", prefix)), 0o600); err != nil {
				b.t.Fatal(err)
			}
			if output := method.bring(path, f.query); !strings.Contains(output, f.says) {
				b.t.Errorf("importing %s by %s did not report the expected text: %s", f.name, method.name, output)
			}
			units, rules := b.describeSKUs(prefix)
			if first == "" {
				first = rules
			}
			if units != f.want || rules != first {
				b.t.Errorf("importing %s by %s produced %s, want %s and the same policies for all methods:\n%s", f.name, method.name, units, f.want, rules)
			}
		}
	}
}

// describeSKUs returns the stock and the policies of the SKUs with a prefix, as text without that prefix.
func (b *browser) describeSKUs(prefix string) (units, policies string) {
	var list struct{ Data []map[string]any }
	b.callAPI("GET", b.adminURL+"/v1/skus?prefix="+prefix, "", &list)
	var all []string
	for _, sku := range list.Data {
		name := strings.TrimPrefix(sku["sku"].(string), prefix)
		all = append(all, fmt.Sprintf("%s=%v", name, sku["on_hand"]))
		b.callAPI("GET", b.adminURL+"/v1/skus/"+url.PathEscape(sku["sku"].(string)), "", &sku)
		policies += fmt.Sprintln(name, sku["max_per_buyer"], sku["watch"], sku["sale_starts_at"], sku["metadata"])
	}
	return strings.Join(all, " "), policies
}

func (b *browser) importByAPI(path, query string) string {
	file, err := os.Open(path)
	if err != nil {
		b.t.Fatal(err)
	}
	r, err := http.NewRequestWithContext(b.t.Context(), "POST", b.adminURL+"/v1/skus/import?"+query, file)
	if err != nil {
		b.t.Fatal(err)
	}
	r.Header.Set("Accept", "application/json")
	r.Header.Set("X-Timeout-Ms", requestTimeoutMs)
	resp, err := http.DefaultClient.Do(r)
	if err != nil {
		b.t.Fatal(err)
	}
	defer resp.Body.Close()
	output, err := io.ReadAll(resp.Body)
	var text any
	if err != nil || json.Unmarshal(output, &text) != nil {
		b.t.Fatalf("the import returned %s (error %v), want JSON", output, err)
	}
	return fmt.Sprint(text)
}

func (b *browser) importByCLI(path, query string) string {
	args := []string{"sku", "import", path, "--ops-url", b.adminURL}
	if name, value, given := strings.Cut(query, "="); given {
		args = append(args, "--"+name, value)
	}
	output, _ := exec.Command(program, args...).CombinedOutput() // The command fails if a row is rejected.
	return string(output)
}

// previewReady is a JavaScript condition that is true when the page shows the import preview of a file.
const previewReady = `!document.querySelector('.result').hidden && !document.querySelector('.result h2').textContent.startsWith('Reading')`

func (b *browser) importByConsole(path, query string) string {
	b.do(chromedp.SetUploadFiles(chromedp.CSS(`input[type=file]`), []string{path}))
	b.waitFor(previewReady)
	if query == "locations=all" {
		b.click(".questions [value=add]")
		b.waitFor(previewReady)
	} else if name, value, given := strings.Cut(query, "="); given {
		b.setImportOption(name, value)
	}
	output := eval[string](b, `document.querySelector('.result').textContent`)
	if eval[bool](b, `!document.querySelector('.result .main').hidden`) {
		eval[any](b, `document.querySelector('.result .main').click()`)
		b.waitFor(`document.querySelector('.result .main').hidden`)
	}
	b.clickButton("Close")
	eval[any](b, `localStorage.clear()`)
	return output
}

// setImportOption sets a control of the import preview, and waits until the file has been parsed again.
func (b *browser) setImportOption(name, value string) {
	b.t.Helper()
	b.waitFor(previewReady)
	eval[any](b, fmt.Sprintf(`{ const e = document.querySelector('.result [name=%s]'); e.value = %q; e.checked = true; e.dispatchEvent(new Event('change', {bubbles: true})) } 0`, name, value))
	b.waitFor(previewReady)
}

// uploadFile uploads a file to the page, and waits for its preview.
func (b *browser) uploadFile(name, data string) {
	b.t.Helper()
	file := filepath.Join(b.t.TempDir(), name)
	if err := os.WriteFile(file, []byte(data), 0o600); err != nil {
		b.t.Fatal(err)
	}
	b.do(chromedp.SetUploadFiles(chromedp.CSS(`input[type=file]`), []string{file}))
	b.waitFor(previewReady + ` && document.querySelector('.result h2').textContent.startsWith('` + name + `')`)
}

// checkImportMapping imports a file with unknown headings by mapping its columns manually. A restock file with the
// same headings must then need no mapping. Finally, it imports an inventory count.
func (b *browser) checkImportMapping() {
	b.visit("/#/skus", skuListReady)
	expectText := func(text string) {
		b.t.Helper()
		b.waitFor(`document.querySelector('.result').textContent.includes('` + text + `')`)
	}
	const headings = "Indeks;Nazwa;Cena;Stan;Units per buyer\n"
	file := headings
	for i := range 300 {
		file += fmt.Sprintf("TEE-%03d;Shirt number %d;19,99;%d;2\n", i, i, 20+i*7%90)
	}
	b.uploadFile("tonight.csv", file+"TEE-X;Half a shirt;9,99;2,5;2\n")
	b.screenshotViewport("light-import-asks")
	for column, field := range []string{"sku", "name", "", "on_hand"} {
		b.setImportOption(fmt.Sprint("column", column), field)
	}
	expectText("300 SKUs will be on sale immediately.")
	b.screenshotViewport("light-import")
	b.checkAccessibility("the first look")
	b.setImportOption("opens_at", "2031-01-05T20:00")
	expectText("300 SKUs will go on sale Sun, 5 Jan 2031, 20:00")
	b.clickButton("Import 300 SKUs")
	expectText("300 SKUs created, 1 rejected")
	b.screenshotViewport("light-imported")
	var sku struct {
		State string `json:"status"`
	}
	if b.callAPI("GET", b.adminURL+"/v1/skus/TEE-007/availability", "", &sku); sku.State != "not_open" {
		b.t.Errorf("before the sale opens, the status is %q, want not_open", sku.State)
	}
	for _, preview := range []string{"1 SKU to update", "1 SKU unchanged"} {
		b.uploadFile("note.csv", headings+"TEE-000;Shirt;19,99;5;2\n")
		b.setImportOption("numbers", "delivery")
		b.setImportOption("delivery", "DN-1")
		if expectText(preview); strings.HasSuffix(preview, "update") {
			expectText("20 → 25")
			b.clickButton("Import 1 SKU")
			expectText("1 SKU updated")
		}
	}
	b.uploadFile("count.csv", "SKU,Stock\nTEE-000,90\n")
	b.setImportOption("numbers", "count")
	b.setImportOption("column1", "on_hand")
	b.setImportOption("booked", "on")
	b.clickButton("Import 1 SKU")
	expectText("1 SKU updated")
}

// checkImportQuestions imports a file with a column that may contain reserved units. The page must ask first, and let
// the user change the answer. It must also object to a new SKU that differs from an existing one only in case.
func (b *browser) checkImportQuestions() {
	b.visit("/#/skus", skuListReady)
	b.uploadFile("doubt.csv", "SKU,Stock,Promis\nWINE-1,12,5\nBREAD-2,8,0\n")
	b.waitForText("Answer the question above")
	b.expectButtons(nil, []string{"Import 2 SKUs"})
	b.checkViewModes("import-question")
	for _, answer := range []struct {
		option int
		units  string
	}{{0, "12"}, {1, "7"}} {
		eval[any](b, fmt.Sprintf(`document.querySelectorAll('.questions input')[%d].click()`, answer.option))
		b.waitFor(fmt.Sprintf(`%s && document.querySelector('.goods').innerText.includes('WINE-1\t\t%s')`, previewReady, answer.units))
	}
	b.clickButton("Import 2 SKUs")
	b.waitForMessage("2 SKUs created")
	if units, _ := b.describeSKUs("WINE-"); units != "1=7" {
		b.t.Errorf("the import created WINE-%s, want 7 units", units)
	}
	b.uploadFile("case.csv", "sku,qty\nwine-1,3\n")
	b.waitFor(`document.querySelector('.similar-skus').textContent.includes('WINE-1')`)
}

// checkRepeatedRowsAreNotSaved imports two files with the same headings, each with two rows for one SKU.
func (b *browser) checkRepeatedRowsAreNotSaved() {
	b.visit("/#/skus", skuListReady)
	b.uploadFile("duplicate.csv", "sku,on_hand\nTONG-1,6\nTONG-1,6\n")
	b.setImportOption("rows", "first")
	b.importOneNewSKU()
	b.uploadFile("shelves.csv", "sku,on_hand\nTONG-2,6\nTONG-2,14\n")
	b.waitForText("File settings (input needed)")
	b.expectButtons(nil, []string{"Import 1 SKU"})
}

// checkCaptionQuestion confirms that a column with text above its heading contains stock. Neither that confirmation
// nor a saved mapping of the column may answer the question for the next file with the same headings.
func (b *browser) checkCaptionQuestion() {
	b.visit("/#/skus", skuListReady)
	confirmAndImport := func() {
		b.t.Helper()
		b.waitForText("Answer the question above")
		b.waitFor(`document.querySelector('.result h2').textContent.endsWith('.csv: answer needed')`)
		b.expectButtons(nil, []string{"Import 1 SKU"})
		if eval[bool](b, `!!document.querySelector('.warnings')`) {
			b.t.Error("the page repeats its question as a warning")
		}
		b.click(".questions input")
		b.importOneNewSKU()
	}
	b.uploadFile("berlin.csv", ",,Berlin\nSKU,Name,Quantity\nHOSE-1,Hose,4\n")
	confirmAndImport()
	b.uploadFile("ordered.csv", ",,On order\nSKU,Name,Quantity\nHOSE-2,Hose,500\n")
	confirmAndImport()
	b.uploadFile("unsaved.csv", ",On order\nSKU,Qty\nHOSE-3,500\n")
	confirmAndImport()

	b.uploadFile("mapped.csv", "SKU,Name,Pile\nHOSE-4,Hose,4\n")
	b.setImportOption("column2", "on_hand")
	b.importOneNewSKU()
	b.uploadFile("saved.csv", ",,On order\nSKU,Name,Pile\nHOSE-5,Hose,500\n")
	confirmAndImport()
}

// checkSubtotalQuestion answers a question that sets a parameter other than the column mapping. The workbook has two
// products, and the row JAR-0, whose SKU cell is merged over the name.
func (b *browser) checkSubtotalQuestion() {
	workbook, err := os.ReadFile("testdata/merged-sku.xlsx")
	if err != nil {
		b.t.Fatal(err)
	}
	b.visit("/#/skus", skuListReady)
	b.uploadFile("merged-sku.xlsx", string(workbook))
	b.waitForText("Answer the question above")
	b.click(`.questions input[value=goods]`)
	b.waitForText("Import 3 SKUs")
	b.click(`.questions input[value=skip]`)
	b.waitForText("Import 2 SKUs")
	b.setImportOption("sums", "goods")
	b.waitForText("Import 3 SKUs")
	if eval[bool](b, `!!document.querySelector('.questions input[value=skip]:checked')`) {
		b.t.Error("the page still shows an answer that the file settings have replaced")
	}
}

// checkNotForSaleQuestion answers the question about a draft in both ways. A change of the file settings must replace
// the answer.
func (b *browser) checkNotForSaleQuestion() {
	b.visit("/#/skus", skuListReady)
	b.uploadFile("drafts.csv", "SKU,Qty,Status\nVEST-1,4,active\nVEST-2,6,draft\n")
	b.waitForText("Answer the question above")
	b.checkViewModes("import-not-for-sale")
	b.click(`.questions input[value="keep:draft"]`)
	b.waitForText("Import 2 SKUs")
	b.click(`.questions input[value=draft]`)
	b.waitForText("Import 1 SKU")
	b.clickContaining(".reading input[type=checkbox]", "draft")
	b.waitForText("Answer the question above")
	if questions := eval[int](b, `document.querySelectorAll('.questions fieldset').length`); questions != 1 {
		b.t.Errorf("the page shows %d questions, want only the unanswered one", questions)
	}
	b.click(`.questions input[value=draft]`)
	b.clickButton("Import 1 SKU")
	b.waitForMessage("1 SKU created, 1 skipped")
	if units, _ := b.describeSKUs("VEST-"); units != "1=4" {
		b.t.Errorf("the import created VEST-%s, want only the 4 units of VEST-1", units)
	}
}

// checkStillTrackedWarning previews a row that has a quantity although it is marked as not tracked, and then
// confirms the mark.
func (b *browser) checkStillTrackedWarning() {
	b.visit("/#/skus", skuListReady)
	b.uploadFile("unmanaged.csv", "SKU,Qty,Manage stock\nSOCK-1,4,no\nSOCK-2,6,yes\n")
	b.waitFor(`document.querySelector('.warnings')?.textContent.includes('so they are tracked')`)
	b.checkViewModes("import-still-tracked")
	b.clickButton("Create them untracked")
	b.waitForText("They never sell out")
	b.clickButton("Import 2 SKUs")
	b.waitForMessage("2 SKUs created")
	b.waitFor(`fetch('v1/skus/SOCK-1').then((response) => response.json()).then((sku) => sku.tracked === false)`)
}

// editNextResponse changes the next response to a path that contains a text. edit is a JavaScript function that gets
// the last JSON line of the response, and returns the fields to replace.
func (b *browser) editNextResponse(pathPart, edit string) {
	b.t.Helper()
	eval[any](b, fmt.Sprintf(`{ const send = fetch; window.fetch = async (path, how) => {
		if (!path.includes(%q)) return send(path, how);
		window.fetch = send;
		const text = await (await send(path, how)).text();
		const result = JSON.parse(text.trim().split('\n').at(-1));
		return new Response(JSON.stringify({...result, ...(%s)(result)}) + '\n');
	} } 0`, pathPart, edit))
}

// checkPartlyAppliedRow shows the result of a row that a concurrent change has stopped after its count.
func (b *browser) checkPartlyAppliedRow() {
	b.callAPI("PUT", b.adminURL+"/v1/skus/comb", `{"on_hand":4}`, nil)
	b.visit("/#/skus", skuListReady)
	b.uploadFile("comb.csv", "sku,on_hand\ncomb,9\n")
	b.setImportOption("numbers", "count")
	b.setImportOption("booked", "on")
	b.editNextResponse("plan=", `() => ({changed: 0, refused: 1, partly_applied: 1, reasons: [
		{outcome: 'refused', count: 1, lines: '2', detail: 'SKU comb received only a part of its row.'}]})`)
	b.clickButton("Import 1 SKU")
	b.waitForMessage("1 SKU rejected, 1 of them partly applied")
	b.waitForText("4 → 9")
	b.expectButtons([]string{"Undo import"}, nil)
	b.screenshotViewport("light-import-partly-applied")
}

// importOneNewSKU applies a preview that creates one SKU, and waits for the result.
func (b *browser) importOneNewSKU() {
	b.t.Helper()
	b.clickButton("Import 1 SKU")
	b.waitFor(`document.querySelector('.result h2').textContent === '1 SKU created'`)
}

// checkFileChosenDuringImport chooses another file while an import is running. The result of the import must not
// replace the new preview, and its undo must name the imported file.
func (b *browser) checkFileChosenDuringImport() {
	b.visit("/#/skus", skuListReady)
	b.uploadFile("first.csv", "sku,qty\nRAKE-1,5\n")
	eval[any](b, `{ const send = fetch; window.fetch = (path, how) => {
		if (!path.includes('plan=')) return send(path, how);
		return new Promise((resolve) => { window.finishImport = () => resolve(send(path, how)) });
	} } 0`)
	b.clickButton("Import 1 SKU")
	b.uploadFile("second.csv", "sku,qty\nRAKE-2,5\nRAKE-3,5\n")
	eval[any](b, `finishImport()`)
	b.waitForMessage("1 SKU created")
	b.click("#said button")
	b.waitFor(`document.querySelector('dialog[open]')`)
	got := eval[string](b, `['.result h2', 'dialog[open] .note'].map((s) => document.querySelector(s).textContent).join(' | ')`)
	if want := "second.csv: 2 SKUs to create | Imported first.csv."; got != want {
		b.t.Errorf("the preview and the undo show %q, want %q", got, want)
	}
}

// checkImportUndo undoes the creation of SKUs right after the import, and a restock from the audit log.
func (b *browser) checkImportUndo() {
	b.visit("/#/skus?search=oops", skuListReady)
	// The node is too busy for the first preview, which the page must retry.
	eval[any](b, `{ const send = fetch; window.fetch = async (path, how) => {
		if (!path.startsWith('v1/skus/import')) return send(path, how);
		window.fetch = send;
		return Response.json({code: 'overloaded'}, {status: 503});
	} } 0`)
	b.uploadFile("wrong.csv", "sku,qty\nOOPS-1,5\nOOPS-2,6\nOOPS-3,7\n")
	b.clickButton("Import 3 SKUs")
	b.waitForMessage("3 SKUs created")
	b.mustReserve(`{"sku":"OOPS-3","quantity":1}`)
	b.clickButton("Undo import")
	b.waitForText("2 SKUs that the import created will be deleted.")
	b.waitForText("Nothing will go on sale.")
	b.checkViewModes("undo-import")
	b.clickButton("Undo change")
	b.waitForRejected("OOPS-3")
	b.waitForMessage("The import was undone for 2 SKUs. 1 SKU was not fully reverted and is now selected.")
	b.waitForSKUCount("search=oops", 1)

	b.callAPI("PUT", b.adminURL+"/v1/skus/crate", `{"on_hand":4}`, nil)
	b.callAPI("POST", b.adminURL+"/v1/skus/import?delivery=DN-7", "sku,qty\ncrate,10\n", nil)
	b.visit("/#/diary?search=DN-7", `document.querySelectorAll('.diary tbody tr').length === 1`)
	b.clickButton("Undo")
	b.clickButton("Undo change")
	b.waitForMessage("The import was undone for crate.")
	b.waitForText("(undone at")
	if units, _ := b.describeSKUs("crate"); units != "=4" {
		b.t.Errorf("after the undo, the stock is crate%s, want 4", units)
	}
}

// checkUndoWithShortfall undoes a delivery that has made a pre-order ready.
func (b *browser) checkUndoWithShortfall() {
	b.callAPI("PUT", b.adminURL+"/v1/skus/kite", `{"on_hand":0,"backorder_limit":3}`, nil)
	var order struct{ ID string }
	b.callAPI("POST", b.dataURL+"/v1/reservations", `{"sku":"kite","quantity":2}`, &order)
	b.callAPI("POST", b.dataURL+"/v1/reservations/"+order.ID+"/confirm", "", nil)
	b.callAPI("POST", b.adminURL+"/v1/skus/import?delivery=DN-8", "sku,qty\nkite,10\n", nil)
	b.waitFor(`fetch('v1/reservations?preorders=ready').then((response) => response.json()).then(({data}) => data.length)`)
	b.visit("/#/diary?search=DN-8", `document.querySelectorAll('.diary tbody tr').length === 1`)
	b.clickButton("Undo")
	b.waitForText("This will leave a shortfall of 2 units.")
	b.waitForText("The pre-orders of these SKUs will stay ready to ship")
	b.checkViewModes("undo-shortfall")
	b.clickButton("Undo change")
	b.waitForMessage("This left a shortfall of 2 units. Pre-orders of kite are still ready to ship")
	b.screenshotViewport("light-undone-shortfall")
}

// checkUndoDuringOutage checks that the page still offers the undo of an import after a temporary error.
func (b *browser) checkUndoDuringOutage() {
	b.visit("/#/skus", skuListReady)
	b.uploadFile("late.csv", "sku,qty\nLATE-1,5\n")
	b.importOneNewSKU()
	b.editNextResponse("undo?list_rejected", `() => ({changed: 0, deleted: 0, refused: 1, retryable: 1,
		rejected: [{sku: 'LATE-1', code: 'overloaded', detail: 'Try again.'}]})`)
	b.clickButton("Undo import")
	b.clickButton("Undo change")
	b.waitForMessage("LATE-1 was not fully reverted and is now selected. A temporary error stopped the undo for LATE-1.")
	b.waitForText("The undo is incomplete.")
	b.expectButtons([]string{"Undo import"}, nil)
	b.screenshotViewport("light-undo-incomplete")
	b.retryUndo()
	b.waitFor(`document.querySelector('.result').hidden && document.querySelector('.chosen').hidden`)
}

// checkInterruptedUndo checks that the page offers to retry the undo of a bulk change whose response ended early.
func (b *browser) checkInterruptedUndo() {
	b.callAPI("PUT", b.adminURL+"/v1/skus/tent", `{"on_hand":4}`, nil)
	b.visit("/#/sku/tent", `document.querySelector('.policy dd')`)
	b.clickButton("Pause tent")
	b.waitForMessage("tent paused")
	b.editNextResponse("undo?list_rejected", `() => ({done: false})`)
	b.click("#said button")
	b.clickButton("Undo change")
	b.waitForMessage("the undo may be incomplete")
	b.retryUndo()
}

// retryUndo repeats an undo with the button in its message. The first attempt has really reverted the only SKU.
func (b *browser) retryUndo() {
	b.t.Helper()
	b.clickContaining("#said button", "Retry undo")
	b.clickButton("Undo change")
	b.waitForMessage("needed no change")
}
