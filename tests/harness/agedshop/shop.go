// Package agedshop generates the state of a shop that has run for a year, so that tests can start from a full cluster.
// It applies commands directly to ledgers, which is far faster than sending requests.
//
// The shop has one SKU per 50 orders, and has deleted twice as many. Every tenth SKU has a per-buyer limit. Every order
// has a buyer ID and a reference. The oldest tenth of the orders come from one large sale of SaleSKU. The other orders
// are spread evenly over the last 57 days, and ship after a day. A third of them have two lines, and for every fourth
// one a further cart was abandoned.
package agedshop

import (
	"cmp"
	"strconv"
	"testing"
	"time"

	"stockade/allocator"
	"stockade/allocator/ledger"
	"stockade/raftfsm/format"
)

const (
	// Shards is the default number of shards in a cluster.
	Shards = 6
	// SaleSKU is the SKU of the large sale.
	SaleSKU = "large-sale"
	// SaleAge separates the large sale from all later orders. A return window of this length has ended for exactly the
	// orders of the sale.
	SaleAge = 58 * day

	day          = 24 * time.Hour
	returnWindow = 60 * day
)

// Config describes a shop. Equal configurations with a fixed Now generate identical states.
type Config struct {
	Orders       int // The number of confirmed orders in the return window.
	Seed         uint64
	ActiveShards int            // From 1 to Shards. Zero means 1.
	Format       format.Version // Format 6 or later. Zero means format.Newest.
	Now          time.Time      // The end of the shop's year. Zero means the current time.
	// HistoryDir is an empty directory for the shop's sales history. Copy its contents into the data directory of every
	// stopped node. If HistoryDir is not set, no history is generated.
	HistoryDir string
}

// Shop is a generated state. No transfer is in progress.
type Shop struct {
	Config
	Ledgers     []*ledger.State // Indexed by shard.
	SKUs        []allocator.SKU // The catalog without SaleSKU, best sellers first. No SKU is close to selling out.
	DeletedSKUs int
	SaleOrders  int                     // The number of orders from the large sale. They are part of Orders.
	UnitsSold   map[allocator.SKU]int64 // Includes deleted SKUs. Each line of an order has one unit.
}

// Generate returns a new shop. It fails the test if a ledger rejects a command.
func Generate(t testing.TB, cfg Config) *Shop {
	t.Helper()
	cfg.ActiveShards = cmp.Or(cfg.ActiveShards, 1)
	cfg.Format = cmp.Or(cfg.Format, format.Newest)
	if cfg.Now.IsZero() {
		cfg.Now = time.Now()
	}
	g := newGenerator(t, cfg)
	if cfg.HistoryDir != "" {
		g.shards.history = startHistory(t, cfg)
		defer g.shards.history.finish(t)
	}
	g.runYear()
	return g.shop
}

// BuyerID returns the buyer of an order. Orders are numbered from 0, oldest first.
func BuyerID(order int) string { return "customer-" + strconv.Itoa(10_000_000+order) }

// Reference returns the reference of an order.
func Reference(order int) string { return "order-" + strconv.Itoa(order) }
