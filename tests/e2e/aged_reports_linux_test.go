package e2e

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"stockade/allocator"
	"stockade/router/api"
	"stockade/tests/harness/agedshop"
	"stockade/tests/harness/apitest"
	"stockade/tests/harness/proctest"
)

// longestReport contains all generated sales, and stays within the 60 days of history while the benchmark runs.
const longestReport = 60*24*time.Hour - time.Hour

// TestAgedReports measures what reports and order lists cost in a full cluster, and checks that they are complete. Only
// the last step sells, so the others see exactly the generated orders.
func TestAgedReports(t *testing.T) {
	cfg := agedConfigFromEnv(t, int(numberFromEnvOrSkip(t, "AGED_ORDERS", "bench PART=reports")), 0)
	cfg.withHistory = true
	cfg.newOrders = 5_000_000 // The last step sells at full speed.
	c := startAgedCluster(t, cfg)
	c.measure(t, "first-snapshot", noLoad, c.waitForFirstSnapshots)
	t.Run("pages", c.compareReportPages)
	t.Run("searches", c.compareSearches)
	t.Run("totals", c.checkReportTotals)
	t.Run("orders", c.checkOrderLists)
	t.Run("viewers", c.compareThroughputWithViewers)
}

// installHistory restarts the nodes with the shop's sales history. A node's first start needs an empty data directory.
func (c *agedCluster) installHistory(t *testing.T) {
	for _, p := range c.nodes {
		p.Kill(t)
	}
	for _, p := range c.nodes {
		if err := errors.Join(os.Remove(historyFileOf(p)), os.CopyFS(p.DataDir(), os.DirFS(c.shop.HistoryDir))); err != nil {
			t.Fatal(err)
		}
	}
	syscall.Sync() // A node's first fsync would otherwise write the whole copy.
	proctest.StartAll(t, c.nodes)
}

func historyFileOf(p *proctest.Process) string { return filepath.Join(p.DataDir(), "history.db") }

// reportPath returns the path of the first page of a sales report that ends now, as the console requests it.
func reportPath(period time.Duration) string {
	now := time.Now().UTC()
	return "/v1/sales?limit=1000&since=" + now.Add(-period).Format(time.RFC3339) + "&until=" + now.Format(time.RFC3339)
}

// compareReportPages measures the first pages, which have the best sellers and therefore the most rows.
func (c *agedCluster) compareReportPages(t *testing.T) {
	short := c.cpuTimeOfRequest(t, reportPath(24*time.Hour))
	// A report reads its partial first day from minutes. That day has no sales in the longest report, but has in eight weeks.
	for _, period := range []time.Duration{longestReport, 8 * 7 * 24 * time.Hour} {
		long := c.cpuTimeOfRequest(t, reportPath(period))
		t.Logf("CPU time of all nodes for a page: %v for one day, %v for %.0f days, ratio %.2f",
			short, long, period.Hours()/24, long.Seconds()/short.Seconds())
	}
}

func (c *agedCluster) compareSearches(t *testing.T) {
	slowSeller := string(c.shop.SKUs[len(c.shop.SKUs)-1]) // Its search needs a complete scan.
	queries := []string{"reference=" + agedshop.Reference(0), "preorders=ready", "sku=" + slowSeller}
	for _, query := range queries {
		t.Logf("CPU time of all nodes for a search with %s: %v", query, c.cpuTimeOfRequest(t, "/v1/reservations?"+query))
	}
}

// cpuTimeOfRequest repeats a request, and returns its mean CPU time on all nodes together. The result includes any work
// that continues after the response, and the few percent of a core that idle nodes use.
func (c *agedCluster) cpuTimeOfRequest(t *testing.T, path string) time.Duration {
	const minDuration = 3 * time.Second
	before := c.cpuTimeWhenIdle(t)
	requests := 0
	for began := time.Now(); time.Since(began) < minDuration; {
		requests++
		response, err := apitest.CallWith(apitest.PatientClient, http.MethodGet, c.nodes[0].Ops, path, "", nil)
		if err != nil || response.Status != http.StatusOK {
			t.Errorf("GET %s returned %d and %v, want 200: %s", path, response.Status, err, response.Body)
			break // The cost of a request that timed out is still of interest.
		}
	}
	return ((c.cpuTimeWhenIdle(t) - before) / time.Duration(requests)).Round(10 * time.Microsecond)
}

// cpuTimeWhenIdle waits until the nodes are idle, and returns the CPU time that they have used since they started.
func (c *agedCluster) cpuTimeWhenIdle(t *testing.T) (total time.Duration) {
	c.waitFor(t, "the nodes are idle", func() error {
		previous := total
		total = 0
		for _, p := range c.nodes {
			total += time.Duration(readCounter(t, p, "process_cpu_seconds_total")[""] * float64(time.Second))
		}
		if total-previous > agedPollInterval/4 {
			return errors.New("the nodes use more than a quarter of a core")
		}
		return nil
	})
	return total
}

// readAllPages passes each page of a list to visit, which returns the page's next cursor.
func readAllPages[Page any](t *testing.T, p *proctest.Process, firstPage string, visit func(*Page) *string) {
	for path := firstPage; ; {
		var page Page
		apitest.MustCall(t, http.StatusOK, http.MethodGet, p.Ops, path, "", nil).Decode(t, &page)
		cursor := visit(&page)
		if cursor == nil {
			return
		}
		path = firstPage + "&cursor=" + url.QueryEscape(*cursor)
	}
}

// checkReportTotals compares the longest report with the generated orders. The nodes have default settings.
func (c *agedCluster) checkReportTotals(t *testing.T) {
	began := time.Now()
	var units int64
	skus := 0
	readAllPages(t, c.nodes[0], reportPath(longestReport), func(page *api.SalesPage) *string {
		if len(page.Gaps) > 0 || len(page.Silent) > 0 {
			t.Fatalf("the report has the gaps %v and the silent nodes %v, want a complete report", page.Gaps, page.Silent)
		}
		for _, row := range page.Data {
			if want := c.shop.UnitsSold[allocator.SKU(row.SKU)]; row.Sold != want {
				t.Fatalf("the report has %d sold units of %s, want %d", row.Sold, row.SKU, want)
			}
			if row.Sold > 0 {
				skus++
				units += row.Sold
			}
		}
		return page.NextCursor
	})
	if skus != len(c.shop.UnitsSold) {
		t.Fatalf("the report has sales of %d SKUs, want %d", skus, len(c.shop.UnitsSold))
	}
	file, err := os.Stat(historyFileOf(c.nodes[0]))
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("the 60-day report has all %d units of %d SKUs, and took %.1f s; a node's history takes %d MiB",
		units, skus, time.Since(began).Seconds(), file.Size()>>20)
}

func (c *agedCluster) checkOrderLists(t *testing.T) {
	for _, sku := range []allocator.SKU{agedshop.SaleSKU, c.shop.SKUs[0]} {
		began := time.Now()
		var orders int64
		readAllPages(t, c.nodes[0], fmt.Sprint("/v1/reservations?limit=1000&sku=", sku), func(page *api.ReservationPage) *string {
			for _, reservation := range page.Data {
				if reservation.Status == api.StatusConfirmed {
					orders++
				}
			}
			return page.NextCursor
		})
		if want := c.shop.UnitsSold[sku]; orders != want {
			t.Errorf("the list of %s has %d orders, want %d", sku, orders, want)
		}
		t.Logf("listing the %d orders of %s took %.1f s", orders, sku, time.Since(began).Seconds())
	}
}
