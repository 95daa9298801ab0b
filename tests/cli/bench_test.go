package cli

import (
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/suite"
	"stockade/internal/testutil/testfile"
	"stockade/router/api"
	"stockade/tests/harness/apitest"
)

// TestBenchRejectsInvalidInput checks that each invalid input gives a clear error and leaves no file behind.
func TestBenchRejectsInvalidInput(t *testing.T) {
	dir := t.TempDir()
	left := filepath.Join(dir, "r.html")
	runCLI(t, "bench", "--ops-url", "http://127.0.0.1:1", "--html", left).ExpectCodeAndStderr(t, exitError, "http://127.0.0.1:1", "--ops-url", "connection refused")
	if _, err := os.Stat(left); !os.IsNotExist(err) {
		t.Errorf("stat of the report after a failed run returned %v, want no such file", err)
	}
	runCLI(t, "bench", "--html", filepath.Join(dir, "no", "r.html")).ExpectCodeAndStderr(t, exitError, "--html", "no such file")
	runCLI(t, "bench", "nothing").ExpectCodeAndStderr(t, exitUsage, `unknown workload "nothing"`, "sellout")
	runCLI(t, "bench", "--connections", "0").ExpectCodeAndStderr(t, exitUsage, "connections")
	runCLI(t, "bench", "crowd", "--patience", "1s").ExpectCodeAndStderr(t, exitUsage, "--patience cannot be used")
	runCLI(t, "bench", "crowd", "--client").ExpectCodeAndStderr(t, exitUsage, "--client requires --rate")
	for flags, want := range map[string]string{
		"crowd --rate NaN":                        "--rate greater than 0",
		"crowd --rate 10 --target shop:http":      "invalid --target",
		"crowd --draw 5s":                         "--draw requires",
		"hot --rate 10 --draw 5s":                 "--draw requires",
		"crowd --rate 10 --draw 1500ms":           "whole seconds",
		"crowd --rate 10 --draw 1m":               "raise --duration",
		"crowd --capacity-duration 1s":            "--capacity-duration requires",
		"crowd --rate 10 --capacity-duration -1s": "--capacity-duration must be",
	} {
		runCLI(t, strings.Fields("bench "+flags)...).ExpectCodeAndStderr(t, exitUsage, want)
	}
	runCLI(t, "bench", "check").ExpectCodeAndStderr(t, exitUsage, "--slo is required")
	runCLI(t, "bench", "check", "--slo", filepath.Join(dir, "none")).ExpectCodeAndStderr(t, exitUsage, "--slo", "no such file")
	runCLI(t, "bench", "check", "--slo", testfile.Write(t, "a.yaml", "objectives: [{measure: x, at_most: 1}]")).ExpectCodeAndStderr(t, exitUsage, `unknown measure "x"`)
	good := testfile.Write(t, "b.yaml", "objectives: [{measure: proof.over, at_most: 0}]")
	runCLI(t, "bench", "check", "--slo", good, good).ExpectCodeAndStderr(t, exitError, "not a result")
	runCLI(t, "bench", "check", "--slo", good, testfile.Write(t, "c.json", `{"format":99}`)).ExpectCodeAndStderr(t, exitError, "format 99")
}

// TestFailedBenchKeepsExistingFiles checks that a failed run leaves an earlier report and a device such as
// /dev/stdout alone.
func TestFailedBenchKeepsExistingFiles(t *testing.T) {
	earlier, device := testfile.Write(t, "r.html", "earlier"), filepath.Join(t.TempDir(), "stdout")
	if err := os.Symlink(os.DevNull, device); err != nil {
		t.Fatal(err)
	}
	runCLI(t, "bench", "--ops-url", "http://127.0.0.1:1", "--html", earlier, "--csv", device).ExpectCodeAndStderr(t, exitError, "connection refused")
	if text := testfile.Read(t, earlier); text != "earlier" {
		t.Errorf("the earlier report contains %q, want it unchanged", text)
	}
	if _, err := os.Lstat(device); err != nil {
		t.Error(err)
	}
}

