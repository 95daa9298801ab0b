package browser

import (
	"encoding/csv"
	"fmt"
	"slices"
	"strings"
	"testing"
)

// TestImportReview checks what a preview shows and asks about exports, long files and ordinary mistakes.
func TestImportReview(t *testing.T) {
	t.Parallel()
	b := openBrowser(t, startDevCluster(t, "--nodes", "1"))
	b.visit("/#/skus", skuListReady)
	b.runSteps(
		step{"edited export", b.checkEditedExport},
		step{"conflicts", b.checkExportConflicts},
		step{"emptied start", b.checkEmptiedStart},
		step{"earlier release", b.checkExportOfEarlierRelease},
		step{"all rows", b.checkAllRows},
		step{"large download", b.checkLargeDownload},
		step{"answers about rows", b.checkRowAnswersAreNotSaved},
		step{"stores", b.checkOneSKUPerStore},
		step{"count column", b.checkCountColumnQuestion},
		step{"new SKU in a delivery", b.checkDeliveryCreatesSKU},
		step{"new and existing SKUs", b.checkNewAndExistingSKUs},
		step{"near match", b.checkNearMatch},
		step{"encodings", b.checkEncodingOrder},
	)
}

// cellEdit replaces the cell of a SKU in an export.
type cellEdit struct{ sku, heading, value string }

// exportWithEdits exports the SKUs with a prefix as CSV, and edits cells. The row of headings has the SKU "sku".
func (b *browser) exportWithEdits(prefix string, edits ...cellEdit) string {
	b.t.Helper()
	export := eval[string](b, fmt.Sprintf(`fetch('v1/skus?prefix=%s', {headers: {Accept: 'text/csv'}}).then((r) => r.text())`, prefix))
	rows, err := csv.NewReader(strings.NewReader(export)).ReadAll()
	if err != nil {
		b.t.Fatal(err)
	}
	for _, edit := range edits {
		row := slices.IndexFunc(rows, func(cells []string) bool { return strings.Trim(cells[0], `="`) == edit.sku })
		rows[row][slices.Index(rows[0], edit.heading)] = edit.value
	}
	var edited strings.Builder
	if err := csv.NewWriter(&edited).WriteAll(rows); err != nil {
		b.t.Fatal(err)
	}
	return edited.String()
}

// expectFields checks fields of a SKU. want has their values, separated by spaces.
func (b *browser) expectFields(sku, fields, want string) {
	b.t.Helper()
	var all map[string]any
	b.callAPI("GET", b.adminURL+"/v1/skus/"+sku, "", &all)
	var got []string
	for field := range strings.FieldsSeq(fields) {
		got = append(got, fmt.Sprint(all[field]))
	}
	if strings.Join(got, " ") != want {
		b.t.Errorf("SKU %s has %v in the fields %s, want %s", sku, got, fields, want)
	}
}

func (b *browser) applyPreview(button, result string) {
	b.t.Helper()
	b.clickButton(button)
	b.waitForTexts(".result h2", result)
}

// expectOnlyQuestion waits for a text, and checks that the preview offers no import and shows no error.
func (b *browser) expectOnlyQuestion(text string) {
	b.t.Helper()
	b.waitForText(text)
	b.waitFor(previewReady + ` && document.querySelector('.result form > .actions .main').hidden`)
	if shown := eval[string](b, `document.querySelector('.result .critical')?.textContent ?? ''`); shown != "" {
		b.t.Errorf("the preview shows the error %q, want only the question %q", shown, text)
	}
}

func (b *browser) checkEditedExport() {
	b.callAPI("POST", b.adminURL+"/v1/skus/import", "sku,on_hand,max_per_buyer\ned-a,10,2\ned-b,10,2\nother,5,\n", nil)
	export := b.exportWithEdits("ed-", cellEdit{"ed-a", "max_per_buyer", ""})
	b.callAPI("PATCH", b.adminURL+"/v1/skus/ed-a", `{"low_at":3}`, nil)
	b.uploadFile("policy.csv", export)
	b.waitForText("This file is an export from Stockade.")
	b.waitForText("Max per buyer: removed")
	b.applyPreview("Import 1 SKU", "1 SKU updated, 1 unchanged")
	b.expectFields("ed-a", "max_per_buyer low_at", "0 3")

	b.uploadFile("stock.csv", b.exportWithEdits("ed-", cellEdit{"ed-a", "low_at", "4"}, cellEdit{"ed-b", "on_hand", "7"}))
	b.expectOnlyQuestion("You edited 1 quantity. Enter the time of the count")
	b.checkViewModes("import-edited-export")
	b.setImportOption("booked", "on")
	b.applyPreview("Import 2 SKUs", "2 SKUs updated")
	b.expectFields("ed-b", "on_hand", "7")

	b.uploadFile("plain.csv", "sku,max_per_buyer\ned-b,9\n")
	b.waitForText("These SKUs already exist.")
}

