package browser

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// shelfTest makes the mistakes of staff who enter counts, deliveries and edited exports with the default choices. Each
// step must end with the stock that is on the shelf, or with a question before anything changes.
type shelfTest struct {
	*browser
	now time.Time // The time at which the steps begin, which is 13:00 or 14:00 in the browser's zone.
}

// pagedSKUs is more SKUs than the list shows at first, so that the page offers "Select all".
const pagedSKUs = 120

func TestStockEqualsShelf(t *testing.T) {
	t.Parallel()
	b := &shelfTest{browser: openBrowser(t, startDevCluster(t, "--nodes", "1"))}
	file := "sku,on_hand\n"
	for sku := range strings.FieldsSeq("copied v-4 edited today late typed recount unreported n-4 lost dated filed empty-1 empty-2") {
		file += sku + ",100\n"
	}
	for i := range pagedSKUs {
		file += fmt.Sprintf("all-%03d,100\n", i)
	}
	b.callAPI("POST", b.adminURL+"/v1/skus/import", file, nil)
	b.mustBuy(`{"sku":"unreported","quantity":10}`)
	b.now = time.Now().UTC().Truncate(24 * time.Hour).Add(4*24*time.Hour + 12*time.Hour)
	b.callAPI("POST", b.adminURL+"/v1/dev/advance-clock", fmt.Sprintf(`{"to":%q}`, b.now.Format(time.RFC3339)), nil)
	b.visit("/#/skus", skuListReady)
	b.runSteps(
		step{"copied row", b.checkCopiedRow},
		step{"delivery that equals the initial stock", b.checkDeliveryEqualToInitialStock},
		step{"dropped edit", b.checkDroppedEdit},
		step{"date of today", b.checkDeliveryOfToday},
		step{"count of an export", b.checkCountOfExport},
		step{"typos", b.checkTyposInCount},
		step{"empty and omitted", b.checkEmptyAndOmitted},
		step{"lost response", b.checkLostResponse},
		step{"lost request", b.checkLostRequest},
		step{"unreported shipments", b.checkUnreportedShipments},
		step{"late delivery", b.checkLateDelivery},
		step{"day of a count", b.checkDeliveryOnDayOfCount},
		step{"file on the day of a count", b.checkFileOnDayOfCount},
		step{"letter case", b.checkReferenceInOtherCase},
		step{"select all", b.checkDeliveryForAll},
		step{"before the creation", b.checkDeliveryBeforeCreation},
		step{"most SKUs omitted", b.checkMostSKUsOmitted},
	)
}

// countYesterday records a count of 26 hours ago.
func (b *shelfTest) countYesterday(sku string, units int) {
	query := "existing=count&shipped=none&counted_at=" + b.now.Add(-26*time.Hour).Format(time.RFC3339)
	b.callAPI("POST", b.adminURL+"/v1/skus/import?"+query, fmt.Sprintf("sku,on_hand\n%s,%d\n", sku, units), nil)
}

func (b *shelfTest) previewDelivery(reference, file string) {
	b.t.Helper()
	b.uploadFile(reference+".csv", file)
	b.setImportOption("numbers", "delivery")
	b.setImportOption("delivery", reference)
}

// expectQuestion waits for a text, and checks that the page offers no import.
func (b *shelfTest) expectQuestion(text string) {
	b.t.Helper()
	b.waitForText(text)
	b.waitFor(previewReady + ` && document.querySelector('.result form > .actions .main').hidden`)
}

func (b *shelfTest) importAndExpect(sku, stock string) {
	b.t.Helper()
	b.waitFor(previewReady + ` && !document.querySelector('.result .main').hidden`)
	b.click(".result .main")
	b.waitFor(`document.querySelector('.result .main').hidden`)
	b.expectStock(sku, stock)
}

// restock submits the Restock dialog of a SKU.
func (b *shelfTest) restock(sku, units string, fields map[string]string) {
	b.t.Helper()
	b.waitFor(`!document.querySelector('dialog[open]')`)
	b.visit("/#/sku/"+sku, fmt.Sprintf(`document.querySelector('.policy dd') && document.body.innerText.includes('Pause %s')`, sku))
	b.clickButton("Restock")
	b.fill("dialog[open] [name=quantity]", units)
	for name, value := range fields {
		b.fill("dialog[open] [name="+name+"]", value)
	}
	b.clickButton("Update stock")
}

