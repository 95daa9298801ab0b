package dashboards

import "stockade/router/findings"

// leads selects the current leader of each shard. Only leaders report stock, but a rate
// would include earlier leaders.
const leads = " * on (cluster, instance, shard) group_left () stockade_shard_ready"

// bad is the value from which a panel shows a problem.
func bad(v float64) *float64 { return &v }

// one is a panel's only query.
func one(expr, legend string) []Query { return []Query{{expr, legend}} }

// quantiles are the median and two ends of a histogram's values.
func quantiles(buckets string) []Query {
	q := func(q, legend string) Query {
		return Query{"histogram_quantile(" + q + ", " + buckets + ")", legend}
	}
	return []Query{q("0.5", "p50"), q("0.99", "p99"), q("0.999", "p99.9")}
}

// reservations are the requests to reserve, alone and in batches.
func reservations(with string) string {
	return `rate(stockade_http_requests_total{operation="reserve"` + with + `}[1m]) or rate(stockade_http_batch_items_total{operation="reserve_batch"` + with + `}[1m])`
}

// units are those of all SKUs in a state.
func units(state string) string {
	return `sum(stockade_shard_units{state="` + state + `"}` + leads + `) or vector(0)`
}

// All are the dashboards.
func All() []Dashboard {
	return []Dashboard{flashSale(), service(), shards(), nodes()}
}

func flashSale() Dashboard {
	return Dashboard{
		UID: "stockade-sale", Title: "Stockade: flash sale",
		Description: "Progress of a sale: units sold and left, requests refused and waiting.",
		Rows: []Row{
			{"Now", []Panel{
				{"Sold", "Units that buyers have paid for: confirmed.", Stat, Count, one(units("committed"), ""), nil},
				{"Held", "Units that buyers hold and have not paid for yet: reserved.", Stat, Count, one(units("reserved"), ""), nil},
				{"Left", "Units that can be bought now.", Stat, Count, one(units("available"), ""), nil},
				{"Sell-through", "Share of the stock that is sold or held, without safety stock.", Stat, Ratio,
					one(`sum(stockade_shard_units{state=~"reserved|committed"}`+leads+`) / sum(stockade_shard_units{state!="safety_stock"}`+leads+`) or vector(0)`, ""), nil},
				{"Oversold", "Wrong sums or hashes, over which a node stopped before it could sell a unit twice. Must be 0.", Stat, Count,
					one(`sum(stockade_invariant_violations_total)`, ""), bad(1)},
				{"Stranded", "Units in transit between shards. 0 within a second after the last transfer.", Stat, Count, one(units("in_transit"), ""), nil},
				{"Waiting", "Requests that wait for returned units, or for units of another shard.", Stat, Count,
					one(`sum(stockade_shard_parked_requests) or vector(0)`, ""), nil},
			}},
			{"Demand", []Panel{
				{"Reservations", "Requests to reserve by outcome: sold, sold out, other refusals, no answer in time.", Graph, PerSecond,
					one(`sum by (code) (`+reservations("")+`)`, "{{code}}"), nil},
				{"Refused for lack of stock", "Share of reservations that found no units. Near 1 after a sell-out, when refusals are cheap.", Graph, Ratio,
					one(`sum(`+reservations(`,code="insufficient-stock"`)+`) / sum(`+reservations("")+`) or vector(0)`, "refused"), nil},
				{"Units by state", "Where the stock is. Reserved units come back if nobody confirms them in time.", Graph, Count,
					one(`sum by (state) (stockade_shard_units`+leads+`)`, "{{state}}"), nil},
				{"Watched SKUs", "Units for sale of watched SKUs, at most 50.", Graph, Count,
					one(`sum by (sku) (stockade_watched_units{state="available"})`, "{{sku}}"), nil},
				{"How reservations end", "Final status of reservations. If many expire, units are held for too long: shorten their lifetime.", Graph, PerSecond,
					one(`sum by (how) (rate(stockade_shard_reservations_ended_total[1m])`+leads+`)`, "{{how}}"), nil},
				{"Expiry lag", "Age of the most overdue expiry. Its units are not for sale yet.", Graph, Seconds,
					one(`max by (shard) (stockade_shard_expiry_lag_seconds`+leads+`)`, "shard {{shard}}"), bad(findings.ExpiryLag.Seconds())},
			}},
		},
	}
}

