package e2e

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"testing"

	"stockade/internal/testutil/apitest"
	"stockade/internal/testutil/await"
	"stockade/internal/testutil/clitest"
	"stockade/router/api"
	"stockade/router/client"
)

// TestSaleWithFailover sells out a SKU on three real nodes, and kills the leader in the middle of the sale. Every unit
// must be sold exactly once. This is the only test with real processes that also runs under -short.
func TestSaleWithFailover(t *testing.T) {
	t.Parallel()
	const sku, onHand, buyers = "sneaker", 600, 16
	binary, err := buildCurrentBinary()
	if err != nil {
		t.Fatal(err)
	}
	nodes := newNodes(t.TempDir(), "--shards", "1")
	for _, node := range nodes {
		node.program = binary
		node.startWithCleanup(t)
	}
	startAll(t, nodes)
	callAnyNode(t, nodes, http.StatusCreated, http.MethodPut, "/v1/skus/"+sku, "", map[string]any{"on_hand": onHand})
	shop, err := client.New(client.Config{Nodes: []string{nodes[0].HTTP, nodes[1].HTTP, nodes[2].HTTP}, Timeout: clitest.Timeout})
	if err != nil {
		t.Fatal(err)
	}
	defer shop.Close()

	// The channel has no buffer, so the buyers cannot finish the sale before the leader is killed.
	orders := make(chan string)
	var running sync.WaitGroup
	for range buyers {
		running.Go(func() {
			if err := buyUntilSoldOut(t.Context(), shop, sku, orders); err != nil {
				t.Errorf("a checkout failed: %v", err)
			}
		})
	}
	go func() {
		running.Wait()
		close(orders)
	}()
	sold := make(map[string]bool)
	var killed *process
	for id := range orders {
		if sold[id] {
			t.Errorf("two buyers got the order %s", id)
		}
		sold[id] = true
		if len(sold) == onHand/3 {
			killed = leaderOfFirstShard(t, nodes)
			killed.kill(t)
		}
	}
	if len(sold) != onHand {
		t.Fatalf("buyers confirmed %d orders, want %d", len(sold), onHand)
	}

	startAll(t, nodes)
	if got := reconcileStock(t, killed.addresses, sku); got.Committed != onHand || !got.SoldOut {
		t.Errorf("the restarted node reports %+v, want %d committed units and none left", got.Sums, onHand)
	}
}

// buyUntilSoldOut reserves and confirms one unit after another, and sends the ID of each order to the channel.
func buyUntilSoldOut(ctx context.Context, shop *client.Client, sku string, orders chan<- string) error {
	for {
		reservation, err := shop.Reserve(ctx, client.NewKey(), api.ReserveRequest{SKU: sku, Quantity: 1})
		if errors.Is(err, client.InsufficientStock) {
			return nil
		}
		if err != nil {
			return err
		}
		if _, err := shop.Confirm(ctx, reservation.ID); err != nil {
			return err
		}
		select {
		case orders <- reservation.ID:
		case <-ctx.Done():
			return nil // The test has already failed.
		}
	}
}

// leaderOfFirstShard waits until shard 0 has a leader, and returns that node.
func leaderOfFirstShard(t *testing.T, nodes []*process) (leader *process) {
	t.Helper()
	await.Eventually(t, "shard 0 has a leader", clitest.Timeout, func() error {
		var cluster api.Cluster
		apitest.MustCall(t, http.StatusOK, http.MethodGet, nodes[0].Ops, "/v1/cluster", "", nil).Decode(t, &cluster)
		id := cluster.Shards[0].Leader
		if id == nil {
			return fmt.Errorf("%s knows no leader", nodes[0].id)
		}
		leader = nodes[slices.IndexFunc(nodes, func(p *process) bool { return p.id == *id })]
		return nil
	})
	return leader
}
