package cli

import (
	"net/http"
	"slices"
	"strings"
	"testing"

	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/suite"
	"stockade/internal/testutil/testfile"
	"stockade/router/api"
	"stockade/tests/harness/apitest"
)

// TestWarehouseCommands records losses, shipments and returns in a cluster, and exports and imports its SKUs.
func TestWarehouseCommands(t *testing.T) {
	suite.Require(t, suite.Slow)
	r := startCLI(t, clitest.WithFreePortFlags("dev")...)
	// expect runs a command line, and checks that its output contains a text. It ignores the alignment of columns.
	expect := func(code int, commandLine, wantText string) string {
		t.Helper()
		got := runCLI(t, append(strings.Fields(commandLine), "--ops-url", "http://"+r.addrs.Ops)...)
		output := strings.Join(strings.Fields(got.Stdout+got.Stderr), " ")
		if got.ExitCode != code || !strings.Contains(output, wantText) {
			t.Errorf("%s: got exit code %d and %q, want %d and %q", commandLine, got.ExitCode, output, code, wantText)
		}
		return got.Stdout
	}

	expect(exitOK, "sku put postage --tracked=false", "Created SKU postage without stock tracking")
	expect(exitOK, "sku put postage --replace --max-per-reservation 1", "Saved SKU postage without stock tracking")
	expect(exitOK, "sku get postage", "stock not tracked")
	expect(exitOK, "sku list --prefix post", "postage not tracked not tracked")
	expect(exitOK, "sku availability postage --strong", "on sale (not tracked)")
	expect(exitOK, "sku put express --components postage=2", "as a bundle of 2 × postage")
	expect(exitOK, "sku get express", "available not tracked")
	expect(exitError, "sku restock postage 1", "sku-untracked")

	expect(exitOK, "sku put owed --on-hand -3", "a shortfall of 3 units")
	expect(exitOK, "sku get owed", "shortfall 3")
	expect(exitOK, "sku put vase --on-hand 1", "1 unit on hand")
	expect(exitError, "sku adjust vase --delta -2 --reason broken", "related flags: --allow-negative")
	expect(exitOK, "sku adjust vase --delta -2 --reason broken --allow-negative", "shortfall 1")
	expect(exitError, "sku bulk vase --delta -1", "pass --allow-negative")
	expect(exitOK, "sku bulk vase --delta -1 --allow-negative", "1 of 1 SKU changed")

	oversold := testfile.Write(t, "oversold.csv", "SKU,Available,On hand\nhat:york,-2,0\nhat:leeds,8,8\n")
	expect(exitOK, "sku import "+oversold, "2 created, with 8 units")
	expect(exitOK, "sku get hat:york --strong", "shortfall 2")

	var order api.Reservation
	cart := api.ReserveRequest{Lines: []api.Line{{SKU: "hat:leeds", Quantity: 3}, {SKU: "postage", Quantity: 1}}}
	cart.Reference = "#W-1"
	apitest.MustCall(t, http.StatusCreated, http.MethodPost, r.addrs.HTTP, "/v1/reservations", "k", cart).Decode(t, &order)
	apitest.MustCall(t, http.StatusOK, http.MethodPost, r.addrs.HTTP, "/v1/reservations/"+order.ID+"/confirm", "", nil)
	hats := "sku import --existing count --booked now --dry-run " + testfile.Write(t, "hats.csv", "sku,on_hand\nhat:leeds,8\n")
	expect(exitError, hats, "--shipped none") // No order has shipped yet.
	expect(exitOK, hats+" --shipped none", "hat:leeds 0 8 3 5")
	expect(exitOK, "sku audit postage", "balanced: stock not tracked, 0 reserved, 1 committed")
	expect(exitOK, "sku put ebook --on-hand 0 --backorder-limit 1000000000", "0 units on hand")
	expect(exitOK, "sku audit ebook", "balanced: 0 on hand")
	expect(exitOK, "reservation ship "+order.ID+" postage=1", "fulfillment unshipped")
	expect(exitOK, "reservation ship "+order.ID+" --all", "hat:leeds 3 3 0 0 0")
	expect(exitError, "reservation return "+order.ID+" hat:leeds=1 --yes", "--from")
	expect(exitOK, "reservation cancel-shipment "+order.ID+" hat:leeds=1 --happened-at now", "hat:leeds 3 2 0 0 1")
	expect(exitOK, "reservation return "+order.ID+" hat:leeds=1 --restock-sku hat:york --happened-at now --yes", "hat:leeds 2 2 1 0 1")
	expect(exitOK, "reservation find --reference w-1", order.ID+" confirmed partly shipped")
	expect(exitOK, "reservation find --reference w-2", "No reservations found")
	expect(exitOK, "reservation find --sku hat:leeds", `"#W-1" 2 × hat:leeds, 1 × postage 1 × hat:leeds`)
	expect(exitOK, "reservation find --sku vase", "No reservations found")
	expect(exitError, "reservation find --sku hat:leds", "hat:leds")
	expect(exitError, "reservation find --sku express", "--sku postage")
	expect(exitOK, "reservation get "+order.ID, "postage 1 1 0 0 0")
	expect(exitOK, "reservation get "+order.ID, "fulfillment partly shipped")
	expect(exitOK, "sku get hat:york --strong", "shortfall 1")

	export := expect(exitOK, "sku export --prefix post", "postage")
	expect(exitOK, "sku import --existing policy,count "+testfile.Write(t, "same.csv", export), "1 already up to date")
	expect(exitOK, "sku import "+testfile.Write(t, "copy.csv", strings.Replace(export, "postage", "voucher", 1)), "1 created")
	expect(exitOK, "sku get voucher --strong", "stock not tracked")

	expect(exitOK, "sku put fan --on-hand 100", "100 units on hand")
	export = expect(exitOK, "sku export --prefix fan", "fan,100,100,")
	unedited := testfile.Write(t, "fan.csv", export)
	typo := testfile.Write(t, "typo.csv", strings.Replace(export, "fan,100,100,", "fan,100,1000,", 1))
	expect(exitOK, "sku import --delivery D-1 "+unedited, "No units were added")
	expect(exitError, "sku import --existing policy "+typo, "related flags: --existing policy,count")
	expect(exitError, "sku import --existing count "+typo, "related flags: --counted-at TIME, --booked now")
	expect(exitOK, "sku import --existing count --counted-at now --dry-run "+typo, "SKUs, whose stock is unchanged")
	expect(exitOK, "sku import --existing count --counted-at now "+typo, "100 → 1000 on hand")
	expect(exitOK, "sku import --existing count --prefix fan "+unedited, `1 unchanged (see the warnings below) Warning: 1 SKU ("fan"): No count`)

	expect(exitUsage, "sku count fan 990", "--counted-at is required")
	expect(exitError, "sku restock fan 5", "may-be-counted")
	expect(exitOK, "sku restock fan 5 --happened-at now", "on hand 1005")

	expect(exitOK, "sku put mug --on-hand 10", "10 units on hand")
	mugs := api.ReserveRequest{SKU: "mug", Quantity: 4}
	apitest.MustCall(t, http.StatusCreated, http.MethodPost, r.addrs.HTTP, "/v1/reservations", "mugs", mugs).Decode(t, &order)
	apitest.MustCall(t, http.StatusOK, http.MethodPost, r.addrs.HTTP, "/v1/reservations/"+order.ID+"/confirm", "", nil)
	count := "sku import --existing count --booked now " + testfile.Write(t, "count.csv", "sku,on_hand\nmug,3\n")
	expect(exitOK, count+" --dry-run", "mug 0 3 4 0")
	expect(exitOK, count, "10 → 3 on hand, shortfall 1")
	expect(exitOK, "sku list --filter shortfall", "mug")
	expect(exitOK, "sku bulk mug --delta -2 --allow-negative --dry-run", "would leave a shortfall of 2 units")
	expect(exitOK, "sku bulk mug --delta -2 --allow-negative --yes", "left a shortfall of 2 units")

	delivery := expect(exitOK, "sku import --delivery D-2 "+testfile.Write(t, "note.csv", "sku,qty\nrug,10\n"), "1 created")
	expect(exitOK, "sku restock rug 1", "on hand 11")
	_, importID, _ := strings.Cut(delivery, "stockade sku undo ")
	expect(exitError, "sku undo "+importID, "0 of 1 SKU reverted, 0 already up to date, 1 not fully reverted")

	// A token with a SKU prefix may not read the cluster's status, which has the addresses of the data ports.
	cart.Lines = cart.Lines[:1]
	apitest.MustCall(t, http.StatusCreated, http.MethodPost, r.addrs.HTTP, "/v1/reservations", "k2", cart).Decode(t, &order)
	apitest.MustCall(t, http.StatusOK, http.MethodPost, r.addrs.HTTP, "/v1/reservations/"+order.ID+"/confirm", "", nil)
	adminToken := " --token " + expect(exitOK, "token create owner --role admin", "")
	sellToken := " --token " + expect(exitOK, "token create hats --role sell --sku-prefix hat:"+adminToken, "")
	expect(exitError, "reservation ship "+order.ID+" --all"+sellToken, "pass the address of a data port with --target")
	expect(exitOK, "reservation ship "+order.ID+" --all --target "+r.addrs.HTTP+sellToken, "hat:leeds 3 3 0 0")
	expect(exitOK, "reservation get "+order.ID+sellToken, "hat:leeds 3 3 0 0")
}

func TestOrderActionUsage(t *testing.T) {
	for commandLine, want := range map[string]string{
		"ship r-1":                           "either SKU=UNITS arguments or --all",
		"ship r-1 lamp=1 --all":              "either SKU=UNITS arguments or --all",
		"ship r-1 --all --target 127.0.0.1":  "must be HOST:PORT",
		"return r-1 lamp=0":                  "a positive number of units",
		"return r-1 lamp":                    "such as lamp=2",
		"return r-1 a=1 --restock-sku hat":   "requires --happened-at",
		"return r-1 --all --restock-sku hat": "exactly one SKU=UNITS argument",
		"cancel-shipment r-1 --all":          "--happened-at is required",
	} {
		r := runCLI(t, slices.Concat([]string{"reservation"}, strings.Fields(commandLine))...)
		if r.ExitCode != exitUsage || !strings.Contains(r.Stderr, want) {
			t.Errorf("%s: got exit code %d and %q, want a usage error with %q", commandLine, r.ExitCode, r.Stderr, want)
		}
	}
}
