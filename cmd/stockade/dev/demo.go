package dev

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"sync"
	"time"

	"stockade/cmd/stockade/admin"
	"stockade/internal/sleep"
	"stockade/router/api"
	"stockade/router/client"
)

// demo simulates flash sales for "stockade dev --demo", so that the console has something to show. It creates one
// SKU after another, and each sells out in about a minute. Some simulated buyers cancel, and some let their
// reservation expire.
type demo struct {
	client  *client.Client
	cluster *cluster
	stop    func() // It ends the demo, and logs that the cluster requires a token.
}

// These constants shape the simulated flash sale of one SKU.
const (
	unitsPerFlashSale          = 36_000
	saleRampUp                 = 12 * time.Second // The time that demand takes to reach its peak.
	peakReservationsPerSecond  = 260              // The demand at that peak.
	demandAfterSoldOutDuration = 12 * time.Second // How long buyers keep arriving after the SKU has sold out.
	pauseBetweenSales          = 6 * time.Second
	stockDistributionTime      = 2 * time.Second // The buckets of a new SKU are equal after this time.
	buyerTickInterval          = 20 * time.Millisecond
	demoReservationTTLSeconds  = 10
	// backgroundReservationsPerSecond is the combined demand for all backgroundSKUs.
	backgroundReservationsPerSecond = 6
)

// Retail buyers are spread evenly over the shards, so they alone would cause transfers only at the sellout. Each sale
// therefore starts with a wholesaler, whose orders all reach one shard. With two shards, that bucket runs empty after
// about 20 seconds, while the other has most of its units left.
const (
	peakWholesaleOrdersPerSecond = 28
	unitsPerWholesaleOrder       = 50
	wholesaleDuration            = 30 * time.Second // The wholesaler's demand falls to zero in this time.
)

// flashSaleSKUs go on sale one after another. backgroundSKUs sell slowly all the time.
var (
	flashSaleSKUs  = []string{"aurora-sneaker", "midnight-vinyl", "ember-hoodie", "orbit-lamp"}
	backgroundSKUs = []string{"canvas-tote", "enamel-mug"}
)

// run simulates sales until ctx is canceled.
func (d *demo) run(ctx context.Context) {
	for _, sku := range backgroundSKUs {
		d.ensureSKU(ctx, sku, 2*unitsPerFlashSale)
	}
	for round := 0; ctx.Err() == nil; round++ {
		sku := flashSaleSKUs[round%len(flashSaleSKUs)]
		if cycle := round / len(flashSaleSKUs); cycle > 0 {
			sku = fmt.Sprintf("%s-%d", sku, cycle+1)
		}
		d.ensureSKU(ctx, sku, unitsPerFlashSale)
		sleep.For(ctx, stockDistributionTime)
		if round == 0 { // If these buyers came first, the Sale page would open with a background SKU and stay there.
			for _, other := range backgroundSKUs {
				go d.generateBuyers(ctx, other, backgroundRate, retailOrder)
			}
		}
		sale, end := context.WithCancel(ctx)
		go d.endWhenSoldOut(sale, sku, end)
		go d.generateBuyers(sale, sku, wholesaleRate, wholesaleOrder)
		d.generateBuyers(sale, sku, retailRate, retailOrder)
		end()
		sleep.For(ctx, pauseBetweenSales)
	}
}

func backgroundRate(time.Duration) float64 {
	return backgroundReservationsPerSecond / float64(len(backgroundSKUs))
}

func retailRate(elapsed time.Duration) float64 {
	return peakReservationsPerSecond * min(1, .1+elapsed.Seconds()/saleRampUp.Seconds())
}

func wholesaleRate(elapsed time.Duration) float64 {
	return peakWholesaleOrdersPerSecond * max(0, 1-elapsed.Seconds()/wholesaleDuration.Seconds())
}

// order is the purchase of one simulated buyer.
type order struct {
	buyerID  string
	quantity int64
}

func retailOrder() order {
	return order{buyerID: fmt.Sprintf("buyer-%d", rand.N(1_000_000)), quantity: []int64{1, 1, 1, 1, 2, 2, 4}[rand.N(7)]}
}

