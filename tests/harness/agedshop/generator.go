package agedshop

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"stockade/allocator"
)

const (
	ordersPerSKU   = 50
	minSKUs        = 100
	initialUnits   = 100_000_000
	daysOfYear     = 365
	ordinaryDays   = int(SaleAge/day) - 1
	saleDaysAgo    = int(SaleAge/day) + 1
	ordersPerBatch = 8
)

// generator decides what the shop does on each day.
type generator struct {
	shop        *Shop
	shards      *shardSet
	random      *rand.Rand
	popularity  *rand.Zipf // Chooses an index of shop.SKUs.
	createdSKUs int
	soldOrders  int
	unshipped   []allocator.ReservationID // Oldest first.
}

func newGenerator(t testing.TB, cfg Config) *generator {
	random := rand.New(rand.NewPCG(cfg.Seed, 0))
	skus := max(minSKUs, cfg.Orders/ordersPerSKU)
	shards := newShardSet(t, cfg, cfg.Now.Add(-daysOfYear*day))
	return &generator{
		shop: &Shop{
			Config:     cfg,
			Ledgers:    shards.ledgers,
			SKUs:       make([]allocator.SKU, skus),
			SaleOrders: cfg.Orders / 10,
			UnitsSold:  make(map[allocator.SKU]int64),
		},
		shards:     shards,
		random:     random,
		popularity: rand.NewZipf(random, 1.1, 1+float64(skus)/500, uint64(skus-1)),
	}
}

// runYear skips the orders from before the return window, because the ledgers would have purged them.
func (g *generator) runYear() {
	g.createSKU(SaleSKU, 0)
	for i := range g.shop.SKUs {
		g.shop.SKUs[i] = g.createProduct()
	}
	for daysLeft := daysOfYear; daysLeft > 0; daysLeft-- {
		start := g.shop.Now.Add(-time.Duration(daysLeft) * day)
		g.shards.settleAt(start)
		g.replaceProducts((2*len(g.shop.SKUs) - g.shop.DeletedSKUs) / daysLeft)
		switch {
		case daysLeft == saleDaysAgo:
			g.runLargeSale(start)
		case daysLeft <= ordinaryDays:
			g.runOrdinaryDay(start, (g.shop.Orders-g.soldOrders)/daysLeft)
		}
	}
	g.shards.advanceTo(g.shop.Now)
}

func (g *generator) createSKU(sku allocator.SKU, maxPerBuyer allocator.Quantity) {
	g.shards.applyAtAnchor(sku, &allocator.PutSKU{
		Key:       g.newKey(),
		SKU:       sku,
		Policy:    allocator.Policy{DefaultTTL: allocator.DefaultTTL, MaxTTL: toMillis(time.Hour), MaxPerBuyer: maxPerBuyer},
		HasOnHand: true,
		OnHand:    initialUnits,
	})
}

func (g *generator) createProduct() allocator.SKU {
	sku := allocator.SKU(fmt.Sprintf("product-%07d", g.createdSKUs))
	g.createdSKUs++
	var maxPerBuyer allocator.Quantity
	if g.createdSKUs%10 == 0 {
		maxPerBuyer = 100
	}
	g.createSKU(sku, maxPerBuyer)
	return sku
}

// replaceProducts deletes SKUs and creates as many new ones. The best-selling fifth of the catalog stays.
func (g *generator) replaceProducts(count int) {
	seasonal := g.shop.SKUs[len(g.shop.SKUs)/5:]
	for range count {
		i := g.shop.DeletedSKUs % len(seasonal)
		g.shards.applyAtAnchor(seasonal[i], &allocator.SetPaused{SKU: seasonal[i], Paused: true})
		g.shards.applyAtAnchor(seasonal[i], &allocator.DeleteSKU{SKU: seasonal[i]})
		g.shop.DeletedSKUs++
		seasonal[i] = g.createProduct()
	}
}

// runLargeSale sells for an hour, and ships all orders later on the same day.
func (g *generator) runLargeSale(start time.Time) {
	cart := []allocator.Line{{SKU: SaleSKU, Quantity: 1}}
	g.spread(g.shop.SaleOrders, start, time.Hour, func() { g.sell(cart) })
	g.spread(g.shop.SaleOrders, start.Add(2*time.Hour), 8*time.Hour, g.shipOldest)
	g.shards.settleAt(start.Add(12 * time.Hour))
}

func (g *generator) runOrdinaryDay(start time.Time, orders int) {
	g.spread(orders, start, day, func() {
		if g.soldOrders%4 == 0 {
			g.reserve(g.chooseCart(), "abandoned")
		}
		g.sell(g.chooseCart())
		if len(g.unshipped) > orders {
			g.shipOldest()
		}
	})
}

// spread calls act count times, while the log time moves evenly through a period.
func (g *generator) spread(count int, start time.Time, period time.Duration, act func()) {
	for i := range count {
		if i%ordersPerBatch == 0 {
			g.shards.advanceTo(start.Add(period / time.Duration(count) * time.Duration(i)))
		}
		act()
	}
}

func (g *generator) chooseCart() []allocator.Line {
	first := g.shop.SKUs[g.popularity.Uint64()]
	second := first
	if g.soldOrders%3 == 0 {
		second = g.shop.SKUs[g.popularity.Uint64()]
	}
	return slices.Compact([]allocator.Line{{SKU: min(first, second), Quantity: 1}, {SKU: max(first, second), Quantity: 1}})
}

func (g *generator) reserve(cart []allocator.Line, reference string) allocator.ReservationID {
	buyer := BuyerID(g.soldOrders)
	home := homeShard(buyer, g.shop.ActiveShards)
	for _, line := range cart {
		g.shards.supply(home, line.SKU)
	}
	return g.shards.reserve(home, &allocator.Reserve{
		Key:         g.newKey(),
		Fingerprint: allocator.Fingerprint(g.random.Uint64()),
		Buyer:       hashText(domainBuyer, buyer),
		BuyerID:     buyer,
		Reference:   reference,
		Lines:       cart,
	})
}

func (g *generator) sell(cart []allocator.Line) {
	id := g.reserve(cart, Reference(g.soldOrders))
	g.shards.apply(id.Shard, &allocator.Confirm{ID: id})
	g.soldOrders++
	g.unshipped = append(g.unshipped, id)
	for _, line := range cart {
		g.shop.UnitsSold[line.SKU]++
	}
}

func (g *generator) shipOldest() {
	id := g.unshipped[0]
	g.unshipped = g.unshipped[1:]
	g.shards.apply(id.Shard, &allocator.Ship{Key: g.newKey(), Fingerprint: 1, ID: id})
}

func (g *generator) newKey() (key allocator.Key) {
	binary.LittleEndian.PutUint64(key[:8], g.random.Uint64())
	binary.LittleEndian.PutUint64(key[8:], g.random.Uint64())
	return key
}