func (b *shelfTest) closeDialogs() {
	eval[any](b.browser, `[...document.querySelectorAll('dialog[open]')].reverse().forEach((dialog) => dialog.close())`)
}

func (b *shelfTest) checkCopiedRow() {
	b.uploadFile("copy.csv", b.exportWithEdits("copied",
		cellEdit{"copied", "name", "Copy"}, cellEdit{"copied", "on_hand", "12"}, cellEdit{"copied", "sku", "copy"}))
	b.setImportOption("numbers", "count")
	b.expectQuestion("SKU copy does not exist")
	b.waitFor(`!document.querySelector('.result').innerText.includes('allow')`)
	b.checkViewModes("import-objection")
	b.click(".result .objection input")
	b.importAndExpect("copy", "12 0 12")
}

func (b *shelfTest) checkDeliveryEqualToInitialStock() {
	const file = "sku,qty\nv-4,10\nv-9,25\n"
	b.uploadFile("initial.csv", file)
	b.setImportOption("only_new", "on")
	b.importAndExpect("v-9", "25 0 25")
	b.previewDelivery("DN-V", file)
	b.importAndExpect("v-4", "110 0 110")
	b.expectStock("v-9", "50 0 50")
}

func (b *shelfTest) checkDroppedEdit() {
	b.uploadFile("edited.csv", b.exportWithEdits("edited", cellEdit{"edited", "on_hand", "90"}, cellEdit{"edited", "safety_stock", "5"}))
	b.setImportOption("booked", "on")
	b.click(".result [name=policy]")
	b.expectQuestion("this import does not update policies and names")
	b.setImportOption("policy", "on")
	b.importAndExpect("edited", "90 0 85")
}

func (b *shelfTest) checkDeliveryOfToday() {
	b.previewDelivery("DN-T", "sku,qty,happened_at\ntoday,40,"+b.now.Format(time.DateOnly)+"\n")
	b.waitForText("This delivery has only today’s date")
	b.expectButtons([]string{"Import 1 SKU"}, nil)
	b.fillTime(".result", b.fieldTime(b.now.Add(-time.Hour)))
	b.importAndExpect("today", "140 0 140")
	b.uploadFile("morning.csv", "sku,on_hand\ntoday,98\n")
	b.setImportOption("numbers", "count")
	b.setImportOption("counted_at", b.fieldTime(b.now.Add(-4*time.Hour)))
	b.importAndExpect("today", "138 0 138")
}

// checkCountOfExport enters a count into a recent export and into an old one. Neither has a time of its own.
func (b *shelfTest) checkCountOfExport() {
	counted := cellEdit{"recount", "on_hand", "118"}
	recent := b.exportWithEdits("recount", counted)
	old := b.exportWithEdits("recount", counted, cellEdit{"recount", "exported_at", b.now.Add(-80 * time.Hour).Format(time.RFC3339)})
	b.callAPI("POST", b.adminURL+"/v1/skus/import?delivery=DN-R", "sku,qty\nrecount,20\n", nil)
	for name, export := range map[string]string{"recent.csv": recent, "old.csv": old} {
		b.uploadFile(name, export)
		b.expectQuestion("Enter the time of the count")
	}
	b.setImportOption("booked", "on")
	b.importAndExpect("recount", "118 0 118")
	b.previewDelivery("DN-R2", "sku,qty\nrecount,30\n")
	b.expectQuestion(askedWhen)
	b.click(".result [value=now]")
	b.importAndExpect("recount", "148 0 148")
}

func (b *shelfTest) checkTyposInCount() {
	b.previewCount("typos.csv", "n4,95\nN-4,95\n")
	b.expectQuestion("SKU n4 does not exist")
	b.waitForText("The new SKU N-4 differs from the existing SKU n-4")
}

