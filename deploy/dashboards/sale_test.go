package dashboards

import (
	"fmt"
	"maps"
	"strings"
	"testing"
)

// stockSeries returns the series of a node that leads a shard with 1,000 available units, of which 50 are watched.
func stockSeries(instance string, shard int) map[string]string {
	labels := fmt.Sprintf(`{instance=%q,state="available",`, instance)
	ofShard := fmt.Sprintf(`%sshard="%d"}`, labels, shard)
	return map[string]string{
		"stockade_shard_units" + ofShard:                  "1000x6",
		"stockade_shard_watched_units" + ofShard:          "50x6",
		"stockade_watched_units" + labels + `sku="drop"}`: "50x6",
	}
}

func TestStockIsCompleteOrAbsent(t *testing.T) {
	overLimit := stockSeries("b", 1)
	overLimit[`stockade_shard_watched_units{instance="b",state="available",shard="1"}`] = "50 NaN"
	twoLeaders := stockSeries("b", 1)
	maps.Copy(twoLeaders, stockSeries("c", 1))
	for name, c := range map[string]struct {
		input      map[string]string // The series of shard 1.
		isComplete bool
		shownSKUs  samples
	}{
		"one leader":                  {stockSeries("b", 1), true, samples{"{}": 1}},
		"no leader":                   {map[string]string{`stockade_shard_ready{instance="b",shard="1"}`: alwaysZero}, false, nil},
		"no replica is scraped":       {map[string]string{}, false, nil},
		"elected during the scrape":   {map[string]string{`stockade_shard_ready{instance="b",shard="1"}`: alwaysOne}, false, nil},
		"the old leader still counts": {twoLeaders, false, nil},
		"too many watched SKUs":       {overLimit, false, samples{"{}": -1}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			maps.Copy(c.input, stockSeries("a", 0))
			for shard := range 3 {
				c.input[fmt.Sprintf(`stockade_shard_reachable{instance="a",shard="%d"}`, shard)] = alwaysOne
			}
			c.input[`stockade_shard_idle{instance="a",shard="2"}`] = alwaysOne
			want := map[string]samples{
				queryOf(t, "Available"):                  {"{}": 100},
				queryOf(t, "Watched SKUs"):               {`{sku="drop"}`: 100},
				queryOf(t, "Units by state"):             {`{state="available"}`: 100},
				queryOf(t, "Available units per bucket"): {`{shard="0"}`: 50, `{shard="1"}`: 50},
			}
			if !c.isComplete {
				for query := range want {
					want[query] = nil
				}
			}
			want[queryOf(t, "SKUs shown")] = c.shownSKUs
			checkQueries(t, c.input, want)
		})
	}
}

func TestStockOfCatalogIsShownIfNothingIsWatched(t *testing.T) {
	checkQueries(t, map[string]string{
		`stockade_shard_reachable{shard="0"}`:                       alwaysOne,
		`stockade_shard_units{shard="0",state="available"}`:         "1000x6",
		`stockade_shard_watched_units{shard="0",state="available"}`: alwaysZero,
	}, map[string]samples{
		queryOf(t, "SKUs shown"):                 {"{}": 0},
		queryOf(t, "Available"):                  {"{}": 1000},
		queryOf(t, "Available units per bucket"): {`{shard="0"}`: 1000},
	})
}

func TestOutcomesSurviveChangeOfLeader(t *testing.T) {
	checkQueries(t, map[string]string{
		`stockade_shard_reachable{instance="b",shard="0"}`:               alwaysOne,
		`stockade_shard_ready{instance="b",shard="0"}`:                   "0x3 1x2",
		`stockade_shard_units{instance="b",shard="0",state="available"}`: "_ _ _ _ 1x2",
		endedReservations + `{instance="a",shard="0",how="confirmed"}`:   "9000+100x2 stale",
		endedReservations + `{instance="b",shard="0",how="confirmed"}`:   "_ _ _ _ 9400+100x2",
	}, map[string]samples{
		"round(" + queryOf(t, "Reservation outcomes") + ")": {`{how="confirmed"}`: 10},
		queryOf(t, "Total outcomes"):                        {`{how="confirmed"}`: 600},
	})
}

// TestTotalsOfShortDropAreExact covers a router that started just before a drop, which fell between two scrapes.
func TestTotalsOfShortDropAreExact(t *testing.T) {
	checkQueries(t, map[string]string{
		`stockade_shard_reachable{shard="0"}`:                                                  alwaysOne,
		`stockade_http_requests_total{operation="reserve",status="201",code="ok"}`:             "_ _ 0 10 10",
		`stockade_http_requests_total{operation="reserve_batch",status="200",code="ok"}`:       "_ _ 0 7 7",
		`stockade_http_batch_items_total{operation="reserve_batch",code="ok"}`:                 "_ _ 0 290 290",
		`stockade_http_batch_items_total{operation="reserve_batch",code="insufficient-stock"}`: "_ _ 0 700 700",
	}, map[string]samples{
		queryOf(t, "Total reservation requests"): {`{code="ok"}`: 300, `{code="insufficient-stock"}`: 700},
		queryOf(t, "Total requests"):             {`{operation="reserve"}`: 10, `{operation="reserve_batch"}`: 990},
		queryOf(t, "Total errors"):               {`{code="insufficient-stock"}`: 700},
	})
}

