package e2e

import (
	"context"
	"errors"
	"net/http"
	"runtime"
	"sync"
	"testing"

	"stockade/internal/testutil/await"
	"stockade/internal/testutil/clitest"
	"stockade/router/api"
	"stockade/router/client"
	"stockade/tests/harness/proctest"
)

// TestSaleWithFailover sells out a SKU on three real nodes, and kills the leader in the middle of the sale. Every unit
// must be sold exactly once. This is the only test with real processes that also runs in the quick suite.
func TestSaleWithFailover(t *testing.T) {
	t.Parallel()
	if runtime.GOOS != "linux" {
		t.Skip("needs a loopback address for each node, which only Linux provides by default")
	}
	const sku, onHand, buyers = "sneaker", 600, 16
	binary, err := proctest.BuildCurrentBinary()
	if err != nil {
		t.Fatal(err)
	}
	nodes := proctest.NewNodes(t.TempDir(), "--shards", "1")
	for _, node := range nodes {
		node.Program = binary
		node.StartWithCleanup(t)
	}
	proctest.StartAll(t, nodes)
	callAnyNode(t, nodes, http.StatusCreated, http.MethodPut, "/v1/skus/"+sku, "", map[string]any{"on_hand": onHand})
	shop, err := client.New(client.Config{Nodes: []string{nodes[0].HTTP, nodes[1].HTTP, nodes[2].HTTP}, Timeout: clitest.Timeout})
	if err != nil {
		t.Fatal(err)
	}
	defer shop.Close()
	leader := leaderOfFirstShard(t, nodes)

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
	go func() { // This goroutine ends with the last buyer.
		running.Wait()
		close(orders)
	}()
	sold := make(map[string]bool)
	for id := range orders {
		if sold[id] {
			t.Errorf("two buyers got the order %s", id)
		}
		sold[id] = true
		if len(sold) == onHand/3 {
			leader.Kill(t)
		}
	}
	if len(sold) != onHand {
		t.Fatalf("buyers confirmed %d orders, want %d", len(sold), onHand)
	}

	proctest.StartAll(t, nodes)
	if got := reconcileStock(t, leader.Addresses, sku); got.Committed != onHand || !got.SoldOut {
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
		orders <- reservation.ID
	}
}

// leaderOfFirstShard waits until shard 0 has a leader, and returns that node.
func leaderOfFirstShard(t *testing.T, nodes []*proctest.Process) *proctest.Process {
	t.Helper()
	index := -1
	await.Eventually(t, "shard 0 has a leader", func() error {
		index = leaderIndex(t, nodes, 0)
		if index < 0 {
			return errors.New("an election is in progress")
		}
		return nil
	})
	return nodes[index]
}
