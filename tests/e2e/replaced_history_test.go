package e2e

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"strings"
	"testing"
	"time"

	"stockade/internal/testutil/await"
	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/suite"
	"stockade/router/api"
	"stockade/tests/harness/apitest"
	"stockade/tests/harness/proctest"
)

// TestReplacedNodesKeepHistory replaces every node of the grown layout during sales, and then removes three. It waits
// only for "health --cluster". The reports and the audit log must have every request once.
func TestReplacedNodesKeepHistory(t *testing.T) {
	suite.Require(t, suite.Full)
	t.Parallel()
	c := startTestCluster(t, grownLayout)
	proctest.CreateSKU(t, c.routers[0], "plenty", 1_000_000)
	proctest.CreateSKU(t, c.routers[0], "gone", 0)
	load := startLoad(fromCallers(2, 100*time.Millisecond), func(number int) error {
		return visitShop(c.routers[number%len(c.routers)], number)
	})
	defer load.stop()
	c.grow(t)
	gate := func() { c.runCommand(t, "health", "--cluster", "--wait", (2 * clitest.Timeout).String()) }
	gate()
	for i, node := range c.nodes {
		node.Stop(t)
		if err := os.RemoveAll(node.DataDir()); err != nil {
			t.Fatal(err)
		}
		runCommandWithRetries(t, "cluster", "replace", node.ID, "--ops-url", "http://"+c.routers[0].Ops)
		node.Args = append(node.Args, "--join", strings.Replace(c.nodes[(i+1)%len(c.nodes)].Ops, ":8401", ":8403", 1))
		node.Start(t)
		gate()
	}
	c.shrink(t)
	load.stop()
	load.expectNoFailures(t, "visits")
	await.Eventually(t, "the reports have every request once", func() error { return compareVisits(t, c.routers[0].Ops, load.succeeded) })
}

// visitShop reserves a unit, is rejected once, and causes an audit record.
func visitShop(router *proctest.Process, number int) error {
	key := fmt.Sprint("visit-", number)
	return errors.Join(
		callUntilDecided(http.StatusCreated, router.HTTP, "/v1/reservations", key+"-a", api.ReserveRequest{SKU: "plenty", Quantity: 1, TTLSeconds: 3600}),
		callUntilDecided(http.StatusConflict, router.HTTP, "/v1/reservations", key+"-b", api.ReserveRequest{SKU: "gone", Quantity: 1}),
		callUntilDecided(http.StatusOK, router.Ops, "/v1/skus/plenty/restock", key+"-c", api.RestockRequest{Quantity: 1, Reference: key}),
	)
}

// callUntilDecided retries a POST request while its outcome is open, as a client library does.
func callUntilDecided(wantStatus int, addr, path, key string, body any) error {
	var resp apitest.Response
	err := await.Poll(clitest.Timeout, func() (err error) {
		resp, err = apitest.Call(http.MethodPost, addr, path, key, body)
		if err == nil && resp.Status >= http.StatusInternalServerError {
			return fmt.Errorf("%s returned %s", path, resp.Body)
		}
		return err
	})
	if err == nil && resp.Status != wantStatus {
		return fmt.Errorf("%s returned %d, want %d: %s", path, resp.Status, wantStatus, resp.Body)
	}
	return err
}

// compareVisits returns an error unless the reports and the audit log have each visit of visitShop once.
func compareVisits(t *testing.T, admin string, visits int) error {
	t.Helper()
	var sales api.SalesPage
	apitest.MustCall(t, http.StatusOK, http.MethodGet, admin, "/v1/sales", "", nil).Decode(t, &sales)
	var reserved, rejected, missed int64
	for _, row := range sales.Data {
		reserved += row.Held
		rejected += row.RefusedGone
		missed += row.MissedDemand
	}
	if want := int64(visits); reserved != want || rejected != want || missed != want || len(sales.Gaps) > 0 {
		return fmt.Errorf("the report has %d reserved units, %d rejections, a missed demand of %d and the gaps %v, want %d of each and no gap",
			reserved, rejected, missed, sales.Gaps, want)
	}
	restocks := 0
	for query := "/v1/diary?limit=1000"; query != ""; {
		var page api.Notes
		apitest.MustCall(t, http.StatusOK, http.MethodGet, admin, query, "", nil).Decode(t, &page)
		for _, note := range page.Data {
			if note.Operation == "restock" && !note.Unknown {
				restocks++
			}
		}
		query = ""
		if page.NextCursor != nil {
			query = "/v1/diary?limit=1000&cursor=" + url.QueryEscape(*page.NextCursor)
		}
	}
	if restocks != visits {
		return fmt.Errorf("the audit log has %d restocks, want %d", restocks, visits)
	}
	return nil
}
