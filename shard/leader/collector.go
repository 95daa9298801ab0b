package leader

import (
	"math"
	"strconv"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"stockade/allocator"
	"stockade/allocator/ledger"
)

// Collector exports the stock and reservation metrics of the shards that a node leads. Only leaders report, so a
// sum over all nodes counts every unit once.
type Collector struct {
	frontends         func() []*Frontend
	wasOverWatchLimit atomic.Bool // The last scrape found more than maxWatchedSKUs in a shard.

	units             *prometheus.Desc
	liveReservations  *prometheus.Desc
	records           *prometheus.Desc
	overdueOrders     *prometheus.Desc
	stateBytes        *prometheus.Desc
	outboxMessages    *prometheus.Desc
	expiryLag         *prometheus.Desc
	endedReservations *prometheus.Desc
	lateConfirms      *prometheus.Desc
	transfers         *prometheus.Desc
	transferredUnits  *prometheus.Desc
	watchedUnits      *prometheus.Desc
	shardWatchedUnits *prometheus.Desc
}

// NewCollector creates a node's Collector. Each scrape calls frontends for the node's current replicas.
func NewCollector(frontends func() []*Frontend) *Collector {
	plain := func(name, help string, labels ...string) *prometheus.Desc {
		return prometheus.NewDesc("stockade_"+name, help, append([]string{"shard"}, labels...), nil)
	}
	desc := func(name, help string, labels ...string) *prometheus.Desc {
		return plain("shard_"+name, help, labels...)
	}
	return &Collector{
		frontends:         frontends,
		units:             desc("units", "Units of stock across all SKUs in the shard, by state: available, reserved, committed, safety_stock or in_transit.", "state"),
		liveReservations:  desc("live_reservations", "Open reservations in the shard."),
		records:           desc("records", "Records in memory. Each reservation has a record, and so does each other operation with an idempotency key. A finished record is kept for the retention period."),
		stateBytes:        desc("state_bytes", "Estimated memory used by the shard's records, indexes and buckets."),
		outboxMessages:    desc("outbox_messages", "Unacknowledged messages to other shards."),
		expiryLag:         desc("expiry_lag_seconds", "Delay in releasing expired reservations: how long ago the oldest unreleased one expired, in shard time."),
		endedReservations: desc("reservations_ended_total", "Reservations that have ended. Values of `how`: `confirmed`, `canceled` and `expired`.", "how"),
		lateConfirms:      desc("late_confirms_total", "Reservations that were confirmed after they had expired."),
		transfers:         plain("transfers_total", "Transfers of stock from this shard to other shards."),
		transferredUnits:  plain("transfer_units_total", "Units transferred from this shard to other shards."),
		shardWatchedUnits: desc("watched_units", "Units of all watched SKUs in the shard, by state. NaN if the shard has more than 1,000 watched SKUs, in which case stockade_watched_units is incomplete.", "state"),
		watchedUnits: prometheus.NewDesc("stockade_watched_units",
			"Units of each watched SKU, by state. To watch a SKU, set watch=true in its policy (at most 1,000 SKUs). Covers only the shards that this node leads.",
			[]string{"sku", "state"}, nil),
		overdueOrders: prometheus.NewDesc("stockade_shard_overdue_orders",
			"Orders that are kept after their return window because they have unshipped units, in the fullest shard that this node leads. At 250,000, a shard purges the oldest.",
			nil, nil),
	}
}

// maxWatchedSKUs limits the watched SKUs that a scrape reads from one shard, so that a scrape stays fast however many
// SKUs are watched. Beyond the limit, the shards can choose different SKUs, whose sums are then incomplete.
const maxWatchedSKUs = 1000

// Describe implements prometheus.Collector.
func (c *Collector) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{
		c.units, c.liveReservations, c.records, c.overdueOrders, c.stateBytes, c.outboxMessages, c.expiryLag,
		c.endedReservations, c.lateConfirms, c.transfers, c.transferredUnits, c.watchedUnits, c.shardWatchedUnits,
	} {
		ch <- d
	}
}

