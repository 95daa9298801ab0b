package e2e

import (
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"time"

	"stockade/router/api"
	"stockade/router/client"
	"stockade/tests/harness/apitest"
	"stockade/tests/harness/proctest"
)

// dropStaffChecks change a drop behind the example's back, and follow the remedies that it prints.
var dropStaffChecks = map[string]func(*dropItem){
	"restock":                         checkDropRestock,
	"surplus that has been sold":      checkSoldSurplus,
	"removals":                        checkDropRemovals,
	"count of the whole shelf":        checkDropCount,
	"moves":                           checkDropMoves,
	"safety stock and pre-orders":     checkDropPolicies,
	"pre-orders beside a difference":  checkPreOrdersBesideDifference,
	"changes to orders":               checkDropOrderChanges,
	"deletion":                        checkDropDeletion,
	"recreation with an open sale":    checkRecreationWithOpenSale,
	"name that needs quotes":          checkNameThatNeedsQuotes,
	"mistyped quantity":               checkMistypedQuantity,
	"settlement of a delayed request": checkSettlementOfDelayedRequest,
	"settlement after a rejection":    checkSettlementAfterRejection,
}

func checkDropRestock(d *dropItem) {
	d.giveTenAndSellTwo()
	d.changeStock(20)
	d.expectError("20 more", "give", "1", "summer")
	d.expectError("20 more", "give", "-20", "correction")
	d.expectError("the difference is 20", "settle", "2", "table")
	d.expect(40, 28)
	d.endSale()
	d.expectError("20 more", "take-back")
	d.expect(48, 20)
	d.followRemedy("20 more", " table")
	d.run("settle", "20", "table") // A retry changes nothing.
	d.expect(28, 20)
	d.run("take-back")
	d.expect(48, 0)
}

func checkSoldSurplus(d *dropItem) {
	d.giveTenAndSellTwo()
	d.changeStock(100)
	d.expectError("too few units", "settle", "100", "table")
	d.act(d.reserve(11), "confirm", http.StatusOK)
	d.endSale()
	d.expectError("100 more", "take-back")
	d.expect(40, 97)
	d.followRemedy("100 more", "sku adjust")
	d.followRemedy("ordered 3 more", "drop give")
	d.run("take-back")
	d.expect(37, 0)
}

func checkDropRemovals(d *dropItem) {
	d.giveTenAndSellTwo()
	d.changeStock(-3)
	d.followRemedy("3 fewer", " table")
	d.expect(43, 5)
	d.changeStock(-1)
	d.followRemedy("1 fewer", " external")
	d.expect(43, 4)
	d.changeStock(-30) // This exceeds even the units on hand.
	d.followRemedy("30 fewer", "sku adjust")
	d.takeBackAndExpect(47)
}

func checkDropCount(d *dropItem) {
	d.run("give", "10", "spring")
	d.post(d.Ops, "/v1/skus/"+d.sku+"/count", map[string]any{"counted": 50, "counted_at": api.TimeOf(time.Now())})
	d.followRemedy("40 more", "sku adjust")
	d.takeBackAndExpect(50)
}

func checkDropMoves(d *dropItem) {
	d.giveTenAndSellTwo()
	partner := d.createOtherSKU(0)
	d.post(d.Ops, "/v1/skus/"+d.sku+"/move", api.MoveRequest{ToSKU: partner, Quantity: 5})
	d.followRemedy("5 fewer", " external")
	d.post(d.Ops, "/v1/skus/"+partner+"/move", api.MoveRequest{ToSKU: d.sku, Quantity: 4})
	d.followRemedy("4 more", " external")
	d.takeBackAndExpect(47)
}

func checkDropPolicies(d *dropItem) {
	d.giveTenAndSellTwo()
	d.setPolicy("safety_stock", 3)
	d.followRemedy("safety stock", "sku set")
	d.setPolicy("backorder_limit", 20)
	d.act(d.reserve(12), "confirm", http.StatusOK)
	d.endSale()
	d.expectError("backorder limit", "take-back")
	d.followRemedy("backorder limit", "sku set")
	d.followRemedy("ordered 4 more", "drop give")
	d.takeBackAndExpect(36)
}

