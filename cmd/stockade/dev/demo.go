package dev

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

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
}

// These constants shape the simulated flash sale of one SKU.
const (
	unitsPerFlashSale          = 24_000
	saleRampUp                 = 12 * time.Second // The time that demand takes to reach its peak.
	peakReservationsPerSecond  = 260              // The demand at that peak.
	demandAfterSoldOutDuration = 12 * time.Second // How long buyers keep arriving after the SKU has sold out.
	pauseBetweenSales          = 8 * time.Second
	buyerTickInterval          = 20 * time.Millisecond
	demoReservationTTLSeconds  = 10
	// backgroundReservationsPerSecond is the combined demand for all backgroundSKUs.
	backgroundReservationsPerSecond = 6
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
		go d.generateBuyers(ctx, func(time.Duration) float64 { return backgroundReservationsPerSecond / float64(len(backgroundSKUs)) }, sku)
	}
	for round := 0; ctx.Err() == nil; round++ {
		sku := flashSaleSKUs[round%len(flashSaleSKUs)]
		if cycle := round / len(flashSaleSKUs); cycle > 0 {
			sku = fmt.Sprintf("%s-%d", sku, cycle+1)
		}
		d.ensureSKU(ctx, sku, unitsPerFlashSale)
		sale, end := context.WithCancel(ctx)
		go d.endWhenSoldOut(sale, sku, end)
		rate := func(t time.Duration) float64 {
			return peakReservationsPerSecond * min(1, .1+t.Seconds()/saleRampUp.Seconds())
		}
		d.generateBuyers(sale, rate, sku)
		end()
		sleep.For(ctx, pauseBetweenSales)
	}
}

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
func (d *demo) generateBuyers(ctx context.Context, rate func(time.Duration) float64, sku string) {
	tick := time.NewTicker(buyerTickInterval)
	defer tick.Stop()
	began, due := time.Now(), 0.0
	for {
		select {
		case now := <-tick.C:
			for due += rate(now.Sub(began)) * buyerTickInterval.Seconds(); due >= 1; due-- {
				go d.simulateBuyer(ctx, sku)
			}
		case <-ctx.Done():
			return
		}
	}
}

// ensureSKU creates a SKU if it does not exist. It logs a failure instead of returning it.
func (d *demo) ensureSKU(ctx context.Context, sku string, units int64) {
	if err := d.cluster.createSKU(ctx, sku, units); err != nil && ctx.Err() == nil {
		d.cluster.Log.Warn("failed to create demo SKU", "sku", sku, "error", err)
	}
}

// simulateBuyer reserves units and waits a few seconds. It then confirms the reservation (84%), cancels it (8%) or
// lets it expire (8%).
func (d *demo) simulateBuyer(ctx context.Context, sku string) {
	reservation, err := d.client.Reserve(ctx, client.NewKey(), api.ReserveRequest{
		SKU:        sku,
		Quantity:   []int64{1, 1, 1, 1, 2, 2, 4}[rand.N(7)],
		TTLSeconds: demoReservationTTLSeconds,
		BuyerID:    fmt.Sprintf("buyer-%d", rand.N(1_000_000)),
	})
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

// startDemo starts the simulated sales in the background. They run until ctx is canceled.
func (c *cluster) startDemo(ctx context.Context) error {
	var nodes []string
	for i := range c.nodes {
		nodes = append(nodes, dialableAddr(c.nodes[i].service.Addresses.HTTP))
	}
	shop, err := client.New(client.Config{Nodes: nodes})
	if err != nil {
		return fmt.Errorf("cannot create the demo client: %w", err)
	}
	go func() {
		(&demo{client: shop, cluster: c}).run(ctx)
		shop.Close()
	}()
	return nil
}