func service() Dashboard {
	return Dashboard{
		UID: "stockade-service", Title: "Stockade: service",
		Description: "Rate, errors, duration and saturation of requests.",
		Rows: []Row{
			{"Requests", []Panel{
				{"Rate", "Requests answered, by operation.", Graph, PerSecond, one(`sum by (operation) (rate(stockade_http_requests_total[1m]))`, "{{operation}}"), nil},
				{"Errors", "Share of what shops asked for that failed because of the service, except overload. Fewer than one request a second count as one. The objective is 0.1 %.", Graph, Ratio,
					[]Query{{`stockade:request_error_ratio:rate5m`, "5 min"}, {`stockade:request_error_ratio:rate1h`, "1 h"}}, bad(0.001)},
				{"Duration of reservations", "From the arrival of a request to the end of its answer, including the wait for units.", Graph, Seconds,
					quantiles(`sum by (le) (rate(stockade_http_request_duration_seconds_bucket{operation="reserve"}[1m]))`), bad(0.5)},
				{"Answers by status and code", "Answers other than ok, by the codes in docs/api.md.", Graph, PerSecond,
					one(`sum by (status, code) (rate(stockade_http_requests_total{code!="ok"}[1m]))`, "{{status}} {{code}}"), nil},
			}},
			{"Saturation", []Panel{
				{"Under way", "Requests in flight on each node.", Graph, Count, one(`stockade_http_in_flight`, "{{instance}}"), nil},
				{"Shed", "Share of requests refused at once because of overload.", Graph, Ratio,
					one(`stockade:request_shed_ratio:rate1m`, "shed"), bad(0.01)},
				{"Queue before the log", "Commands waiting for a log entry, by shard. Reservations that would wait longer than half a second are refused.", Graph, Count,
					one(`max by (shard) (stockade_raft_queue_commands)`, "shard {{shard}}"), nil},
				{"Repetitions", "Requests answered with the first outcome of their key: clients that retry.", Graph, PerSecond,
					one(`sum(rate(stockade_router_replays_total[1m]))`, "replays"), nil},
			}},
		},
	}
}

