package e2e

import (
	"errors"
	"fmt"
	"math"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"stockade/internal/testutil/await"
	"stockade/router/api"
	"stockade/router/client"
	"stockade/tests/harness/apitest"
	"stockade/tests/harness/proctest"
)

const (
	panelDropUnits = 1500
	panelDropBatch = 250
	// panelDropWait is how long the last buyers wait for stock. It makes the p99 a time that the routers can see, rather
	// than a delay of the test's own process.
	panelDropWait = 3 * time.Second
)

// TestDashboardsMatchClient sells out a SKU in batches through routers that have served no buyer yet, and kills a leader
// during the sale. It then compares the shipped panels with the client's own counts.
func TestDashboardsMatchClient(t *testing.T) {
	t.Parallel()
	skipWithoutPrometheus(t)
	c := startTestCluster(t, grownLayout)
	c.grow(t)
	prometheus := scrapeWithoutTLS(t, c.processes())
	panels := readShippedPanels(t)
	prometheus.waitForPanels(t, "an empty cluster", stockPanels(panels), map[string]string{"SKUs shown": "All", "Available": "0"})

	admin := c.routers[0].Ops
	apitest.MustCall(t, http.StatusCreated, http.MethodPut, admin, "/v1/skus/catalog", "", map[string]any{"on_hand": 100_000})
	apitest.MustCall(t, http.StatusCreated, http.MethodPut, admin, "/v1/skus/drop", "", map[string]any{"on_hand": panelDropUnits, "watch": true})
	prometheus.waitForPanels(t, "the stock of the drop", stockPanels(panels), map[string]string{"SKUs shown": "1", "Available": "1500"})

	buyers := &countingBuyers{byCode: make(map[string]float64), byRouter: make(map[string]float64)}
	for _, router := range c.routers {
		buyers.buy(t, router, panelDropBatch, 0)
	}
	leaderOfFirstShard(t, c.nodes).Kill(t)
	for range 6 {
		buyers.buy(t, c.routers[0], panelDropBatch, 0)
	}
	for range 400 { // These requests would determine the p99 if a batch counted only once.
		buyers.buy(t, c.routers[1], 1, 0)
	}
	buyers.buy(t, c.routers[1], panelDropBatch, panelDropWait)

	soldOut := map[string]float64{"insufficient-stock": buyers.byCode["insufficient-stock"]}
	await.Eventually(t, "the panels match the client's counts", func() error {
		return errors.Join(
			prometheus.compareTotals(panelQuery(t, panels, "Total reservation requests", 0), "code", buyers.byCode),
			prometheus.compareTotals(totalOfRate(panelQuery(t, panels, "Reservation requests", 0)), "code", buyers.byCode),
			prometheus.compareTotals(panelQuery(t, panels, "Total errors", 0), "code", soldOut),
			prometheus.compareTotals(panelQuery(t, panels, "Total requests per router", 0), "instance", buyers.byRouter),
			prometheus.compareTotals(panelQuery(t, panels, "Total outcomes", 0), "how", map[string]float64{"confirmed": buyers.confirmed}),
			prometheus.compareP99(panelQuery(t, panels, "Overall latency", 1), buyers.seconds),
		)
	})
	prometheus.waitForPanels(t, "the sellout", stockPanels(panels), map[string]string{
		"Available": "0", "Committed": fmt.Sprint(buyers.confirmed), "Sell-through": "1",
	})
	prometheus.waitForValue(t, `sum(`+panelQuery(t, panels, "Reserved and committed units per bucket", 0)+`)`, fmt.Sprint(panelDropUnits))
	prometheus.waitForValue(t, `count(`+panelQuery(t, panels, "Available units per bucket", 0)+`)`, fmt.Sprint(c.activeShards))
	for _, title := range []string{"Total units transferred", "Total elections"} {
		prometheus.waitForValue(t, `sum(`+panelQuery(t, panels, title, 0)+`) > 0`, "")
	}
}

// countingBuyers buys the SKU "drop", and records the responses to its reservation requests.
type countingBuyers struct {
	byCode    map[string]float64
	byRouter  map[string]float64 // It includes confirmations. The key is the router's admin address.
	seconds   []float64          // The duration of each reservation request.
	confirmed float64
}