func (b *shelfTest) checkEmptyAndOmitted() {
	b.previewCount("erp.csv", "empty-1,\nempty-2,7\n")
	b.expectQuestion("Select what an empty quantity means.")
	b.checkViewModes("import-empty-count")
	b.click(".empty-counts [value=zero]")
	b.waitForText("2 SKUs to update")
	b.click(".count-coverage [name=missing]")
	b.expectQuestion("Enter the time of the count, to set the omitted SKUs to 0.")
	b.setImportOption("counted_at", b.fieldTime(b.now.Add(-time.Minute)))
	b.expectQuestion("Say whether the omitted SKUs are sold out.")
	b.click(".count-coverage [name=missing]")
	b.waitForText("2 SKUs to update")
	b.importAndExpect("empty-1", "0 0 0")
	b.expectStock("n-4", "100 0 100")
}

func (b *shelfTest) checkLostResponse() {
	b.previewDelivery("DN-L", "sku,qty\nlost,20\n")
	eval[any](b.browser, `{ const send = fetch; window.fetch = async (path, how) => {
		if (!path.includes('plan=')) return send(path, how);
		window.fetch = send;
		await (await send(path, how)).text();
		throw new TypeError('Failed to fetch');
	} } 0`)
	b.importAndExpect("lost", "120 0 120")
	b.waitForMessage("DN-L.csv has been imported")
	b.waitForText("This delivery has already been added.")
}

// checkLostRequest fails a count that needs the checkbox which the failure clears. The new preview then has no changes.
func (b *shelfTest) checkLostRequest() {
	b.uploadFile("unsent.csv", b.exportWithEdits("empty-", cellEdit{"empty-2", "on_hand", "3"}))
	b.setImportOption("booked", "on")
	b.waitFor(previewReady + ` && !document.querySelector('.result .main').hidden`)
	eval[any](b.browser, `{ const send = fetch; window.fetch = async (path, how) => {
		if (!path.includes('plan=')) return send(path, how);
		window.fetch = send;
		throw new TypeError('Failed to fetch');
	} } 0`)
	b.click(".result .main")
	b.waitForText("so the import may be partly applied")
	b.expectStock("empty-2", "7 0 7")
}

func (b *shelfTest) checkUnreportedShipments() {
	b.countYesterday("unreported", 100)
	b.previewCount("recount.csv", "unreported,85\n")
	b.expectQuestion("Select what has left the warehouse.")
	b.visit("/#/skus?search=unreported", skuListReady+` && document.querySelectorAll('.names tbody tr').length === 1`)
	b.selectShownSKUs()
	b.chooseFromMenu(".chosen", "Mark as shipped")
	b.click("dialog [value=everything]")
	b.waitForText(askedWhen)
	b.closeDialogs()
	b.clickButton("Clear selection")
}

func (b *shelfTest) checkLateDelivery() {
	b.countYesterday("late", 130)
	b.previewDelivery("DN-D", "sku,qty,Delivery date\nlate,30,"+b.now.Add(-48*time.Hour).Format(time.DateOnly)+"\n")
	b.expectQuestion(askedWhen)
	b.setImportOption("column2", "happened_at")
	b.importAndExpect("late", "130 0 130")
	b.waitForMessage("already includes this movement")
}

// askedAboutDay is the message for a delivery that has only the date of a count.
const askedAboutDay = "Select “Before that time” or “After that time”."

// checkDeliveryOnDayOfCount enters a delivery note that has only a date. It gives the wrong answer first, and corrects it.
func (b *shelfTest) checkDeliveryOnDayOfCount() {
	b.countYesterday("dated", 100)
	enterNote := func(answer string) {
		b.restock("dated", "30", map[string]string{"note": "DN-Y"})
		b.waitForText(askedWhen)
		b.click("dialog [value=earlier]")
		b.fillTime("dialog", b.now.Add(-26*time.Hour).Format(time.DateOnly))
		b.clickButton("Update stock")
		b.waitForText(askedAboutDay)
		b.click("dialog [value=" + answer + "]")
	}
	enterNote("before")
	b.waitFor(`!document.querySelector('dialog[open]').innerText.includes('UTC')`)
	b.clickButton("Update stock")
	b.waitForMessage("Recorded a restock of 30 units for dated. The stock on hand stays as it is")
	b.click("#said button")
	b.clickButton("Undo change")
	b.waitForMessage("dated reverted.")
	b.expectStock("dated", "100 0 100")
	enterNote("after")
	b.checkViewModes("restock-on-day-of-count")
	b.clickButton("Update stock")
	b.expectStock("dated", "130 0 130")
}

