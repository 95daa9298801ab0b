package e2e

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"stockade/internal/sleep"
	"stockade/internal/testutil/await"
	"stockade/internal/testutil/testseed"
	"stockade/router/api"
	"stockade/router/client"
	"stockade/tests/harness/proctest"
)

const (
	// selloutClients is the number of Go clients. A single one would limit the load, because it keeps few batches in flight.
	selloutClients = 24
	selloutCallers = 128 * selloutClients

	// selloutTimeout ends a sale that has stalled. No reservation expires before then.
	selloutTimeout = 30 * time.Minute
	// selloutRetryPause is how long a caller waits before it repeats a call that the client gave up on.
	selloutRetryPause = 100 * time.Millisecond
)

var selloutPlans = []selloutPlan{
	{name: "hot", requestsPerBuyer: 125, skus: 1, lines: 1, minStock: 0.7, maxStock: 0.7},
	{name: "zipf", requestsPerBuyer: 40, skus: 150, lines: 1, isZipf: true, minStock: 0.4, maxStock: 1},
	{name: "plenty", requestsPerBuyer: 90, skus: 150, lines: 3, minStock: 3, maxStock: 3},
	{name: "carts", requestsPerBuyer: 30, skus: 150, lines: 3, minStock: 0.5, maxStock: 0.8},
	{name: "few", requestsPerBuyer: 12, skus: 500, lines: 1, minStock: 0.5, maxStock: 0.6},
	// This sale lasts long enough for the nodes to write their sales history.
	{name: "long", requestsPerBuyer: 500, skus: 2500, lines: 3, minStock: 0.5, maxStock: 0.8},
}

// TestSelloutUnderOverload sends fixed lists of carts to nodes that run for a tenth of the time. No SKU may be oversold,
// no rejection may be false, and the stock must match the responses.
func TestSelloutUnderOverload(t *testing.T) {
	buyers := int(numberFromEnvOrSkip(t, saleBuyersEnv, "sale"))
	seed := testseed.Seed(t, saleBuyersEnv)
	for _, l := range []layout{oneShardLayout, grownLayout} {
		t.Run(l.name, func(t *testing.T) {
			c := startTestCluster(t, l)
			c.grow(t)
			clients := connectSelloutClients(t, c.targets())
			for _, plan := range selloutPlans {
				t.Run(plan.name, func(t *testing.T) {
					s := plan.generate(rand.New(rand.NewPCG(seed, 0)), buyers)
					for sku, units := range s.stock {
						proctest.CreateSKU(t, c.targets()[0], sku, units)
					}
					sold, err := s.soldUnits(s.run(t, c.nodes, clients))
					noError(t, err)
					s.checkStock(t, c.targets()[0], sold)
				})
			}
		})
	}
}

func connectSelloutClients(t *testing.T, targets []*proctest.Process) (clients []*client.Client) {
	t.Helper()
	var addresses []string
	for _, p := range targets {
		addresses = append(addresses, p.HTTP)
	}
	for range selloutClients {
		// Without FixedNodes, a client could discover the nodes and bypass the routers.
		c, err := client.New(client.Config{Nodes: addresses, FixedNodes: true})
		noError(t, err)
		t.Cleanup(func() { c.Close() })
		clients = append(clients, c)
	}
	return clients
}

// run throttles the nodes while it sends the carts in order, and returns the decision for each cart.
func (s *sellout) run(t *testing.T, nodes []*proctest.Process, clients []*client.Client) []cartDecision {
	t.Helper()
	var throttles sync.WaitGroup
	defer throttles.Wait()
	// A deadline on the context would replace the default timeout of each call.
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	defer time.AfterFunc(selloutTimeout, cancel).Stop()
	for _, node := range nodes {
		throttles.Go(func() { throttle(ctx, node) })
	}

	decisions := make([]cartDecision, len(s.carts))
	load := startLoad(fromCallers(selloutCallers, 0).limitedTo(len(s.carts)), func(cart int) (err error) {
		decisions[cart], err = s.decide(ctx, clients[cart%len(clients)], cart)
		return err
	})
	load.wait()
	if load.failed > 0 {
		t.Fatalf("%d carts failed, want each to be accepted or rejected for lack of stock: %v", load.failed, load.firstErr)
	}
	return decisions
}

// decide sends a cart with the same key until it has a final result, or ctx ends.
func (s *sellout) decide(ctx context.Context, c *client.Client, cart int) (cartDecision, error) {
	request := api.ReserveRequest{TTLSeconds: int64(2 * selloutTimeout / time.Second)}
	for _, sku := range s.carts[cart] {
		request.Lines = append(request.Lines, api.Line{SKU: sku, Quantity: 1})
	}
	sent := time.Now()
	for {
		_, err := c.Reserve(ctx, fmt.Sprint(s.name, "-", cart), request)
		if err == nil || errors.Is(err, client.InsufficientStock) {
			return cartDecision{isAccepted: err == nil, sent: sent, received: time.Now()}, nil
		}
		isTemporary := errors.Is(err, client.ErrUnknown) || errors.Is(err, client.ErrNothingDone)
		if !isTemporary || ctx.Err() != nil {
			return cartDecision{}, err
		}
		sleep.For(ctx, selloutRetryPause)
	}
}

// checkStock waits until the sold units of each SKU are reserved, and all others are available.
func (s *sellout) checkStock(t *testing.T, target *proctest.Process, sold map[string]int64) {
	t.Helper()
	for sku, units := range s.stock {
		await.Eventually(t, "the stock of "+sku+" matches the responses", func() error {
			got := reconcileStock(t, target.Addresses, sku)
			if got.Reserved != sold[sku] || got.Available+got.InTransit != units-sold[sku] {
				return fmt.Errorf("the stock is %+v, want %d of %d units reserved, and the rest available", got.Sums, sold[sku], units)
			}
			return nil
		})
	}
}