// checkExportConflicts overrides two conflicts. That override must not cover a third conflict, which arises later.
func (b *browser) checkExportConflicts() {
	longName := strings.Repeat("Cup; blue. ", 10) + "Large" // The objection's sentence shortens it.
	b.callAPI("POST", b.adminURL+"/v1/skus/import", "sku,on_hand,name\ncf-a,10,Mug\ncf-b,10,Cup\ncf-c,10,Pot\n", nil)
	export := b.exportWithEdits("cf-",
		cellEdit{"cf-a", "max_per_buyer", "5"}, cellEdit{"cf-b", "name", longName}, cellEdit{"cf-c", "low_at", "4"})
	b.callAPI("PATCH", b.adminURL+"/v1/skus/cf-a", `{"max_per_buyer":2}`, nil)
	b.callAPI("PATCH", b.adminURL+"/v1/skus/cf-b", `{"metadata":{"name":"Cup, is now red"}}`, nil)
	b.uploadFile("conflicts.csv", export)
	b.waitForTexts(".objection td", "cf-a", "Max per buyer", "No limit", "2", "5", "cf-b", "Name", "Cup", "Cup, is now red", longName)
	b.checkViewModes("import-conflicts")
	b.clickContaining(".objection input", "Overwrite the current values")
	b.expectButtons([]string{"Import 3 SKUs"}, nil)

	b.callAPI("PATCH", b.adminURL+"/v1/skus/cf-c", `{"low_at":8}`, nil)
	b.clickButton("Import 3 SKUs")
	b.waitForMessage("The SKUs have changed since the preview")
	b.waitForTexts(".result h2", "conflicts.csv: 3 SKUs rejected")
	b.expectFields("cf-c", "low_at", "8")
	b.click(".objection input")
	b.applyPreview("Import 3 SKUs", "3 SKUs updated")
	b.expectFields("cf-a", "max_per_buyer", "5")
}

func (b *browser) checkEmptiedStart() {
	b.callAPI("PUT", b.adminURL+"/v1/skus/launch", `{"on_hand":5,"sale_starts_at":"2031-01-05T20:00:00Z"}`, nil)
	b.uploadFile("launch.csv", b.exportWithEdits("launch", cellEdit{"launch", "sale_starts_at", ""}))
	b.expectOnlyQuestion("was emptied in the file")
	b.clickContaining(".objection input", "Remove the start or the draw anyway")
	b.waitForText("Sale starts at: removed")
}

func (b *browser) checkExportOfEarlierRelease() {
	b.callAPI("PUT", b.adminURL+"/v1/skus/older", `{"on_hand":5}`, nil)
	for _, threshold := range []string{"2", "3"} { // The second file must meet the rejection again.
		b.uploadFile("older"+threshold+".csv", b.exportWithEdits("older", cellEdit{"older", "low_at", threshold}, cellEdit{"sku", "exported_policy", "remark"}))
		b.setImportOption("policy", "on")
		b.clickButton("Apply all filled cells")
		b.applyPreview("Import 1 SKU", "1 SKU updated")
		b.expectFields("older", "low_at", threshold)
	}
}

// downloadAllRows returns the XML of the workbook that the open dialog saves.
func (b *browser) downloadAllRows() string {
	b.t.Helper()
	eval[any](b, `{
		window.savedBlob = null;
		URL.createObjectURL = (blob) => { window.savedBlob = blob; return '' };
		HTMLAnchorElement.prototype.click = () => {};
	} 0`)
	b.clickButton("Download all")
	b.waitFor(`window.savedBlob`)
	return b.savedWorkbookXML()
}

