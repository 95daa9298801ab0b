package dashboards

import "stockade/router/diagnose"

const (
	endedReservations = "stockade_shard_reservations_ended_total"
	transferredUnits  = "stockade_transfer_units_total"
)

func flashSaleDashboard() Dashboard {
	return Dashboard{
		UID: "stockade-sale", Title: "Stockade: flash sale",
		Description: "Progress of a sale: stock levels, reservation requests and their outcomes, and the buckets.",
		Rows:        []Row{saleStateRow(), demandRow(), bucketsRow()},
	}
}

func saleStateRow() Row {
	units := func(states string) string { return `sum` + saleUnits(states) }
	return Row{"Current state", []Panel{
		healthPanel(),
		alertsPanel(),
		shownSKUsPanel(),
		{"Available", "Units of the shown SKUs that buyers can reserve now.", SingleStat, Exact, stockQuery(units("available"), ""), nil},
		{"Reserved", "Units of the shown SKUs in open reservations, which buyers have not confirmed yet.", SingleStat, Exact, stockQuery(units("reserved"), ""), nil},
		{"Committed", "Units of the shown SKUs in confirmed reservations that have not been shipped yet.", SingleStat, Exact, stockQuery(units("committed"), ""), nil},
		{"Sell-through", "Reserved and committed units of the shown SKUs, as a percentage of all their units except safety stock.", SingleStat, Ratio,
			stockQuery(units("reserved|committed")+` / `+units("available|reserved|committed|in_transit"), ""), nil},
		{"Waiting requests", "Requests for any SKU that are waiting for units to be released, or for units to arrive from another shard.", SingleStat, Exact,
			totalQuery(`sum(stockade_shard_parked_requests)`, ""), nil},
	}}
}

func demandRow() Row {
	return Row{"Demand", []Panel{
		{"Reservation requests", "Reservation requests per second for all SKUs, including batch items, by error code. The code is ok for success.", Graph, PerSecond,
			countingErrors(queryOrZero(reservationRequests.sumBy("code", rate), "code", "no requests")), nil},
		{"Total reservation requests", "Reservation requests in the selected time range, by error code. Each retry counts. " +
			"Requests that a process serves before its first scrape or after its last one do not count.", Totals, Exact,
			countingErrors(queryOrZero(reservationRequests.sumBy("code", total), "code", "no requests")), nil},
		latencyPanel(),
		overallLatencyPanel(),
		{"Units by state", "Units of the shown SKUs, by state. Reserved units become available again if their reservation is canceled or expires. " +
			"Prometheus scrapes the leaders at different moments, so a total can be wrong for one scrape interval after a transfer, or after you start to watch a SKU.", Graph, Exact,
			stockQuery(`sum by (state) `+saleUnits(".+"), "{{state}}"), nil},
		{"Watched SKUs", "Available units of each SKU that has watch set in its policy.", Graph, Exact,
			stockQuery(orNamedZero(`sum by (sku) (`+watchedBuckets+`)`, "sku", "no SKU is watched"), "{{sku}}"), nil},
		{"Reservation outcomes", "Reservations of all SKUs that end per second, by outcome. If many expire, a shorter TTL makes their units available again sooner.", Graph, PerSecond,
			singleQuery(whileAnyShardHasLeader(`sum by (how) (`+replicatedRate(endedReservations, "shard, how")+`)`), "{{how}}"), nil},
		{"Total outcomes", "Reservations that ended in the selected time range, by outcome.", Totals, Exact,
			totalQuery(`sum by (how) `+replicatedTotal(endedReservations, "shard, how"), "{{how}}"), nil},
		{"Expiry lag", "How long the most overdue reservation has been past its expiry time. Its units cannot be sold until the shard releases them.", Graph, Seconds,
			shardQuery(`max by (shard) (stockade_shard_expiry_lag_seconds)`), redThreshold(diagnose.MaxExpiryLag.Seconds())},
	}}
}

// bucketsRow returns the panels that show how the shards and the routers share a sale.
func bucketsRow() Row {
	// Every client polls the node list and can stream events, even from a process that serves none of its buyers.
	requests := storefrontRequests.where(`operation!~"nodes|events"`)
	perProcess := requests.sumBy("instance", rate)
	return Row{"Buckets and routers", []Panel{
		{"Available units per bucket", "Available units of the shown SKUs in each active shard. A bucket that runs empty receives units from the other buckets.", Graph, Exact,
			bucketUnitsQuery("available"), nil},
		{"Reserved and committed units per bucket", "Units of the shown SKUs in each active shard's reservations. The lines rise together if the shards share the buyers evenly.", Graph, Exact,
			bucketUnitsQuery("reserved|committed"), nil},
		{"Units transferred", "Units of all SKUs that each shard sends to other shards per second. Shards transfer units to distribute new stock, and to refill an empty bucket.", Graph, Exact,
			singleQuery(whileAnyShardHasLeader(activeOnly(replicatedRate(transferredUnits, "shard"))), "from "+shardLegend), nil},
		{"Total units transferred", "Units that each shard sent to other shards in the selected time range.", Totals, Exact,
			singleQuery(activeOnly(replicatedTotal(transferredUnits, "shard")), "from "+shardLegend), nil},
		{"Share of requests per router", "Percentage of storefront requests that each router or node receives, including batch items.", Graph, Ratio,
			instanceRateQuery(perProcess + ` / on () group_left () (sum(` + perProcess + `) > 0)`), nil},
		{"Total requests per router", "Storefront requests that each router or node received in the selected time range.", Totals, Exact,
			queryOrZero(requests.sumBy("instance", total), "instance", "no requests"), nil},
		{"Open reservations per shard", "Reservations of all SKUs that buyers have not confirmed yet, in each active shard.", Graph, Exact,
			shardQuery(`max by (shard) (stockade_shard_live_reservations)`), nil},
		memoryLimitPanel(),
	}}
}

func latencyQueries(growth counterFunc) []Query {
	return quantileQueries(whileScraped(`sum by (le) (` + growth("stockade_http_reserve_duration_seconds_bucket") + `)`))
}

func latencyPanel() Panel {
	return Panel{"Reservation latency", "Time from receiving a reservation request to finishing the response, including any wait for stock. Each batch item counts. Time in the client, the network or a load balancer does not.", Graph, Seconds,
		latencyQueries(rate), redThreshold(0.5)}
}

func overallLatencyPanel() Panel {
	return Panel{"Overall latency", "Latency of all reservation requests in the selected time range. " +
		"Percentiles are estimated from histograms, so they can exceed the slowest request.", Totals, Seconds, latencyQueries(total), nil}
}

func memoryLimitPanel() Panel {
	return Panel{"Memory against its limit", "Size of each node's data, as a percentage of the memory that the node allows for data. At 100%, new reservations are rejected.", Graph, Ratio,
		singleQuery(`stockade_memory_used_ratio`, "{{instance}}"), []Threshold{{From: diagnose.MemoryWarningRatio, Color: orange}, {From: 1, Color: red}}}
}