func checkPreOrdersBesideDifference(d *dropItem) {
	d.run("give", "10", "spring")
	d.setPolicy("backorder_limit", 20)
	id := d.reserve(14)
	d.act(id, "confirm", http.StatusOK)
	d.changeStock(1)
	d.expectError("ordered 3 more", "status")
	d.followRemedy("Pre-order limit", "sku set")
	d.expectError("ordered 3 more", "settle", "1", "external")
	d.followRemedy("ordered 3 more", "reservation find")
	d.followRemedy("ordered 3 more", "reservation return", "ID", id, "UNITS", "3")
	d.takeBackAndExpect(40)
}

// checkDropOrderChanges checks that no change to an order counts as a difference.
func checkDropOrderChanges(d *dropItem) {
	d.run("give", "10", "spring")
	id := d.reserve(7)
	d.act(id, "confirm", http.StatusOK)
	units := func(count int64) []api.Line { return []api.Line{{SKU: d.sku, Quantity: count}} }
	for _, change := range []struct {
		action string
		body   map[string]any
	}{
		{"return", map[string]any{"lines": units(1), "from": "unshipped"}},
		{"return", map[string]any{"lines": units(1), "from": "unshipped", "disposition": "write_off"}},
		{"exchange", map[string]any{"instead_of": units(1), "lines": []api.Line{{SKU: d.createOtherSKU(1), Quantity: 1}}}},
		{"ship", map[string]any{"lines": units(4)}},
		{"cancel-shipment", map[string]any{"lines": units(1), "happened_at": api.TimeOf(time.Now())}},
		{"return", map[string]any{"lines": units(1), "from": "shipped"}},
		{"return", map[string]any{"lines": units(1), "from": "shipped", "disposition": "write_off"}},
	} {
		d.post(d.HTTP, "/v1/reservations/"+id+"/"+change.action, change.body)
		d.run("status")
	}
	d.post(d.Ops, "/v1/skus/"+d.sku+"/ship", map[string]any{"sold_before": api.TimeOf(time.Now().Add(time.Minute))})
	d.takeBackAndExpect(46) // The buyer has two units, and two were written off.
}

func checkDropDeletion(d *dropItem) {
	d.giveTenAndSellTwo()
	d.endSale()
	apitest.MustCall(d.t, http.StatusNoContent, http.MethodDelete, d.Ops, "/v1/skus/"+d.sku+"?allow=sold-units", "", nil)
	d.followRemedy("was deleted", "sku put")
	if _, sku := d.stock(); sku.SaleEndsAt == 0 {
		d.t.Error("the recreated SKU has no end time, want a sale that has ended")
	}
	for _, command := range suggestedCommands(d.expectError("created again", "status")) {
		if _, err := d.paste(command); err == nil {
			d.t.Fatalf("%q succeeded, want it to fail until staff fill in their count", command)
		}
	}
	d.expectError("includes sold units", "settle", "-10", "table")
	d.expectError("must have 8 units", "settle", "-2", "external")
	d.changeStock(10) // The figures agree again, but two of these units were sold.
	d.expectError("created again", "take-back")
	d.followRemedy("created again", "sku adjust", "UNITS", "-2")
	d.followRemedy("created again", " external", "SOLD", "2")
	d.run("take-back")
	d.expect(48, 0)
}

func checkRecreationWithOpenSale(d *dropItem) {
	d.giveTenAndSellTwo()
	d.endSale()
	apitest.MustCall(d.t, http.StatusNoContent, http.MethodDelete, d.Ops, "/v1/skus/"+d.sku+"?allow=sold-units", "", nil)
	apitest.MustCall(d.t, http.StatusCreated, http.MethodPut, d.Ops, "/v1/skus/"+d.sku, "", map[string]any{"on_hand": 10})
	d.followRemedy("created again", "--sale-ends-at")
	d.followRemedy("created again", " external", "SOLD", "0") // The buyer has returned both units.
	d.run("take-back")
	d.expect(50, 0)
}