// buy sends one batch of reservations, and confirms those that succeed. It retries nothing, so it sees every response.
func (b *countingBuyers) buy(t *testing.T, router *proctest.Process, buyers int, wait time.Duration) {
	t.Helper()
	var request api.ReserveBatchRequest
	for range buyers {
		item := api.ReserveRequest{SKU: "drop", Quantity: 1, WaitMS: wait.Milliseconds()}
		request.Reservations = append(request.Reservations, api.ReserveBatchItem{IdempotencyKey: client.NewKey(), ReserveRequest: item})
	}
	startedAt := time.Now()
	results := b.sendBatch(t, router, "/v1/reservations/batch", request)
	took := time.Since(startedAt)
	var confirmations api.ActionsRequest
	for _, result := range results {
		b.seconds = append(b.seconds, took.Seconds())
		if result.Problem != nil {
			b.byCode[result.Problem.Code]++
			continue
		}
		b.byCode["ok"]++
		confirmations.Actions = append(confirmations.Actions, api.Action{Op: api.ActionConfirm, ID: result.Reservation.ID})
	}
	if len(confirmations.Actions) == 0 {
		return
	}
	for _, result := range b.sendBatch(t, router, "/v1/actions/batch", confirmations) {
		if result.Problem != nil {
			t.Fatalf("a confirmation failed with %s, want success", result.Problem.Code)
		}
		b.confirmed++
	}
}

// countedResult has the fields that countingBuyers reads from the result of a batch item.
type countedResult struct {
	Reservation *api.Reservation `json:"reservation"`
	Problem     *api.Problem     `json:"problem"`
}

func (b *countingBuyers) sendBatch(t *testing.T, router *proctest.Process, path string, request any) []countedResult {
	t.Helper()
	var response struct {
		Results []countedResult `json:"results"`
	}
	apitest.MustCall(t, http.StatusOK, http.MethodPost, router.HTTP, path, "", request).Decode(t, &response)
	b.byRouter[router.Ops] += float64(len(response.Results))
	return response.Results
}

// stockPanels returns the panels that show the stock of the watched SKUs.
func stockPanels(panels []shippedPanel) []shippedPanel {
	return slices.DeleteFunc(slices.Clone(panels), func(p shippedPanel) bool {
		return !strings.Contains(p.Targets[0].Expr, "stockade_watched_units")
	})
}

// panelQuery returns one of the queries of a panel.
func panelQuery(t *testing.T, panels []shippedPanel, title string, index int) string {
	t.Helper()
	i := slices.IndexFunc(panels, func(p shippedPanel) bool { return p.Title == title })
	if i < 0 {
		t.Fatalf("no dashboard has the panel %q", title)
	}
	return panels[i].Targets[index].Expr
}

// totalOfRate returns a query for the total that a graph of a rate shows if one point covers the whole test. In a short
// window, a single missed scrape would change the result by more than 10%.
func totalOfRate(rate string) string {
	return `900 * (` + strings.ReplaceAll(rate, "$__rate_interval", "900s") + `)`
}

// compareTotals returns an error unless a query is within 10% of want, whose keys are the values of a label.
func (p *prometheusServer) compareTotals(expr, label string, want map[string]float64) error {
	got, err := p.queryByLabel(expr, label)
	if err != nil {
		return err
	}
	for key, count := range want {
		if isClose := math.Abs(got[key]-count) <= count/10; !isClose {
			return fmt.Errorf("the panel shows %v, want the client's %v: %s", got, want, expr)
		}
	}
	return nil
}

// compareP99 returns an error unless a query is within one histogram bucket of the p99 of the durations.
func (p *prometheusServer) compareP99(expr string, seconds []float64) error {
	got, err := p.queryByLabel(expr, "")
	if err != nil {
		return err
	}
	want := slices.Sorted(slices.Values(seconds))[len(seconds)*99/100]
	bounds := []float64{.001, .002, .005, .01, .02, .05, .1, .2, .5, 1, 2, 5, 10, 20, 50}
	gotBucket, _ := slices.BinarySearch(bounds, got[""])
	wantBucket, _ := slices.BinarySearch(bounds, want)
	if gotBucket < wantBucket-1 || gotBucket > wantBucket+1 {
		return fmt.Errorf("the panel shows a p99 of %.3f s, want the client's %.3f s", got[""], want)
	}
	return nil
}

// queryByLabel returns the current values of a query, by the value of a label.
func (p *prometheusServer) queryByLabel(expr, label string) (map[string]float64, error) {
	all, err := p.query(expr)
	if err != nil {
		return nil, err
	}
	values := make(map[string]float64)
	for _, s := range all {
		value, err := strconv.ParseFloat(fmt.Sprint(s.Value[1]), 64)
		if err != nil {
			return nil, err
		}
		values[s.Metric[label]] = value
	}
	return values, nil
}
