package e2e

import (
	"cmp"
	"context"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"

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

// checkoutSchedule calls checkOut until ctx ends, and returns when all calls have returned.
type checkoutSchedule func(ctx context.Context, checkOut func())

func noCheckouts(context.Context, func()) {}

// checkoutsPerSecond starts checkouts at a fixed rate, however long they take. The client's timeout limits the number
// in progress.
func checkoutsPerSecond(rate int) checkoutSchedule {
	return func(ctx context.Context, checkOut func()) {
		var running sync.WaitGroup
		for due := time.Now(); ctx.Err() == nil; due = due.Add(time.Second / time.Duration(rate)) {
			time.Sleep(time.Until(due))
			running.Go(checkOut)
		}
		running.Wait()
	}
}

// checkoutsAtFullSpeed keeps enough checkouts in progress to saturate the cluster.
func checkoutsAtFullSpeed(ctx context.Context, checkOut func()) {
	const buyers = 256
	var running sync.WaitGroup
	for range buyers {
		running.Go(func() {
			for ctx.Err() == nil {
				checkOut()
			}
		})
	}
	running.Wait()
}

// checkoutRun is one period of load. Read its results after stop has returned.
type checkoutRun struct {
	stop     func()
	duration time.Duration

	mu           sync.Mutex
	succeeded    int
	failed       int
	firstErr     error
	lastSuccess  time.Time
	longestPause time.Duration // The longest time without a successful checkout.
	microseconds *hdrhistogram.Histogram
}

// start sends checkouts until the run is stopped.
func (b *agedBuyers) start(schedule checkoutSchedule) *checkoutRun {
	began := time.Now()
	run := &checkoutRun{lastSuccess: began, microseconds: hdrhistogram.New(1, time.Hour.Microseconds(), 3)}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		schedule(ctx, func() {
			sent := time.Now()
			err := b.checkOut()
			run.record(time.Since(sent), err)
		})
	})
	run.stop = sync.OnceFunc(func() {
		cancel()
		running.Wait()
		run.duration = time.Since(began)
	})
	return run
}

func (r *checkoutRun) record(took time.Duration, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.longestPause = max(r.longestPause, time.Since(r.lastSuccess))
	if err != nil {
		r.failed++
		r.firstErr = cmp.Or(r.firstErr, err)
		return
	}
	r.succeeded++
	r.lastSuccess = time.Now()
	_ = r.microseconds.RecordValue(took.Microseconds()) // The client's timeout keeps the value in range.
}

func (r *checkoutRun) perSecond() float64 { return float64(r.succeeded) / r.duration.Seconds() }

func (r *checkoutRun) p99() time.Duration {
	return time.Duration(r.microseconds.ValueAtQuantile(99)) * time.Microsecond
}