func checkNameThatNeedsQuotes(d *dropItem) {
	d.sku = "men's$shoe"
	d.db.exec(d.t, "postgres", "INSERT INTO stock VALUES ('men''s$shoe', 50)")
	d.followRemedy("does not exist", "sku put")
	d.run("give", "10", "spring")
	d.changeStock(1)
	d.followRemedy("1 more", " table")
	d.expect(39, 11)
}

func checkMistypedQuantity(d *dropItem) {
	d.setPolicy("sale_starts_at", api.TimeOf(time.Now().Add(time.Hour)))
	d.run("give", "40", "spring")
	d.run("give", "-30", "before")
	d.run("give", "-30", "before")
	d.expect(40, 10)

	d.setPolicy("sale_starts_at", nil)
	d.crashWhen(func(message string) bool { return strings.Contains(message, "/adjust") }, "give", "-6", "during")
	faster := d.reserve(5)
	d.expectError("too few units are available", "give", "-6", "during")
	d.expect(40, 5)
	d.act(faster, "cancel", http.StatusOK)
	d.run("give", "-4", "fewer")
	d.takeBackAndExpect(50)
}

// checkSettlementOfDelayedRequest checks that the table gets the units of a delayed duplicate only once.
func checkSettlementOfDelayedRequest(d *dropItem) {
	d.rejectTakeBack()
	d.sendDelayedDuplicate()
	d.followRemedy("2 fewer", " table")
	d.takeBackAndExpect(50)
}

// checkSettlementAfterRejection checks that settle does not carry out a rejected handover during the next sale.
func checkSettlementAfterRejection(d *dropItem) {
	d.rejectTakeBack()
	d.setPolicy("sale_ends_at", nil)
	d.run("give", "10", "summer")
	d.changeStock(-2)
	d.followRemedy("2 fewer", " external")
	d.expect(38, 10)
}

// followRemedy checks that "drop status" reports a problem, and runs the suggested command that contains choice.
// The remaining arguments are pairs of a placeholder and its value.
func (d *dropItem) followRemedy(problem, choice string, placeholders ...string) {
	d.t.Helper()
	report := d.expectError(problem, "status")
	for _, command := range suggestedCommands(report) {
		if !strings.Contains(command, choice) {
			continue
		}
		if out, err := d.paste(strings.NewReplacer(placeholders...).Replace(command)); err != nil {
			d.t.Fatalf("the remedy %q failed with %v: %s", command, err, out)
		}
		return
	}
	d.t.Fatalf("drop status printed %q, want a command with %q", report, choice)
}

func suggestedCommands(report string) []string {
	return regexp.MustCompile(`(?m)^  .*`).FindAllString(report, -1)
}

func (d *dropItem) paste(command string) (output []byte, err error) {
	shell := exec.Command("sh", "-c", command)
	shell.Env = d.command("status").Env
	shell.Env = append(shell.Env, "PATH="+proctest.BinDir+":"+os.Getenv("PATH"))
	return shell.CombinedOutput()
}

func (d *dropItem) giveTenAndSellTwo() {
	d.run("give", "10", "spring")
	d.act(d.reserve(2), "confirm", http.StatusOK)
}

func (d *dropItem) takeBackAndExpect(wantInTable int64) {
	d.t.Helper()
	d.endSale()
	d.run("take-back")
	d.expect(wantInTable, 0)
}

// changeStock does what the console's Restock button does.
func (d *dropItem) changeStock(delta int64) {
	d.t.Helper()
	body := map[string]any{"skus": []string{d.sku}, "delta": delta}
	if delta < 0 {
		body["allow_negative"] = true
	}
	d.post(d.Ops, "/v1/bulk", body)
}

func (d *dropItem) createOtherSKU(onHand int64) (sku string) {
	d.t.Helper()
	sku = d.sku + "-other"
	apitest.MustCall(d.t, http.StatusCreated, http.MethodPut, d.Ops, "/v1/skus/"+sku, "", map[string]any{"on_hand": onHand})
	return sku
}

func (d *dropItem) post(address, path string, body any) {
	d.t.Helper()
	apitest.MustCall(d.t, http.StatusOK, http.MethodPost, address, path, client.NewKey(), body)
}