// Collect implements prometheus.Collector.
func (c *Collector) Collect(ch chan<- prometheus.Metric) {
	watched := make(map[allocator.SKU]allocator.WatchedSKUStock)
	var overLimit *Frontend
	mostOverdueOrders := 0
	for _, s := range c.frontends() {
		if !s.isServing() {
			continue
		}
		var stats allocator.Stats
		var stocks []allocator.WatchedSKUStock
		s.Replica.Read(func(st *ledger.State) {
			stats = st.Stats()
			stocks = st.WatchedSKUStocks(maxWatchedSKUs + 1)
		})
		shard := strconv.Itoa(int(s.Shard))
		c.collectShard(ch, shard, &stats)
		mostOverdueOrders = max(mostOverdueOrders, stats.OverdueOrders)
		c.collectWatchedTotal(ch, shard, stocks)
		if len(stocks) > maxWatchedSKUs {
			stocks = stocks[:maxWatchedSKUs]
			overLimit = s
		}
		for _, w := range stocks {
			watched[w.SKU] = addWatchedStock(watched[w.SKU], w)
		}
	}
	ch <- prometheus.MustNewConstMetric(c.overdueOrders, prometheus.GaugeValue, float64(mostOverdueOrders))
	hasWarned := c.wasOverWatchLimit.Swap(overLimit != nil)
	if overLimit != nil && !hasWarned {
		overLimit.Log.Warn("stockade_watched_units is incomplete, because too many SKUs are watched; set watch=false on some of them",
			"limit", maxWatchedSKUs)
	}
	for sku, w := range watched {
		for state, units := range watchedUnitsByState(w) {
			ch <- prometheus.MustNewConstMetric(c.watchedUnits, prometheus.GaugeValue, float64(units), string(sku), state)
		}
	}
}

// collectWatchedTotal sends the sum of one shard's watched SKUs to ch.
func (c *Collector) collectWatchedTotal(ch chan<- prometheus.Metric, shard string, stocks []allocator.WatchedSKUStock) {
	var sum allocator.WatchedSKUStock
	for _, w := range stocks {
		sum = addWatchedStock(sum, w)
	}
	for state, units := range watchedUnitsByState(sum) {
		value := float64(units)
		if len(stocks) > maxWatchedSKUs {
			value = math.NaN() // The dashboards then hide the stock of the watched SKUs.
		}
		ch <- prometheus.MustNewConstMetric(c.shardWatchedUnits, prometheus.GaugeValue, value, shard, state)
	}
}

func addWatchedStock(sum, w allocator.WatchedSKUStock) allocator.WatchedSKUStock {
	sum.Available += w.Available
	sum.Reserved += w.Reserved
	sum.Committed += w.Committed
	sum.SafetyStock += w.SafetyStock
	sum.InTransit += w.InTransit
	return sum
}

func watchedUnitsByState(w allocator.WatchedSKUStock) map[string]allocator.Quantity {
	return map[string]allocator.Quantity{
		"available": w.Available, "reserved": w.Reserved, "committed": w.Committed,
		"safety_stock": w.SafetyStock, "in_transit": w.InTransit,
	}
}

// collectShard sends the metrics of one shard to ch.
func (c *Collector) collectShard(ch chan<- prometheus.Metric, shard string, st *allocator.Stats) {
	emit := func(d *prometheus.Desc, t prometheus.ValueType, v float64, labels ...string) {
		ch <- prometheus.MustNewConstMetric(d, t, v, append([]string{shard}, labels...)...)
	}
	for state, units := range map[string]allocator.Quantity{
		"available": st.Available, "reserved": st.Reserved, "committed": st.Committed,
		"safety_stock": st.SafetyStock, "in_transit": st.InTransit,
	} {
		emit(c.units, prometheus.GaugeValue, float64(units), state)
	}
	for status := allocator.StatusConfirmed; status <= allocator.StatusExpired; status++ {
		emit(c.endedReservations, prometheus.CounterValue, float64(st.EndedByStatus[status]), status.String())
	}
	emit(c.liveReservations, prometheus.GaugeValue, float64(st.OpenReservations))
	emit(c.records, prometheus.GaugeValue, float64(st.Records))
	emit(c.stateBytes, prometheus.GaugeValue, float64(st.MemoryBytes))
	emit(c.outboxMessages, prometheus.GaugeValue, float64(st.OutboxLen))
	emit(c.expiryLag, prometheus.GaugeValue, float64(st.ExpiryLag)/1000)
	emit(c.lateConfirms, prometheus.CounterValue, float64(st.LateConfirms))
	emit(c.transfers, prometheus.CounterValue, float64(st.Transfers))
	emit(c.transferredUnits, prometheus.CounterValue, float64(st.UnitsSent))
}