func shards() Dashboard {
	return Dashboard{
		UID: "stockade-shards", Title: "Stockade: shards and Raft",
		Description: "Who leads, how entries are committed, who lags.",
		Rows: []Row{
			{"Leadership", []Panel{
				{"Shards without a leader", "Shards without service. It is an outage if it lasts longer than an election.", Stat, Count,
					one(`count(max by (shard) (stockade_shard_ready) == 0) or vector(0)`, ""), bad(1)},
				{"Nodes that may fail", "Without stopping a shard. 0 while a node of three is away.", Stat, Count, one(`max(stockade_failure_tolerance)`, ""), nil},
				{"Shards led, by node", "They should be spread evenly.", Graph, Count, one(`sum by (instance) (stockade_shard_ready)`, "{{instance}}"), nil},
				{"Elections won", "Each one interrupts a shard for about a second.", Graph, Count,
					one(`sum by (instance) (increase(stockade_shard_elections_won_total[5m]))`, "{{instance}}"), nil},
				{"Terms", "They grow with every election, won or not.", Graph, Count, one(`max by (shard) (stockade_shard_term)`, "shard {{shard}}"), nil},
			}},
			{"Entries", []Panel{
				{"Commit", "From handing an entry to Raft until it is applied: two syncs and a round trip.", Graph, Seconds,
					quantiles(`sum by (le) (rate(stockade_raft_commit_seconds_bucket[1m]))`), bad(0.1)},
				{"Log write and sync", "p99 of each node's disk.", Graph, Seconds,
					one(`histogram_quantile(0.99, sum by (le, instance) (rate(stockade_log_write_seconds_bucket[1m])))`, "{{instance}}"), bad(findings.SlowWrite)},
				{"Sync alone", "p99 of each node's syncs: the disk's part of the writes.", Graph, Seconds,
					one(`histogram_quantile(0.99, sum by (le, instance) (rate(stockade_log_sync_seconds_bucket[1m])))`, "{{instance}}"), bad(findings.SlowWrite)},
				{"Commands in an entry", "Under load entries become larger, so that a shard keeps up.", Graph, Count,
					one(`sum by (shard) (rate(stockade_raft_batch_commands_sum[1m])) / sum by (shard) (rate(stockade_raft_batch_commands_count[1m]))`, "shard {{shard}}"), nil},
				{"Follower lag", "Entries that a follower has not acknowledged.", Graph, Count,
					one(`max by (shard, peer) (stockade_shard_follower_lag_entries)`, "shard {{shard}} on {{peer}}"), bad(findings.FarBehind)},
				{"Snapshots", "Written in the last hour, own and received.", Graph, Count,
					one(`sum by (instance) (increase(stockade_snapshots_written_total[1h]))`, "{{instance}}"), nil},
				{"Size of snapshots", "It grows with live reservations and SKUs.", Graph, Bytes, one(`max by (shard) (stockade_snapshot_size_bytes)`, "shard {{shard}}"), nil},
			}},
		},
	}
}

func nodes() Dashboard {
	return Dashboard{
		UID: "stockade-nodes", Title: "Stockade: nodes",
		Description: "The processes and their connections.",
		Rows: []Row{
			{"Processes", []Panel{
				{"Up", "Processes that answer a scrape.", Stat, Count, one(`count(stockade_build_info)`, ""), nil},
				{"Versions", "Which build each process runs.", Table, Count, one(`max by (instance, version) (stockade_build_info)`, ""), nil},
				{"Processors used", "Processor time, in processors.", Graph, Count, one(`rate(process_cpu_seconds_total{job="stockade"}[1m])`, "{{instance}}"), nil},
				{"Memory", "Resident memory of each process.", Graph, Bytes, one(`process_resident_memory_bytes{job="stockade"}`, "{{instance}}"), nil},
				{"Open files", "Share of the process's limit.", Graph, Ratio,
					one(`process_open_fds{job="stockade"} / process_max_fds{job="stockade"}`, "{{instance}}"), bad(0.8)},
				{"Disks", "How full the file system of each data directory is. A node whose disk is full stops itself.", Graph, Ratio,
					one(`1 - stockade_data_free_bytes / stockade_data_size_bytes`, "{{instance}}"), bad(1 - findings.LeastFree)},
				{"Goroutines", "They grow with connections and with requests that wait.", Graph, Count, one(`go_goroutines{job="stockade"}`, "{{instance}}"), nil},
			}},
			{"Between nodes", []Panel{
				{"Round trips", "Of a small request between nodes.", Graph, Seconds, one(`stockade_peer_round_trip_seconds`, "{{instance}} to {{peer}}"), bad(0.05)},
				{"Clock offsets", "Difference to another node's clock. Clocks decide no sale, but affect expires_at and the times of sales.", Graph, Seconds,
					one(`abs(stockade_peer_clock_offset_seconds)`, "{{instance}} to {{peer}}"), bad(findings.MostOffset.Seconds())},
				{"Members that the gossip misses", "Nodes and routers that seem dead to each member.", Graph, Count,
					one(`sum by (instance) (stockade_gossip_members{state="dead"})`, "{{instance}}"), bad(1)},
				{"Streams lost", "Connections between nodes that broke.", Graph, Count,
					one(`sum by (instance) (increase(stockade_rpc_connects_total{result="broken"}[5m]))`, "{{instance}}"), nil},
			}},
		},
	}
}
