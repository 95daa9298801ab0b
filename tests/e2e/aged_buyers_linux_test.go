package e2e

import (
	"context"
	"strconv"
	"sync/atomic"
	"testing"

	"stockade/allocator"
	"stockade/router/api"
	"stockade/router/client"
)

// agedSKUsOnSale is the number of best sellers that the buyers choose from.
const agedSKUsOnSale = 8

// agedBuyers sends checkouts through the Go client. A checkout reserves one unit and confirms it.
type agedBuyers struct {
	client *client.Client
	skus   []allocator.SKU
	count  atomic.Int64
	// These counters have the same indexes as skus.
	confirmed      [agedSKUsOnSale]atomic.Int64
	maybeConfirmed [agedSKUsOnSale]atomic.Int64
}

func newAgedBuyers(t *testing.T, c *agedCluster) *agedBuyers {
	cfg := client.Config{Timeout: c.callTimeout}
	for _, p := range c.nodes {
		cfg.Nodes = append(cfg.Nodes, p.HTTP)
	}
	shop, err := client.New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(shop.Close)
	return &agedBuyers{client: shop, skus: c.shop.SKUs[:agedSKUsOnSale]}
}

func (b *agedBuyers) checkOut() error {
	number := b.count.Add(1)
	choice := number % agedSKUsOnSale
	id := strconv.FormatInt(number, 10)
	request := api.ReserveRequest{SKU: string(b.skus[choice]), Quantity: 1, BuyerID: "visitor-" + id, Reference: "sale-" + id}
	reservation, err := b.client.Reserve(context.Background(), "checkout-"+id, request)
	if err != nil {
		return err
	}
	if _, err := b.client.Confirm(context.Background(), reservation.ID); err != nil {
		b.maybeConfirmed[choice].Add(1)
		return err
	}
	b.confirmed[choice].Add(1)
	return nil
}

// start sends checkouts until the run is stopped.
func (b *agedBuyers) start(schedule loadSchedule) *loadRun {
	return startLoad(schedule, func(int) error { return b.checkOut() })
}