// TestDropAtStartOfWindowCounts covers a drop that is over by the first scrape of the selected range.
func TestDropAtStartOfWindowCounts(t *testing.T) {
	fromSecondFive := strings.NewReplacer(selectedRange, "55s").Replace
	checkQueries(t, map[string]string{
		`stockade_shard_reachable{shard="0"}`:                                  alwaysOne,
		`stockade_shard_ready{shard="0"}`:                                      alwaysOne,
		`stockade_http_batch_items_total{operation="reserve_batch",code="ok"}`: "100 400x5",
		transferredUnits + `{shard="0"}`:                                       "100 400x5",
	}, map[string]samples{
		fromSecondFive(queryOf(t, "Total reservation requests")): {`{code="ok"}`: 300},
		fromSecondFive(queryOf(t, "Total units transferred")):    {`{shard="0"}`: 300},
		"round(" + queryOf(t, "Units transferred") + ")":         {`{shard="0"}`: 5},
	})
}

func TestIdleRouterHasShareOfZero(t *testing.T) {
	checkQueries(t, map[string]string{
		`stockade_build_info{instance="busy"}`:                              alwaysOne,
		`stockade_build_info{instance="idle"}`:                              alwaysOne,
		`stockade_http_requests_total{instance="busy",operation="reserve"}`: onePerSecond,
		`stockade_http_requests_total{instance="idle",operation="reserve"}`: alwaysZero,
	}, map[string]samples{
		queryOf(t, "Share of requests per router"): {`{instance="busy"}`: 1, `{instance="idle"}`: 0},
	})
}

func TestHealthShowsWhetherBuyersAreServed(t *testing.T) {
	const batchItems = `stockade_http_batch_items_total{cluster="shop",operation="reserve_batch",`
	const firing = `ALERTS{alertname="StockadeX",alertstate="firing",`
	for _, c := range []struct {
		series, values string
		want           float64
		severity       string // It is empty if the table must list no alert.
	}{
		{batchItems + `code="insufficient-stock"}`, onePerSecond, healthy, ""},
		{batchItems + `code="memory-full"}`, onePerSecond, failing, ""},
		{batchItems + `code="overloaded"}`, onePerSecond, failing, ""},
		{`stockade_shard_sales_stopped{cluster="shop",shard="0"}`, alwaysOne, salesStopped, ""},
		{firing + `cluster="shop",severity="warning"}`, alwaysOne, degraded, "warning"},
		{firing + `severity="critical"}`, alwaysOne, criticalAlert, "critical"},
		{firing + `cluster="other",severity="critical"}`, alwaysOne, healthy, ""},
		{`ALERTS{alertname="OtherProduct",alertstate="firing",severity="critical"}`, alwaysOne, healthy, ""},
	} {
		query := func(title string) string {
			return strings.ReplaceAll(restrictToCluster(queryOf(t, title)), "$cluster", "shop")
		}
		row := `{alertname="none"}`
		if c.severity != "" {
			row = fmt.Sprintf(`{alertname="StockadeX",severity=%q,runbook="docs/runbooks/StockadeX.md"}`, c.severity)
		}
		checkQueries(t, map[string]string{
			`stockade_shard_ready{cluster="shop",shard="0"}`:                                  alwaysOne,
			`stockade_shard_reachable{cluster="shop",shard="0"}`:                              alwaysOne,
			`stockade_http_requests_total{cluster="shop",operation="availability",code="ok"}`: "0+10000x6",
			c.series: c.values,
		}, map[string]samples{query("Health"): {"{}": c.want}, query("Firing alerts"): {row: 1}})
	}
}

func TestGraphsFollowTheZoom(t *testing.T) {
	for _, p := range allPanels() {
		for _, q := range p.Queries {
			if p.Kind == Graph && strings.Count(q.Expr, "[") != strings.Count(q.Expr, "["+zoomWindow) {
				t.Errorf("%q has a fixed window, want %s: %s", p.Title, zoomWindow, q.Expr)
			}
		}
	}
}

func TestPanelsCountTheSameRequestsAsRules(t *testing.T) {
	rules := fmt.Sprint(readRules(t, "rules.yml"))
	for _, matcher := range []string{storefrontRequests.single, storefrontRequests.batched, `code=~"` + serverErrorCodes + `"`} {
		if !strings.Contains(rules, "{"+matcher+"}") {
			t.Errorf("the panels select {%s}, but no recording rule does", matcher)
		}
	}
}