func wholesaleOrder() order { return order{buyerID: "wholesaler", quantity: unitsPerWholesaleOrder} }

// endWhenSoldOut calls end once a SKU has been sold out for demandAfterSoldOutDuration.
func (d *demo) endWhenSoldOut(ctx context.Context, sku string, end func()) {
	for ctx.Err() == nil {
		if a, err := d.client.Availability(ctx, sku); err == nil && a.SoldOut && !a.MayReturn {
			sleep.For(ctx, demandAfterSoldOutDuration)
			end()
			return
		}
		sleep.For(ctx, time.Second)
	}
}

// generateBuyers starts simulated buyers for a SKU until ctx is canceled. rate returns the number of buyers per
// second, given the time since the start.
func (d *demo) generateBuyers(ctx context.Context, sku string, rate func(time.Duration) float64, newOrder func() order) {
	tick := time.NewTicker(buyerTickInterval)
	defer tick.Stop()
	began, due := time.Now(), 0.0
	for {
		select {
		case now := <-tick.C:
			for due += rate(now.Sub(began)) * buyerTickInterval.Seconds(); due >= 1; due-- {
				go d.simulateBuyer(ctx, sku, newOrder())
			}
		case <-ctx.Done():
			return
		}
	}
}

// ensureSKU creates a SKU if it does not exist. It retries until ctx is canceled, because a visitor may have killed
// the node that it calls, and the sale of a missing SKU would never end.
func (d *demo) ensureSKU(ctx context.Context, sku string, units int64) {
	for hasLogged := false; ctx.Err() == nil; hasLogged = true {
		err := d.cluster.createSKU(ctx, sku, units)
		if err == nil || ctx.Err() != nil {
			return
		}
		if problem, ok := errors.AsType[*admin.Problem](err); ok && problem.Status == http.StatusUnauthorized {
			d.stop()
			return
		}
		if !hasLogged {
			d.cluster.Log.Warn("failed to create demo SKU; retrying", "sku", sku, "error", err)
		}
		sleep.For(ctx, createSKURetryInterval)
	}
}

// simulateBuyer reserves units and waits a few seconds. It then confirms the reservation (84%), cancels it (8%) or
// lets it expire (8%).
func (d *demo) simulateBuyer(ctx context.Context, sku string, o order) {
	reservation, err := d.client.Reserve(ctx, client.NewKey(), api.ReserveRequest{
		SKU:        sku,
		Quantity:   o.quantity,
		TTLSeconds: demoReservationTTLSeconds,
		BuyerID:    o.buyerID,
	})
	if failure, ok := errors.AsType[*client.Error](err); ok && failure.Problem != nil && failure.Problem.Status == http.StatusUnauthorized {
		d.stop()
	}
	if err != nil {
		return // The SKU is probably sold out.
	}
	sleep.For(ctx, time.Second+rand.N(5*time.Second))
	switch percentile := rand.N(100); {
	case percentile < 84:
		_, _ = d.client.Confirm(ctx, reservation.ID) // If this fails, the reservation expires.
	case percentile < 92:
		_, _ = d.client.Cancel(ctx, reservation.ID)
	}
}

// startDemo starts the simulated sales in the background. They run until ctx is canceled, or until the cluster
// requires a token.
func (c *cluster) startDemo(ctx context.Context) error {
	var nodes []string
	for i := range c.nodes {
		nodes = append(nodes, dialableAddr(c.nodes[i].service.Addresses.HTTP))
	}
	shop, err := client.New(client.Config{Nodes: nodes})
	if err != nil {
		return fmt.Errorf("cannot create the demo client: %w", err)
	}
	ctx, cancel := context.WithCancel(ctx)
	stop := sync.OnceFunc(func() {
		c.Log.Warn("the demo's buyers have stopped, because the cluster requires an API token; restart the demo without --data-dir to watch them again")
		cancel()
	})
	go func() {
		defer cancel()
		(&demo{client: shop, cluster: c, stop: stop}).run(ctx)
		shop.Close()
	}()
	return nil
}