// checkFileOnDayOfCount imports two files with the same headings. The answer for the first must not apply to the second.
func (b *shelfTest) checkFileOnDayOfCount() {
	b.countYesterday("filed", 100)
	b.visit("/#/skus", skuListReady)
	file := "sku,qty,happened_at\nfiled,30," + b.now.Add(-26*time.Hour).Format(time.DateOnly) + "\n"
	b.previewDelivery("DN-A", file)
	b.expectQuestion(askedAboutDay)
	b.checkViewModes("import-on-day-of-count")
	b.click(".result [value=after]")
	b.importAndExpect("filed", "130 0 130")
	b.previewDelivery("DN-B", file)
	b.expectQuestion(askedAboutDay)
	b.click(".result [value=before]")
	b.importAndExpect("filed", "130 0 130")
	b.waitForMessage("already includes this movement")
}

func (b *shelfTest) checkReferenceInOtherCase() {
	b.restock("typed", "20", map[string]string{"note": "DN-100"})
	b.waitForMessage("Added 20 units to typed.")
	b.restock("typed", "20", map[string]string{"note": "dn-100"})
	b.waitForText("was already recorded for typed.")
	b.closeDialogs()
	b.expectStock("typed", "120 0 120")
}

func (b *shelfTest) checkDeliveryForAll() {
	b.callAPI("POST", b.adminURL+"/v1/skus/import?delivery=DN-ALL", "sku,qty\nall-000,5\n", nil)
	b.visit("/#/skus?search=all-", skuListReady+` && document.body.innerText.includes('all-000')`)
	b.selectAllSKUs(fmt.Sprint(pagedSKUs))
	b.clickButton("Restock")
	b.fill("dialog[open] [name=quantity]", "5")
	b.fill("dialog[open] [name=note]", "DN-ALL")
	b.clickButton("Update stock")
	b.waitForMessage(fmt.Sprintf("Added 5 units to each of %d SKUs.", pagedSKUs-1))
	b.expectStock("all-119", "105 0 105")
	b.expectStock("all-000", "105 0 105")
}

// checkDeliveryBeforeCreation enters two deliveries that the initial stock includes.
func (b *shelfTest) checkDeliveryBeforeCreation() {
	b.callAPI("PUT", b.adminURL+"/v1/skus/fresh", `{"on_hand":100}`, nil)
	date, timeOfDay, _ := strings.Cut(b.fieldTime(b.now.Add(-5*time.Hour)), "T")
	for _, note := range []string{"", "DN-F"} { // The dialog sends a bulk change, and then an import.
		b.restock("fresh", "30", map[string]string{"happened_on": date, "happened_time": timeOfDay, "note": note})
		b.waitFor(noDialog)
		b.waitForMessage("The stock on hand stays as it is")
	}
	b.expectStock("fresh", "100 0 100")
}

// checkMostSKUsOmitted imports a count of one known and one new SKU, which sets all others to 0.
func (b *shelfTest) checkMostSKUsOmitted() {
	const question = "Say whether the omitted SKUs are sold out."
	b.visit("/#/skus", skuListReady)
	b.uploadFile("whole.csv", "sku,on_hand\nunreported,90\nnovelty,5\n")
	b.setImportOption("numbers", "count")
	b.setImportOption("counted_at", b.fieldTime(b.shardTime("fresh")))
	b.click(".count-shipments [value=nothing]")
	b.click(".result .objection input")
	b.click(".count-coverage [name=missing]")
	b.expectQuestion(question)
	b.checkViewModes("import-empties-catalog")
	b.click(".empties-catalog .main")
	b.expectButtons([]string{"Import 2 SKUs"}, nil)
	b.click(".count-coverage [name=missing]")
	b.expectQuestion(question)
	b.click(".empties-catalog .danger")
	b.importAndExpect("all-119", "0 0 0")
	b.expectStock("novelty", "5 0 5")
}
