package cli

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"
	"time"

	"stockade/cmd/stockade/commands/skucmd"
	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/suite"
	"stockade/internal/testutil/testfile"
	"stockade/router/api"
	"stockade/tests/harness/apitest"
)

// stockClerk runs the commands for SKUs against one admin port.
type stockClerk struct {
	t    *testing.T
	addr string
}

// run runs "stockade sku" with the given arguments, checks its exit code, and returns its output.
func (c stockClerk) run(wantCode int, arguments string) string {
	c.t.Helper()
	got := runCLI(c.t, strings.Fields("sku "+arguments+" --yes --ops-url http://"+c.addr)...)
	if got.ExitCode != wantCode {
		c.t.Fatalf("sku %s returned %+v, want exit code %d", arguments, got, wantCode)
	}
	return got.Stdout + got.Stderr
}

func (c stockClerk) read(name string) (sku api.SKU) {
	c.t.Helper()
	apitest.MustCall(c.t, http.StatusOK, http.MethodGet, c.addr, "/v1/skus/"+name+"?consistency=strong", "", nil).Decode(c.t, &sku)
	return sku
}

func (c stockClerk) expectOnHand(name string, want int64) {
	c.t.Helper()
	if got := c.read(name).OnHand; got != want {
		c.t.Errorf("SKU %s has %d units on hand, want %d", name, got, want)
	}
}

// startProxyForBatches returns the address of a proxy that rejects the upload of a whole file.
func startProxyForBatches(t *testing.T, opsAddr string) string {
	forward := bufferRequests(httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: opsAddr}))
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Content-Type") == "application/octet-stream" {
			rejectUpload(w, r)
			return
		}
		forward.ServeHTTP(w, r)
	}))
	t.Cleanup(proxy.Close)
	return proxy.Listener.Addr().String()
}

func TestCommandsDateStock(t *testing.T) {
	suite.Require(t, suite.Slow)
	r := startCLI(t, clitest.WithFreePortFlags("dev")...)
	day := time.Now().UTC().AddDate(0, 0, -2).Format(time.DateOnly)
	noon := day + "T12:00:00+09:00"

	for way, addr := range map[string]string{"whole": r.addrs.Ops, "batches": startProxyForBatches(t, r.addrs.Ops)} {
		t.Run("import "+way, func(t *testing.T) {
			clerk := stockClerk{t, addr}
			sku := way + ":mug"
			clerk.run(exitOK, "import "+testfile.Write(t, "new.csv", "sku,on_hand,counted_at\n"+sku+",10,"+noon+"\n"))
			if got := clerk.read(sku).LastCountedAt.String(); got != day+"T03:00:00.999Z" {
				t.Errorf("the new SKU was last counted at %s, want %s", got, noon)
			}

			undated := testfile.Write(t, "undated.csv", "SKU,Quantity\n"+sku+",1\n")
			dated := testfile.Write(t, "dated.csv", "SKU,Quantity,happened_at\n"+sku+",1,"+day+"\n")
			for i, note := range []string{undated + " --happened-at " + day, dated} {
				command := fmt.Sprintf("import %s --time-zone Asia/Tokyo --delivery DN-%d", note, i)
				output := clerk.run(exitError, command)
				if !strings.Contains(output, "--same-day before, --same-day after") || strings.Contains(output, "allow") {
					t.Errorf("%s printed %q, want only --same-day as the next step", command, output)
				}
				if output := clerk.run(exitOK, command+"a --same-day before"); !strings.Contains(output, "12:00:00 JST already includes") {
					t.Errorf("%s --same-day before printed %q, want a warning with the count's local time", command, output)
				}
				clerk.expectOnHand(sku, int64(10+i))
				clerk.run(exitOK, command+"b --same-day after")
				clerk.expectOnHand(sku, int64(11+i))
			}
			clerk.run(exitOK, "import "+undated+" --delivery DN-3 --happened-at now")
			clerk.expectOnHand(sku, 13)

			clerk.run(exitOK, "put "+way+":quota:coupon --on-hand 5")
			clerk.run(exitOK, "put "+way+":cup --on-hand 5")
			count := testfile.Write(t, "count.csv", "sku,counted\n"+sku+",13\n")
			if output := clerk.run(exitOK, "import "+count+" --existing count --booked now --prefix "+way); !strings.Contains(output, "omits 1 SKU,") {
				t.Errorf("the count printed %q, want 1 omitted SKU", output)
			}
		})
	}

	t.Run("put and move", func(t *testing.T) {
		clerk := stockClerk{t, r.addrs.Ops}
		clerk.run(exitOK, "put lamp:leeds --on-hand 10 --counted-at "+noon)
		clerk.run(exitOK, "put lamp:york --on-hand 0")
		clerk.run(exitOK, "move lamp:leeds 3 --to-sku lamp:york --happened-at "+day+"T12:00:00.500+09:00")
		clerk.expectOnHand("lamp:leeds", 10)
		clerk.run(exitOK, "move lamp:leeds 12 --to-sku lamp:york --happened-at now")
		if got := clerk.read("lamp:leeds").Short; got != 2 {
			t.Errorf("the source has a shortfall of %d, want 2", got)
		}
	})
}

