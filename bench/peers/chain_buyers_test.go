package peers

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"stockade/router/api"
	"stockade/router/client"
)

// chainCheckoutInterval gives 100 checkouts per second.
const chainCheckoutInterval = 10 * time.Millisecond

// chainBuyers makes checkouts in an open loop, through a Go client with default settings.
type chainBuyers struct {
	*benchmark
	client  *client.Client
	skus    []string // Each checkout buys one unit of the next SKU.
	started int
	total   checkoutTally
}

// checkoutTally describes the checkouts during some work.
type checkoutTally struct {
	latencies []time.Duration // Of all checkouts, from the time when each was due.
	failed    int
}

// newChainBuyers returns buyers of the SKU "demo", because the chain has no SKUs yet.
func newChainBuyers(c *cluster) *chainBuyers {
	goClient, err := client.New(client.Config{Nodes: c.StockadeAddrs})
	c.must(err)
	return &chainBuyers{benchmark: c.benchmark, client: goClient, skus: []string{"demo"}}
}

// buyDuring makes checkouts until work returns, and waits for the last of them.
func (b *chainBuyers) buyDuring(work func()) (tally checkoutTally) {
	var mu sync.Mutex // It guards tally.
	var running sync.WaitGroup
	start := func(due time.Time) {
		key, sku := fmt.Sprint("order-", b.started), b.skus[b.started%len(b.skus)]
		b.started++
		running.Go(func() {
			err := b.checkOut(key, sku)
			latency := time.Since(due)
			mu.Lock()
			defer mu.Unlock()
			tally.latencies = append(tally.latencies, latency)
			if err != nil {
				tally.failed++
				b.Logf("the checkout of %s failed: %v", sku, err)
			}
		})
	}
	done := make(chan struct{})
	running.Go(func() {
		for due := time.Now(); ; {
			start(due)
			due = due.Add(chainCheckoutInterval)
			select {
			case <-done:
				return
			case <-time.After(time.Until(due)):
			}
		}
	})
	defer func() { // The work can also end the benchmark.
		close(done)
		running.Wait()
		b.total.add(tally)
	}()
	work()
	return tally
}

func (b *chainBuyers) checkOut(key, sku string) error {
	held, err := b.client.Reserve(b.Context(), key, api.ReserveRequest{SKU: sku, Quantity: 1})
	if err == nil {
		_, err = b.client.Confirm(b.Context(), held.ID)
	}
	return err
}

func (t *checkoutTally) add(other checkoutTally) {
	t.latencies = append(t.latencies, other.latencies...)
	t.failed += other.failed
}

// String formats the cells for the number of checkouts, the failures, the p50, the p99 and the slowest checkout.
func (t checkoutTally) String() string {
	sorted := slices.Sorted(slices.Values(t.latencies))
	millis := func(d time.Duration) samples { return samples{1000 * d.Seconds()} }
	return fmt.Sprintf("%s | %d | %s | %s | %s", formatToPlace(float64(len(sorted)), 0), t.failed,
		millis(percentile(sorted, 50)), millis(percentile(sorted, 99)), millis(slices.Max(sorted)))
}
