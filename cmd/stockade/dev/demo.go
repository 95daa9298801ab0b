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
	waveUnits = 24_000
	waveRamp  = 12 * time.Second // until all buyers are there
	waveRate  = 260              // reservations a second then
	waveOver  = 12 * time.Second // how long buyers still come when it is sold out
	waveRest  = 8 * time.Second  // before the next one
	waveEvery = 20 * time.Millisecond
	demoTTL   = 10 // seconds
	// sideRate is how many a second buy something else meanwhile.
	sideRate = 6
)

// demoGoods are what is sold, in turn; demoSide sells slowly all the time.
var (
	demoGoods = []string{"aurora-sneaker", "midnight-vinyl", "ember-hoodie", "orbit-lamp"}
	demoSide  = []string{"canvas-tote", "enamel-mug"}
)

// run sells until ctx ends.
func (d *demo) run(ctx context.Context) {
	for _, sku := range demoSide {
		d.stock(ctx, sku, 2*waveUnits)
		go d.wave(ctx, func(time.Duration) float64 { return sideRate / float64(len(demoSide)) }, sku)
	}
	for round := 0; ctx.Err() == nil; round++ {
		sku := demoGoods[round%len(demoGoods)]
		if again := round / len(demoGoods); again > 0 {
			sku = fmt.Sprintf("%s-%d", sku, again+1)
		}
		d.stock(ctx, sku, waveUnits)
		sale, end := context.WithCancel(ctx)
		go d.untilSoldOut(sale, sku, end)
		d.wave(sale, func(t time.Duration) float64 { return waveRate * min(1, .1+t.Seconds()/waveRamp.Seconds()) }, sku)
		end()
		sleep.For(ctx, waveRest)
	}
}

// untilSoldOut calls end when a SKU has been sold out for a while.
func (d *demo) untilSoldOut(ctx context.Context, sku string, end func()) {
	for ctx.Err() == nil {
		if a, err := d.client.Availability(ctx, sku); err == nil && a.SoldOut && !a.MayReturn {
			sleep.For(ctx, waveOver)
			end()
			return
		}
		sleep.For(ctx, time.Second)
	}
}

// wave sends buyers at a rate that depends on the time since it began, until ctx ends.
func (d *demo) wave(ctx context.Context, rate func(time.Duration) float64, sku string) {
	tick := time.NewTicker(waveEvery)
	defer tick.Stop()
	began, due := time.Now(), 0.0
	for {
		select {
		case now := <-tick.C:
			for due += rate(now.Sub(began)) * waveEvery.Seconds(); due >= 1; due-- {
				go d.buy(ctx, sku)
			}
		case <-ctx.Done():
			return
		}
	}
}

// stock brings a SKU in, if it is not there.
func (d *demo) stock(ctx context.Context, sku string, units int64) {
	if err := d.cluster.create(ctx, sku, units); err != nil && ctx.Err() == nil {
		d.cluster.Log.Warn("failed to create demo SKU", "sku", sku, "error", err)
	}
}

// buy is one buyer: reserves, thinks, and mostly pays.
func (d *demo) buy(ctx context.Context, sku string) {
	held, err := d.client.Reserve(ctx, client.NewKey(), api.ReserveRequest{
		SKU: sku, Quantity: []int64{1, 1, 1, 1, 2, 2, 4}[rand.N(7)], TTLSeconds: demoTTL, BuyerID: fmt.Sprintf("buyer-%d", rand.N(1_000_000)),
	})
	if err != nil {
		return // sold out
	}
	sleep.For(ctx, time.Second+rand.N(5*time.Second))
	switch mood := rand.N(100); {
	case mood < 84:
		_, _ = d.client.Confirm(ctx, held.ID) // what fails expires
	case mood < 92:
		_, _ = d.client.Cancel(ctx, held.ID)
	}
}

// startDemo begins to sell until ctx ends.
func (c *cluster) startDemo(ctx context.Context) error {
	var nodes []string
	for i := range c.nodes {
		nodes = append(nodes, local(c.nodes[i].running.Addresses.HTTP))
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