func TestInvalidStockTimesAreUsageErrors(t *testing.T) {
	for command, want := range map[string]string{
		"import dn.csv --delivery DN-1 --same-day yes":           "--same-day",
		"import dn.csv --same-day after":                         "--same-day can be used only for a delivery",
		"import dn.csv --delivery DN-1 --happened-at today":      "--happened-at must be now, a date",
		"import dn.csv --delivery DN-1 --happened-at 2026-11-27": "--time-zone is required",
		"import dn.csv --counted-at 2026-11-27":                  "--counted-at",
		"put mug --counted-at 2026-11-27T12:00:00Z":              "--counted-at requires --on-hand",
		"put mug --on-hand 1 --counted-at 2026-11-27":            "--counted-at",
		"restock mug 1 --happened-at 2026-11-27":                 "--happened-at",
		"bulk mug --delta 1 --happened-at 2026-11-27":            "--happened-at",
		"move mug 1 --to-sku cup --happened-at 2026-11-27":       "--happened-at",
	} {
		t.Run(command, func(t *testing.T) {
			node := httptest.NewServer(http.HandlerFunc(acceptEveryRequest))
			defer node.Close()
			runCLI(t, strings.Fields("sku "+command+" --ops-url "+node.URL)...).ExpectCodeAndStderr(t, exitUsage, want)
		})
	}
}

// TestLaterBatchesKeepTheTimeOfTheCount checks that a later batch does not add back the units that shipped during the import.
func TestLaterBatchesKeepTheTimeOfTheCount(t *testing.T) {
	suite.Require(t, suite.Slow)
	var file strings.Builder
	file.WriteString("sku,counted\n")
	for i := range skucmd.MaxImportBatchRows + 1 {
		fmt.Fprintf(&file, "S%d,7\n", i)
	}
	var times clitest.SyncBuffer
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.Header.Get("Content-Type") {
		case "application/octet-stream":
			rejectUpload(w, r)
		case "application/x-ndjson":
			rows, _ := io.ReadAll(r.Body)
			fmt.Fprintf(&times, "[%s]", r.URL.Query().Get("counted_at"))
			fmt.Fprint(w, strings.Repeat(`{"outcome":"same"}`+"\n", strings.Count(string(rows), "\n")))
		default:
			serveWithOldClocks(w, r)
		}
	}))
	defer node.Close()
	clerk := stockClerk{t, node.Listener.Addr().String()}
	clerk.run(exitOK, "import "+testfile.Write(t, "count.csv", file.String())+" --existing count --booked now")
	if want := "[][2020-03-04T05:06:07.000Z]"; times.String() != want {
		t.Errorf("the batches had the times %s, want %s", times.String(), want)
	}
}
