package peers

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"stockade/router/api"
	"stockade/router/client"
)

const (
	// clientsPerNode is the number of Go clients for each node of the cluster. Each client stands for one application
	// server. A single client would limit the throughput, because it keeps only a few batches in flight.
	clientsPerNode = 8
	// saleTimeout ends a sale that has stalled.
	saleTimeout = 10 * time.Minute
	// failedCallPause is how long a caller waits before it repeats a call that the client gave up on.
	failedCallPause = 100 * time.Millisecond
)

// buyers sends the requests of sales to the routers.
type buyers []*client.Client

// connectBuyers creates the clients. The caller must close them.
func (b *benchmark) connectBuyers(routerAddrs []string, nodes int) buyers {
	clients := make(buyers, clientsPerNode*nodes)
	for i := range clients {
		// Without FixedNodes, a client could discover the nodes and bypass the router.
		c, err := client.New(client.Config{Nodes: []string{routerAddrs[i%len(routerAddrs)]}, FixedNodes: true})
		b.must(err)
		clients[i] = c
	}
	return clients
}

func (clients buyers) close() {
	for _, c := range clients {
		c.Close()
	}
}

// buy sends the requests of a sale in order, and returns the decision for each request.
func (clients buyers) buy(ctx context.Context, s *wholeSale) ([]decision, error) {
	// A deadline on the context would replace the default timeout of each call.
	ctx, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	stalled := time.AfterFunc(saleTimeout, func() { abort(fmt.Errorf("the sale did not end within %v", saleTimeout)) })
	defer stalled.Stop()

	decisions := make([]decision, len(s.carts))
	opened := time.Now()
	var taken atomic.Int64
	var callers sync.WaitGroup
	for caller := range len(clients) * s.callersPerClient {
		callers.Go(func() {
			for ctx.Err() == nil {
				i := int(taken.Add(1)) - 1
				if i >= len(decisions) {
					return
				}
				d, err := s.decide(ctx, clients[caller%len(clients)], i, opened)
				if err != nil {
					abort(err)
				}
				decisions[i] = d
			}
		})
	}
	callers.Wait()
	return decisions, context.Cause(ctx)
}

// decide sends request i with the same key until it is accepted or rejected for lack of stock. In a sale with page
// views, it first reads the availability.
func (s *wholeSale) decide(ctx context.Context, c *client.Client, i int, opened time.Time) (decision, error) {
	var request api.ReserveRequest
	for _, sku := range s.carts[i] {
		request.Lines = append(request.Lines, api.Line{SKU: s.stock.skuName(sku), Quantity: 1})
	}
	var d decision
	if s.withPageViews {
		err := retryTemporaryErrors(ctx, func() error {
			_, err := c.Availability(ctx, request.Lines[0].SKU)
			return err
		})
		if err != nil {
			return d, err
		}
	}
	d.sent = time.Since(opened)
	err := retryTemporaryErrors(ctx, func() error {
		_, err := c.Reserve(ctx, s.stock.prefix+strconv.Itoa(i), request)
		return err
	})
	d.received = time.Since(opened)
	d.accepted = err == nil
	if errors.Is(err, client.InsufficientStock) {
		return d, nil
	}
	return d, err
}

// retryTemporaryErrors repeats a call until it has a final result or ctx ends.
func retryTemporaryErrors(ctx context.Context, call func() error) error {
	for {
		err := call()
		isTemporary := errors.Is(err, client.ErrUnknown) || errors.Is(err, client.ErrNothingDone)
		if !isTemporary || errors.Is(err, client.InsufficientStock) {
			return err
		}
		if !sleep(ctx, failedCallPause) {
			return err
		}
	}
}