// TestRehearsalOfDrop runs the command of the flash sale guide against a cluster. Later flags make the crowd small.
func TestRehearsalOfDrop(t *testing.T) {
	suite.Require(t, suite.Full) // It uses real time.
	addrs := startCLI(t, clitest.WithFreePortFlags("dev")...).addrs
	documented := strings.Fields("stockade bench crowd --rate 20000 --duration 60s --stock 1000 --client --draw 60s")
	shortened := strings.Fields("--rate 300 --duration 3s --draw 2s --warmup 1s --capacity-duration 200ms --stock 300 --quiet")
	r := runCLI(t, slices.Concat(documented[1:], shortened, []string{"--ops-url", "http://" + addrs.Ops})...)
	if strings.Contains(r.Stdout, "Ready: ") { // The verdict depends on the speed of the machine.
		r.ExpectCodeAndStderr(t, exitOK)
	} else {
		r.ExpectCodeAndStderr(t, exitError, "the rehearsal's verdict is")
	}
	expectInOrder(t, r.Stdout, "schedule: ", "useful responses per second: [1-9]", "capacity: ", "reads of a turn +[1-9]", "winners' confirmations",
		" of 300 units", " 0 oversold", "cleanup: canceled [1-9].* returned [1-9]", "What to try next")
	var skus api.SKUPage
	apitest.MustCall(t, http.StatusOK, http.MethodGet, addrs.Ops, "/v1/skus?prefix=bench-", "", nil).Decode(t, &skus)
	if len(skus.Data) > 0 {
		t.Errorf("the rehearsal left %d SKUs, want none", len(skus.Data))
	}

	small := []string{"bench", "crowd", "--rate", "10", "--duration", "1s", "--ops-url", "http://" + addrs.Ops}
	runCLI(t, append(small, "--target", addrs.Ops)...).ExpectCodeAndStderr(t, exitError, "check --target")
	runCLI(t, "cluster", "stop-sales", "--ops-url", "http://"+addrs.Ops).ExpectCodeAndStderr(t, exitOK)
	runCLI(t, small...).ExpectCodeAndStderr(t, exitError, "sales are stopped")
}

// TestBenchSendsNoRequestPerSKU checks the requests that create, restock, reconcile and empty the SKUs of a run.
func TestBenchSendsNoRequestPerSKU(t *testing.T) {
	suite.Require(t, suite.Full) // It uses real time.
	addrs := startCLI(t, clitest.WithFreePortFlags("dev", "--nodes", "1", "--seed", "none")...).addrs
	var requests atomic.Int64
	proxy := httptest.NewServer(&httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		requests.Add(1)
		r.SetURL(&url.URL{Scheme: "http", Host: addrs.Ops})
	}})
	defer proxy.Close()

	// The workload "mix" leaves confirmed orders, which the removal of its unlimited stock must tolerate.
	for _, workload := range []string{"mix", "restock --stock 5"} {
		requests.Store(0)
		args := strings.Fields("bench " + workload + " --skus 100 --rate 100 --duration 500ms --warmup 0s --quiet --ops-url " + proxy.URL)
		runCLI(t, args...).ExpectCodeAndStderr(t, exitOK)
		if got := requests.Load(); got > 10 {
			t.Errorf("%s sent %d requests to the admin port for 100 SKUs, want at most 10", workload, got)
		}
	}
	var skus api.SKUPage
	apitest.MustCall(t, http.StatusOK, http.MethodGet, addrs.Ops, "/v1/skus?with=available&limit=1000", "", nil).Decode(t, &skus)
	for _, sku := range skus.Data {
		if *sku.Available > 10 {
			t.Fatalf("SKU %s has %d available units after the run, want its unlimited stock removed", sku.SKU, *sku.Available)
		}
	}
}
