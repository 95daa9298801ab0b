package cli

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"

	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/suite"
	"stockade/internal/testutil/testfile"
	"stockade/tests/harness/apitest"
)

// TestImportRetryAppliesNoRowTwice lets a cluster apply an upload, and replaces the summary with one that reports a
// temporary rejection. The command then uploads the file again. Each SKU starts with 10 units. It loses 3 before the import,
// and 1 between the upload and the retry.
func TestImportRetryAppliesNoRowTwice(t *testing.T) {
	suite.Require(t, suite.Slow)
	addrs := startCLI(t, clitest.WithFreePortFlags("dev")...).addrs
	proxy := bufferRequests(httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: addrs.Ops}))
	for _, c := range []struct {
		sku, file, flags string
		wantAvailable    int64
	}{
		{"receipt", "sku,quantity\nreceipt,5\n", "--delivery DN-1", 11},
		{"now", "sku,counted\nnow,8\n", "--existing count --booked now", 7},
		{"booked", "sku,counted,booked\nbooked,8,10\n", "--existing count --booked now", 7},
	} {
		t.Run(c.sku, func(t *testing.T) {
			path := "/v1/skus/" + c.sku
			apitest.MustCall(t, http.StatusCreated, http.MethodPut, addrs.Ops, path, "", map[string]int{"on_hand": 10})
			lose := func(key string, units int) {
				apitest.MustCall(t, http.StatusOK, http.MethodPost, addrs.Ops, path+"/adjust", key, map[string]any{"delta": -units, "reason": "damaged"})
			}
			lose("before", 3)
			var uploads atomic.Int64
			node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if r.Header.Get("Content-Type") != "application/octet-stream" || uploads.Add(1) > 1 {
					proxy.ServeHTTP(w, r)
					return
				}
				proxy.ServeHTTP(httptest.NewRecorder(), r)
				lose("between", 1)
				fmt.Fprint(w, `{"refused":1,"reasons":[{"code":"shard-unavailable"}]}`)
			}))
			defer node.Close()
			args := []string{"sku", "import", testfile.Write(t, "stock.csv", c.file), "--ops-url", node.URL}
			r := runCLI(t, append(args, strings.Fields(c.flags)...)...)
			if r.ExitCode != exitOK || !strings.Contains(r.Stderr, "Retrying") {
				t.Errorf("got exit code %d and %s%s, want a successful retry", r.ExitCode, r.Stdout, r.Stderr)
			}
			wantStockLevels(t, addrs, c.sku, stockLevels{available: c.wantAvailable})
		})
	}
}
