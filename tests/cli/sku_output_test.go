package cli

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"stockade/internal/testutil/testfile"
)

// startNodeWithSKU starts a fake admin API with the given cluster status and SKU, and returns a function that runs a
// command against it. An empty status is forbidden to the caller.
func startNodeWithSKU(t *testing.T, cluster, sku string) func(command string) string {
	t.Helper()
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path == "/v1/cluster" && cluster == "":
			w.WriteHeader(http.StatusForbidden)
		case r.URL.Path == "/v1/cluster":
			fmt.Fprint(w, cluster)
		case r.URL.Path == "/v1/skus/import":
			fmt.Fprint(w, `{"created":1,"on_sale":1}`)
		case r.URL.Path == "/v1/bulk":
			acceptEveryRequest(w, r)
		default:
			fmt.Fprint(w, sku)
		}
	}))
	t.Cleanup(node.Close)
	return func(command string) string {
		t.Helper()
		got := runCLI(t, append(strings.Fields(command), "--ops-url", node.URL)...)
		got.ExpectCodeAndStderr(t, exitOK)
		return strings.Join(strings.Fields(got.Stdout), " ")
	}
}

const mugDocument = `{"sku":"mug","as_of":"2026-11-27T20:00:00Z","on_hand":1,"available":1,"committed":1}`

func TestCommandsShowStoppedSales(t *testing.T) {
	stopped := startNodeWithSKU(t, `{"sales_stopped":{"stopped":true,"by":"ann"}}`, mugDocument)
	running := startNodeWithSKU(t, `{}`, mugDocument)
	for _, command := range []string{
		"sku get mug", "sku put mug", "sku set mug --max-per-buyer 1", "sku resume mug", "sku restock mug 1", "sku list",
		"sku bulk mug --resume", "sku import " + testfile.Write(t, "stock.csv", "sku,on_hand\nmug,1\n"),
	} {
		if got := stopped(command); !strings.Contains(got, "ALL SALES ARE STOPPED") || strings.Contains(got, " open") {
			t.Errorf("while sales are stopped, %s printed %q, want the stop and no open sale", command, got)
		}
		if got := running(command); strings.Contains(strings.ToLower(got), "stopped") {
			t.Errorf("while sales are running, %s printed %q, want no stop", command, got)
		}
	}
	const want = "sale open, unless all sales are stopped"
	if got := startNodeWithSKU(t, "", mugDocument)("sku get mug"); !strings.Contains(got, want) {
		t.Errorf("without the cluster's status, sku get printed %q, want it to contain %q", got, want)
	}
}

func TestOutputForOneUnit(t *testing.T) {
	run := startNodeWithSKU(t, `{}`, mugDocument)
	if got, want := run("sku put mug --on-hand 1"), "Created SKU mug with 1 unit on hand. Sale: open"; got != want {
		t.Errorf("sku put printed %q, want %q", got, want)
	}
	if got, want := run("sku delete mug --dry-run"), "has 1 unit on hand"; !strings.Contains(got, want) {
		t.Errorf("sku delete printed %q, want it to contain %q", got, want)
	}
}

func TestHistoryOfBundleNamesComponents(t *testing.T) {
	run := startNodeWithSKU(t, `{}`, `{"sku":"set","components":[{"sku":"mug","quantity":2},{"sku":"tray","quantity":1}]}`)
	got := run("sku history set")
	if !strings.Contains(got, "components: mug, tray") || strings.Contains(got, "No reservations") {
		t.Errorf("sku history printed %q, want the components and no claim that nothing was sold", got)
	}
}
