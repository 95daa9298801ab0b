package dashboards

const (
	// stockReporters counts the nodes that report each shard's stock. It is 0 while the shard has no scraped leader, and
	// 2 if Prometheus has scraped a new leader but still has the last sample of the previous one.
	stockReporters = `(count by (shard) (stockade_shard_units{state="available"}) or 0 * max by (shard) (stockade_shard_reachable))`
	// tooManyWatched selects the shards that omit some watched SKUs. Only NaN differs from itself.
	tooManyWatched = `(stockade_shard_watched_units != stockade_shard_watched_units)`
	// watchedBuckets has a series for each watched SKU and each node that reports it.
	watchedBuckets = `stockade_watched_units{state="available"}`
)

// whileShardsHaveLeaders hides a total unless every active shard counts exactly once. A partial total would look like
// a sellout.
func whileShardsHaveLeaders(sum string) string {
	return whileScraped(sum) + ` unless on () (` + activeOnly(stockReporters+` != 1`) + `)`
}

// stockQuery returns the query of a panel that shows stock levels, which are complete or absent.
func stockQuery(expr, legend string) []Query {
	return singleQuery(whileShardsHaveLeaders(expr)+` unless on () `+tooManyWatched, legend)
}

// saleUnits selects the units of the watched SKUs whose state matches a pattern. If no SKU is watched, it selects those
// of all SKUs.
func saleUnits(states string) string {
	matcher := `{state=~"` + states + `"}`
	return `(stockade_watched_units` + matcher + ` or on () stockade_shard_units` + matcher + `)`
}

// bucketUnitsQuery returns the query for the same units as saleUnits, by shard.
func bucketUnitsQuery(states string) []Query {
	matcher := `{state=~"` + states + `"}`
	watched := `stockade_shard_watched_units` + matcher + ` and on () ` + watchedBuckets
	catalog := `stockade_shard_units` + matcher + ` unless on () ` + watchedBuckets
	return stockQuery(activeOnly(`sum by (shard) (`+watched+` or `+catalog+`)`), shardLegend)
}

// shownSKUsPanel returns the tile that says which SKUs the stock panels cover.
func shownSKUsPanel() Panel {
	return Panel{
		Title: "SKUs shown",
		Description: "Number of SKUs that have watch set in their policy. The stock panels show only those SKUs, or all SKUs if none is watched. " +
			"A partial total would look like a sellout, so they show no data while an active shard has no leader that Prometheus can scrape. " +
			"They also show no data if a shard has more than 1,000 watched SKUs, or until Prometheus has scraped both nodes after a change of leader.",
		Kind:       SingleStat,
		Unit:       Exact,
		Queries:    totalQuery(`-1 * group`+tooManyWatched+` or count(group by (sku) (`+watchedBuckets+`)) or vector(0)`, ""),
		Thresholds: []Threshold{{-1, red, "Too many watched"}, {0, neutral, "All"}},
	}
}