func (b *browser) checkAllRows() {
	var file strings.Builder
	file.WriteString("sku,on_hand\n000417,1\n@SUM(A1),1\n<b>&,1\n")
	for i := range 150 {
		fmt.Fprintf(&file, "row-%03d,%d\n", i, i+1)
	}
	b.uploadFile("long.csv", file.String()+"bad-a,many\nbad-b,few\n")
	b.clickButton("Show all rows")
	b.waitForText("1 to 100 of 155")
	b.checkViewModes("import-all-rows")
	b.clickButton("Next")
	b.waitForText("row-149")
	eval[any](b, `{ const e = document.querySelector('dialog [name=status]'); e.value = 'Rejected'; e.dispatchEvent(new Event('change')) } 0`)
	b.waitForTexts("dialog td:nth-child(2)", "bad-a", "bad-b")
	b.waitForText(`Column on_hand is "few"`)
	sheet := b.downloadAllRows()
	for _, text := range []string{"000417", "@SUM(A1)", "&#60;b&#62;&#38;", "row-149", "bad-b"} {
		if !strings.Contains(sheet, `<t xml:space="preserve">`+text+"</t>") {
			b.t.Errorf("the download has no text cell %q", text)
		}
	}
	b.click("dialog form > .actions:last-child button")
}

// checkLargeDownload gives the dialog its rows directly, because a preview of that size would slow down the other tests.
func (b *browser) checkLargeDownload() {
	eval[any](b, `import('./console/import-rows.js').then(({showAllRows}) => showAllRows('large.csv',
		Array.from({length: 100000}, (_, i) => ({line: i + 2, sku: 'large-' + i, outcome: 'created', after: 1})))).then(() => 0)`)
	b.waitForText("1 to 100 of 100,000")
	if got := strings.Count(b.downloadAllRows(), ">large-"); got != 100_000 {
		b.t.Errorf("the download has %d rows, want 100000", got)
	}
	b.click("dialog form > .actions:last-child button")
}

func (b *browser) checkRowAnswersAreNotSaved() {
	b.uploadFile("drafts.csv", "SKU,Qty,Status\nscarf-a,6,draft\nscarf-b,4,active\n")
	b.click(`.questions input[value="keep:draft"]`)
	b.applyPreview("Import 2 SKUs", "2 SKUs created")
	b.uploadFile("more.csv", "SKU,Qty,Status\nscarf-c,6,draft\nscarf-d,4,active\n")
	b.waitForText("Answer the question above")

	eval[any](b, `localStorage.setItem('reading ["SKU","Qty","Status"]', '{"skip":"keep:draft","rows":"first","sums":"goods"}')`)
	b.uploadFile("saved-earlier.csv", "SKU,Qty,Status\nscarf-c,6,draft\nscarf-d,4,active\n")
	b.waitForText("Answer the question above")
}

func (b *browser) checkOneSKUPerStore() {
	b.uploadFile("stores.csv", "Item,Store,On hand\nkettle,S001,5\nkettle,S002,7\n")
	b.setImportOption("column0", "sku")
	b.expectOnlyQuestion("One SKU per location, such as S001:kettle")
	b.checkViewModes("import-stores")
	b.click(".questions [value=add]")
	b.waitForTexts(".goods td:first-child", "kettle")
	b.click(".questions [value=separate]")
	b.applyPreview("Import 2 SKUs", "2 SKUs created")
	b.expectFields("S002:kettle", "on_hand", "7")

	b.uploadFile("by-hand.csv", "Shop code,Article code,On hand\nS003,kettle,5\n")
	b.setImportOption("column0", "sku")
	b.setImportOption("column1", "sku")
	b.waitForTexts(".goods td:first-child", "S003:kettle")
}

func (b *browser) checkCountColumnQuestion() {
	b.callAPI("PUT", b.adminURL+"/v1/skus/ladle", `{"on_hand":5}`, nil)
	for i, heading := range []string{"Quantity", "Physical count"} {
		b.uploadFile(fmt.Sprintf("count%d.csv", i), fmt.Sprintf("SKU,%s\nladle,%d\n", heading, 8+i))
		b.setImportOption("numbers", "count")
		b.setImportOption("booked", "on")
		b.expectOnlyQuestion("contain all units in the warehouse")
		b.checkViewModes("import-count-column")
		b.clickContaining(".questions input", "No")
		b.expectOnlyQuestion("This file can’t be imported as a count.")
		b.waitForTexts(".questions label", "Yes", "No")
		b.clickContaining(".questions input", "Yes")
		b.applyPreview("Import 1 SKU", "1 SKU updated")
		b.expectFields("ladle", "on_hand", fmt.Sprint(8+i))
	}
}

