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

// demo sells by itself in a dev, so that there is something to see: one SKU after the other comes in
// and is sold out within about a minute. Some buyers change their minds, some forget to pay.
type demo struct {
	client  *client.Client
	cluster *cluster
}

// A wave is the sale of one SKU.
const (
	saleUnits         = 24_000
	saleRampUp        = 12 * time.Second // until all buyers are there
	salePeakRate      = 260              // reservations a second then
	soldOutDuration   = 12 * time.Second // how long buyers still come when it is sold out
	pauseBetweenSales = 8 * time.Second  // before the next one
	buyerTickInterval = 20 * time.Millisecond
	demoTTLSeconds    = 10 // seconds
	// backgroundRate is how many a second buy something else meanwhile.
	backgroundRate = 6
)

// flashSaleSKUs are what is sold, in turn; backgroundSKUs sells slowly all the time.
var (
	flashSaleSKUs  = []string{"aurora-sneaker", "midnight-vinyl", "ember-hoodie", "orbit-lamp"}
	backgroundSKUs = []string{"canvas-tote", "enamel-mug"}
)

// run sells until ctx ends.
func (d *demo) run(ctx context.Context) {
	for _, sku := range backgroundSKUs {
		d.ensureSKU(ctx, sku, 2*saleUnits)
		go d.generateBuyers(ctx, func(time.Duration) float64 { return backgroundRate / float64(len(backgroundSKUs)) }, sku)
	}
	for round := 0; ctx.Err() == nil; round++ {
		sku := flashSaleSKUs[round%len(flashSaleSKUs)]
		if cycle := round / len(flashSaleSKUs); cycle > 0 {
			sku = fmt.Sprintf("%s-%d", sku, cycle+1)
		}
		d.ensureSKU(ctx, sku, saleUnits)
		sale, end := context.WithCancel(ctx)
		go d.endWhenSoldOut(sale, sku, end)
		d.generateBuyers(sale, func(t time.Duration) float64 { return salePeakRate * min(1, .1+t.Seconds()/saleRampUp.Seconds()) }, sku)
		end()
		sleep.For(ctx, pauseBetweenSales)
	}
}

// endWhenSoldOut calls end when a SKU has been sold out for a while.
func (d *demo) endWhenSoldOut(ctx context.Context, sku string, end func()) {
	for ctx.Err() == nil {
		if a, err := d.client.Availability(ctx, sku); err == nil && a.SoldOut && !a.MayReturn {
			sleep.For(ctx, soldOutDuration)
			end()
			return
		}
		sleep.For(ctx, time.Second)
	}
}

// generateBuyers sends buyers at a rate that depends on the time since it began, until ctx ends.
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

// ensureSKU brings a SKU in, if it is not there.
func (d *demo) ensureSKU(ctx context.Context, sku string, units int64) {
	if err := d.cluster.createSKU(ctx, sku, units); err != nil && ctx.Err() == nil {
		d.cluster.Log.Warn("failed to create demo SKU", "sku", sku, "error", err)
	}
}

// simulateBuyer is one buyer: reserves, thinks, and mostly pays.
func (d *demo) simulateBuyer(ctx context.Context, sku string) {
	reservation, err := d.client.Reserve(ctx, client.NewKey(), api.ReserveRequest{
		SKU: sku, Quantity: []int64{1, 1, 1, 1, 2, 2, 4}[rand.N(7)], TTLSeconds: demoTTLSeconds, BuyerID: fmt.Sprintf("buyer-%d", rand.N(1_000_000)),
	})
	if err != nil {
		return // sold out
	}
	sleep.For(ctx, time.Second+rand.N(5*time.Second))
	switch percentile := rand.N(100); {
	case percentile < 84:
		_, _ = d.client.Confirm(ctx, reservation.ID) // what fails expires
	case percentile < 92:
		_, _ = d.client.Cancel(ctx, reservation.ID)
	}
}

// startDemo begins to sell until ctx ends.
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