func (b *browser) checkDeliveryCreatesSKU() {
	b.callAPI("PUT", b.adminURL+"/v1/skus/mug-blue", `{"on_hand":5}`, nil)
	b.uploadFile("note.csv", "sku,qty\nmug-blue,3\nmug-bleu,12\n")
	b.setImportOption("numbers", "delivery")
	b.setImportOption("delivery", "DN-1")
	b.clickButton("Import 2 SKUs")
	b.waitForTexts("dialog[open] td", "3", "mug-bleu", "12")
	b.checkViewModes("import-delivery-creates")
	b.click("dialog[open] .main")
	b.waitFor(noDialog)
	b.expectButtons([]string{"Import 2 SKUs"}, nil)
	b.expectFields("mug-blue", "on_hand", "5")
	b.clickButton("Import 2 SKUs")
	b.applyPreview("Yes, create 1 SKU", "1 SKU created, 1 updated")
}

// checkNewAndExistingSKUs uploads files that could be deliveries. The page must ask before it creates their new SKUs, and must
// not advise a restock of those SKUs afterward.
func (b *browser) checkNewAndExistingSKUs() {
	b.callAPI("PUT", b.adminURL+"/v1/skus/shoe-41", `{"on_hand":10}`, nil)
	b.uploadFile("mixed.csv", "SKU,Quantity\nshoe-41,5\nbelt,7\n")
	b.expectOnlyQuestion("Some SKUs already exist.")
	b.screenshotViewport("light-import-mixed")
	b.setImportOption("numbers", "delivery")
	b.setImportOption("delivery", "DN-M")
	b.clickButton("Import 2 SKUs")
	b.applyPreview("Yes, create 1 SKU", "1 SKU created, 1 updated")
	b.expectFields("shoe-41", "on_hand", "15")
	b.expectFields("belt", "on_hand", "7")

	const catalog = "SKU,Quantity\nshoe-41,5\nlace,3\n"
	b.uploadFile("catalog.csv", catalog)
	b.clickContaining(".result input", "Create only the new SKUs")
	b.applyPreview("Import 1 SKU", "1 SKU created, 1 rejected")
	b.waitForText("first remove the rows of any SKUs that it has already created")
	b.expectNoText("Import quantities as")
	b.uploadFile("again.csv", catalog)
	b.expectOnlyQuestion("Line 3 may have been imported already")

	// The answer keeps the override without which the file has no new SKU.
	b.callAPI("PATCH", b.adminURL+"/v1/skus/shoe-41", `{"max_per_buyer":2,"limit_group":"shoes"}`, nil)
	b.uploadFile("group.csv", "sku,on_hand,max_per_buyer,limit_group\nshoe-41,5,2,shoes\nslipper,3,2,Shoes\n")
	b.clickContaining(".objection input", "Create a separate limit group")
	b.expectOnlyQuestion("Some SKUs already exist.")
	b.clickContaining(".result input", "Create only the new SKUs")
	b.applyPreview("Import 1 SKU", "1 SKU created, 1 rejected")
}

func (b *browser) checkNearMatch() {
	b.callAPI("PUT", b.adminURL+"/v1/skus/A-072", `{"on_hand":5}`, nil)
	preview := func(reference string) {
		b.uploadFile(reference+".csv", "sku,qty\na-072,3\n")
		b.setImportOption("numbers", "delivery")
		b.setImportOption("delivery", reference)
		b.expectOnlyQuestion("differs from the existing SKU A-072")
	}
	preview("DN-2")
	b.checkViewModes("import-near-match")
	b.click(".similar-skus [value=existing]")
	b.applyPreview("Import 1 SKU", "1 SKU updated")
	b.expectFields("A-072", "on_hand", "8")
	preview("DN-3")
	b.click(".similar-skus [value=separate]")
	b.waitForTexts(".result h2", "DN-3.csv: 1 SKU to create")
}

func (b *browser) checkEncodingOrder() {
	for language, want := range map[string]string{"de-DE": "windows-1252 macintosh ibm850", "pl": "windows-1250", "zh-TW": "big5"} {
		eval[any](b, fmt.Sprintf(`Object.defineProperty(navigator, 'languages', {value: [%q], configurable: true}), 0`, language))
		b.uploadFile(language+".csv", "sku,on_hand\nL\xE4mpchen,5\n")
		got := eval[string](b, `[...document.querySelector('[name=encoding] optgroup').children].map((o) => o.value).join(' ')`)
		if got != want {
			b.t.Errorf("for %s, the list of encodings starts with %q, want %q", language, got, want)
		}
		b.waitFor(`document.querySelector('[name=encoding]').value === ''`)
	}
}
